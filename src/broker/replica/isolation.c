/* isolation.c - see isolation.h. */
#include "broker/replica/isolation.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"

static void log_level(const struct node *node, enum isolation_level level)
{
    if (level == ISOLATION_NONE)
        say(node->say, SAY_INFO, SAY_IN_BROKER, "the broker is no longer cut off");
    else
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "the broker is cut off from %s, and refuses the clients of partitions that may have a new leader; "
            "it resumes when it reaches the other nodes",
            level == ISOLATION_FULL ? "the cluster" : "the controller and some brokers");
}

void isolation_set(struct node *first,
                   enum isolation_level level,
                   const struct reachability *peers,
                   bool reports_fenced)
{
    assert(first->index == 0);
    enum isolation_level before = first->replicas->isolation.level;
    bool is_fenced = reports_fenced && level != ISOLATION_NONE;
    bool differs = level != before || is_fenced != first->replicas->isolation.is_fenced;
    if (!differs && level != ISOLATION_PARTIAL) return;
    if (level > before || level == ISOLATION_NONE) log_level(first, level);
    for (uint32_t shard = 0; shard < first->count; shard++) {
        struct node *node = first->process->peers[shard];
        struct isolation *isolation = &node->replicas->isolation;
        bool changed = differs;
        for (uint32_t i = 0; i < REACHABILITY_PEERS_MAX; i++) {
            int32_t id = i < peers->count && peers->states[i] == PEER_SILENT ? peers->ids[i] : -1;
            changed |= isolation->silent_ids[i] != id;
            isolation->silent_ids[i] = id;
        }
        if (!changed) continue;
        isolation->level = (uint8_t)level;
        isolation->is_fenced = is_fenced;
        isolation->changed = true;
        io_wake(node->io);
    }
}

void isolation_set_suspicion(struct node *first, bool may_be_replaced)
{
    assert(first->index == 0);
    if (may_be_replaced == first->replicas->isolation.may_be_replaced) return;
    say(first->say, SAY_INFO, SAY_IN_BROKER, "%s",
        may_be_replaced
            ? "no other node responds; acks=1 writes wait for the followers, because this broker may have been replaced"
            : "acks=1 writes no longer wait for the followers");
    isolation_require_metadata(first);
    for (uint32_t shard = 0; shard < first->count; shard++)
        first->process->peers[shard]->replicas->isolation.may_be_replaced = may_be_replaced;
    if (!may_be_replaced) isolation_wake_shards(first);
}

void isolation_require_metadata(struct node *first)
{
    for (uint32_t shard = 0; shard < first->count; shard++)
        first->process->peers[shard]->replicas->isolation.cleared_offset = first->image_offset;
}

void isolation_wake_shards(struct node *first)
{
    for (uint32_t shard = 0; shard < first->count; shard++) {
        struct node *node = first->process->peers[shard];
        node->replicas->isolation.changed = true;
        io_wake(node->io);
    }
}

static bool is_behind(const struct node *node)
{
    return node->image_offset < node->replicas->isolation.cleared_offset;
}

bool isolation_turn(struct node *node)
{
    if (is_behind(node)) return false;
    node->replicas->isolation.changed = false;
    list_foreach (link, &node->replicas->all) {
        struct replica *replica = container_of(link, struct replica, link);
        if (replica_is_opened(replica) && (isolation_refuses(replica) || replica_leads(replica)))
            log_nudge(replica->log);
    }
    return true;
}

static bool is_cut_off_from(const struct isolation *isolation, int32_t id)
{
    for (uint32_t i = 0; i < REACHABILITY_PEERS_MAX; i++)
        if (isolation->silent_ids[i] == id) return true;
    return isolation->level == ISOLATION_FULL;
}

static bool could_lead(const struct node *node, const struct image_partition *state, int32_t id)
{
    return isr_history_is_candidate(state, id) && image_broker_active(node->image, id);
}

bool isolation_needs_followers(const struct replica *replica)
{
    const struct node *node = replica->node;
    if (!node->replicas->isolation.may_be_replaced && !is_behind(node)) return false;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL) return false;
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    for (uint32_t i = 0; i < replicas.count; i++)
        if (replicas.items[i] != node->options.node_id &&
            could_lead(node, state, replicas.items[i]))
            return true;
    return false;
}

/* Whether other replicas than `except` could lead, and this broker is cut off from all of them. */
static bool may_have_moved(const struct node *node,
                           const struct image_partition *state,
                           int32_t except)
{
    if (state == NULL) return false;
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    bool found = false;
    for (uint32_t i = 0; i < replicas.count; i++) {
        int32_t id = replicas.items[i];
        if (id == except || !could_lead(node, state, id)) continue;
        if (!is_cut_off_from(&node->replicas->isolation, id)) return false;
        found = true;
    }
    return found;
}

bool isolation_refuses(const struct replica *replica)
{
    const struct node *node = replica->node;
    return node->replicas->isolation.level != ISOLATION_NONE &&
           may_have_moved(node, replica_metadata(replica), node->options.node_id);
}

bool isolation_knows_successor(const struct replica *replica)
{
    return replica->node->replicas->isolation.is_fenced && isolation_refuses(replica);
}

bool isolation_hides(const struct node *node, const struct image_partition *state)
{
    return node->replicas->isolation.level == ISOLATION_FULL && state != NULL &&
           may_have_moved(node, state, state->leader);
}
