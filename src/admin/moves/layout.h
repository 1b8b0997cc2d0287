/* layout.h - a cluster's brokers and partitions, with their sizes, as the input of core/balance. */
#pragma once

#include "admin/talk.h"
#include "core/balance/balance.h"

/* A topic that is in a broker's log directory, but not in the metadata. */
struct layout_unlisted {
    struct layout_unlisted *next;
    struct view topic;
    int32_t broker;
};

struct layout {
    struct arena arena;       /* Has all of `plan`, so that it outlives talk_renew(). */
    struct balance_plan plan; /* Partitions are sorted by topic and index; none is selected. */
    struct layout_unlisted *unlisted;
    char size_problem[900]; /* Why sizes are missing; empty if every available broker sent them. */
};

/* Replaces the zeroed or earlier `layout` with the cluster of talk->metadata. False: an error was
 * reported. Free it in either case. */
MUST_USE bool layout_read(struct talk *talk, struct layout *layout);
void layout_free(struct layout *layout);

/* NULL if there is none. */
struct balance_broker *layout_broker(const struct layout *layout, int32_t id);
struct balance_partition *layout_partition(const struct layout *layout,
                                           struct view topic,
                                           int32_t index);

/* Metadata leaves out the topics that the user may not describe. False: there may be such topics,
 * or that could not be checked; an error was reported. */
MUST_USE bool layout_is_complete(struct talk *talk, const struct layout *layout);

/* Sets `may_have_hidden` of the drained brokers. False: an error was reported. */
MUST_USE bool layout_find_hidden(struct talk *talk, struct layout *layout);

/* Samples each partition's bytes per second, in and out, over `interval_ms`. False: an error was
 * reported. */
MUST_USE bool layout_measure_load(struct talk *talk, struct layout *layout, int64_t interval_ms);

/* balance_compute(). False: an error was reported, such as sizes that the measure needs. */
MUST_USE bool layout_compute(struct talk *talk, struct layout *layout);

/* Reports each partition that has a problem, and returns their number. */
int32_t layout_report_problems(struct talk *talk, const struct layout *layout);
