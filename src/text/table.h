/* table.h - prints rows of text in columns.
 *
 *     static const struct table_column columns[] = {
 *         TABLE_LEFT("topic", 0), TABLE_RIGHT("partitions", 40)};
 *     TABLE_HEADINGS(out, columns);
 *     TABLE_ROW(out, columns, topic, TABLE_CELL("%d", count));
 *
 * A cell is a struct view, escaped as by out_escaped. It is never cut: a long one pushes the next
 * to the right, and one blank always separates them. An empty cell prints nothing. */
#pragma once

#include "text/out.h"

struct table_column {
    const char *heading;
    size_t position; /* In characters from the start of the line. */
    bool right;      /* Cells end at `position` instead of starting there. */
};
#define TABLE_LEFT(heading, start) {heading, start, false}
#define TABLE_RIGHT(heading, end)  {heading, end, true}

/* A formatted cell that lives until the end of the block. It holds a topic name and a number. */
#define TABLE_CELL_BYTES 320
#define TABLE_CELL(...)  table_format((char[TABLE_CELL_BYTES]){0}, __VA_ARGS__)
struct view table_format(char cell[TABLE_CELL_BYTES], const char *format, ...) PRINTF(2, 3);

/* "TOPIC-PARTITION" from a struct view and a number. */
#define TABLE_PARTITION(topic, index)                                                              \
    TABLE_CELL("%.*s-%d", (int)(topic).size, (const char *)(topic).data, index)

/* Start a line with one cell for each element of the array `columns`; missing cells are empty.
 * TABLE_ROW also ends the line. */
#define TABLE_CELLS(out, columns, ...)                                                             \
    table_cells(out, columns, (const struct view[ARRAY_SIZE(columns)]){__VA_ARGS__},               \
                ARRAY_SIZE(columns))
#define TABLE_ROW(out, columns, ...) (TABLE_CELLS(out, columns, __VA_ARGS__), out_char(out, '\n'))
void table_cells(struct out *out,
                 const struct table_column *columns,
                 const struct view *cells,
                 size_t count);

#define TABLE_HEADINGS(out, columns) table_headings(out, columns, ARRAY_SIZE(columns))
void table_headings(struct out *out, const struct table_column *columns, size_t count);
