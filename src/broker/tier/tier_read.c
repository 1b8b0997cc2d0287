/* tier_read.c - see tier_read.h. The cache owns the downloads, so they outlive the request that
 * started them, and a store slower than the consumer's wait only costs it empty responses. */
#include "broker/tier/tier_read.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

#include "broker/broker.h"
#include "broker/tier/tier.h"
#include "broker/tier/tier_identity.h"
#include "broker/tier_options.h"
#include "core/tier/remote_index.h"
#include "log/log_checked_read.h"
#include "log/log_damage.h"
#include "log/log_remote.h"
#include "log/partition/producers.h"

#define AHEAD_SEGMENTS      16U /* Read-ahead crosses at most this many. */
#define CLEAN_SPANS         64U
#define CACHE_BYTES_DEFAULT (UINT64_C(64) * 1024 * 1024)
#define REVIEW_MS           500
/* A consumer needs aborted transactions only for transactional batches. Kafka lists them for other
 * batches too; so does this, but it looks no further than this many segments. */
#define COURTESY_SEGMENTS 8U

/* A replica to wake. It holds the key only, because the replica may be deleted. */
struct wake {
    struct map_node node;
    struct replica_key key;
    struct tier_reads *reads;
    struct shard_timer timer;
    int64_t at_ms;
};

/* Remote offsets without an abort marker, so that not every fetch visits their segments. */
struct clean_span {
    struct replica_key key;
    int32_t leader_epoch;
    int64_t first, end;
};

struct tier_reads {
    struct node *node;
    struct tier_cache *cache;
    struct map wakes;
    struct shard_timer review; /* Runs while `active`: the cache has entries. */
    bool active, stopped;
    struct say_limit failures;
    uint64_t last_failure; /* The hash of the last message, logged at `last_failure_ms`. */
    int64_t last_failure_ms;
    struct setting_number rate;
    struct budget_account memory; /* Holds a token byte while `active`, to get a fair share. */
    struct clean_span clean[CLEAN_SPANS];
};

/* ---- waking ---------------------------------------------------------------------------------- */

static void nudge(void *context, struct uuid topic_id, int32_t partition)
{
    const struct tier_reads *reads = context;
    struct replica *replica = replica_find(reads->node, topic_id, partition);
    if (replica != NULL && replica->log != NULL) log_nudge(replica->log);
}

static void wake_free(struct wake *wake)
{
    shard_timer_cancel(&wake->timer);
    map_remove(&wake->reads->wakes, &wake->node);
    mem_put(wake->reads->node->mem, wake, sizeof(*wake));
}

static void wake_due(struct shard *shard, struct shard_timer *timer)
{
    struct wake *wake = container_of(timer, struct wake, timer);
    nudge(wake->reads, wake->key.topic_id, wake->key.partition);
    wake_free(wake);
}

/* Without memory, the waits end with their own timeouts. */
void tier_read_wake_at(struct replica *replica, int64_t at_ms)
{
    struct tier_reads *reads = replica->node->tier_reads;
    if (reads == NULL || reads->stopped) return;
    struct map_node *found = map_find(&reads->wakes, view_of(&replica->key, sizeof(replica->key)));
    struct wake *wake = found != NULL ? container_of(found, struct wake, node) : NULL;
    if (wake == NULL) {
        wake = mem_get(reads->node->mem, sizeof(*wake));
        if (wake == NULL) return;
        *wake = (struct wake){.key = replica->key, .reads = reads, .at_ms = INT64_MAX};
        wake->node.key = view_of(&wake->key, sizeof(wake->key));
        shard_timer_init(&wake->timer, wake_due);
        if (!map_insert(&reads->wakes, &wake->node)) {
            mem_put(reads->node->mem, wake, sizeof(*wake));
            return;
        }
    }
    wake->at_ms = MIN(wake->at_ms, at_ms);
    shard_timer_set(reads->node->shard, &wake->timer, wake->at_ms);
}

/* ---- lifetime -------------------------------------------------------------------------------- */

/* Of the node. Producers must not be refused for the sake of a cache. */
static uint64_t cache_bytes(const struct node *node)
{
    uint64_t bytes = node->options.tier->cache_bytes;
    if (node->mem->limit_bytes > 0) return MIN(bytes, node->mem->limit_bytes / 4);
    return MIN(bytes, (uint64_t)broker_memory_bytes(node, bytes == CACHE_BYTES_DEFAULT) / 4);
}

