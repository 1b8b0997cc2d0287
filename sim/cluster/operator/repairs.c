/* repairs.c - see repairs.h. */
#include "sim/cluster/operator/repairs.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/raft/raft.h"
#include "broker/replica/replica.h"
#include "broker/tier/tier_match.h"
#include "core/replication/log_comparison.h"
#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_replica_log_dirs_request.h"
#include "gen/delete_records_request.h"
#include "gen/elect_leaders_request.h"
#include "gen/incremental_alter_configs_request.h"
#include "io/sim/sim_files.h"
#include "io/sim/sim_object.h"
#include "log/log_damage.h"
#include "sim/clients/actor.h"
#include "sim/cluster/disks/bit_rot_tombstones.h"
#include "sim/cluster/operator/operator_tools.h"
#include "sim/cluster/operator/provisioning.h"

#define LOOK_US     100000
#define PATIENCE_US 2500000 /* Longer than a restart, an election and a session together. */
#define RECOVERY_US 60000000

struct problem {
    char text[200];
};

static const struct image_topic *next_topic(const struct image *image, const struct image_topic *at)
{
    return (const void *)image_next(image, IMAGE_TOPIC, at == NULL ? NULL : &at->object);
}

static struct disk_path directory_name(const struct image_topic *topic, int32_t index)
{
    struct disk_path name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s-%d", (int)topic->name.size,
                   (const char *)topic->name.data, index);
    return name;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

bool repairs_has_failed(const struct server *server)
{
    if (server->base.io == NULL) return server->absent_us == INT64_MAX;
    if (operator_image_of(server) == NULL || server->base.shape.alone) return false;
    const struct logs *logs = server->base.node->peers[0]->logs;
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        struct log_dir_info info;
        logs_dir_info(logs, i, &info);
        if (info.error != 0) return true;
    }
    return false;
}

/* "A corrupt or missing journal", "A journal without its guard". */
static bool repair_journals(struct world *world)
{
    bool acted = false;
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        if (!repairs_has_failed(server)) continue;
        excuse(world, EXCUSE_JOURNAL_REPAIRED);
        operator_stop(world, server, OPERATOR_KILL);
        if (!operator_replay(world, server, world->mistakes.forces_replay, false))
            (void)operator_replay(world, server, false, true);
        operator_start(world, server);
        acted = true;
    }
    return acted;
}

/* The leader that the node refuses, or the only voter if its epoch is below the node's; or NULL. */
static struct server *refused_by(struct world *world, const struct server *server)
{
    const struct raft *raft = operator_raft(server), *first = operator_raft(&world->servers[0]);
    if (raft == NULL) return NULL;
    int32_t id = quorum_refusal(raft_quorum(raft)).leader_id;
    if (world->controller_count == 1 && first != NULL && quorum_leads(raft_quorum(first)) &&
        quorum_epoch(raft_quorum(first)) < quorum_epoch(raft_quorum(raft)))
        id = 1;
    return id < 0 ? NULL : &world->servers[id - 1];
}

/* The node that refuses a leader and has the most committed metadata, or NULL. */
static struct server *find_refusing(struct world *world)
{
    struct server *best = NULL;
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct process *process = world->servers[i].base.node;
        if (refused_by(world, &world->servers[i]) == NULL) continue;
        if (best == NULL || raft_committed(process->raft) > raft_committed(best->base.node->raft))
            best = &world->servers[i];
    }
    return best;
}

/* "A leader lacks committed metadata": every node gets the metadata log of one side. */
static void spread_metadata(struct world *world, const struct server *source, bool is_older)
{
    world_trace(world, "operator: the metadata of %s is to count", source->name);
    excuse(world, EXCUSE_METADATA_REPAIRED);
    for (uint32_t i = 0; i < world->server_count; i++)
        operator_stop(world, &world->servers[i], OPERATOR_KILL);
    if (world->features[FEATURE_REASSIGNMENTS]) copies_allow_aside(world);
    for (uint32_t i = 0; is_older && i < MISTAKES_TOPICS; i++)
        copies_excuse_stale_replica(world, mistakes_log(i));
    for (uint32_t i = 0; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        memset(server->base.said, 0, sizeof(server->base.said));
        if (server != source)
            provisioning_replace_metadata(world, server,
                                          server->base.shape.controller ? source : NULL);
    }
    for (uint32_t i = 0; i < world->server_count; i++)
        operator_start(world, &world->servers[i]);
}

