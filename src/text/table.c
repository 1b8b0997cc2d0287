/* table.c - see table.h. */
#include "text/table.h"

#include <stdarg.h>
#include <stdio.h>

struct view table_format(char cell[TABLE_CELL_BYTES], const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(cell, TABLE_CELL_BYTES, format, arguments);
    va_end(arguments);
    return view_of_string(cell);
}

static void put_cell(struct out *out,
                     const struct table_column *column,
                     struct view cell,
                     bool first)
{
    if (cell.size == 0) return;
    if (!first) out_char(out, ' ');
    out_column(out,
               column->position - (column->right ? MIN(out_width(cell), column->position) : 0));
    out_escaped(out, cell);
}

void table_cells(struct out *out,
                 const struct table_column *columns,
                 const struct view *cells,
                 size_t count)
{
    for (size_t i = 0; i < count; i++)
        put_cell(out, &columns[i], cells[i], i == 0);
}

void table_headings(struct out *out, const struct table_column *columns, size_t count)
{
    for (size_t i = 0; i < count; i++)
        put_cell(out, &columns[i], view_of_string(columns[i].heading), i == 0);
    out_char(out, '\n');
}