/* dohle.tier.cache.bytes is divided among the shards whose caches are in use. */
static void share_memory(struct tier_reads *reads, bool active)
{
    struct node *node = reads->node;
    budget_set(&reads->memory, active);
    reads->active = active;
    if (!active) return;
    tier_cache_set_limit(reads->cache, budget_fair_share(&reads->memory));
    shard_timer_set(node->shard, &reads->review, io_now_ms(node->io) + REVIEW_MS);
}

static void review(struct shard *shard, struct shard_timer *timer)
{
    struct tier_reads *reads = container_of(timer, struct tier_reads, review);
    share_memory(reads, tier_cache_expire(reads->cache) != INT64_MAX);
}

bool tier_read_open(struct node *node, const struct tier_store *store)
{
    struct tier_reads *reads = mem_get(node->mem, sizeof(*reads));
    if (reads == NULL) return false;
    struct tier_cache_options options = {
        .store = store,
        .limit_bytes = cache_bytes(node) / node->count,
        .ready = nudge,
        .context = reads,
    };
    reads->cache = tier_cache_new(&options);
    if (reads->cache == NULL) {
        mem_put(node->mem, reads, sizeof(*reads));
        return false;
    }
    reads->node = node;
    reads->memory =
        budget_open(&node->process->tier_cache, node->io, node->index, cache_bytes(node));
    reads->rate.name = "remote.log.manager.fetch.max.bytes.per.second";
    map_init(&reads->wakes, node->mem, io_random(node->io, IO_RANDOM_HASH));
    shard_timer_init(&reads->review, review);
    node->tier_reads = reads;
    return true;
}

void tier_read_stop(struct node *node)
{
    struct tier_reads *reads = node->tier_reads;
    if (reads == NULL) return;
    reads->stopped = true;
    shard_timer_cancel(&reads->review);
    while (reads->wakes.count > 0)
        wake_free(container_of(map_next(&reads->wakes, NULL), struct wake, node));
    tier_cache_stop(reads->cache);
}

bool tier_read_idle(const struct node *node)
{
    return node->tier_reads == NULL || tier_cache_idle(node->tier_reads->cache);
}

void tier_read_close(struct node *node)
{
    struct tier_reads *reads = node->tier_reads;
    if (reads == NULL) return;
    assert(reads->stopped);
    tier_cache_free(reads->cache);
    map_free(&reads->wakes);
    node->tier_reads = mem_put(node->mem, reads, sizeof(*reads));
}

/* ---- results --------------------------------------------------------------------------------- */

static struct remote_partition partition_of(const struct replica *replica)
{
    return (struct remote_partition){log_topic(replica->log), replica->topic_id,
                                     replica->partition};
}

static void log_failure_of(struct replica *replica, const char *why)
{
    struct node *node = replica->node;
    struct view topic = log_topic(replica->log);
    char note[SAY_DROPPED_NOTE_BYTES];
    uint32_t dropped;
    struct tier_reads *reads = node->tier_reads;
    int64_t now_ms = io_now_ms(node->io);
    uint64_t failure = map_hash((uint64_t)replica->partition, view_of_string(why));
    tier_totals(node)->fetch_errors++;
    /* One consumer's retries must not use up the lines that other failures need. */
    if (failure == reads->last_failure && now_ms - reads->last_failure_ms < SAY_LIMIT_MS) return;
    if (!say_allowed(&reads->failures, now_ms, &dropped)) return;
    reads->last_failure = failure;
    reads->last_failure_ms = now_ms;
    say(node->say, SAY_WARN, SAY_IN_LOG, "%.*s-%d: could not read from remote storage: %s%s",
        (int)topic.size, topic.data, replica->partition, why, say_dropped_note(dropped, note));
}

/* The enum log_result for a call of the cache. */
static int result_of(struct replica *replica, enum tier_result result)
{
    struct tier_reads *reads = replica->node->tier_reads;
    int64_t now_ms = io_now_ms(reads->node->io);
    if (!reads->active && !reads->stopped) share_memory(reads, true);
    if (result == TIER_OK) return LOG_OK;
    if (result == TIER_BUSY) tier_read_wake_at(replica, now_ms + TIER_BUSY_RETRY_MS);
    if (result == TIER_BUSY || result == TIER_LATER || reads->stopped) return LOG_LATER;
    log_failure_of(replica, tier_cache_error(reads->cache));
    if (result == TIER_E_DAMAGED) return LOG_E_DAMAGED;
    /* The object may only be missing because this is not the cluster's store. */
    struct tier *tier = replica->node->tier;
    if (result == TIER_E_MISSING) tier_identity_refresh(tier);
    if (result == TIER_E_MISSING && tier_identity_verdict(tier) == TIER_STORE_FOREIGN) return -EIO;
    return result == TIER_E_MISSING || result == TIER_E_UNSUPPORTED ? LOG_E_REMOTE : -EIO;
}

