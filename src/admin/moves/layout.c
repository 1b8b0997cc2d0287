/* layout.c - see layout.h. */
#include "admin/moves/layout.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/moves/log_dirs.h"
#include "admin/tasks/activity.h"
#include "core/disk/disk_report.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/metadata_request.h"

#define ROOM_UNKNOWN (INT64_MAX / 4)
#define UNLISTED_MAX 64 /* Topics that one access check asks for. */

struct balance_broker *layout_broker(const struct layout *layout, int32_t id)
{
    for (int32_t i = 0; i < layout->plan.broker_count; i++)
        if (layout->plan.brokers[i].id == id) return &layout->plan.brokers[i];
    return NULL;
}

static int compare_partitions(const void *left, const void *right)
{
    const struct balance_partition *a = left, *b = right;
    int order = view_compare(a->topic, b->topic);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

struct balance_partition *layout_partition(const struct layout *layout,
                                           struct view topic,
                                           int32_t index)
{
    struct balance_partition key = {.topic = topic, .index = index};
    return bsearch(&key, layout->plan.partitions, (size_t)layout->plan.partition_count, sizeof(key),
                   compare_partitions);
}

/* ---- brokers and partitions ------------------------------------------------------------------ */

/* Unless it is there already. */
static void add_broker(struct layout *layout,
                       int32_t id,
                       struct view rack,
                       enum balance_broker_state state)
{
    struct balance_plan *plan = &layout->plan;
    size_t count = (size_t)plan->broker_count;
    if (layout_broker(layout, id) != NULL) return;
    if ((count & (count - 1)) == 0) { /* 0 or a power of two: the array is full. */
        struct balance_broker *grown = arena_get(&layout->arena, (2 * count + 1) * sizeof(*grown));
        if (grown == NULL) return;
        if (count > 0) memcpy(grown, plan->brokers, count * sizeof(*grown));
        plan->brokers = grown;
    }
    plan->brokers[plan->broker_count++] =
        (struct balance_broker){.id = id,
                                .rack = arena_copy(&layout->arena, rack),
                                .state = state,
                                .room_bytes = ROOM_UNKNOWN};
}

static void add_brokers(struct talk *talk, struct layout *layout)
{
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        add_broker(layout, talk->metadata->brokers.items[i].node_id,
                   talk->metadata->brokers.items[i].rack, BALANCE_OPEN);
    struct describe_cluster_request request;
    wire_defaults(&wire_describe_cluster_request, &request);
    request.include_fenced_brokers = true;
    const struct describe_cluster_response *cluster = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_cluster_request, &request, 2, NULL});
    for (int32_t i = 0; cluster != NULL && i < cluster->brokers.count; i++)
        add_broker(layout, cluster->brokers.items[i].broker_id, cluster->brokers.items[i].rack,
                   BALANCE_DOWN);
}

static void add_topic(struct layout *layout, const topic_metadata *topic)
{
    struct view name = arena_copy(&layout->arena, topic->name);
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const partition_metadata *in = &topic->partitions.items[i];
        int32_t count = MAX(in->replica_nodes.count, 0);
        int32_t *ids = arena_get(&layout->arena, (2 * (size_t)count + 1) * sizeof(*ids));
        if (ids == NULL) return;
        int32_t *lagging = ids + count, lagging_count = 0;
        for (int32_t slot = 0; slot < count; slot++) {
            ids[slot] = in->replica_nodes.items[slot];
            add_broker(layout, ids[slot], VIEW_NULL, BALANCE_UNREGISTERED);
            if (!balance_contains(in->isr_nodes.items, in->isr_nodes.count, ids[slot]) ||
                balance_contains(in->offline_replicas.items, in->offline_replicas.count, ids[slot]))
                lagging[lagging_count++] = ids[slot];
        }
        layout->plan.partitions[layout->plan.partition_count++] =
            (struct balance_partition){.topic = name,
                                       .index = in->partition_index,
                                       .current = ids,
                                       .current_count = count,
                                       .lagging = lagging,
                                       .lagging_count = lagging_count,
                                       .offline = in->leader_id < 0};
    }
}

/* ---- disks ----------------------------------------------------------------------------------- */

