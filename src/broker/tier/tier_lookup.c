/* tier_lookup.c - the lookups and the status of tier.h. */
#include "broker/tier/tier_identity.h"
#include "broker/tier/tier_match.h"
#include "broker/tier/tier_metadata.h"
#include "log/log_remote.h"

#define REFRESH_AGE_MS 100

/* TIER_FOUND: `*out` is the replica's partition, and its index is loaded. */
static enum tier_lookup loaded_partition(struct replica *replica, struct tier_partition **out)
{
    struct tier *tier = replica->node->tier;
    if (tier == NULL || !log_is_tiered(replica->log)) return TIER_NOT_FOUND;
    struct remote_partition name = {log_topic(replica->log), replica->topic_id, replica->partition};
    *out = tier_partition_get(tier, &name);
    if (*out == NULL) tier->rescan = true;
    if (*out == NULL) return TIER_LOADING;
    if (tier_partition_loaded(*out)) return TIER_FOUND;
    /* Local reads need not wait for the creation of the metadata topic. */
    if (uuid_is_zero(tier->metadata_id) && log_local_start(replica->log) == log_start(replica->log))
        return TIER_NOT_FOUND;
    return TIER_LOADING;
}

/* The caller resets the scratch arena after TIER_FOUND. */
static enum tier_lookup begin(struct replica *replica,
                              struct tier_partition **p,
                              struct remote_lineage *lineage)
{
    enum tier_lookup result = loaded_partition(replica, p);
    if (result != TIER_FOUND || tier_lineage((*p)->tier, replica->log, lineage)) return result;
    arena_reset(&(*p)->tier->scratch);
    (*p)->announced = false;
    return TIER_LOADING;
}

static enum tier_lookup end(struct tier_partition *p, bool found)
{
    arena_reset(&p->tier->scratch);
    return found ? TIER_FOUND : TIER_NOT_FOUND;
}

enum tier_lookup tier_find(struct replica *replica, int64_t offset, struct tier_found *out)
{
    struct tier_partition *p = NULL;
    struct remote_lineage lineage;
    enum tier_lookup result = begin(replica, &p, &lineage);
    if (result != TIER_FOUND) return result;
    out->segment = remote_index_find(&p->index, &lineage, offset, &out->offset_end);
    out->segment =
        remote_index_substitute(&p->index, &lineage, out->segment, offset, &out->offset_end);
    return end(p, out->segment != NULL);
}

bool tier_fail_over(struct replica *replica, const struct tier_found *found, int64_t offset)
{
    struct tier_partition *p = NULL;
    struct remote_lineage lineage;
    return begin(replica, &p, &lineage) == TIER_FOUND &&
           end(p, remote_index_fail_over(&p->index, &lineage, found->segment->id, offset)) ==
               TIER_FOUND;
}

enum tier_lookup tier_find_time(struct replica *replica,
                                int64_t offset,
                                int64_t timestamp_ms,
                                struct tier_found *out)
{
    struct tier_partition *p = NULL;
    struct remote_lineage lineage;
    enum tier_lookup result = begin(replica, &p, &lineage);
    if (result != TIER_FOUND) return result;
    bool largest = timestamp_ms == LOG_MAX_TIMESTAMP;
    struct remote_cursor cursor = {.offset = offset};
    *out = (struct tier_found){0};
    while (largest || out->segment == NULL) {
        const struct remote_segment *segment = remote_index_next(&p->index, &lineage, &cursor);
        if (segment == NULL) break;
        if (segment->max_timestamp_ms < timestamp_ms) continue;
        if (out->segment == NULL || segment->max_timestamp_ms > out->segment->max_timestamp_ms)
            *out = (struct tier_found){segment, cursor.offset};
    }
    if (out->segment != NULL && !largest)
        out->segment =
            remote_index_substitute(&p->index, &lineage, out->segment,
                                    MAX(offset, out->segment->offset_first), &out->offset_end);
    return end(p, out->segment != NULL);
}

enum tier_lookup tier_find_epoch(struct replica *replica,
                                 int32_t epoch,
                                 int64_t offset,
                                 struct tier_found *out)
{
    struct tier_partition *p = NULL;
    enum tier_lookup result = loaded_partition(replica, &p);
    if (result != TIER_FOUND) return result;
    out->segment = remote_index_find_epoch(&p->index, epoch, offset);
    if (out->segment == NULL) {
        tier_metadata_refresh(p->metadata, REFRESH_AGE_MS);
        return TIER_NOT_FOUND;
    }
    out->offset_end = out->segment->offset_end;
    return TIER_FOUND;
}

