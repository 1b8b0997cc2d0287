/* activity_rates.h - rates from two reports of one broker (activity.h). Pure. */
#pragma once

#include "base/arena.h"
#include "core/activity/activity.h"

struct activity_rates {
    double per_s[ACTIVITY_COUNTERS]; /* NaN: unknown. */
};

/* Gets a row of the later report, whose counters have grown or whose kind is ACTIVITY_TOTAL. Each
 * shard has its own row for a partition or client, so the rates of equal rows must be combined. */
typedef void activity_visitor(void *context,
                              const struct activity_row *row,
                              const struct activity_rates *rates);

enum activity_comparison {
    ACTIVITY_COMPARED,
    ACTIVITY_RESTARTED, /* The broker has not counted for the whole time between the reports. */
    ACTIVITY_MALFORMED,
    ACTIVITY_NO_MEMORY,
};

struct activity_reports {
    struct view before, after;
};

/* Calls `visit` only if the result is ACTIVITY_COMPARED. O(n log n) for n rows. */
MUST_USE enum activity_comparison activity_rates_compare(struct activity_reports reports,
                                                         struct arena *scratch,
                                                         activity_visitor *visit,
                                                         void *context);
