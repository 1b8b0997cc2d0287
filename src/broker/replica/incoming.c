/* incoming.c - see incoming.h. */
#include "broker/replica/incoming.h"

#include "broker/broker.h"
#include "broker/replica/replica_inside.h"
#include "log/log_room.h"

void incoming_follow(struct replica *replica, const struct image_partition *state)
{
    int32_t id = replica->node->options.node_id;
    if (replica->log == NULL) return;
    log_set_incoming(replica->log, image_ids_have(image_list(state, IMAGE_ADDING), id) &&
                                       !isr_history_is_candidate(state, id));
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

enum incoming_step incoming_before_append(struct replica *replica, uint32_t bytes)
{
    if (!log_is_incoming(replica->log) || logs_have_room(replica->node->logs, bytes))
        return INCOMING_PROCEED;
    uint64_t copied_bytes = log_size_bytes(replica->log);
    replica->awaited_room_bytes = bytes;
    if (copied_bytes == 0 || !is_redundant(replica)) return INCOMING_WAIT;
    /* A sixteenth more, so that a little freed space does not repeat the whole copy. */
    replica->awaited_room_bytes += copied_bytes + copied_bytes / 16;
    return INCOMING_REMOVE;
}
