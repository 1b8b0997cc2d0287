/* aside.c - see aside.h. */
#include "broker/replica/aside.h"

#include <stdatomic.h>

#include "broker/broker.h"
#include "broker/disks.h"
#include "broker/replica/directory.h"
#include "broker/replica/replica.h"
#include "core/disk/step_aside.h"

#define PASS_INTERVAL_MS 500
#define REVIEW_UNITS     3u /* See net/slice.h. */

enum fence_vote { FENCE_AGAINST, FENCE_INDIFFERENT, FENCE_FOR };

static bool by_fencing(const struct node *node)
{
    return !directory_is_supported(node);
}

static struct step_aside_peer peer_disk(struct node *node,
                                        const struct image_partition *state,
                                        int32_t broker)
{
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    struct uuid directory = {{0}};
    for (uint32_t i = 0; i < replicas.count; i++)
        if (replicas.items[i] == broker) directory = image_directory(state, i);
    return peer_disks_get(node, &node->replicas->aside.peers, broker, directory);
}

static bool decide(struct replica *replica,
                   const struct image_partition *state,
                   const struct disk_report *own,
                   bool aside)
{
    struct node *node = replica->node;
    if (own->condition == DISK_HEALTHY || !node->replicas->aside.enabled) return false;
    struct image_ids isr = image_list(state, IMAGE_ISR);
    int32_t min_insync = MIN(replica_min_insync(replica), state->counts[IMAGE_REPLICAS]);
    struct step_aside_facts facts = {
        .own = *own,
        .slow_ms = disks_slow_ms(node),
        .acks_wait = !node->options.ack_replicated,
        .aside = aside,
        .has_leader = state->leader != IMAGE_NO_LEADER,
        .carries_markers = topic_is_internal(log_topic(replica->log)) ||
                           (state->leader != node->options.node_id && !replica->lacks_room &&
                            state->counts[IMAGE_REPLICAS] > min_insync),
        .min_insync = (uint32_t)MAX(min_insync, 1),
    };
    for (uint32_t i = 0; i < isr.count; i++) {
        int32_t broker = isr.items[i];
        if (broker == node->options.node_id || !image_broker_active(node->image, broker) ||
            !image_replica_online(node->image, state, broker))
            continue;
        struct step_aside_peer peer = peer_disk(node, state, broker);
        facts.better_count += step_aside_is_better(&facts, &peer);
    }
    return step_aside_decide(&facts);
}

/* Other leaders than Dohle's would add a follower that keeps up to the ISR again. Until the
 * controller has recorded the step aside, acknowledgements still wait for this follower. */
static bool must_pause(struct replica *replica, const struct image_partition *state)
{
    struct node *node = replica->node;
    if (replica->aside == DISK_HEALTHY || state->leader == node->options.node_id) return false;
    return peer_disk(node, state, state->leader).knowledge != PEER_DISK_REPORTED &&
           !image_replica_online(node->image, state, node->options.node_id);
}

/* The directory that its appends depend on. At the end of a move, that is the worse of two. */
static struct disk_report own_disk(const struct replica *replica)
{
    struct disk_report source = disks_report(replica->node, log_directory(replica->log));
    if (!log_move_is_swapping(replica->log)) return source;
    struct disk_report target = disks_report(replica->node, log_move_target(replica->log));
    return target.symptom > source.symptom ? target : source;
}

static enum disk_condition wanted_by(struct replica *replica, const struct image_partition *state)
{
    struct node *node = replica->node;
    if (disks_worst(node) == DISK_HEALTHY || by_fencing(node) || replica->log == NULL ||
        directory_is_in_doubt(replica))
        return DISK_HEALTHY;
    struct disk_report own = own_disk(replica);
    const struct image_topic *topic = image_topic_by_id(node->image, replica->topic_id);
    /* After a restart, only the metadata knows that it is aside. */
    struct uuid recorded = directory_recorded(node, topic, replica->partition);
    bool aside =
        decide(replica, state, &own,
               replica->aside != DISK_HEALTHY || step_aside_condition(recorded) != DISK_HEALTHY);
    return aside ? own.condition : DISK_HEALTHY;
}

void aside_review(struct replica *replica)
{
    struct node *node = replica->node;
    struct aside *aside = &node->replicas->aside;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL) return;
    enum disk_condition before = replica->aside;
    replica->aside = wanted_by(replica, state);
    if (before == DISK_HEALTHY && replica->aside == DISK_HEALTHY) return;
    aside->active = true;
    aside->pass.left_count += before == DISK_HEALTHY;
    aside->pass.returned_count += replica->aside == DISK_HEALTHY;
    bool paused = must_pause(replica, state);
    if (paused != replica->fetch_paused && replica->log != NULL) log_nudge(replica->log);
    replica->fetch_paused = paused;
    /* A leader's AlterPartition may have crossed the assignment. */
    if (replica->aside != DISK_HEALTHY && before == replica->aside &&
        !image_replica_online(node->image, state, node->options.node_id) &&
        image_ids_have(image_list(state, IMAGE_ISR), node->options.node_id))
        replica->assignment.repeat = true;
}

/* ---- fencing --------------------------------------------------------------------------------- */

static struct disk_report worst_directory(const struct node *node)
{
    struct disk_report worst = disks_report(node, 0);
    for (uint32_t i = 1; i < node->options.log_dir_count; i++) {
        struct disk_report report = disks_report(node, i);
        if (report.condition > worst.condition) worst = report;
    }
    return worst;
}