/* `result` is of a read at `offset`. LOG_LATER instead, if another copy can be read. */
static int try_other_copy(struct replica *replica,
                          const struct tier_found *found,
                          int64_t offset,
                          int result)
{
    if ((result != LOG_E_REMOTE && result != LOG_E_DAMAGED) ||
        !tier_fail_over(replica, found, offset))
        return result;
    tier_read_wake_at(replica, io_now_ms(replica->node->io));
    return LOG_LATER;
}

int tier_read_index(struct replica *replica,
                    const struct remote_segment *segment,
                    enum tier_index index,
                    struct tier_bytes *out)
{
    struct remote_partition partition = partition_of(replica);
    struct tier_ref ref = {&partition, segment};
    return result_of(replica, tier_cache_index(replica->node->tier_reads->cache, ref, index, out));
}

void tier_read_forget(struct replica *replica, const struct remote_segment *segment)
{
    struct remote_partition partition = partition_of(replica);
    struct tier_ref ref = {&partition, segment};
    tier_cache_forget(replica->node->tier_reads->cache, ref);
}

int tier_read_stored_bytes(struct replica *replica,
                           const struct remote_segment *segment,
                           uint64_t *out)
{
    struct remote_partition partition = partition_of(replica);
    struct tier_ref ref = {&partition, segment};
    struct tier_description description = {0};
    int result = result_of(
        replica, tier_cache_describe(replica->node->tier_reads->cache, ref, &description));
    *out = description.stored_bytes;
    return result;
}

int tier_read_segment(struct replica *replica,
                      const struct remote_segment *segment,
                      const struct log_read *in,
                      struct tier_batches *out)
{
    struct remote_partition partition = partition_of(replica);
    struct tier_ref ref = {&partition, segment};
    struct tier_read read = {.ref = ref,
                             .offset = in->offset,
                             .offset_end = in->offset_end,
                             .max_bytes = in->max_bytes,
                             .min_one = true};
    int result = result_of(replica, tier_cache_read(replica->node->tier_reads->cache, &read, out));
    if (result == LOG_OK) tier_totals(replica->node)->fetch_bytes += out->data.bytes.size;
    return result;
}

bool tier_read_is_remote(const struct replica *replica, int64_t offset)
{
    return offset < log_local_start(replica->log) && offset >= log_start(replica->log);
}

/* ---- records --------------------------------------------------------------------------------- */

/* Unused time is kept for one second, so that pauses between fetches do not lower the rate. */
static struct rate_terms quota_terms(const struct node *node)
{
    return (struct rate_terms){.bytes_per_second =
                                   broker_setting_kept(node, &node->tier_reads->rate),
                               .now_ms = io_now_ms(node->io),
                               .credit_ms = 1000};
}

/* Charge the fetch quota. Returns how long the next read must wait. */
static int64_t charge_quota(struct node *node, uint32_t bytes)
{
    struct rate_limit *limit = &node->process->tier_fetch_rate;
    struct rate_terms terms = quota_terms(node);
    if (terms.bytes_per_second == INT64_MAX) return 0;
    budget_rate_charge(limit, terms, bytes);
    int64_t wait_ms = budget_rate_wait_ms(limit, terms);
    return MIN(wait_ms, 1000); /* The rate may change. */
}

void tier_read_release(struct node *node, struct tier_range *remote, uint32_t used_bytes)
{
    if (remote->data.buf == NULL) return;
    remote->data.buf = buf_release(remote->data.buf);
    used_bytes = MIN(used_bytes, remote->data.bytes.size);
    tier_totals(node)->fetch_bytes += used_bytes;
    struct rate_terms terms = quota_terms(node);
    if (terms.bytes_per_second == INT64_MAX) return;
    budget_rate_refund(&node->process->tier_fetch_rate, terms,
                       remote->data.bytes.size - used_bytes);
}

/* Blocks cannot be requested without their manifest. So a sequential reader also gets the manifest
 * of the first segment that its read-ahead does not reach yet. */
