/* fetch_replica.c - what Fetch does only for replicated partitions: serving followers, serving
 * consumers from a follower (KIP-392), and leader hints (KIP-951). */
#include "broker/fetch/fetch.h"
#include "broker/replica/replica_request.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "log/log_heal.h"
#include "log/log_missing_head.h"
#include "log/log_unaccepted.h"
#include "log/replica/strays.h"

#define FOLLOWER_READS_SINCE 11
#define LEADER_HINTS_SINCE   16
#define REFUSED_FETCH_MS     10000

/* ---- consumers ------------------------------------------------------------------------------- */

/* Unlike Kafka, a follower outside the ISR refuses: its OFFSET_OUT_OF_RANGE could make a consumer
 * reset its position. */
bool fetch_may_read(const struct fetch_reader *reader, const struct replica *replica)
{
    if (reader->replica_id < 0 && isolation_refuses(replica)) return false;
    if (replica_leads(replica)) return true;
    if (reader->heals)
        return log_is_ready(replica->log) && !replica_is_unidentified(replica) &&
               !log_awaits_previous_rename(replica->log);
    return reader->replica_id < 0 && reader->version >= FOLLOWER_READS_SINCE &&
           replica->follower != NULL && partition_role(replica->state) == PARTITION_FOLLOWER &&
           log_is_ready(replica->log) &&
           partition_replica(replica->state, replica->node->options.node_id)->in_isr;
}

int32_t fetch_read_replica(const struct fetch_item *item)
{
    const struct fetch_part *part = item->part;
    const struct fetch_request *in = part->request->message;
    const struct replica *replica = item->wait.replica;
    if (!part->node->fetches->rack_aware || part->reader.replica_id >= 0 || in->rack_id.size == 0 ||
        !replica_leads(replica))
        return -1;
    return partition_read_replica(replica->state, part->node->image, in->rack_id,
                                  view_of_string(part->request->listener->name),
                                  item->wanted.fetch_offset);
}

/* With a slow follower, a Fetch that has other records ends before its barrier. The consumer's next
 * Fetch then continues with that barrier, which began after the consumer had the offset. */
static uint64_t barrier_for(const struct fetch_item *item)
{
    struct replica *replica = item->wait.replica;
    if (replica->refused_fetch == NULL)
        replica->refused_fetch = mem_get(replica->node->mem, sizeof(*replica->refused_fetch));
    struct refused_fetch *last = replica->refused_fetch;
    if (last == NULL) return replica_barrier_begin(replica);
    uint64_t connection_id = item->part->fetch->request->connection_id;
    int64_t now_ms = io_now_ms(replica->node->io);
    bool is_taken =
        now_ms < last->until_ms &&
        partition_barrier_status(replica->state, last->barrier) != PARTITION_BARRIER_FAILED;
    if (is_taken && last->connection_id == connection_id &&
        last->offset == item->wanted.fetch_offset)
        return last->barrier;
    uint64_t barrier = replica_barrier_begin(replica);
    if (!is_taken)
        *last = (struct refused_fetch){connection_id, barrier, item->wanted.fetch_offset,
                                       now_ms + REFUSED_FETCH_MS};
    return barrier;
}

