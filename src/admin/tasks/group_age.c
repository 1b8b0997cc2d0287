/* group_age.c - the lag of groups in seconds, and their expired records. See group.h. */
#include <stdlib.h>

#include "admin/offsets_tagged.h"
#include "admin/tasks/group_times.h"
#include "base/sort.h"
#include "core/record_times.h"
#include "core/restore.h"
#include "gen/tags/record_times.h"
#include "text/json_writer.h"

#define REMOTE_TIMEOUT_MS       5000
#define BRIEF_REMOTE_TIMEOUT_MS 500

struct ages {
    struct talk *talk;
    struct group_description *groups, *groups_end;
    struct offset_rows logs; /* The partitions in which a group is behind. */
    struct group_time *times;
    size_t count;
};

/* Where the group reads next; -1: nowhere that is known to have a record. A share group decides
 * where to start when it first fetches, and a mirror's offsets are checkpoints. */
static int64_t next_offset(const struct group_description *d, const struct offset_row *row)
{
    if (row->error != KAFKA_NONE || view_is(d->id, MIRROR_GROUP)) return -1;
    if (view_is(d->type, "share") && (row->committed < 0 || row->lag == 0)) return -1;
    int64_t offset = MAX(row->committed, 0);
    return offset < row->end ? offset : -1;
}

static int compare_times(const void *a, const void *b)
{
    const struct group_time *one = a, *two = b;
    if (one->log != two->log) return one->log < two->log ? -1 : 1;
    return (one->offset > two->offset) - (one->offset < two->offset);
}

static bool collect_logs(struct ages *ages)
{
    for (const struct group_description *d = ages->groups; d < ages->groups_end; d++)
        for (uint32_t i = 0; i < d->offsets.count; i++) {
            const struct offset_row *row = &d->offsets.items[i];
            if (next_offset(d, row) < 0) continue;
            struct offset_row *log =
                offsets_add(ages->talk, &ages->logs, row->topic, row->partition);
            if (log == NULL) return false;
            log->end = row->end;
        }
    ages->times = talk_get(ages->talk, ages->logs.count * sizeof(*ages->times));
    offsets_sort(&ages->logs);
    return ages->times != NULL;
}

/* Each offset once, in order. */
static void collect_times(struct ages *ages)
{
    size_t count = 0;
    for (const struct group_description *d = ages->groups; d < ages->groups_end; d++)
        for (uint32_t i = 0; i < d->offsets.count; i++) {
            const struct offset_row *row = &d->offsets.items[i];
            if (next_offset(d, row) >= 0)
                ages->times[count++] =
                    (struct group_time){offsets_row_of(&ages->logs, row->topic, row->partition),
                                        next_offset(d, row), .timestamp_ms = RECORD_TIME_UNKNOWN};
        }
    sort_items(ages->times, count, sizeof(*ages->times), compare_times);
    for (size_t i = 0; i < count; i++)
        if (ages->count == 0 || compare_times(&ages->times[ages->count - 1], &ages->times[i]) != 0)
            ages->times[ages->count++] = ages->times[i];
}

static bool put_requests(const struct ages *ages, struct offsets_tags *tags)
{
    struct arena *arena = &ages->talk->arena;
    struct record_offset *offsets = talk_get(ages->talk, ages->count * sizeof(*offsets));
    for (size_t first = 0, end = 0; offsets != NULL && first < ages->count; first = end) {
        const struct offset_row *log = ages->times[first].log;
        for (; end < ages->count && ages->times[end].log == log; end++)
            offsets[end].offset = ages->times[end].offset;
        tags[log - ages->logs.items].request = record_times_request_encode(
            arena, record_offset_list(arena, offsets + first, (uint32_t)(end - first)));
    }
    return offsets != NULL;
}

/* Returns whether a leader has left the records to be fetched. */
static bool take_responses(struct ages *ages, const struct offsets_tags *tags)
{
    struct reader list = {0};
    bool answered = false, to_fetch = false;
    for (struct group_time *time = ages->times; time < ages->times + ages->count; time++) {
        struct record_time found;
        if (time == ages->times || time->log != time[-1].log)
            answered = record_times_find(tags[time->log - ages->logs.items].response, &list);
        if (answered && record_time_next(&list, &found)) time->timestamp_ms = found.timestamp_ms;
        time->to_fetch = !answered && time->log->error == KAFKA_NONE;
        to_fetch |= time->to_fetch;
    }
    return to_fetch;
}

