/* cluster_destination.c - see cluster_destination.h. */
#include "copy/cluster/cluster_destination.h"

#include "base/sort.h"
#include "copy/rebuild.h"
#include "core/restore.h"
#include "gen/describe_producers_request.h"
#include "gen/describe_producers_response.h"
#include "gen/produce_request.h"
#include "gen/produce_response.h"
#include "gen/tags/restore_position.h"
#include "record/crc.h"

#define BUFFER_BYTES   (2U << 20)
#define IN_PLACE_BYTES (1U << 20)  /* A larger chunk is sent at once, without a copy. */
#define EXTERNAL_BYTES (64U << 10) /* Worth system calls of its own. */

static int compare_appends(const void *first, const void *second)
{
    const struct cluster_append *a = first;
    const struct cluster_append *b = second;
    if (a->leader != b->leader) return a->leader < b->leader ? -1 : 1;
    return (a->topic > b->topic) - (a->topic < b->topic);
}

/* The partition's position is wrong after a failure, so it must get no further batch. */
static enum copy_result apply_policy(struct cluster_destination *to,
                                     struct backup_partition *partition,
                                     enum copy_result result)
{
    if (result != COPY_RETRY || to->policy != COPY_STOP_PARTITION) return result;
    partition->stop = BACKUP_UNCHECKED;
    to->deferred = COPY_RETRY;
    return COPY_OK;
}

static enum copy_result check_append(struct cluster_destination *to,
                                     const struct cluster_append *append,
                                     const struct produce_response *response)
{
    struct view name = append->topic->target;
    if (response == NULL) return COPY_RETRY;
    backup_foreach (topic, response->responses)
        backup_foreach (in, topic->partition_responses) {
            if (in->index != append->index || !view_equal(topic->name, name)) continue;
            to->brokers->progressed |= in->error_code == KAFKA_NONE;
            /* The topic was promoted, or its leader has not yet seen the new config. */
            if (in->error_code == KAFKA_POLICY_VIOLATION && to->policy == COPY_STOP_PARTITION)
                return brokers_later(to->brokers, "could not write to %.*s-%d: %.*s",
                                     VIEW_ARG(name), in->index, VIEW_ARG(in->error_message));
            return brokers_check(to->brokers, in->error_code, in->error_message, "write to %.*s-%d",
                                 VIEW_ARG(name), in->index);
        }
    return brokers_later(to->brokers, "the broker sent no result for %.*s-%d", VIEW_ARG(name),
                         append->index);
}

struct produce_request_partition_produce_data cluster_destination_encode(struct arena *arena,
                                                                         struct view restore_id,
                                                                         uint8_t *batches,
                                                                         uint32_t size_bytes)
{
    struct restore_position position = {(int64_t)load_be64(batches),
                                        crc_32c(restore_id.data, restore_id.size)};
    struct produce_request_partition_produce_data out = {
        .records = view_of(batches, size_bytes), .tags = restore_position_encode(arena, &position)};
    if (arena->failed) backup_out_of_memory();
    out.records.external = size_bytes >= EXTERNAL_BYTES;
    store_be64(batches, RESTORE_MARKED_OFFSET);
    return out;
}

/* The appends have one leader. */
static struct brokers_call produce(struct cluster_destination *to,
                                   const struct cluster_append *appends,
                                   uint32_t count)
{
    struct produce_request_topic_produce_data topics[CLUSTER_DESTINATION_APPENDS];
    struct produce_request_partition_produce_data partitions[CLUSTER_DESTINATION_APPENDS];
    struct produce_request request = {VIEW_NULL, -1, to->brokers->talk.timeout_ms / 5 * 2,
                                      .topic_data.items = topics};
    struct arena tags;
    arena_init(&tags, to->batches.mem, 0);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *batches = appends[i].borrowed != NULL ? appends[i].borrowed
                                                       : to->batches.data + appends[i].at_bytes;
        struct view id = backup_config(appends[i].topic, RESTORE_CONFIG);
        partitions[i] = cluster_destination_encode(&tags, id, batches, appends[i].size_bytes);
        partitions[i].index = appends[i].index;
        if (i == 0 || appends[i].topic != appends[i - 1].topic)
            topics[request.topic_data.count++] = (struct produce_request_topic_produce_data){
                appends[i].topic->target, .partition_data.items = &partitions[i]};
        topics[request.topic_data.count - 1].partition_data.count++;
    }
    struct brokers_call call = brokers_send(to->brokers, appends->leader, &wire_produce_request,
                                            &request, CLUSTER_DESTINATION_VERSION);
    arena_free(&tags);
    return call;
}

static bool begins_request(const struct cluster_requests *sent, const struct cluster_append *append)
{
    return append == sent->items || append->leader != append[-1].leader;
}