/* The error resets a consumer's position, and a successor may have the offset. */
int16_t fetch_out_of_range(struct fetch_item *item)
{
    struct replica *replica = item->wait.replica;
    struct fetch_findings *findings = &item->part->findings;
    if (fetch_is_from_broker(&item->part->reader) || !replica_leads(replica) ||
        item->wanted.fetch_offset < log_start(replica->log))
        return KAFKA_OFFSET_OUT_OF_RANGE;
    if (item->barrier == 0) item->barrier = barrier_for(item);
    enum partition_barrier status = partition_barrier_status(replica->state, item->barrier);
    if (status == PARTITION_BARRIER_PASSED) {
        struct refused_fetch *last = replica->refused_fetch;
        if (last != NULL && item->barrier == last->barrier) last->until_ms = 0;
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    if (status == PARTITION_BARRIER_PENDING) {
        int64_t since_ms = partition_barrier_since_ms(replica->state);
        item->confirming = findings->confirming = true;
        findings->barrier_since_ms = MAX(findings->barrier_since_ms, since_ms);
    }
    return KAFKA_NOT_LEADER_OR_FOLLOWER;
}

void fetch_hint_leader(struct fetch *fetch,
                       const struct image_topic *topic,
                       struct fetch_response_partition_data *out)
{
    struct fetch_response *response = fetch->output.response;
    if (fetch->request->version < LEADER_HINTS_SINCE || fetch->reader.replica_id >= 0) return;
    if (out->error_code != KAFKA_NOT_LEADER_OR_FOLLOWER &&
        out->error_code != KAFKA_FENCED_LEADER_EPOCH)
        return;
    struct replica_hint hint = replica_hint(fetch->request, topic, out->partition_index);
    out->current_leader.leader_id = hint.leader;
    out->current_leader.leader_epoch = hint.leader_epoch;
    if (hint.endpoint == NULL) return;
    for (int32_t i = 0; i < response->node_endpoints.count; i++)
        if (response->node_endpoints.items[i].node_id == hint.leader) return;
    struct fetch_response_node_endpoint *items =
        replica_request_grow(fetch->request, response->node_endpoints.items,
                             response->node_endpoints.count, sizeof(*items));
    if (items == NULL) return;
    response->node_endpoints.items = items;
    items[response->node_endpoints.count++] = (struct fetch_response_node_endpoint){
        .node_id = hint.leader,
        .host = arena_copy(&fetch->request->arena, hint.endpoint->host),
        .port = hint.endpoint->port,
        .rack = arena_copy(&fetch->request->arena, hint.rack),
    };
}

/* ---- followers ------------------------------------------------------------------------------- */

/* DeleteRecords waits for the followers' log start offsets, and their consumers wait for the high
 * watermark. Without such consumers, the high watermark is not worth a response of its own. */
bool fetch_follower_behind(const struct fetch_partition *cached, const struct replica *replica)
{
    if (cached == NULL) return false;
    return cached->sent_log_start != log_known_start(replica->log) ||
           (replica->node->fetches->rack_aware &&
            cached->sent_high_watermark != log_high_watermark(replica->log));
}

/* The high watermark waits for such a follower, so it is not throttled. That includes one that has
 * all committed records while the ISR is too small: acks=1 writes could outrun it for ever. */
static bool is_in_sync(struct replica *replica, const struct partition_member *member)
{
    if (member->in_isr || member->proposed || member->joining) return true;
    return replica->log != NULL && member->end >= partition_high_watermark(replica->state) &&
           member->end >= partition_leader_epoch_start(replica->state) &&
           !partition_enough_in_sync(replica->state, replica_min_insync(replica));
}

/* A read skips a hole that no copy has. The follower must be able to tell it from another gap, so a
 * response ends before a hole, and the next one reports it. */
static void report_hole(struct fetch_item *item, struct log_read *read)
{
    const struct replica *replica = item->wait.replica;
    const struct log_loss *range = log_damage_from(replica->log, read->offset);
    item->peer.is_known = false;
    if (range != NULL && range->place == LOG_LOSS_HOLE && range->start <= read->offset) {
        item->peer = replica_damage_describe(replica, read->offset);
        range = log_damage_from(replica->log, range->end);
    }
    if (range != NULL && range->place == LOG_LOSS_HOLE && range->state == LOG_LOSS_NO_COPY &&
        range->at_bytes > 0 && !log_heal_inserts(replica->log, range))
        read->offset_end = MIN(read->offset_end, range->start); /* No read leaves its segment. */
}

int16_t fetch_follower_read(struct fetch_item *item, struct log_read *read)
{
    struct fetch_part *part = item->part;
    struct replica *replica = item->wait.replica;
    struct partition_fetch position = {
        .replica = part->reader.replica_id,
        .epoch = part->reader.replica_epoch,
        .fetch_offset = item->wanted.fetch_offset - item->wanted.unstored,
        .unstored = item->wanted.unstored,
        .log_start = item->wanted.log_start_offset,
        .now_ms = io_now_ms(part->node->io),
        .image = part->node->image,
        .connection_id = part->fetch->request->connection_id,
        .correlation_id = part->fetch->request->correlation_id,
        .needs_response = log_unaccepted_exists(replica->log),
        .repeated = part->read_count > 0 || part->fetch->has_waited,
    };
    /* The follower has abandoned this request, and may have reported later offsets since. */
    if (part->slice != NULL && part->slice->session->closed) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    enum partition_fetched result = replica_fetched(replica, &position);
    if (result == PARTITION_E_REPLICA && item->wanted.leader_epoch >= 0)
        return KAFKA_UNKNOWN_LEADER_EPOCH;
    if (result == PARTITION_E_REPLICA || result == PARTITION_E_STALE)
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    item->high_watermark = log_high_watermark(replica->log);
    item->last_stable = log_last_stable(replica->log);
    report_hole(item, read);
    /* A reassignment may then remove this replica, and the report of its loss must remain. */
    if (position.needs_response && !item->peer.is_known &&
        !partition_replica(replica->state, part->reader.replica_id)->in_isr)
        item->peer =
            (struct heal_peer){.damage_end = -1, .is_known = true, .has_unaccepted_loss = true};
    if (fetch_follower_behind(item->cached, replica) ||
        partition_barrier_awaits(replica->state, part->reader.replica_id))
        part->findings.urgent = true;
    if (is_in_sync(replica, partition_replica(replica->state, part->reader.replica_id)))
        return KAFKA_NONE;
    read->max_bytes =
        (uint32_t)MIN(throttle_rate(replica, THROTTLE_LEADER), (int64_t)read->max_bytes);
    if (throttle_wait_ms(replica, THROTTLE_LEADER) > 0) read->offset_end = read->offset;
    return KAFKA_NONE;
}

void fetch_follower_sent(const struct fetch_item *item)
{
    struct replica *replica = item->wait.replica;
    const struct partition_member *member =
        partition_replica(replica->state, item->part->reader.replica_id);
    if (member != NULL)
        throttle_record(replica, THROTTLE_LEADER, item->size_bytes, is_in_sync(replica, member));
    if (member != NULL && replica->log != NULL)
        replica_damage_note_sent(replica, member->id, item->wanted.fetch_offset);
}