static void read_ahead(struct replica *replica,
                       struct tier_found found,
                       const struct tier_batches *read)
{
    struct remote_partition partition = partition_of(replica);
    uint32_t bytes = read->ahead_bytes;
    bool more = bytes > 0 || read->sequential;
    for (uint32_t i = 0; i < AHEAD_SEGMENTS && more; i++) {
        if (!tier_read_is_remote(replica, found.offset_end) ||
            tier_find(replica, found.offset_end, &found) != TIER_FOUND)
            return;
        uint32_t left = tier_cache_read_ahead(replica->node->tier_reads->cache,
                                              (struct tier_ref){&partition, found.segment}, bytes);
        more = left > 0 || (bytes > 0 && read->sequential);
        bytes = left;
    }
}

/* Read from the one segment that has in->offset. */
static int read_segment(struct replica *replica,
                        const struct log_read *in,
                        struct tier_batches *out)
{
    struct tier_found found;
    enum tier_lookup lookup = tier_find(replica, in->offset, &found);
    if (lookup == TIER_LOADING) return LOG_LATER;
    if (lookup == TIER_NOT_FOUND || found.segment->offset_first > in->offset) {
        char why[96];
        (void)snprintf(why, sizeof(why), "no remote segment has offset %" PRId64, in->offset);
        log_failure_of(replica, why);
        return LOG_E_OUT_OF_RANGE;
    }
    struct remote_partition partition = partition_of(replica);
    struct tier_read read = {
        .ref = {&partition, found.segment},
        .offset = in->offset,
        .offset_end = MIN(in->offset_end, found.offset_end),
        .max_bytes = in->max_bytes,
        .min_one = in->min_one,
    };
    int result = result_of(replica, tier_cache_read(replica->node->tier_reads->cache, &read, out));
    if (result == LOG_OK || result == LOG_LATER) read_ahead(replica, found, out);
    return try_other_copy(replica, &found, in->offset, result);
}

int tier_read_copy(struct replica *replica, const struct log_read *in, struct tier_bytes *out)
{
    struct tier_found found;
    if (replica->node->tier_reads == NULL || !log_is_tiered(replica->log)) return LOG_NOT_FOUND;
    enum tier_lookup lookup = tier_find(replica, in->offset, &found);
    if (lookup == TIER_LOADING) return LOG_LATER;
    if (lookup == TIER_NOT_FOUND || found.segment->offset_first > in->offset) return LOG_NOT_FOUND;
    struct remote_evidence copy = remote_index_evidence(found.segment);
    const struct log_loss *range = log_damage_from(replica->log, in->offset);
    bool last_resort = range != NULL && range->state == LOG_LOSS_ACCEPTED &&
                       copy.records != REMOTE_RECORDS_UNEQUAL;
    if (in->offset >= log_trusted_end(replica->log) && !remote_verdict_knows_records(copy) &&
        !last_resort)
        return LOG_NOT_FOUND;
    struct tier_batches batches = {.offset_first = in->offset};
    int result = read_segment(replica, in, &batches);
    if (result == LOG_OK) *out = batches.data;
    return result;
}

static int read_records(struct replica *replica,
                        const struct log_read *in,
                        struct log_range *range,
                        struct tier_range *remote,
                        uint32_t request_count)
{
    struct node *node = replica->node;
    *remote = (struct tier_range){0};
    int result = log_read(replica->log, in, range);
    if (result != LOG_E_REMOTE || node->tier_reads == NULL) return result;
    *range = (struct log_range){.offset_first = in->offset, .offset_next = in->offset};
    if (in->max_bytes == 0 && !in->min_one) return LOG_OK;
    int64_t wait_ms = charge_quota(node, 0);
    /* Responses to slow consumers stay in memory; leave the last of it to others. */
    uint64_t limit_bytes = node->mem->limit_bytes;
    if (wait_ms == 0 && limit_bytes != 0 && mem_used(node->mem) > limit_bytes - limit_bytes / 8) {
        log_failure_of(replica, "not enough memory; raise dohle.memory.max");
        wait_ms = REVIEW_MS;
    }
    if (wait_ms > 0) {
        tier_read_wake_at(replica, io_now_ms(node->io) + wait_ms);
        return LOG_LATER;
    }
    /* Compaction may have left a segment without a batch at or after the offset. */
    struct log_read read = *in;
    struct tier_batches batches = {.offset_first = in->offset};
    while (batches.data.buf == NULL && batches.batch_too_big == 0 &&
           read.offset < read.offset_end) {
        if (!tier_read_is_remote(replica, read.offset))
            return log_read_checked(replica->log, &read, range, &(struct log_checked_read){0});
        result = read_segment(replica, &read, &batches);
        if (result != LOG_OK) return result;
        read.offset = batches.offset_next;
    }
    *remote = (struct tier_range){batches.data, batches.transactional};
    *range = (struct log_range){.size_bytes = batches.data.bytes.size,
                                .offset_first = batches.offset_first,
                                .offset_next = read.offset,
                                .batch_too_big = batches.batch_too_big};
    tier_totals(node)->fetch_requests += request_count;
    (void)charge_quota(node, range->size_bytes);
    return LOG_OK;
}