static void add_unlisted(struct layout *layout, int32_t broker, struct view topic)
{
    struct layout_unlisted *entry = arena_get(&layout->arena, sizeof(*entry));
    if (entry == NULL) return;
    *entry = (struct layout_unlisted){layout->unlisted, arena_copy(&layout->arena, topic), broker};
    layout->unlisted = entry;
}

static void add_sizes(struct layout *layout, int32_t broker, const log_directory *directory)
{
    for (int32_t t = 0; t < directory->topics.count; t++) {
        const struct describe_log_dirs_response_describe_log_dirs_topic *topic =
            &directory->topics.items[t];
        if (layout_partition(layout, topic->name, 0) == NULL)
            add_unlisted(layout, broker, topic->name);
        for (int32_t i = 0; i < topic->partitions.count; i++) {
            struct balance_partition *p =
                layout_partition(layout, topic->name, topic->partitions.items[i].partition_index);
            if (p != NULL) p->bytes = MAX(p->bytes, topic->partitions.items[i].partition_size);
        }
    }
}

static void add_directories(struct layout *layout,
                            struct balance_broker *broker,
                            const log_directory *first,
                            int32_t count)
{
    int32_t open = 0, cordoned = 0;
    broker->listed = true;
    for (const log_directory *directory = first; directory < first + count; directory++) {
        add_sizes(layout, broker->id, directory);
        broker->listed &= directory->error_code == KAFKA_NONE;
        cordoned += directory->is_cordoned;
        open += log_dirs_takes_replicas(directory);
    }
    if (open == 0) broker->state = cordoned > 0 ? BALANCE_CORDONED : BALANCE_DOWN;
}

/* Dohle also reports a disk that is full, hung or slow, whatever its free space. */
static bool all_disks_are_sick(const struct describe_log_dirs_response *response)
{
    struct reader entries;
    struct disk_report disk;
    int32_t sick = 0;
    bool found = disk_report_find(response->tags, &entries);
    while (found && disk_report_next(&entries, &disk))
        sick += disk.has_replicas && disk.symptom != DISK_HEALTHY;
    return sick >= response->results.count;
}

static void add_damaged(void *context, int32_t broker, struct view topic, int32_t index)
{
    struct layout *layout = context;
    struct balance_partition *p = layout_partition(layout, topic, index);
    if (p == NULL || balance_contains(p->lagging, p->lagging_count, broker)) return;
    int32_t *ids = arena_get(&layout->arena, ((size_t)p->lagging_count + 1) * sizeof(*ids));
    if (ids == NULL) return;
    memcpy(ids, p->lagging, (size_t)p->lagging_count * sizeof(*ids));
    ids[p->lagging_count++] = broker;
    p->lagging = ids;
}

static void read_disks(struct talk *talk,
                       struct layout *layout,
                       struct balance_broker *broker,
                       struct log_dirs_query *query)
{
    const log_dirs *response = log_dirs_finish(talk, query);
    broker->unreachable = response == NULL;
    if (broker->unreachable) talk_report(talk, TALK_WARNING, "%s", talk->problem);
    if (response == NULL)
        memcpy(layout->size_problem, talk->problem, sizeof(layout->size_problem));
    else if (response->error_code != KAFKA_NONE || response->results.count <= 0)
        (void)snprintf(layout->size_problem, sizeof(layout->size_problem),
                       "DescribeLogDirs: broker %d: %s", broker->id,
                       kafka_error_name(response->error_code));
    else
        add_directories(layout, broker, response->results.items, response->results.count);
    if (response != NULL) log_dirs_read_room(response, broker);
    if (response != NULL && response->results.count > 0 && all_disks_are_sick(response)) {
        broker->room_bytes = 0;
        broker->limited = false;
    }
    if (response != NULL && response->results.count > 0)
        log_dirs_each_damaged(query, add_damaged, layout);
}

