/* group.h - listing and describing groups of every type, with their offsets and lag.
 *
 * Results are in the client's arena. Functions that return false have reported an error. */
#pragma once

#include "admin/offsets.h"
#include "gen/list_groups_response.h"

/* A member of any type of group. */
struct group_member {
    struct view id, instance, client_id, host;
    struct view assignment; /* A ConsumerProtocolAssignment; null: see `held`. */
    const struct consumer_group_describe_response_member *held;
    const struct share_group_describe_response_assignment *shared;
    const struct streams_group_describe_response_assignment *tasks;
    const struct streams_group_describe_response_topology *topology;
    bool throttled; /* Set by group_load_throttling(). */
};

struct group_description {
    struct view id, type, state, protocol;
    int32_t epoch, assignment_epoch; /* -1: a classic group does not tell. */
    struct group_member *members;
    uint32_t count;
    int32_t coordinator;
    struct offset_rows offsets;
    const struct group_member **owners; /* By row of `offsets`; NULL: unassigned, or shared. */
    int64_t *ages_ms; /* By row: the lag in time; -1: unknown. NULL before group_load_ages(). */
};

/* Fills `out` except for `offsets` and `owners`. */
MUST_USE bool group_load(struct talk *talk, const char *group, struct group_description *out);
/* The same. 1: it is filled, 0: the group does not exist, -1: another error. Both are reported. */
MUST_USE int group_find(struct talk *talk, const char *group, struct group_description *out);

/* The same for groups of one coordinator, sorted by id, whose `id`, `type` and `coordinator` are
 * set. It sends one request for each type, reports nothing, and sets each group's error code. */
void group_describe_many(struct talk *talk,
                         struct group_description **groups,
                         int16_t *errors,
                         uint32_t count);

/* Sets `error` to the coordinator's code. False: there is none. */
MUST_USE bool group_request_deletion(struct talk *talk, const char *group, int16_t *error);

/* Calls `each` for the partitions that are assigned to the member. */
typedef void (*group_visitor)(void *context, struct view topic, int32_t partition);
void group_each_partition(struct talk *talk,
                          const struct group_member *member,
                          group_visitor each,
                          void *context);

/* ---- group_lag.c ----------------------------------------------------------------------------- */

/* Adds a row for each partition that is assigned or has a committed offset, with `end` and `lag`.
 * Errors of single partitions are left in their rows. */
MUST_USE bool group_load_offsets(struct talk *talk, const char *group, struct group_description *d);

/* Its two halves, so that many groups share one request per leader. The first needs `type` and
 * `coordinator`; after a failure there are no rows and `owners` is NULL. The second skips the rows
 * that have an error. */
MUST_USE bool group_fetch_offsets(struct talk *talk,
                                  const char *group,
                                  struct group_description *d);
MUST_USE bool group_load_lag(struct talk *talk, struct group_description *groups, size_t count);

/* group_load() and group_fetch_offsets() for groups whose `id`, `type` and `coordinator` are set,
 * with a few requests for each coordinator. With `skip_hidden`, it is no error if a group has gone
 * or may not be described. */
MUST_USE bool group_load_many(struct talk *talk,
                              struct group_description *groups,
                              size_t count,
                              bool skip_hidden);

/* Drops the rows of the topics that are not wanted, before group_load_lag(). */
void group_keep_topics(struct group_description *d,
                       bool (*is_wanted)(const void *context, struct view topic),
                       const void *context);

/* The offsets that were deleted before the group reached them. Some may have been transaction
 * markers or gaps, so it is an upper bound of the records. Needs group_load_ages(). */
static inline int64_t group_expired(const struct offset_row *row)
{
    return row->committed >= 0 && row->start > row->committed ? row->start - row->committed : 0;
}

struct group_lag {
    int64_t records;      /* The sum of the known lags. */
    int64_t expired;      /* The sum of group_expired(). */
    int64_t waiting;      /* The records of the uncommitted partitions. */
    bool never_committed; /* Records wait, and no partition has a committed offset. */
    uint32_t uncommitted; /* Partitions without a committed offset, which have no lag. */
    uint32_t unknown;     /* Other partitions whose lag could not be read. */
};
struct group_lag group_total_lag(const struct offset_rows *rows);

struct group_list {
    struct list_groups_response_listed_group *items; /* Sorted by id. */
    size_t count;
    struct group_description *groups; /* In the same order, for group_load_many(). */
};

/* The groups of all brokers. After a failure `out` has those that could be listed. */
MUST_USE bool group_list(struct talk *talk, struct group_list *out);

/* For group_load_many(). */
struct group_description group_of_listed(const struct list_groups_response_listed_group *listed,
                                         int32_t coordinator);

/* The id as a string. NULL: out of memory. */
MUST_USE const char *group_name(struct talk *talk, struct view id);

/* ---- group_age.c ----------------------------------------------------------------------------- */

enum group_detail {
    GROUP_NO_AGES,
    GROUP_BRIEF_AGES, /* For a view that is refreshed: those that are slow to read stay unknown. */
    GROUP_AGES,
};

/* group_load_lag(), and then `start` and `ages_ms`. Unlike Kafka's tools, it takes the expired
 * records out of `lag`. The age is that of the next record (core/record_times.h); without a
 * committed offset, that is the partition's first. */
MUST_USE bool group_load_ages(struct talk *talk,
                              struct group_description *groups,
                              size_t count,
                              enum group_detail detail);

/* Whether this row should have an age, and has none. */
bool group_lacks_age(const struct group_description *d, uint32_t row);

struct group_age {
    int64_t age_ms; /* The largest; -1: none is known, or only 0 beside unknown ones. */
    const struct offset_row *row; /* Its row. */
    uint32_t unknown;             /* Partitions whose age could not be read. */
};
struct group_age group_oldest(const struct group_description *d);

/* In seconds. Negative: not all partitions are known. */
static inline double group_lag_seconds(struct group_age age)
{
    return age.unknown > 0 ? -1 : (double)age.age_ms / 1e3;
}

/* Warns once if the age of a partition is unknown in any of the groups. */
void group_warn_of_unknown_ages(struct talk *talk,
                                const struct group_description *groups,
                                size_t count);

/* The members of a JSON object that sum up the group's lag. `lagSeconds` is null if it is unknown;
 * the others are then left out. */
struct json_writer;
void group_put_totals(struct json_writer *w, const struct group_description *d);

/* ---- group_throttle.c ------------------------------------------------------------------------ */

/* After group_load_lag(): finds the members whose client id and host a leader has throttled lately.
 * Reports nothing. */
void group_load_throttling(struct talk *talk, struct group_description *d);