static bool repair_metadata(struct world *world)
{
    struct server *refusing = find_refusing(world);
    bool older = world->mistakes.prefers_older_metadata;
    if (refusing != NULL)
        spread_metadata(world, older ? refused_by(world, refusing) : refusing, older);
    return refusing != NULL;
}

/* Not every older copy is refused (docs/reference/quorum.md). A node then has a mixture of two
 * histories. */
static bool repair_mixed_metadata(struct world *world)
{
    const struct image *image = operator_image(world);
    const struct server *leader = NULL;
    bool mixed = false;
    if (!world->mistakes.metadata_destroyed || image == NULL) return false;
    for (uint32_t i = 0; i < world->controller_count; i++)
        if (operator_raft(&world->servers[i]) != NULL &&
            world->servers[i].base.node->peers[0]->image == image)
            leader = &world->servers[i];
    assert(leader != NULL);
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct cluster *base = &world->servers[i].base;
        for (uint32_t k = 0; k < CLUSTER_SAID_MAX; k++)
            mixed |= strstr(base->said[k], "cannot apply") != NULL ||
                     strstr(base->said[k], "sent corrupt data") != NULL;
        if (operator_image_of(&world->servers[i]) != NULL &&
            base->node->peers[0]->image_offset == leader->base.node->peers[0]->image_offset)
            mixed |= !image_equal(base->node->peers[0]->image, image);
    }
    if (mixed) spread_metadata(world, leader, true);
    return mixed;
}

/* "The only replica is missing": put the directory back, unless the node has fetched it again. */
static bool return_moved_directories(struct world *world)
{
    bool acted = false;
    for (uint32_t i = 0; i < world->mistakes.moved_count; i++) {
        const struct mistakes_move *move = &world->mistakes.moves[i];
        struct sim_node *machine = move->server->base.machine;
        if (!sim_files_exist(machine, move->to.text) || sim_files_exist(machine, move->from.text))
            continue;
        excuse(world, EXCUSE_OFFLINE_PARTITION_REPAIRED);
        operator_stop(world, move->server, OPERATOR_SHUTDOWN);
        world_trace(world, "operator: puts %s back on %s", move->from.text, move->server->name);
        (void)sim_files_move(machine, move->to.text, move->from.text);
        operator_start(world, move->server);
        acted = true;
    }
    world->mistakes.moved_count = 0;
    return acted;
}

/* ---- "A partition is offline" ---------------------------------------------------------------- */

/* What `dohle repair` learns from the brokers. `copies` has room for COPIES_NODES_MAX. */
static struct repair_plan survey(const struct world *world,
                                 const struct image_topic *topic,
                                 int32_t index,
                                 struct replica_copy *copies)
{
    const struct image_partition *state = image_partition(topic, index);
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    assert(replicas.count <= COPIES_NODES_MAX);
    for (uint32_t i = 0; i < replicas.count; i++) {
        int32_t id = replicas.items[i];
        struct replica *replica = operator_replica(&world->servers[id - 1], topic->id, index);
        copies[i] = (struct replica_copy){.broker = id, .condition = COPY_DOWN, .last_epoch = -1};
        if (replica != NULL && replica_metadata(replica) != NULL)
            copies[i] = repair_copy_of(replica);
        copies[i].eligible = repair_plan_is_eligible(state, id);
    }
    return repair_plan_of(state->leader, copies, replicas.count);
}

/* Only the offsets that `dohle repair` does not announce as kept may be lost. */
static void give_up_others(struct world *world,
                           const struct image_topic *topic,
                           int32_t index,
                           const struct replica_copy *kept)
{
    int32_t number = history_find_topic(&world->history, topic->name, topic->id);
    world_trace(world, "operator: keeps offsets %lld to %lld, without %lld to %lld",
                (long long)kept->start, (long long)kept->end - 1, (long long)kept->hole_start,
                (long long)kept->hole_end - 1);
    if (number >= 0) copies_give_up(world, history_log_of((uint32_t)number, index), kept);
}

