/* line_diff.h - the difference between two texts, by lines. */
#pragma once

#include "base/arena.h"
#include "text/out.h"

struct line_diff_row {
    char sign;         /* ' ', '-' or '+'. */
    uint32_t from, to; /* The lines of the old and the new text before this row. */
    struct view text;  /* Borrowed; without its newline. */
};

struct line_diff {
    struct line_diff_row *rows; /* Every line of both texts. */
    uint32_t count, change_count;
};

/* Each line of both texts must end with a newline. The result is minimal unless the first and the
 * last change are thousands of lines apart. False: the arena is exhausted. */
MUST_USE bool line_diff_compute(struct view from,
                                struct view to,
                                struct arena *arena,
                                struct line_diff *out);

/* Appends the hunks of a unified diff. The lines are not escaped. */
void line_diff_print(struct out *out, const struct line_diff *diff);