int tier_read_records(struct replica *replica,
                      const struct log_read *in,
                      struct log_range *range,
                      struct tier_range *remote)
{
    return read_records(replica, in, range, remote, 1);
}

int tier_read_for_lookup(struct replica *replica,
                         const struct log_read *in,
                         struct log_range *range,
                         struct tier_range *remote)
{
    return read_records(replica, in, range, remote, 0);
}

/* ---- aborted transactions -------------------------------------------------------------------- */

/* An abort is indexed in the segment of its marker, so the scan runs from the first offset read
 * until an entry shows that no transaction of the range was open any more. */
struct abort_scan {
    int64_t offset; /* Markers below it have been seen. */
    int64_t range_end;
    struct log_aborted *out;
    uint32_t capacity, count;
    int64_t gap_end; /* If above `offset`: no remote segment has the offsets between them. */
    bool complete;
};

static int scan_segment(struct replica *replica,
                        struct abort_scan *scan,
                        const struct tier_found *found)
{
    struct tier_bytes file;
    int result = tier_read_index(replica, found->segment, TIER_INDEX_TXN, &file);
    if (result != LOG_OK) return try_other_copy(replica, found, scan->offset, result);
    struct index index = tier_cache_entries(file, INDEX_TXN_BYTES);
    for (uint32_t i = 0; i < index.count && !scan->complete; i++) {
        struct index_txn txn = index_get_txn(&index, i);
        if (txn.offset_last < scan->offset || txn.offset_last >= found->offset_end) continue;
        if (txn.offset_first < scan->range_end && scan->count++ < scan->capacity)
            scan->out[scan->count - 1] = (struct log_aborted){txn.producer_id, txn.offset_first};
        scan->complete = txn.last_stable >= scan->range_end;
    }
    buf_release(file.buf);
    return LOG_OK;
}

/* The replica's span, emptied if it is another's or the log may have been truncated since. */
static struct clean_span *clean_span_of(struct replica *replica)
{
    struct view key = view_of(&replica->key, sizeof(replica->key));
    struct clean_span *span = &replica->node->tier_reads->clean[map_hash(0, key) % CLEAN_SPANS];
    int32_t epoch = partition_leader_epoch(replica->state);
    if (span->leader_epoch != epoch || !view_equal(view_of(&span->key, sizeof(span->key)), key))
        *span = (struct clean_span){.key = replica->key, .leader_epoch = epoch};
    return span;
}

static int scan_remote(struct replica *replica, struct abort_scan *scan, uint32_t segments_max)
{
    int64_t local_start = log_local_start(replica->log), clean_from = scan->offset;
    struct clean_span *span = clean_span_of(replica);
    for (uint32_t i = 0; !scan->complete && scan->offset < local_start; i++) {
        if (scan->offset >= span->first && scan->offset < span->end) {
            scan->offset = MIN(span->end, local_start);
            continue;
        }
        struct tier_found found;
        enum tier_lookup lookup = tier_find(replica, scan->offset, &found);
        if (lookup == TIER_LOADING) return LOG_LATER;
        scan->complete = i >= segments_max;
        scan->gap_end =
            lookup == TIER_FOUND ? MIN(found.segment->offset_first, local_start) : local_start;
        if (scan->gap_end > scan->offset || scan->complete) break;
        found.offset_end = MIN(found.offset_end, local_start);
        if (!found.segment->txn_index_empty) {
            int result = scan_segment(replica, scan, &found);
            if (result != LOG_OK) return result;
            clean_from = found.offset_end;
        }
        scan->offset = found.offset_end;
        if (clean_from < scan->offset && span->end <= scan->offset) {
            span->first = clean_from;
            span->end = scan->offset;
        }
    }
    return LOG_OK;
}