enum tier_lookup tier_find_last_tiered(struct replica *replica,
                                       int32_t epoch,
                                       int64_t offset,
                                       struct tier_found *out)
{
    struct tier_partition *p = NULL;
    enum tier_lookup result = loaded_partition(replica, &p);
    if (result != TIER_FOUND) return result;
    const struct remote_segment *ending = remote_index_find_ending(&p->index, epoch, offset);
    if (ending != NULL) {
        *out = (struct tier_found){ending, ending->offset_end};
        return TIER_FOUND;
    }
    tier_metadata_refresh(p->metadata, REFRESH_AGE_MS); /* It may be there for the next attempt. */
    return tier_find_epoch(replica, epoch, offset, out);
}

enum tier_lookup tier_find_start(struct replica *replica, int64_t offset)
{
    struct tier_partition *p = NULL;
    struct remote_lineage lineage;
    struct log *log = replica->log;
    if (offset < log_start(log) || log_holds_remote(log)) return TIER_FOUND;
    enum tier_lookup result = begin(replica, &p, &lineage);
    if (result != TIER_FOUND) return result == TIER_LOADING ? result : TIER_FOUND;
    int64_t safe_end = MAX(log_local_start(log), log_verified_end(log));
    bool safe = true;
    for (uint32_t i = remote_index_first_reaching(&p->index, offset);
         i < remote_index_count(&p->index); i++) {
        const struct remote_segment *copy = remote_index_at(&p->index, i);
        if (copy->offset_first > offset) break;
        safe &= !remote_index_readable(copy) || remote_index_usable_end(copy, &lineage) <= safe_end;
    }
    return end(p, safe);
}

enum tier_lookup tier_highest_offset(struct replica *replica, int64_t *out)
{
    struct tier_partition *p = NULL;
    struct remote_lineage lineage;
    enum tier_lookup result = begin(replica, &p, &lineage);
    *out = -1;
    if (result != TIER_FOUND) return result;
    int64_t local_start = log_local_start(replica->log);
    int64_t copied_end =
        remote_index_covered_end(&p->index, &lineage, local_start, REMOTE_USE_COUNT_AS_COPIED);
    if (copied_end > log_start(replica->log)) *out = copied_end - 1;
    return end(p, *out >= 0);
}

bool tier_status(struct replica *replica, struct tier_status *out)
{
    struct tier *tier = replica->node->tier;
    *out = (struct tier_status){.copied_end = -1, .blocked_ms = -1};
    if (replica->log == NULL) return false;
    if (tier == NULL) {
        if (!log_is_tiered(replica->log)) return false;
        *out = (struct tier_status){
            .blocked = REPLICA_NO_TIER, .blocked_ms = INT64_MAX, .failing = true};
        return true;
    }
    struct tier_partition *p = tier_partition_find(tier, replica->topic_id, replica->partition);
    if (p == NULL) return log_is_tiered(replica->log);
    if (!log_is_tiered(replica->log) && remote_index_count(&p->index) == 0) return false;
    out->remote_bytes = p->index.finished_bytes;
    out->remote_segments = p->index.finished_segments;
    out->lag_bytes = p->lag_bytes;
    out->lag_segments = p->lag_segments;
    if (p->announced && log_is_ready(replica->log)) out->copied_end = log_remote_end(replica->log);
    out->blocked = tier_metadata_problem(p->metadata);
    if (out->blocked == NULL) out->blocked = tier_identity_problem(tier);
    if (out->blocked != NULL) out->blocked_ms = INT64_MAX;
    static const enum tier_task_kind kinds[] = {TIER_COPY, TIER_STAMP, TIER_VERIFY};
    for (size_t i = 0; i < ARRAY_SIZE(kinds) && out->blocked == NULL; i++) {
        const struct tier_failure *failure = &p->failures[kinds[i]];
        out->blocked = failure->text;
        if (failure->text != NULL) out->blocked_ms = tier_now_ms(tier) - failure->since_ms;
    }
    if (out->blocked == NULL && tier_match_problem(p) != NULL) {
        out->blocked = tier_match_problem(p);
        out->blocked_ms = INT64_MAX;
    }
    out->delete_failure = p->failures[TIER_DELETE].text;
    out->failing = out->blocked != NULL || out->delete_failure != NULL;
    if (out->blocked == NULL) out->blocked = p->delay;
    return true;
}

struct tier_totals *tier_totals(const struct node *node)
{
    return node->tier == NULL ? NULL : &node->tier->totals;
}