/* Fencing takes every replica out, so each is judged as if it were in the worst directory. */
static void count_for_fence(struct replica *replica)
{
    struct node *node = replica->node;
    struct aside_pass *pass = &node->replicas->aside.pass;
    const struct image_partition *state = replica_metadata(replica);
    const struct image_node *self = image_broker(node->image, node->options.node_id);
    if (state == NULL || replica->log == NULL) return;
    struct disk_report worst = worst_directory(node);
    if (!decide(replica, state, &worst, self != NULL && self->fenced))
        pass->needed_count++;
    else if (disks_report(node, log_directory(replica->log)).condition != DISK_HEALTHY)
        pass->aside_count++;
}

static void cast_vote(struct node *node, const struct aside_pass *pass)
{
    enum fence_vote vote = pass->aside_count > 0 ? FENCE_FOR : FENCE_INDIFFERENT;
    if (!by_fencing(node) || pass->needed_count > 0 || disks_worst(node) == DISK_HEALTHY)
        vote = FENCE_AGAINST;
    node->replicas->aside.fence_vote = (uint8_t)vote;
}

/* The first shard makes its passes for as long as any other does. */
static void count_votes(struct node *first)
{
    struct aside *aside = &first->replicas->aside;
    bool wanted = false, refused = false;
    for (uint32_t i = 0; i < first->count; i++) {
        enum fence_vote vote = first->process->peers[i]->replicas->aside.fence_vote;
        wanted |= vote == FENCE_FOR;
        refused |= vote == FENCE_AGAINST;
    }
    if (aside->fenced == (wanted && !refused)) return;
    aside->fenced = !aside->fenced;
    struct disk_report worst = worst_directory(first);
    if (aside->fenced)
        say(first->say, SAY_WARN, SAY_IN_BROKER,
            "the broker asks to be fenced because log directory \"%.*s\" is %s; from "
            "metadata.version 3.7-IV2 on, only the replicas in it would step aside",
            (int)worst.path.size, (const char *)worst.path.data,
            disk_condition_name(worst.condition));
    else
        say(first->say, SAY_INFO, SAY_IN_BROKER, "the broker asks to be unfenced");
    process_wake_metadata(first->process);
}

bool aside_wants_fence(const struct node *node)
{
    return node->replicas->aside.fenced;
}

/* ---- passes ---------------------------------------------------------------------------------- */

static void log_pass(const struct node *node, const struct aside_pass *pass)
{
    struct disk_report worst = worst_directory(node);
    if (pass->left_count > 0)
        say(node->say, SAY_WARN, SAY_IN_BROKER,
            "log directory \"%.*s\" is %s: %u of its replicas stepped aside, giving up "
            "leadership and leaving the ISR until it recovers",
            (int)worst.path.size, (const char *)worst.path.data,
            disk_condition_name(worst.condition), pass->left_count);
    if (pass->returned_count > 0)
        say(node->say, SAY_INFO, SAY_IN_BROKER,
            "%u of the replicas that had stepped aside returned%s", pass->returned_count,
            worst.condition == DISK_HEALTHY ? "" : ": they are needed, or their disk works again");
}

static void end_pass(struct node *node)
{
    struct aside *aside = &node->replicas->aside;
    log_pass(node, &aside->pass);
    cast_vote(node, &aside->pass);
    if (node->index == 0) count_votes(node);
    aside->active =
        disks_worst(node) != DISK_HEALTHY || aside->pass.aside_count > 0 || aside->changed;
    aside->changed = false;
    aside->pass = (struct aside_pass){0};
    aside->next = NULL;
    aside->due_ms = io_now_ms(node->io) + PASS_INTERVAL_MS;
}

/* Such a move would block the shard's other moves, and in its last step the partition's appends. */
static void cancel_move_to_hung_directory(struct replica *replica)
{
    struct node *node = replica->node;
    uint32_t target = replica->log == NULL ? LOG_DIRECTORY_ANY : log_move_target(replica->log);
    if (target != LOG_DIRECTORY_ANY && disks_report(node, target).symptom == DISK_HUNG)
        (void)logs_move(node->logs, replica->log, log_directory(replica->log));
}

static void visit(struct replica *replica)
{
    struct node *node = replica->node;
    cancel_move_to_hung_directory(replica);
    if (by_fencing(node)) {
        count_for_fence(replica);
        return;
    }
    enum disk_condition before = replica->aside;
    aside_review(replica);
    if (replica->aside != before || replica->assignment.repeat) assignments_update(replica);
    node->replicas->aside.pass.aside_count += replica->aside != DISK_HEALTHY;
}

int64_t aside_turn(struct node *node)
{
    struct replicas *replicas = node->replicas;
    struct aside *aside = &replicas->aside;
    if (aside->changes_seen != disks_changes(node)) {
        aside->changes_seen = disks_changes(node);
        peer_disks_forget(&aside->peers); /* The same cause may have hit them. */
        aside->enabled =
            view_is(broker_setting(node, VIEW("dohle.disk.step.aside.enable")), "true");
        aside->active = true;
        aside->changed = aside->next != NULL;
        aside->due_ms = 0;
    }
    if (!aside->active || process_closing(node->process) || !replicas_registered(node))
        return INT64_MAX;
    if (aside->next == NULL && io_now_ms(node->io) < aside->due_ms) return aside->due_ms;
    if (aside->next == NULL) aside->next = replicas->all.next;
    while (aside->next != &replicas->all) {
        struct replica *replica = container_of(aside->next, struct replica, link);
        aside->next = aside->next->next;
        visit(replica);
        slice_spend(node->shard, REVIEW_UNITS);
        if (slice_exhausted(node->shard)) return 0;
    }
    end_pass(node);
    return 0;
}