/* A gap in the remote segments may hide an abort marker. That does not matter if the producer
 * snapshot before the gap shows that all transactions of the range had ended there. */
static int check_gap(struct replica *replica, const struct abort_scan *scan)
{
    struct tier_found found;
    enum tier_lookup lookup = tier_find(replica, scan->offset - 1, &found);
    if (lookup == TIER_LOADING) return LOG_LATER;
    if (lookup == TIER_FOUND && found.segment->offset_end == scan->offset) {
        struct tier_bytes snapshot;
        int result = tier_read_index(replica, found.segment, TIER_INDEX_PRODUCERS, &snapshot);
        if (result != LOG_OK) return result;
        int64_t first_open = producers_snapshot_first_open(snapshot.bytes);
        buf_release(snapshot.buf);
        if (first_open >= scan->range_end) return LOG_OK;
    }
    struct view topic = log_topic(replica->log);
    char why[TOPIC_NAME_MAX + 384];
    (void)snprintf(why, sizeof(why),
                   "read_committed needs the outcome of a transaction, but no remote segment has "
                   "offsets %" PRId64 " to %" PRId64 ", which may hold its marker; to give up the "
                   "records before them, run dohle topic delete-records %.*s --partition %d "
                   "--before-offset %" PRId64,
                   scan->offset, scan->gap_end - 1, (int)topic.size, topic.data, replica->partition,
                   scan->gap_end);
    log_failure_of(replica, why);
    return -EIO;
}

int tier_read_aborted(struct replica *replica,
                      const struct log_read *in,
                      const struct tier_range *remote,
                      struct log_aborted *out,
                      uint32_t capacity,
                      uint32_t *count)
{
    if (remote->data.buf == NULL) return log_aborted_in(replica->log, in, out, capacity, count);
    struct abort_scan scan = {
        .offset = in->offset, .range_end = in->offset_end, .out = out, .capacity = capacity};
    int result =
        scan_remote(replica, &scan, remote->transactional ? UINT32_MAX : COURTESY_SEGMENTS);
    if (result == LOG_OK && scan.gap_end > scan.offset) {
        if (remote->transactional) result = check_gap(replica, &scan);
        scan.complete = true;
    }
    uint32_t stored = MIN(scan.count, capacity), local = 0;
    struct log_read rest = {.offset = log_local_start(replica->log), .offset_end = in->offset_end};
    if (result == LOG_OK && !scan.complete && remote->transactional &&
        log_lost_snapshot(replica->log) > 0) {
        log_failure_of(replica, "read_committed needs the producer snapshot that this replica has "
                                "lost; see dohle explain partition");
        result = -EIO;
    }
    if (result == LOG_OK && !scan.complete)
        result = log_aborted_in(replica->log, &rest, stored < capacity ? out + stored : NULL,
                                capacity - stored, &local);
    *count = scan.count + local;
    if (result == LOG_LATER) /* The batches will be read again. */
        (void)charge_quota(replica->node, -(double)remote->data.bytes.size);
    return result;
}

/* ---- offsets by time ------------------------------------------------------------------------- */

int tier_read_time(struct replica *replica, struct tier_search *search, struct tier_time_found *out)
{
    int64_t local_start = log_local_start(replica->log);
    struct remote_partition partition = partition_of(replica);
    search->offset = MAX(search->offset, log_start(replica->log));
    while (search->offset < local_start && replica->node->tier_reads != NULL) {
        struct tier_found found;
        enum tier_lookup lookup =
            tier_find_time(replica, search->offset, search->timestamp_ms, &found);
        if (lookup == TIER_LOADING) return LOG_LATER;
        if (lookup == TIER_NOT_FOUND || found.segment->offset_first >= local_start) break;
        struct tier_time_query query = {
            .ref = {&partition, found.segment},
            .timestamp_ms = search->timestamp_ms,
            .offset = MAX(search->offset, found.segment->offset_first),
            .offset_end = MIN(found.offset_end, local_start),
            .index_used = search->index_used,
        };
        int result =
            result_of(replica, tier_cache_find_time(replica->node->tier_reads->cache, &query, out));
        search->offset = query.offset;
        search->index_used = query.index_used;
        if (result != LOG_OK || out->offset >= 0)
            return try_other_copy(replica, &found, query.offset, result);
        search->offset = query.offset_end;
        search->index_used = false;
    }
    search->offset = MAX(search->offset, local_start);
    return LOG_NOT_FOUND;
}
