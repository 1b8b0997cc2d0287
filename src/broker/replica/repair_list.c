/* repair_list.c - a shard's part of the report in core/replication/repair_report.h. */
#include "broker/broker.h"
#include "broker/replica/replica_request.h"
#include "broker/shard/log_dirs.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "log/log_damage.h"
#include "log/log_set_aside.h"
#include "log/log_unaccepted.h"

#define REPLICAS_MAX 64U /* The bits of the set of eligible replicas. */

typedef struct describe_log_dirs_response_describe_log_dirs_result directory_result;
typedef struct describe_log_dirs_response_describe_log_dirs_partition partition_result;

/* Each entry gets a topic of its own, until log_dirs_group(). */
static void add_entry(struct request *request,
                      directory_result *directory,
                      struct view name,
                      partition_result fields)
{
    struct describe_log_dirs_response_describe_log_dirs_topic *topics = replica_request_grow(
        request, directory->topics.items, directory->topics.count, sizeof(*topics));
    partition_result *partition = broker_array(request, 1, sizeof(*partition));
    if (topics == NULL || partition == NULL) return;
    *partition = fields;
    directory->topics.items = topics;
    topics[directory->topics.count++] = (struct describe_log_dirs_response_describe_log_dirs_topic){
        .name = arena_copy(&request->arena, name), .partitions = {partition, 1}
    };
}

static uint64_t eligible_set(const struct image_partition *state)
{
    struct image_ids replicas = image_list(state, IMAGE_REPLICAS);
    uint64_t set = 0;
    for (uint32_t i = 0; i < MIN(replicas.count, REPLICAS_MAX); i++)
        if (repair_plan_is_eligible(state, replicas.items[i])) set |= UINT64_C(1) << i;
    return set;
}

/* The only replica of a partition is opened at its first use, and is not listed before. */
static void add_replica(struct request *request, directory_result *first, struct replica *replica)
{
    const struct image_partition *state = replica_metadata(replica);
    if (state == NULL) return;
    bool offline = state->leader == IMAGE_NO_LEADER;
    if (offline) (void)replica_open(replica);
    struct replica_copy copy = repair_copy_of(replica);
    bool follows = !offline && state->leader != copy.broker;
    if (copy.condition == COPY_INTACT && follows && replacement_has_begun(replica))
        copy.condition = COPY_PARTIAL;
    bool usable = copy.condition == COPY_INTACT || copy.condition == COPY_OPENING;
    if (replica->log != NULL) {
        copy.has_unaccepted_loss = log_unaccepted_exists(replica->log);
        copy.healed_ranges = log_healed_ranges(replica->log);
        copy.scrub_left_bytes =
            MAX(log_scrub_left_bytes(replica->log), replica_damage_is_busy(replica));
    }
    bool has_news = copy.hole_end > 0 || copy.scrub_left_bytes > 0 || copy.healed_ranges > 0;
    if (usable && !offline && !has_news && !copy.has_unaccepted_loss) return;
    add_entry(
        request, first, image_topic_by_id(replica->node->image, replica->topic_id)->name,
        (partition_result){.partition_index = replica->partition,
                           .tags = repair_copy_write(&request->arena, &copy, eligible_set(state))});
}

/* Returns whether the list may be outdated. */
static bool add_set_aside(struct request *request, directory_result *directory, uint32_t index)
{
    struct logs_set_aside list = logs_set_aside(node_of(request->shard)->logs, index);
    for (uint32_t i = 0; i < list.count; i++) {
        const struct set_aside *entry = &list.entries[i];
        add_entry(request, directory, view_of_string(entry->name),
                  (partition_result){
                      .partition_index = -1,
                      .partition_size = (int64_t)entry->size_bytes,
                      .tags = set_aside_entry_encode(&request->arena, entry->offset_first)});
    }
    return list.outdated;
}

void repair_list_respond(struct request *request, struct describe_log_dirs_response *out)
{
    const struct describe_log_dirs_request *in = request->message;
    struct node *node = node_of(request->shard);
    bool refresh = false;
    (void)repair_list_request_read(in->tags, &refresh);
    bool outdated = false;
    if (node->index == 0 && refresh) logs_set_aside_refresh(node->logs);
    for (int32_t i = 0; node->index == 0 && i < out->results.count; i++)
        outdated |= add_set_aside(request, &out->results.items[i], (uint32_t)i);
    list_foreach (link, &node->replicas->all)
        add_replica(request, out->results.items, container_of(link, struct replica, link));
    out->tags = repair_list_encode(&request->arena, outdated);
    /* The responses of several shards are grouped when they are merged. */
    for (int32_t i = 0; request->subrequest == NULL && i < out->results.count; i++)
        if (!request->arena.failed) (void)log_dirs_group(&request->arena, &out->results.items[i]);
    broker_answer(request, out, !request->arena.failed);
}