static void elect(struct world *world,
                  const struct image_topic *topic,
                  int32_t index,
                  const struct server *leader)
{
    world_trace(world, "operator: elects %s for %s", leader->name,
                directory_name(topic, index).text);
    uint8_t tags[DESIGNATED_LEADER_TAGS_BYTES];
    struct elect_leaders_request_topic_partitions partitions = {
        .topic = topic->name, .partitions = {&index, 1}
    };
    struct elect_leaders_request request = {
        .topic_partitions = {&partitions, 1},
        .timeout_ms = ACTOR_TIMEOUT_MS,
        .tags = designated_leader_write(leader->id, tags)
    };
    operator_request(world, operator_any_broker(world, NULL), API_ELECT_LEADERS, 2, &request);
}

static void send_action(struct world *world,
                        const struct image_topic *topic,
                        int32_t index,
                        const struct server *server,
                        enum repair_action action)
{
    static const char *const options[] = {[REPAIR_ACTION_ACCEPT_LOSS] = "--accept-loss",
                                          [REPAIR_ACTION_PUT_BACK] = "--put-back",
                                          [REPAIR_ACTION_REFETCH] = "--refetch"};
    world_trace(world, "operator: repair %s of %s on %s", options[action],
                directory_name(topic, index).text, server->name);
    world->counts[COUNT_LOSSES_ACCEPTED] += action == REPAIR_ACTION_ACCEPT_LOSS;
    uint8_t tags[REPAIR_ACTION_TAGS_BYTES];
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic partitions = {
        .name = topic->name, .partitions = {&index, 1}
    };
    struct alter_replica_log_dirs_request_alter_replica_log_dir directory = {
        .path = VIEW_EMPTY, .topics = {&partitions, 1}
    };
    struct alter_replica_log_dirs_request request = {.tags = repair_action_write(action, tags)};
    request.dirs.items = &directory;
    request.dirs.count = 1;
    operator_request(world, server, API_ALTER_REPLICA_LOG_DIRS, 2, &request);
}

/* One step of `dohle repair`. A replica whose loss is accepted is intact at the next one. */
static void take_exit(struct world *world, const struct image_topic *topic, int32_t index)
{
    struct replica_copy copies[COPIES_NODES_MAX];
    struct repair_plan plan = survey(world, topic, index, copies);
    const struct replica_copy *copy = plan.exit == REPAIR_PUT_BACK ? plan.subject : plan.best;
    /* Only a mistake keeps a broker down for good. */
    if (plan.exit == REPAIR_RESTORE && plan.subject->condition == COPY_DOWN &&
        plan.subject->eligible && !world->features[FEATURE_MISTAKES])
        return;
    /* "Unless its disk was restored from an older copy", which takes a mistake. */
    if (plan.rival != NULL && !world->features[FEATURE_MISTAKES]) copy = plan.rival;
    if (copy == NULL) return;
    excuse(world, EXCUSE_OFFLINE_PARTITION_REPAIRED);
    const struct server *server = &world->servers[copy->broker - 1];
    if (plan.exit != REPAIR_PUT_BACK && world->features[FEATURE_MISTAKES])
        give_up_others(world, topic, index, copy);
    if (copy->condition == COPY_INTACT)
        elect(world, topic, index, server);
    else if (plan.exit == REPAIR_PUT_BACK)
        send_action(world, topic, index, server, REPAIR_ACTION_PUT_BACK);
    else
        send_action(world, topic, index, server, REPAIR_ACTION_ACCEPT_LOSS);
}

/* Without a leader, or with one whose log is offline. */
static bool is_offline(const struct world *world, const struct image_topic *topic, int32_t index)
{
    int32_t leader = image_partition(topic, index)->leader;
    if (leader == IMAGE_NO_LEADER) return true;
    const struct replica *replica = operator_replica(&world->servers[leader - 1], topic->id, index);
    return replica != NULL && (replica->log == NULL || log_failure(replica->log) != LOG_OK);
}

bool repairs_offline_partition(struct world *world)
{
    const struct image *image = operator_image(world);
    for (const struct image_topic *at = NULL;
         image != NULL && (at = next_topic(image, at)) != NULL;)
        for (int32_t i = 0; i < at->partition_count; i++) {
            if (!is_offline(world, at, i)) continue;
            take_exit(world, at, i);
            return true;
        }
    return false;
}