bool layout_read(struct talk *talk, struct layout *layout)
{
    const struct metadata_response *metadata = talk->metadata;
    size_t count = 1;
    layout_free(layout);
    arena_init(&layout->arena, talk->mem, 0);
    for (int32_t i = 0; i < metadata->topics.count; i++)
        count += (size_t)MAX(metadata->topics.items[i].partitions.count, 0);
    layout->plan.partitions = arena_get(&layout->arena, count * sizeof(struct balance_partition));
    add_brokers(talk, layout);
    for (int32_t i = 0; !layout->arena.failed && i < metadata->topics.count; i++)
        add_topic(layout, &metadata->topics.items[i]);
    if (layout->arena.failed) {
        talk_report(talk, TALK_ERROR, "out of memory");
        return false;
    }
    struct log_dirs_query **queries = (struct log_dirs_query **)talk_get(
        talk, (size_t)layout->plan.broker_count * sizeof(struct log_dirs_query *));
    if (queries == NULL) return false;
    for (int32_t i = 0; i < layout->plan.broker_count; i++)
        if (layout->plan.brokers[i].state == BALANCE_OPEN)
            queries[i] = log_dirs_start(talk, layout->plan.brokers[i].id, NULL, -1);
    for (int32_t i = 0; i < layout->plan.broker_count; i++)
        if (layout->plan.brokers[i].state == BALANCE_OPEN)
            read_disks(talk, layout, &layout->plan.brokers[i], queries[i]);
    return true;
}

void layout_free(struct layout *layout)
{
    if (layout->arena.mem != NULL) arena_free(&layout->arena);
    *layout = (struct layout){0};
}

/* Whether `broker`, or any broker if that is NULL, may have topics that the user may not describe.
 * False: an error was reported. */
static bool check_access(struct talk *talk,
                         const struct layout *layout,
                         const struct balance_broker *broker,
                         bool *hidden)
{
    struct metadata_request_metadata_request_topic topics[UNLISTED_MAX] = {0};
    struct metadata_request request = {.topics.items = topics};
    bool any = broker == NULL || !broker->listed;
    /* Only a user who may describe any topic learns that this one does not exist. */
    if (any) topics[request.topics.count++].name = VIEW("dohle-access-check");
    for (const struct layout_unlisted *entry = layout->unlisted;
         entry != NULL && request.topics.count < UNLISTED_MAX; entry = entry->next)
        if (any || entry->broker == broker->id) topics[request.topics.count++].name = entry->topic;
    *hidden = false;
    if (request.topics.count == 0) return true;
    const struct metadata_response *response = talk_ask(
        talk, TALK_ANY, &(struct talk_question){&wire_metadata_request, &request, 9, NULL});
    for (int32_t i = 0; response != NULL && i < response->topics.count; i++)
        *hidden |= response->topics.items[i].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return response != NULL;
}

bool layout_is_complete(struct talk *talk, const struct layout *layout)
{
    bool hidden;
    if (!check_access(talk, layout, NULL, &hidden)) return false;
    if (hidden)
        talk_report(
            talk, TALK_ERROR,
            "this user may not describe all topics, so replicas could be overlooked; run the command as a user who may");
    return !hidden;
}

bool layout_find_hidden(struct talk *talk, struct layout *layout)
{
    for (int32_t i = 0; i < layout->plan.broker_count; i++) {
        struct balance_broker *broker = &layout->plan.brokers[i];
        if (broker->state == BALANCE_DRAINED &&
            !check_access(talk, layout, broker, &broker->may_have_hidden))
            return false;
    }
    return true;
}

bool layout_measure_load(struct talk *talk, struct layout *layout, int64_t interval_ms)
{
    struct activity activity;
    if (!activity_measure(talk, interval_ms, 0, &activity)) return false;
    for (uint32_t i = 0; i < activity.partition_count; i++) {
        const struct activity_partition *sampled = &activity.partitions[i];
        struct balance_partition *p = layout_partition(layout, sampled->topic, sampled->partition);
        double in = sampled->load.rates.per_s[ACTIVITY_BYTES_IN],
               out = sampled->load.rates.per_s[ACTIVITY_BYTES_OUT] - sampled->follower_bytes_per_s;
        if (p != NULL) p->load = (int64_t)((isnan(in) ? 0 : in) + (isnan(out) ? 0 : out));
    }
    for (uint32_t i = 0; i < activity.broker_count; i++) {
        struct balance_broker *broker = layout_broker(layout, activity.brokers[i].id);
        if (broker != NULL)
            broker->follower_load = (int64_t)activity.brokers[i].follower_bytes_per_s;
        if (activity.brokers[i].source == ACTIVITY_NO_RESPONSE) {
            talk_report(talk, TALK_ERROR,
                        "the load of broker %d is unknown; run the command again when it responds",
                        activity.brokers[i].id);
            return false;
        }
    }
    return true;
}