static int64_t age_of(const struct ages *ages,
                      const struct group_description *d,
                      const struct offset_row *row)
{
    struct group_time key = {.offset = next_offset(d, row)};
    if (key.offset < 0) {
        bool unplaced = view_is(d->type, "share") && row->committed < 0;
        return row->end < 0 || unplaced || view_is(d->id, MIRROR_GROUP) ? -1 : 0;
    }
    key.log = offsets_row_of(&ages->logs, row->topic, row->partition);
    const struct group_time *time =
        bsearch(&key, ages->times, ages->count, sizeof(key), compare_times);
    return time == NULL ? -1 : record_times_age_ms(time->timestamp_ms, talk_wall_ms(ages->talk));
}

static bool set_rows(const struct ages *ages, struct group_description *d)
{
    d->ages_ms = talk_get(ages->talk, d->offsets.count * sizeof(*d->ages_ms));
    for (uint32_t i = 0; d->ages_ms != NULL && i < d->offsets.count; i++) {
        struct offset_row *row = &d->offsets.items[i];
        d->ages_ms[i] = age_of(ages, d, row);
        if (next_offset(d, row) < 0) continue;
        const struct offset_row *log = offsets_row_of(&ages->logs, row->topic, row->partition);
        row->start = log->start;
        row->leader = log->leader;
        row->error = log->error;
        if (row->lag > 0 && !view_is(d->type, "share"))
            row->lag = MAX(row->lag - group_expired(row), 0);
    }
    return d->ages_ms != NULL;
}

bool group_load_ages(struct talk *talk,
                     struct group_description *groups,
                     size_t count,
                     enum group_detail detail)
{
    struct ages ages = {talk, groups, groups + count, .count = 0};
    if (!group_load_lag(talk, groups, count) || !collect_logs(&ages)) return false;
    if (detail != GROUP_NO_AGES) collect_times(&ages);
    struct offsets_tags *tags = talk_get(talk, ages.logs.count * sizeof(*tags));
    int64_t remote_ms = MIN(detail == GROUP_AGES ? REMOTE_TIMEOUT_MS : BRIEF_REMOTE_TIMEOUT_MS,
                            talk_share_ms(talk, TALK_TO_BROKER) / 2);
    if (tags == NULL || !put_requests(&ages, tags) ||
        !offsets_tagged_list_start(talk, &ages.logs, tags, (int32_t)MAX(remote_ms, 1)))
        return false;
    if (take_responses(&ages, tags)) group_fetch_times(talk, ages.times, ages.count, detail);
    for (size_t i = 0; i < count; i++)
        if (!set_rows(&ages, &groups[i])) return false;
    return true;
}

bool group_lacks_age(const struct group_description *d, uint32_t row)
{
    const struct offset_row *at = &d->offsets.items[row];
    return d->ages_ms[row] < 0 && (at->error != KAFKA_NONE || next_offset(d, at) >= 0);
}

struct group_age group_oldest(const struct group_description *d)
{
    struct group_age oldest = {.age_ms = -1};
    for (uint32_t i = 0; d->ages_ms != NULL && i < d->offsets.count; i++) {
        oldest.unknown += group_lacks_age(d, i);
        if (d->ages_ms[i] <= oldest.age_ms) continue;
        oldest.age_ms = d->ages_ms[i];
        oldest.row = &d->offsets.items[i];
    }
    if (oldest.unknown > 0 && oldest.age_ms == 0) oldest.age_ms = -1;
    return oldest;
}

void group_warn_of_unknown_ages(struct talk *talk,
                                const struct group_description *groups,
                                size_t count)
{
    size_t unknown = 0;
    for (size_t i = 0; i < count; i++)
        unknown += group_oldest(&groups[i]).unknown;
    if (unknown > 0)
        talk_report(
            talk, TALK_WARNING,
            "the lag in seconds is unknown for %zu partition%s, because the next record has "
            "no timestamp or could not be read",
            unknown, unknown == 1 ? "" : "s");
}

void group_put_totals(struct json_writer *w, const struct group_description *d)
{
    struct group_lag lag = group_total_lag(&d->offsets);
    struct group_age oldest = group_oldest(d);
    double seconds = group_lag_seconds(oldest);
    if (d->owners == NULL) return;
    JSON_PUT(w,
             JSON_IF(lag.unknown == 0 && !lag.never_committed, JSON_INT("totalLag", lag.records)),
             JSON_IF(seconds >= 0, JSON_FIXED("lagSeconds", seconds, 3)),
             JSON_IF(oldest.unknown > 0, JSON_NULL("lagSeconds")),
             JSON_IF(lag.expired > 0, JSON_INT("expiredRecords", lag.expired)),
             JSON_IF(lag.uncommitted > 0, JSON_UINT("uncommittedPartitions", lag.uncommitted)),
             JSON_IF(lag.waiting > 0, JSON_INT("uncommittedRecords", lag.waiting)));
}