static void delete_records(struct world *world,
                           const struct server *leader,
                           uint32_t index,
                           int64_t offset)
{
    const char *name = world->history.topics[mistakes_topic(index)].name;
    struct delete_records_request_delete_records_partition partition = {.offset = offset};
    struct delete_records_request_delete_records_topic topic = {
        .name = view_of_string(name), .partitions = {&partition, 1}
    };
    struct delete_records_request request = {
        .topics = {&topic, 1},
          .timeout_ms = ACTOR_TIMEOUT_MS
    };
    world_trace(world, "operator: deletes the records of %s before %lld", name, (long long)offset);
    history_delete_asked(&world->history, mistakes_log(index), offset);
    operator_request(world, leader, API_DELETE_RECORDS, 2, &request);
}

static void cancel_reassignment(struct world *world, const struct server *server, uint32_t index)
{
    const char *name = world->history.topics[mistakes_topic(index)].name;
    struct alter_partition_reassignments_request_reassignable_partition partition = {
        .replicas.count = -1};
    struct alter_partition_reassignments_request_reassignable_topic topic = {
        .name = view_of_string(name), .partitions = {&partition, 1}
    };
    struct alter_partition_reassignments_request request = {
        .timeout_ms = ACTOR_TIMEOUT_MS, .topics = {&topic, 1}
    };
    world_trace(world, "operator: cancels the reassignment of %s", name);
    operator_request(world, server, API_ALTER_PARTITION_REASSIGNMENTS, 0, &request);
}

/* "records-lost". */
static bool has_range_without_copy(const struct replica *replica)
{
    const struct log_loss *range = NULL;
    for (uint32_t i = 0;
         replica->log != NULL && (range = log_damaged_range(replica->log, i)) != NULL; i++)
        if (range->state == LOG_LOSS_NO_COPY) return true;
    return false;
}

static bool accept_if_advised(struct world *world, const struct image_topic *topic, int32_t index)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        const struct replica *replica = operator_replica(&world->servers[i], topic->id, index);
        if (replica == NULL) continue;
        const char *advice = replica_damage_obstacle(replica);
        if ((advice == NULL || strstr(advice, "--accept-loss") == NULL) &&
            !has_range_without_copy(replica))
            continue;
        if (advice != NULL && strstr(advice, "bring a deleted key back") != NULL)
            bit_rot_give_up_tombstones(world, replica);
        send_action(world, topic, index, &world->servers[i], REPAIR_ACTION_ACCEPT_LOSS);
        return excuse(world, EXCUSE_DAMAGED_RANGE_ACCEPTED);
    }
    return false;
}

/* "records-lost". A follower skips missing offsets by itself, but stops at corrupt ones. */
static bool accept_corrupt_range_of_leader(struct world *world,
                                           const struct image_topic *topic,
                                           int32_t index)
{
    int32_t id = image_partition(topic, index)->leader;
    if (is_offline(world, topic, index)) return false;
    const struct server *leader = &world->servers[id - 1];
    const struct replica *replica = operator_replica(leader, topic->id, index);
    const struct log_loss *range = NULL;
    for (uint32_t i = 0; replica != NULL && (range = log_damaged_range(replica->log, i)) != NULL;
         i++) {
        if (range->state != LOG_LOSS_NO_COPY || range->place != LOG_LOSS_CORRUPT) continue;
        send_action(world, topic, index, leader, REPAIR_ACTION_ACCEPT_LOSS);
        return excuse(world, EXCUSE_DAMAGED_RANGE_ACCEPTED);
    }
    return false;
}

static void lower_min_insync(struct world *world,
                             const struct server *server,
                             struct view topic,
                             struct view value)
{
    world_trace(world, "operator: lowers min.insync.replicas for %.*s", (int)topic.size,
                (const char *)topic.data);
    struct incremental_alter_configs_request_alterable_config config = {
        .name = VIEW("min.insync.replicas"), .value = value};
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = IMAGE_RESOURCE_TOPIC,
        .resource_name = topic,
        .configs.items = &config,
        .configs.count = 1};
    struct incremental_alter_configs_request request = {.resources.items = &resource,
                                                        .resources.count = 1};
    operator_request(world, server, API_INCREMENTAL_ALTER_CONFIGS, 1, &request);
}