static enum copy_result receive_responses(struct cluster_destination *to,
                                          struct cluster_requests *sent)
{
    const struct produce_response *response = NULL;
    int32_t throttle_ms = 0;
    backup_foreach (append, *sent) {
        struct backup_partition *partition = &append->topic->partitions.items[append->index];
        if (begins_request(sent, append)) response = brokers_receive(to->brokers, &append->call);
        if (response != NULL) throttle_ms = MAX(throttle_ms, response->throttle_time_ms);
        if (partition->stop == BACKUP_UNCHECKED) continue; /* The first error is the reason. */
        enum copy_result result = apply_policy(to, partition, check_append(to, append, response));
        if (result != COPY_OK) return result;
    }
    sent->count = 0;
    return throttle_ms == 0 || copy_sleep(to->brokers->job, throttle_ms) ? COPY_OK : COPY_FAILED;
}

static enum copy_result receive_all(struct cluster_destination *to)
{
    enum copy_result result = COPY_OK;
    for (uint32_t i = 0; i < ARRAY_SIZE(to->sent) && result == COPY_OK; i++)
        result = receive_responses(to, &to->sent[(to->oldest + i) % ARRAY_SIZE(to->sent)]);
    return result;
}

static enum copy_result send_buffered(struct cluster_destination *to)
{
    struct cluster_requests *sent = &to->sent[to->oldest];
    enum copy_result result = receive_responses(to, sent);
    uint32_t first = 0;
    if (result != COPY_OK) return result;
    to->oldest = (to->oldest + 1) % CLUSTER_DESTINATION_IN_FLIGHT;
    sent->count = to->append_count;
    memcpy(sent->items, to->appends, sent->count * sizeof(sent->items[0]));
    sort_items(sent->items, sent->count, sizeof(sent->items[0]), compare_appends);
    for (uint32_t end = 1; end <= sent->count; end++) {
        if (end < sent->count && !begins_request(sent, &sent->items[end])) continue;
        sent->items[first].call = produce(to, &sent->items[first], end - first);
        first = end;
    }
    to->append_count = 0;
    sink_reset(&to->batches);
    return COPY_OK;
}

static enum copy_result flush(struct cluster_destination *to)
{
    enum copy_result result = send_buffered(to);
    return result == COPY_OK ? receive_all(to) : result;
}

/* A request has each partition at most once. */
static enum copy_result make_room(struct cluster_destination *to,
                                  const struct backup_topic *topic,
                                  int32_t index)
{
    for (uint32_t i = 0; i < to->append_count; i++)
        if (to->appends[i].topic == topic && to->appends[i].index == index)
            return send_buffered(to);
    return to->append_count == CLUSTER_DESTINATION_APPENDS || to->batches.size_bytes >= BUFFER_BYTES
               ? send_buffered(to)
               : COPY_OK;
}

/* True: it was added, and must be sent before the source reuses the bytes. */
static bool add_in_place(struct cluster_destination *to,
                         struct cluster_append append,
                         struct view batches)
{
    memcpy(&append.borrowed, &batches.data, sizeof(append.borrowed)); /* Writable: see copier.h. */
    append.size_bytes = batches.size;
    if (batches.size < IN_PLACE_BYTES ||
        !rebuild_in_place(&append.topic->partitions.items[append.index], append.borrowed,
                          batches.size))
        return false;
    to->appends[to->append_count++] = append;
    return true;
}

/* With the null view as `batches`, it ends the partition at `time_ms`. */
static enum copy_result append(struct cluster_destination *to,
                               const struct backup_topic *topic,
                               int32_t index,
                               struct view batches,
                               int64_t time_ms)
{
    struct backup_partition *partition = &topic->partitions.items[index];
    const partition_metadata *metadata =
        talk_find_partition(&to->brokers->talk, topic->target, index);
    enum rebuild_result rebuilt = REBUILD_MORE;
    if (metadata == NULL || metadata->leader_id < 0)
        return apply_policy(
            to, partition,
            brokers_later(to->brokers, "%.*s-%d has no leader", VIEW_ARG(topic->target), index));
    while (rebuilt == REBUILD_MORE) {
        enum copy_result result = make_room(to, topic, index);
        if (result != COPY_OK || partition->stop != BACKUP_RUNNING) return result;
        if (add_in_place(to, (struct cluster_append){topic, index, .leader = metadata->leader_id},
                         batches))
            return send_buffered(to);
        uint32_t at_bytes = to->batches.size_bytes;
        rebuilt = batches.null ? rebuild_end(partition, time_ms, &to->batches)
                               : rebuild_batches(partition, batches, &to->batches);
        if (to->batches.size_bytes > at_bytes)
            to->appends[to->append_count++] =
                (struct cluster_append){topic, index, metadata->leader_id, at_bytes,
                                        .size_bytes = to->batches.size_bytes - at_bytes};
    }
    if (rebuilt == REBUILD_DONE) return COPY_OK;
    (void)brokers_later(to->brokers, "no valid batch continues %.*s-%d at offset %lld",
                        VIEW_ARG(topic->target), index, (long long)partition->destination.position);
    if (to->policy == COPY_STOP_PARTITION) return apply_policy(to, partition, COPY_RETRY);
    (void)copy_fail(to->brokers->job, "%s", to->brokers->problem);
    return COPY_FAILED;
}

