/* directory.c - see directory.h. */
#include "broker/replica/directory.h"

#include "broker/broker.h"
#include "core/disk/step_aside.h"
#include "core/metadata/feature.h"
#include "core/replication/directory_choice.h"

bool directory_is_supported(const struct node *node)
{
    return image_metadata_version(node->image) >= FEATURE_METADATA_DIRECTORIES;
}

bool directory_is_real(struct uuid id)
{
    return !image_uuid_reserved(id) && !uuid_equal(id, directory_choice_resigned) &&
           step_aside_condition(id) == DISK_HEALTHY;
}

struct uuid directory_recorded(const struct node *node,
                               const struct image_topic *topic,
                               int32_t partition)
{
    const struct image_partition *state = topic == NULL ? NULL : image_partition(topic, partition);
    struct uuid none = {{0}};
    if (state == NULL || !directory_is_supported(node)) return none;
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    for (uint32_t i = 0; i < replicas.count; i++)
        if (replicas.items[i] == node->options.node_id) return image_directory(state, i);
    return none;
}

static const struct image_topic *topic_of(const struct replica *replica)
{
    return image_topic_by_id(replica->node->image, replica->topic_id);
}

static enum directory_recorded classify_recorded(const struct node *node, struct uuid recorded)
{
    if (uuid_equal(recorded, image_directory_lost)) return RECORDED_LOST;
    if (image_directory_online(node->image, node->options.node_id, recorded))
        return RECORDED_ONLINE;
    if (step_aside_condition(recorded) == DISK_HEALTHY) return RECORDED_OFFLINE;
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (step_aside_is_from(recorded, info.directory_id)) return RECORDED_ASIDE;
    }
    return RECORDED_ASIDE_WIPED;
}

static enum directory_log classify_log(const struct replica *replica)
{
    if (replica->log == NULL)
        return replica->status == REPLICA_DAMAGED ? LOCAL_LOG_DAMAGED : LOCAL_LOG_ABSENT;
    int failure = replica->replacement.causes & CAUSE_INCOMPLETE_LEADER ? LOG_E_DAMAGED
                                                                        : log_failure(replica->log);
    if (failure != LOG_OK) return failure == LOG_E_DAMAGED ? LOCAL_LOG_DAMAGED : LOCAL_LOG_FAILED;
    return replica_is_opened(replica) ? LOCAL_LOG_OPENED : LOCAL_LOG_UNOPENED;
}

static struct directory_facts facts_of(const struct replica *replica,
                                       const struct image_topic *topic)
{
    struct node *node = replica->node;
    int32_t id = node->options.node_id;
    const struct image_partition *state = image_partition(topic, replica->partition);
    struct directory_facts facts = {
        .log = classify_log(replica),
        .recorded = classify_recorded(node, directory_recorded(node, topic, replica->partition)),
        .replicated = state->counts[IMAGE_REPLICAS] > 1,
        .has_other_leader = state->leader != IMAGE_NO_LEADER && state->leader != id,
        .replacement = replica->replacement.state,
        .was_intact = replica->replacement.was_intact,
        .accepted = replica->repair.accepted,
        .needs_new_epoch = repair_needs_new_epoch(replica) || replica->repair.hands_over,
        .in_isr = image_ids_have(image_list(state, IMAGE_ISR), id),
        .in_elr = image_ids_have(image_list(state, IMAGE_ELR), id),
        .had_files = replica->had_files,
        .caught_up = replica->caught_up,
        .leaves_lost = replica->assignment.leaves_lost,
        .aside = replica->aside != DISK_HEALTHY,
        .move_ready = replica->assignment.move_ready,
        .move_swapping = replica->log != NULL && log_move_is_swapping(replica->log),
    };
    facts.registered = facts.replicated && replicas_registered(node);
    facts.has_successor =
        state->counts[IMAGE_ISR] + state->counts[IMAGE_ELR] > (facts.in_isr || facts.in_elr);
    /* The lookup is slow, and matters only after a failure. */
    if (!facts.has_successor && facts.log == LOCAL_LOG_FAILED)
        facts.has_successor = view_is(
            topic_setting(node, topic->name, VIEW("unclean.leader.election.enable")), "true");
    return facts;
}

/* False: the directory is offline or has no id. */
static bool id_of(const struct node *node, uint32_t index, struct uuid *out)
{
    struct log_dir_info info;
    if (index == LOG_DIRECTORY_ANY) return false;
    logs_dir_info(node->logs, index, &info);
    *out = info.directory_id;
    return info.error == 0 && !uuid_is_zero(info.directory_id);
}

bool directory_wanted(const struct replica *replica, struct uuid *out)
{
    const struct node *node = replica->node;
    const struct image_topic *topic = topic_of(replica);
    if (replica_metadata(replica) == NULL || !directory_is_supported(node)) return false;
    struct directory_facts facts = facts_of(replica, topic);
    switch (directory_choice_of(&facts)) {
    case DIRECTORY_NONE: return false;
    case DIRECTORY_REAL:
        return replica->log != NULL && id_of(node, log_directory(replica->log), out);
    case DIRECTORY_FUTURE: return id_of(node, log_move_target(replica->log), out);
    case DIRECTORY_ASIDE:
        (void)id_of(node, log_directory(replica->log), out);
        *out = step_aside_directory(replica->aside, *out);
        break;
    case DIRECTORY_RECORDED: *out = directory_recorded(node, topic, replica->partition); break;
    case DIRECTORY_RESIGNED: *out = directory_choice_resigned; break;
    case DIRECTORY_LOST: *out = image_directory_lost; break;
    }
    return true;
}

bool directory_is_in_doubt(const struct replica *replica)
{
    struct directory_facts facts = facts_of(replica, topic_of(replica));
    return directory_choice_is_in_doubt(&facts);
}

enum copy_condition directory_condition(const struct replica *replica)
{
    struct directory_facts facts = facts_of(replica, topic_of(replica));
    return directory_choice_condition(&facts);
}

enum replacement_mark directory_mark(const struct replica *replica)
{
    const struct node *node = replica->node;
    if (!directory_is_supported(node)) return MARK_UNSUPPORTED;
    enum directory_recorded recorded =
        classify_recorded(node, directory_recorded(node, topic_of(replica), replica->partition));
    if (recorded == RECORDED_ONLINE) return MARK_NONE;
    return recorded == RECORDED_LOST && !replica->assignment.leaves_lost ? MARK_LOST
                                                                         : MARK_RESIGNED;
}