/* Run the `dohle topic alter` that a waiting replacement names. */
static bool lower_min_insync_if_advised(struct world *world,
                                        const struct image_topic *topic,
                                        int32_t index)
{
    static const char option[] = "--config min.insync.replicas=";
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        struct replica *replica = operator_replica(&world->servers[i], topic->id, index);
        if (replica == NULL || !replacement_is_blocked(replica)) continue;
        struct replacement_text advice = replacement_describe(replica);
        const char *found = strstr(advice.text, option);
        if (found == NULL) continue;
        lower_min_insync(world, &world->servers[i], topic->name,
                         view_of(found + strlen(option), 1));
        return excuse(world, EXCUSE_MIN_ISR_LOWERED);
    }
    return false;
}

/* Stops at the first partition for which `act` has done something. */
static bool act_on_any_partition(struct world *world,
                                 bool (*act)(struct world *world,
                                             const struct image_topic *topic,
                                             int32_t index))
{
    const struct image *image = operator_image(world);
    for (const struct image_topic *at = NULL;
         image != NULL && (at = next_topic(image, at)) != NULL;)
        for (int32_t i = 0; i < at->partition_count; i++)
            if (act(world, at, i)) return true;
    return false;
}

bool repairs_damaged_range(struct world *world)
{
    return act_on_any_partition(world, accept_if_advised) ||
           act_on_any_partition(world, lower_min_insync_if_advised);
}

/* Do what a leader logs if a copy from before a restore has other records than its log. Until then,
 * a follower outside the ISR may wait, which can hold the high watermark back. */
static bool give_up_differing_offsets(struct world *world, const struct server *server)
{
    for (uint32_t i = 0; world->features[FEATURE_STALE_COPIES] && i < MISTAKES_TOPICS; i++) {
        struct uuid id = world->history.topics[mistakes_topic(i)].id;
        const struct replica *replica = operator_replica(server, id, 0);
        if (replica == NULL || replica->log == NULL || !replica_leads(replica)) continue;
        const struct tier_partition *p = tier_partition_find(replica->node->tier, id, 0);
        if (p == NULL || tier_match_problem(p) == NULL) continue;
        struct log_segment_info segment;
        for (uint32_t k = 0; log_segment_describe(replica->log, k, &segment) == LOG_OK; k++) {
            if (segment.base != p->match_logged_base) continue;
            if (segment.end <= log_high_watermark(replica->log))
                delete_records(world, server, i, segment.end);
            else if (replica_metadata(replica)->counts[IMAGE_ADDING] > 0)
                cancel_reassignment(world, server, i);
            else
                lower_min_insync(world, server, view_of_string(p->topic), VIEW("1"));
            return excuse(world, EXCUSE_REMOTE_OFFSETS_GIVEN_UP);
        }
    }
    return false;
}

/* Do what a leader logs if __remote_log_metadata has lost the record of its remote offsets. */
static bool give_up_remote_offsets(struct world *world,
                                   const struct server *server,
                                   const char *line)
{
    static const char advice[] = " to ";
    const char *gap = strstr(line, "has no finished segment for the offsets ");
    if (gap == NULL &&
        (world->features[FEATURE_REMOVED_SEGMENTS] || world->features[FEATURE_LOST_REPLICAS] ||
         world->counts[COUNT_LOSSES_ACCEPTED] > 0))
        gap = strstr(line, "has no record of the offsets ");
    const char *number = gap == NULL ? NULL : strstr(gap, advice);
    for (uint32_t i = 0; number != NULL && i < MISTAKES_TOPICS; i++) {
        const char *name = world->history.topics[mistakes_topic(i)].name;
        char subject[32];
        (void)snprintf(subject, sizeof(subject), " %s-0: ", name);
        const struct image_partition *state = operator_partition(operator_image(world), name);
        if (strstr(line, subject) == NULL || state == NULL || state->leader != server->id) continue;
        delete_records(world, server, i, strtoll(number + strlen(advice), NULL, 10) + 1);
        return excuse(world, EXCUSE_REMOTE_OFFSETS_GIVEN_UP);
    }
    return false;
}

/* After metadata was lost, two leaders may have used the same epoch. The follower's copy must go.
 */
