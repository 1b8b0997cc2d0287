/* top_view.h - the tables of `dohle top`. */
#pragma once

#include "admin/tasks/activity.h"

struct top_view {
    uint32_t lines;    /* The most that the tables may take together. */
    uint32_t rows_max; /* Of each table. */
    struct view topic; /* Not empty: no other topic or its partitions. */
    bool narrow;       /* Leaves out the rates of records, to make room for the names. */
    bool color;
};

/* `activity` is sorted. */
void top_view_print(struct out *out, const struct activity *activity, const struct top_view *view);
