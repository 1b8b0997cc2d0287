/* incoming.c - see incoming.h. */
#include "broker/replica/incoming.h"

#include "base/copy_ranges.h"
#include "broker/broker.h"
#include "broker/replica/replica_inside.h"
#include "core/metadata/copies.h"
#include "core/tier/remote_record.h"
#include "log/log_room.h"
#include "record/batch.h"

void incoming_follow(struct replica *replica, const struct image_partition *state)
{
    int32_t id = replica->node->options.node_id;
    if (replica->log == NULL) return;
    log_set_incoming(replica->log, image_ids_have(image_list(state, IMAGE_ADDING), id) &&
                                       !isr_history_is_candidate(state, id));
}

/* Whether the limit could delete records that are no mirror's. O(topics). */
static bool has_own_records(struct node *node)
{
    for (const struct image_object *at = NULL;
         (at = image_next(node->image, IMAGE_TOPIC, at)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)at;
        if (copies_state(node->image, topic->name) != COPIES_MIRRORING &&
            !topic_is_internal(topic->name) && !view_is(topic->name, REMOTE_METADATA_TOPIC) &&
            replica_config_of(node, topic->id, topic->name)->log.cleanup_delete)
            return true;
    }
    return false;
}

/* Returns whether the room is there already. */
static bool request_room(struct node *node, uint32_t bytes)
{
    logs_request_room(node->logs, bytes);
    return logs_have_room(node->logs, bytes);
}

/* A cluster that has only mirrors uses its limit as retention, because a standby needs the newest
 * records most. A promotion writes only markers, and must work on a full broker. */
bool incoming_copy_must_wait(struct replica *replica, uint32_t bytes)
{
    struct node *node = replica->node;
    if (bytes == 0 || !replica_is_restoring(replica) || request_room(node, bytes)) return false;
    enum copies_state state = copies_state(node->image, log_topic(replica->log));
    return state == COPIES_RESTORING || (state == COPIES_MIRRORING && has_own_records(node));
}

static bool is_redundant(const struct replica *replica)
{
    return repair_leader_serves(replica) && !replica_damage_is_lending(replica) &&
           replica->repair.leader_end > log_end_assigned(replica->log);
}

enum incoming_step incoming_before_fetch(struct replica *replica)
{
    if (!log_is_incoming(replica->log) || replica->replacement.causes != 0) return INCOMING_PROCEED;
    if (logs_have_room(replica->node->logs, replica->awaited_room_bytes)) {
        replica->awaited_room_bytes = 0;
        replica->repair.answered = false; /* It would be outdated when room is next short. */
        return INCOMING_PROCEED;
    }
    if (log_size_bytes(replica->log) == 0) /* An empty partition needs no room. */
        return replica->awaited_room_bytes == 0 ? INCOMING_PROCEED : INCOMING_WAIT;
    if (is_redundant(replica)) return INCOMING_REMOVE;
    const struct image_partition *state = replica_metadata(replica);
    if (state != NULL && state->leader != IMAGE_NO_LEADER) repair_ask_leader(replica, state);
    return INCOMING_WAIT;
}

/* Whether a follower has missed these records of a restore or mirror that has ended. They are
 * committed, so no producer waits for it. */
static bool is_late_copy(struct replica *replica, struct view records, int64_t high_watermark)
{
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    return high_watermark > log_end_assigned(replica->log) && batch_next(&scan, &header, &batch) &&
           !copy_range_is_writable(copy_range_of(header.leader_epoch)) &&
           copies_state(replica->node->image, log_topic(replica->log)) != COPIES_MIRRORING;
}

enum incoming_step incoming_before_append(struct replica *replica,
                                          struct view records,
                                          int64_t high_watermark)
{
    uint32_t bytes = records.size;
    if (!log_is_incoming(replica->log)) {
        bool must_wait = is_late_copy(replica, records, high_watermark)
                             ? !request_room(replica->node, bytes)
                             : incoming_copy_must_wait(replica, bytes);
        return must_wait ? INCOMING_WAIT : INCOMING_PROCEED;
    }
    /* A replica at the high watermark is exempt: the leader may have added it to the ISR. */
    if (high_watermark <= log_end_assigned(replica->log) ||
        logs_have_room(replica->node->logs, bytes))
        return INCOMING_PROCEED;
    uint64_t copied_bytes = log_size_bytes(replica->log);
    replica->awaited_room_bytes = bytes;
    if (copied_bytes == 0 || !is_redundant(replica)) return INCOMING_WAIT;
    /* A sixteenth more, so that a little freed space does not repeat the whole copy. */
    replica->awaited_room_bytes += copied_bytes + copied_bytes / 16;
    return INCOMING_REMOVE;
}

const char *incoming_problem(const struct replica *replica)
{
    if (log_is_incoming(replica->log))
        return "the new replica does not fit below dohle.disk.max.bytes; raise that limit, or run "
               "`dohle cluster rebalance --cancel`";
    return "the restored or mirrored records do not fit below dohle.disk.max.bytes; raise that "
           "limit, or free space with `dohle topic delete-records`";
}