static bool refetch_follower(struct world *world, const struct server *server, const char *line)
{
    if (!world->mistakes.metadata_destroyed || strstr(line, "overlap the local log") == NULL)
        return false;
    const struct image *image = operator_image(world);
    for (const struct image_topic *at = NULL;
         image != NULL && (at = next_topic(image, at)) != NULL;)
        for (int32_t i = 0; i < at->partition_count; i++) {
            char subject[128];
            (void)snprintf(subject, sizeof(subject),
                           "partition %.100s:", directory_name(at, i).text);
            if (strstr(line, subject) == NULL) continue;
            copies_allow_aside(world);
            send_action(world, at, i, server, REPAIR_ACTION_REFETCH);
            return excuse(world, EXCUSE_METADATA_REPAIRED);
        }
    return false;
}

/* Do what a broker logs about a damaged remote segment that it does not need. Until then, a leader
 * cannot compare later segments with its log, and lets no follower start after them.
 * The key pairs are always correct here, so the manual says to delete an undecodable manifest. */
static bool delete_damaged_copy(struct world *world, const char *line)
{
    static const char label[] = "object \"";
    const char *name = strstr(line, label);
    if (name == NULL) return false;
    bool is_manifest = strstr(name, "lacks the key pair") != NULL;
    if (!is_manifest && strstr(name, "restore it, or delete") == NULL) return false;
    name += strlen(label);
    char key[IO_OBJECT_KEY_BYTES];
    (void)snprintf(key, sizeof(key), "%.*s.%s", (int)strcspn(name, "."), name,
                   is_manifest ? "rsm-manifest" : "log");
    if (!remote_risks_damaged(world, key) || !sim_object_remove(world->sim, key)) return false;
    world_trace(world, "operator: deletes the object %s", key);
    return excuse(world, EXCUSE_DAMAGED_OBJECT_DELETED);
}

static bool delete_any_damaged_copy(struct world *world)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        for (uint32_t k = 0; k < CLUSTER_SAID_MAX; k++)
            if (delete_damaged_copy(world, world->servers[i].base.said[k])) return true;
    return false;
}

/* Whether a damaged copy can keep followers out of the ISR, because the leader cannot replace it:
 * its own segment was removed, or it has logged that it cannot compare the two. */
static bool is_irreplaceable(const struct world *world,
                             const struct replica *leader,
                             const struct tier_partition *p,
                             const struct remote_segment *copy)
{
    if (copy->offset_end <= log_local_start(leader->log))
        return world->features[FEATURE_REMOVED_SEGMENTS];
    return tier_match_problem(p) != NULL && copy->offset_first <= p->match_logged_base &&
           p->match_logged_base < copy->offset_end;
}

static bool give_up_damaged_offsets(struct world *world, const struct server *server)
{
    for (uint32_t i = 0; world->mistakes.risks.damaged_count > 0 && i < MISTAKES_TOPICS; i++) {
        struct uuid id = world->history.topics[mistakes_topic(i)].id;
        const struct replica *replica = operator_replica(server, id, 0);
        if (replica == NULL || replica->log == NULL || replica->node->tier == NULL ||
            !replica_leads(replica))
            continue;
        const struct image_partition *state = replica_metadata(replica);
        if (state->counts[IMAGE_ISR] == state->counts[IMAGE_REPLICAS]) continue;
        const struct tier_partition *p = tier_partition_find(replica->node->tier, id, 0);
        for (uint32_t k = 0; p != NULL && k < remote_index_count(&p->index); k++) {
            const struct remote_segment *copy = remote_index_at(&p->index, k);
            if (!remote_risks_damaged_segment(world, copy->id) ||
                copy->offset_end <= log_start(replica->log) ||
                !is_irreplaceable(world, replica, p, copy))
                continue;
            delete_records(world, server, i, copy->offset_end);
            return excuse(world, EXCUSE_DAMAGED_OFFSETS_GIVEN_UP);
        }
    }
    return false;
}

static bool give_up_any_damaged_offsets(struct world *world)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++)
        if (give_up_damaged_offsets(world, &world->servers[i])) return true;
    return false;
}

