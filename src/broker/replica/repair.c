/* repair.c - see repair.h. */
#include "broker/replica/repair.h"

#include "broker/broker.h"
#include "broker/replica/placed.h"
#include "core/disk/step_aside.h"
#include "core/metadata/feature.h"

/* Not a version 4 UUID, so no real directory has it. */
static const struct uuid resigned = {
    {'d', 'o', 'h', 'l', 'e', '-', 'r', 'e', 's', 'i', 'g', 'n', 'e', 'd'}
};

static bool has_other_leader(const struct replica *replica, const struct image_partition *state)
{
    return state->leader != IMAGE_NO_LEADER && state->leader != replica->node->options.node_id;
}

static bool is_candidate(const struct replica *replica, const struct image_partition *state)
{
    int32_t id = replica->node->options.node_id;
    return image_ids_have(image_list(state, IMAGE_ISR), id) ||
           image_ids_have(image_list(state, IMAGE_ELR), id);
}

static const struct image_topic *topic_of(const struct replica *replica)
{
    return image_topic_by_id(replica->node->image, replica->topic_id);
}

/* The only complete copy stays the leader, so that restoring its files is enough. */
static bool has_successor(const struct replica *replica, const struct image_partition *state)
{
    if (state->counts[IMAGE_ISR] + state->counts[IMAGE_ELR] > is_candidate(replica, state))
        return true;
    return view_is(topic_setting(replica->node, topic_of(replica)->name,
                                 VIEW("unclean.leader.election.enable")),
                   "true");
}

/* Only a replica that needs no repair steps aside, so it is intact even if it has no files. */
static bool stepped_aside_from_own_disk(const struct node *node, struct uuid recorded)
{
    if (step_aside_condition(recorded) == DISK_HEALTHY) return false;
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (step_aside_is_from(recorded, info.directory_id)) return true;
    }
    return false;
}

bool repair_directory(const struct replica *replica, struct uuid *directory)
{
    struct node *node = replica->node;
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL || state->counts[IMAGE_REPLICAS] < 2) return false;
    *directory = placed_recorded(node, topic_of(replica), replica->partition);
    if (!replicas_registered(node)) return true;
    bool lost = uuid_equal(*directory, image_directory_lost);
    int failure = replica->log == NULL ? replica->log_error : log_failure(replica->log);
    if (failure == LOG_E_DAMAGED && has_other_leader(replica, state))
        *directory = image_directory_lost;
    else if ((failure == LOG_E_DAMAGED || (failure != LOG_OK && replica->log != NULL)) && !lost &&
             has_successor(replica, state))
        *directory = resigned;
    if (failure != LOG_OK) return true;
    /* A new leader's high watermark can be stale. An ELR member must first rejoin the ISR. */
    bool in_elr = image_ids_have(image_list(state, IMAGE_ELR), node->options.node_id);
    if (stepped_aside_from_own_disk(node, *directory) || (replica->caught_up && !in_elr) ||
        image_directory_online(node->image, node->options.node_id, *directory))
        return false;
    if (lost || !replica->opened) return true;
    /* It may have to rejoin the ISR, and no leader adds a replica that has stepped aside. */
    if (step_aside_condition(*directory) != DISK_HEALTHY) *directory = resigned;
    return !replica->had_files &&
           !(has_other_leader(replica, state) && !is_candidate(replica, state));
}

bool repair_may_replace(const struct replica *replica)
{
    const struct node *node = replica->node;
    const struct image_partition *state = replica_metadata(replica);
    if (!has_other_leader(replica, state)) return false;
    if (image_metadata_version(node->image) < FEATURE_METADATA_DIRECTORIES)
        return !is_candidate(replica, state);
    return uuid_equal(placed_recorded(node, topic_of(replica), replica->partition),
                      image_directory_lost);
}
