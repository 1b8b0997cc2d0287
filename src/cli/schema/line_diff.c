/* line_diff.c - see line_diff.h. It finds the longest common subsequence with a table. */
#include "cli/schema/line_diff.h"

#define CELLS_MAX     (32u << 20) /* So a common subsequence is shorter than UINT16_MAX. */
#define CONTEXT_LINES 3u

struct side {
    struct view *lines;
    uint32_t count, at;
    uint32_t end; /* The lines from here on are common. */
};

static bool split(struct view text, struct arena *arena, struct side *out)
{
    *out = (struct side){0};
    for (uint32_t i = 0; i < text.size; i++)
        out->end += text.data[i] == '\n';
    out->lines = arena_get(arena, ((size_t)out->end + 1) * sizeof(*out->lines));
    for (uint32_t i = 0, start = 0; out->lines != NULL && i < text.size; i++) {
        if (text.data[i] != '\n') continue;
        out->lines[out->count++] = view_of(text.data + start, i - start);
        start = i + 1;
    }
    return out->lines != NULL;
}

static void take(struct line_diff *diff, char sign, struct side *from, struct side *to)
{
    diff->rows[diff->count++] = (struct line_diff_row){
        sign, from->at, to->at, sign == '-' ? from->lines[from->at] : to->lines[to->at]};
    diff->change_count += sign != ' ';
    from->at += sign != '+';
    to->at += sign != '-';
}

static bool both_continue(const struct side *from, const struct side *to)
{
    return from->at < from->end && to->at < to->end;
}

/* Takes lines until one side reaches its `end`, or none if the table would be too large. */
static void align(struct line_diff *diff, struct side *from, struct side *to, struct arena *arena)
{
    size_t height = from->end - from->at + 1, width = to->end - to->at + 1;
    /* The length of the longest common subsequence of what follows each pair of positions. */
    uint16_t *cell =
        height * width > CELLS_MAX ? NULL : arena_get(arena, height * width * sizeof(*cell));
    if (cell == NULL) return;
    for (size_t i = height - 1; i-- > 0;)
        for (size_t k = width - 1; k-- > 0;) {
            uint16_t *here = cell + i * width + k;
            bool same = view_equal(from->lines[from->at + i], to->lines[to->at + k]);
            *here = (uint16_t)(same ? here[width + 1] + 1 : MAX(here[width], here[1]));
        }
    while (both_continue(from, to)) {
        bool same = view_equal(from->lines[from->at], to->lines[to->at]);
        char sign = (char)(same ? ' ' : cell[width] >= cell[1] ? '-' : '+');
        take(diff, sign, from, to);
        cell += (sign != '+' ? width : 0) + (sign != '-');
    }
}

bool line_diff_compute(struct view from, struct view to, struct arena *arena, struct line_diff *out)
{
    struct side a, b;
    if (!split(from, arena, &a) || !split(to, arena, &b)) return false;
    *out = (struct line_diff){
        .rows = arena_get(arena, ((size_t)a.count + b.count + 1) * sizeof(*out->rows))};
    if (out->rows == NULL) return false;
    while (both_continue(&a, &b) && view_equal(a.lines[a.at], b.lines[b.at]))
        take(out, ' ', &a, &b);
    for (; both_continue(&a, &b) && view_equal(a.lines[a.end - 1], b.lines[b.end - 1]); b.end--)
        a.end--;
    align(out, &a, &b, arena);
    while (a.at < a.end)
        take(out, '-', &a, &b);
    while (b.at < b.end)
        take(out, '+', &a, &b);
    while (a.at < a.count)
        take(out, ' ', &a, &b);
    return !arena->failed;
}

static void print_hunk(struct out *out,
                       const struct line_diff_row *first,
                       const struct line_diff_row *last)
{
    uint32_t from_count = last->from - first->from + (last->sign != '+');
    uint32_t to_count = last->to - first->to + (last->sign != '-');
    out_format(out, "@@ -%u,%u +%u,%u @@\n", first->from + (from_count > 0), from_count,
               first->to + (to_count > 0), to_count);
    for (const struct line_diff_row *row = first; row <= last; row++) {
        out_char(out, row->sign);
        out_view(out, row->text);
        out_char(out, '\n');
    }
}

void line_diff_print(struct out *out, const struct line_diff *diff)
{
    for (uint32_t i = 0; i < diff->count; i++) {
        if (diff->rows[i].sign == ' ') continue;
        uint32_t first = i - MIN(i, CONTEXT_LINES);
        for (uint32_t k = i + 1; k < diff->count && k - i <= 2 * CONTEXT_LINES + 1; k++)
            if (diff->rows[k].sign != ' ') i = k;
        print_hunk(out, &diff->rows[first], &diff->rows[MIN(i + CONTEXT_LINES, diff->count - 1)]);
    }
}