static enum copy_result write_chunk(struct copier_destination *base,
                                    const struct backup_chunk *chunk,
                                    struct view batches)
{
    struct cluster_destination *to = container_of(base, struct cluster_destination, base);
    return append(to, backup_find_topic(to->state, chunk->topic), (int32_t)chunk->partition,
                  batches, 0);
}

static enum copy_result list_ends(struct cluster_destination *to, struct offset_rows *out)
{
    *out = brokers_rows(to->brokers, to->state);
    brokers_list_offsets(to->brokers, out, OFFSETS_END);
    return brokers_check_rows(to->brokers, out);
}

enum copy_result cluster_destination_find_open(struct brokers *to,
                                               struct arena *arena,
                                               const struct backup_topic *topic,
                                               int32_t index)
{
    struct backup_partition *partition = &topic->partitions.items[index];
    const partition_metadata *metadata = talk_find_partition(&to->talk, topic->target, index);
    struct describe_producers_request_topic_request wanted = {
        topic->target, .partition_indexes.items = &index, .partition_indexes.count = 1};
    struct describe_producers_request request = {.topics.items = &wanted, .topics.count = 1};
    const struct describe_producers_response *response =
        brokers_ask(to, metadata == NULL ? -1 : metadata->leader_id,
                    &wire_describe_producers_request, &request, 0);
    if (response == NULL || response->topics.count != 1 ||
        response->topics.items->partitions.count != 1)
        return COPY_RETRY;
    const struct describe_producers_response_partition_response *in =
        response->topics.items->partitions.items;
    partition->open.count = 0;
    backup_foreach (producer, in->active_producers)
        if (producer->current_txn_start_offset >= 0)
            *BACKUP_ADD(arena, partition->open) =
                (struct backup_transaction){producer->producer_id, producer->producer_epoch, false};
    return brokers_check(to, in->error_code, in->error_message, "describe the producers of %.*s-%d",
                         VIEW_ARG(topic->target), index);
}

enum copy_result cluster_destination_end(struct cluster_destination *to,
                                         const struct backup_topic *topic,
                                         int32_t index,
                                         int64_t time_ms)
{
    return append(to, topic, index, VIEW_NULL, time_ms);
}

enum copy_result cluster_destination_flush(struct cluster_destination *to)
{
    enum copy_result result = flush(to);
    return copier_worse(result, to->deferred);
}

void cluster_destination_init(struct brokers *brokers,
                              struct backup_state *state,
                              enum copy_policy policy,
                              struct cluster_destination *out)
{
    *out = (struct cluster_destination){
        .base.write = write_chunk, .brokers = brokers, .state = state, .policy = policy};
    sink_init(&out->batches, brokers->job->mem, INT32_MAX);
}

enum copy_result cluster_destination_open(struct brokers *brokers,
                                          struct backup_state *state,
                                          struct cluster_destination *out)
{
    struct offset_rows rows;
    cluster_destination_init(brokers, state, COPY_WHOLE_STATE, out);
    enum copy_result result = list_ends(out, &rows);
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            partition->destination.position =
                offsets_row_of(&rows, topic->target, backup_index(topic, partition))->end;
    return result;
}

void cluster_destination_close(struct cluster_destination *to)
{
    for (uint32_t i = 0; i < ARRAY_SIZE(to->sent); i++)
        backup_foreach (append, to->sent[i])
            brokers_cancel(&append->call);
    sink_free(&to->batches);
}

/* A topic that is only compacted refuses DeleteRecords, and keeps its empty first batches. */
enum copy_result cluster_destination_set_starts(struct brokers *brokers, struct offset_rows *rows)
{
    uint32_t kept = 0;
    backup_foreach (row, *rows)
        if (row->target > 0) rows->items[kept++] = *row;
    rows->count = kept;
    if (!offsets_copy_deletions(&brokers->talk, rows)) backup_out_of_memory();
    backup_foreach (row, *rows)
        if (row->error == KAFKA_POLICY_VIOLATION) row->error = KAFKA_NONE;
    return brokers_check_rows(brokers, rows);
}

enum copy_result cluster_destination_finish(struct cluster_destination *to, int64_t time_ms)
{
    enum copy_result result = COPY_OK;
    struct offset_rows rows;
    backup_foreach (topic, to->state->topics)
        for (uint32_t i = 0; i < topic->partitions.count && result == COPY_OK; i++)
            if (!topic->is_tail || topic->partitions.items[i].open.count > 0 ||
                topic->partitions.items[i].start < topic->partitions.items[i].end)
                result = cluster_destination_end(to, topic, (int32_t)i, time_ms);
    if (result == COPY_OK) result = flush(to);
    if (result == COPY_OK) result = list_ends(to, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (topic, to->state->topics)
        backup_foreach (partition, topic->partitions) {
            struct offset_row *row =
                offsets_row_of(&rows, topic->target, backup_index(topic, partition));
            row->target = topic->is_tail ? 0 : partition->start;
            if (row->end != partition->destination.position)
                return brokers_later(to->brokers, "%.*s-%d ends at offset %lld instead of %lld",
                                     VIEW_ARG(row->topic), row->partition, (long long)row->end,
                                     (long long)partition->destination.position);
        }
    return cluster_destination_set_starts(to->brokers, &rows);
}