static bool follow_advice(struct world *world)
{
    if (act_on_any_partition(world, lower_min_insync_if_advised)) return true;
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        struct cluster *base = &world->servers[i].base;
        if (give_up_differing_offsets(world, &world->servers[i])) return true;
        for (uint32_t k = 0; k < CLUSTER_SAID_MAX; k++) {
            if (!give_up_remote_offsets(world, &world->servers[i], base->said[k]) &&
                !refetch_follower(world, &world->servers[i], base->said[k]))
                continue;
            memset(base->said, 0, sizeof(base->said));
            return true;
        }
    }
    return false;
}

/* ---- the loop -------------------------------------------------------------------------------- */

static bool find_node_problem(const struct world *world, struct problem *out)
{
    for (uint32_t i = 0; i < world->server_count; i++) {
        const struct server *server = &world->servers[i];
        const char *problem = operator_image_of(server) == NULL ? cluster_last_words(&server->base)
                                                                : node_not_ready(server->base.node);
        if (problem == NULL && repairs_has_failed(server)) problem = "a log directory is offline";
        if (problem == NULL) continue;
        (void)snprintf(out->text, sizeof(out->text), "%s: %.150s", server->name, problem);
        return true;
    }
    return false;
}

static bool find_partition_problem(const struct world *world, int64_t since_us, struct problem *out)
{
    const struct image *image = operator_image(world);
    (void)snprintf(out->text, sizeof(out->text), "the quorum has no leader");
    if (image == NULL) return true;
    for (const struct image_topic *at = NULL; (at = next_topic(image, at)) != NULL;)
        for (int32_t i = 0; i < at->partition_count; i++) {
            const struct image_partition *state = image_partition(at, i);
            bool offline = is_offline(world, at, i);
            if (!offline && state->counts[IMAGE_ISR] == state->counts[IMAGE_REPLICAS]) continue;
            (void)snprintf(out->text, sizeof(out->text), "%.100s is %s", directory_name(at, i).text,
                           offline ? "offline" : "under-replicated");
            return true;
        }
    for (uint32_t i = 0; i < world->mistakes.topic_count; i++) {
        if (world->mistakes.written_us[i] > since_us) continue;
        (void)snprintf(out->text, sizeof(out->text), "%s takes no write",
                       world->history.topics[mistakes_topic(i)].name);
        return true;
    }
    return false;
}

/* Its log asks for that if the metadata has lost its registration. */
static bool restart_unready(struct world *world)
{
    for (uint32_t i = world->first_broker; i < world->server_count; i++) {
        struct server *server = &world->servers[i];
        if (!world->mistakes.metadata_destroyed ||
            (operator_image_of(server) != NULL && node_not_ready(server->base.node) == NULL))
            continue;
        operator_stop(world, server, OPERATOR_KILL);
        operator_start(world, server);
        return excuse(world, EXCUSE_METADATA_REPAIRED);
    }
    return false;
}

/* False: the manual has nothing to do yet. */
static bool repair_next(struct world *world, bool waited, bool nodes_ready)
{
    if (repair_metadata(world) || repair_mixed_metadata(world) || repair_journals(world))
        return true;
    if (!waited) return false;
    return provisioning_recover_quorum(world) || return_moved_directories(world) ||
           restart_unready(world) ||
           (nodes_ready && (repairs_offline_partition(world) || follow_advice(world) ||
                            mistakes_restore_tiering(world) ||
                            act_on_any_partition(world, accept_corrupt_range_of_leader) ||
                            delete_any_damaged_copy(world) || give_up_any_damaged_offsets(world)));
}

void repairs_await(struct world *world)
{
    world_trace(world, "phase: repairs");
    int64_t began_us = sim_now_us(world->sim), acted_us = began_us;
    while (!history_violated(&world->history)) {
        struct problem problem;
        bool nodes_ready = !find_node_problem(world, &problem);
        if (nodes_ready && !find_partition_problem(world, acted_us, &problem)) return;
        bool waited = sim_now_us(world->sim) >= acted_us + PATIENCE_US;
        if (sim_now_us(world->sim) >= began_us + RECOVERY_US) {
            history_violation(&world->history, "I23: the manual does not help: %s", problem.text);
        } else if (repair_next(world, waited, nodes_ready)) {
            world->counts[COUNT_REPAIRS]++;
            acted_us = sim_now_us(world->sim);
        }
        world_pass(world, LOOK_US);
    }
}
