/* wire_paste_characters.c - the dumps of `od -c` and `hexdump -c`: rows of 16 cells of four
 * columns.
 *
 * A space byte is a blank cell. Editors strip those at the end of a row and hexdump adds some to
 * the last row, so the offsets decide how many there are. */
#include <stdlib.h>

#include "base/limits.h"
#include "text/wire_paste.h"

#define CELL_COLUMNS 4u
#define ROW_BYTES    16u

/* The byte of a cell, or -1. */
static int read_cell(const char *cell)
{
    static const char letters[] = "0abtnvfr", bytes[] = "\0\a\b\t\n\v\f\r";
    if (strncmp(cell, "   ", 3) == 0) return (uint8_t)cell[3];
    const char *letter = strchr(letters, cell[3]);
    if (strncmp(cell, "  \\", 3) == 0 && letter != NULL) return (uint8_t)bytes[letter - letters];
    if (cell[0] != ' ' || cell[1] > '3' || strspn(cell + 1, "01234567") != 3) return -1;
    return (int)strtol(cell + 1, NULL, 8);
}

static bool read_cells(const char *at, const char *end, struct out *out)
{
    for (; (size_t)(end - at) >= CELL_COLUMNS; at += CELL_COLUMNS) {
        int byte = read_cell(at);
        if (byte < 0) return false;
        out_char(out, (char)byte);
    }
    return at + strspn(at, " ") == end;
}

/* Complete the row that starts at `row`, so that the next one starts at `offset`. */
static bool end_row(struct out *out, size_t row, size_t offset, bool repeat)
{
    if (offset < row || offset > WIRE_INPUT_MAX || out->size_bytes > row + ROW_BYTES) return false;
    out_repeat(out, ' ', row + ROW_BYTES - out->size_bytes);
    while (repeat && out->size_bytes < offset && !out->failed)
        out_char(out, out->text[out->size_bytes - ROW_BYTES]);
    while (out->size_bytes > offset && out->text[out->size_bytes - 1] == ' ')
        out->size_bytes--;
    return out->size_bytes == offset;
}

/* Returns the cells after the offset, or NULL. Only the final offset may be inside a row. */
static const char *read_offset(const char *at, const char *end, int radix, size_t *offset)
{
    char *cells = NULL;
    *offset = strtoul(at, &cells, radix);
    if (cells - at < 6 || cells > end) return NULL;
    return *offset % ROW_BYTES == 0 || cells + strspn(cells, " ") == end ? cells : NULL;
}

bool wire_paste_characters(const char *text, int radix, struct out *out)
{
    size_t row = 0, rows = 0;
    bool repeat = false;
    for (const char *at = text + strspn(text, "\r\n"), *end; *at != '\0';
         at = end + strspn(end, "\r\n")) {
        const char *word = at + strspn(at, " \t");
        size_t offset = rows * ROW_BYTES;
        end = at + strcspn(at, "\r\n");
        if (radix != 0 && (*word == '*' || word == end)) {
            repeat |= *word == '*';
            continue;
        }
        if (radix != 0) at = read_offset(word, end, radix, &offset);
        bool follows = rows++ == 0 ? offset == 0 : end_row(out, row, offset, repeat);
        if (at == NULL || !follows || !read_cells(at, end, out)) return false;
        row = offset;
        repeat = false;
    }
    return !repeat;
}