/* ---- the plan -------------------------------------------------------------------------------- */

bool layout_compute(struct talk *talk, struct layout *layout)
{
    if (layout->size_problem[0] != '\0' && layout->plan.measure != BALANCE_COUNT) {
        talk_report(talk, TALK_ERROR, "the sizes of the partitions are unknown: %s",
                    layout->size_problem);
        return false;
    }
    if (balance_compute(&layout->plan, &layout->arena)) return true;
    talk_report(talk, TALK_ERROR, "out of memory");
    return false;
}

static void report_problem(struct talk *talk,
                           const struct balance_plan *plan,
                           const struct balance_partition *p)
{
    char name[300];
    int32_t open = 0, broker = p->problem_broker;
    (void)snprintf(name, sizeof(name), "%.*s-%d", (int)p->topic.size, (const char *)p->topic.data,
                   p->index);
    for (int32_t i = 0; i < plan->broker_count; i++)
        open += plan->brokers[i].state == BALANCE_OPEN;
    switch (p->problem) {
    case BALANCE_FINE: break;
    case BALANCE_OFFLINE:
        talk_report(talk, TALK_ERROR, "%s has no leader to copy from; start one of its replicas",
                    name);
        break;
    case BALANCE_REPLICA_UNAVAILABLE:
        talk_report(
            talk, TALK_ERROR,
            "broker %d has a replica of %s and is not available; start it, or replace its replicas with --drain",
            broker, name);
        break;
    case BALANCE_TOO_FEW_BROKERS:
        talk_report(
            talk, TALK_ERROR,
            "%s: replication factor %d is larger than the number of available brokers (%d); add a broker first",
            name, p->target_count, open);
        break;
    case BALANCE_NO_SPACE:
        talk_report(
            talk, TALK_ERROR,
            "%s: no suitable broker has %lld bytes free for it; add a broker or a disk, or delete records",
            name, (long long)p->bytes);
        break;
    case BALANCE_WANTED_UNAVAILABLE:
        talk_report(talk, TALK_ERROR, "%s: broker %d is not available; see `dohle cluster brokers`",
                    name, broker);
        break;
    case BALANCE_WANTED_OUTDATED:
        talk_report(
            talk, TALK_ERROR,
            "%s: its replicas have changed since the plan was saved; make a new plan with `dohle cluster rebalance --save FILE` and the options of the old plan",
            name);
        break;
    case BALANCE_WANTED_CORDONED:
        talk_report(
            talk, TALK_ERROR,
            "%s: broker %d is cordoned; `dohle cluster decommission %d --cancel` lifts that", name,
            broker, broker);
        break;
    }
}

static void report_disk_limits(struct talk *talk, const struct balance_plan *plan)
{
    for (const struct balance_broker *b = plan->brokers; b < plan->brokers + plan->broker_count;
         b++)
        if (b->limited && b->state == BALANCE_OPEN)
            talk_report(
                talk, TALK_HINT,
                "the disk limit of broker %d leaves room for %lld bytes; to raise it, restart the broker with `--set dohle.disk.max.bytes=BYTES`",
                b->id, (long long)b->room_bytes);
}

int32_t layout_report_problems(struct talk *talk, const struct layout *layout)
{
    bool lacks_space = false;
    int32_t count = 0;
    for (int32_t i = 0; i < layout->plan.partition_count; i++)
        if (layout->plan.partitions[i].problem != BALANCE_FINE) {
            report_problem(talk, &layout->plan, &layout->plan.partitions[i]);
            lacks_space |= layout->plan.partitions[i].problem == BALANCE_NO_SPACE;
            count++;
        }
    if (lacks_space) report_disk_limits(talk, &layout->plan);
    return count;
}
