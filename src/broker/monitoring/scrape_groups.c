/* scrape_groups.c - the groups that a shard coordinates, and their lag. */
#include <stdio.h>

#include "broker/fetch/list_times.h"
#include "broker/group/group_coordinator.h"
#include "broker/monitoring/scrape_inside.h"
#include "broker/share/share.h"
#include "core/group/group_history.h"
#include "core/group/group_scan.h"
#include "core/group_dispatch/group_assigned.h"
#include "core/record_times.h"
#include "core/restore.h"
#include "gen/tags/record_times.h"

/* Offsets that are read by topic cost less than other items of a step. */
#define ADJACENT_OFFSETS_PER_ITEM 4U
#define WHOLE_GROUP_OFFSETS       (ADJACENT_OFFSETS_PER_ITEM * SCRAPE_STEP_ITEMS)

static struct scrape_lag *lag_of(struct scrape *scrape,
                                 struct map *lags,
                                 struct scrape_group *group,
                                 struct scrape_topic *topic)
{
    const void *key[] = {group, topic};
    struct scrape_lag *lag = scrape_entry(scrape, lags, view_of(key, sizeof(key)), sizeof(*lag));
    if (lag == NULL || lag->group != NULL) return lag;
    lag->oldest_ms = INT64_MAX;
    lag->group = group;
    lag->topic = topic;
    return lag;
}

static void lag_add(struct scrape_lag *lag, int64_t records)
{
    if (records > 0) lag->records += MIN(records, INT64_MAX - lag->records);
}

/* The lag of the group whose offsets are being read. NULL: the partition does not exist. Most
 * groups read one topic, so it remembers the last. */
static struct scrape_lag *current_lag(struct scrape *scrape, struct view topic, int32_t index)
{
    struct scrape_lag *lag = scrape->last_lag;
    if (lag != NULL && lag->group == scrape->unread && view_equal(lag->topic->node.key, topic))
        return image_partition(scrape->last_topic, index) != NULL ? lag : NULL;
    const struct image_topic *known = image_topic(scrape->node->image, topic);
    if (known == NULL || image_partition(known, index) == NULL) return NULL;
    struct scrape_topic *entry = scrape_topic(scrape, topic);
    scrape->last_topic = known;
    scrape->last_lag = entry == NULL ? NULL : lag_of(scrape, &scrape->lags, scrape->unread, entry);
    return scrape->last_lag;
}

/* A partition of the topic that current_lag() has just found. */
static struct scrape_partition *current_partition(struct scrape *scrape, int32_t index)
{
    struct scrape_topic *topic = scrape->last_lag->topic;
    if (topic->by_index == NULL) {
        int32_t count = scrape->last_topic->partition_count;
        topic->by_index = arena_get(&scrape->arena, (size_t)count * sizeof(*topic->by_index));
        if (topic->by_index == NULL) return NULL;
        topic->by_index_count = count;
    }
    if (index >= topic->by_index_count) return scrape_partition_in(scrape, topic, index);
    if (topic->by_index[index] == NULL)
        topic->by_index[index] = scrape_partition_in(scrape, topic, index);
    return topic->by_index[index];
}

/* The commit is behind. `timestamp_ms` is that of its record, or a value of core/record_times.h. */
static void add_commit(const struct scrape_partition *partition,
                       const struct scrape_commit *commit,
                       int64_t timestamp_ms)
{
    struct scrape_lag *lag = commit->lag;
    if (timestamp_ms >= 0)
        lag->oldest_ms = MIN(lag->oldest_ms, timestamp_ms);
    else if (timestamp_ms != RECORD_TIME_NONE)
        lag->age_unknown = true;
    int64_t expired = MAX(partition->log_start - commit->offset, 0);
    lag->expired += MIN(expired, INT64_MAX - lag->expired);
    lag_add(lag, partition->high_watermark - commit->offset - expired);
}

/* For a partition that this shard leads. False: the timestamp needs a read. */
static bool add_from_memory(struct scrape *scrape,
                            struct scrape_partition *partition,
                            const struct scrape_commit *commit)
{
    if (partition->log_start < 0 || partition->recalled_offset != commit->offset) {
        const struct replica *replica = scrape_replica(scrape, partition);
        scrape->items++;
        if (replica == NULL || !log_is_ready(replica->log) || !replica_leads(replica)) return false;
        partition->log_start = log_start(replica->log);
        partition->recalled_offset = commit->offset;
        partition->recalled_ms = list_times_recall(replica, commit->offset);
    }
    if (partition->recalled_ms == RECORD_TIME_NONE) return false;
    add_commit(partition, commit, partition->recalled_ms);
    return true;
}

static void push_lagging(struct scrape_partition **list, struct scrape_partition *partition)
{
    partition->next_lagging = *list;
    *list = partition;
}

/* `offset` is -1 if the group has none for the partition. Its position is then not known: a
 * consumer that starts at the end commits nothing until a record arrives. */
static void add_position(struct scrape *scrape, struct view topic, int32_t index, int64_t offset)
{
    struct scrape_lag *lag = current_lag(scrape, topic, index);
    if (lag == NULL) return;
    struct scrape_partition *partition = current_partition(scrape, index);
    if (partition == NULL || partition->last_group == scrape->unread) return;
    partition->last_group = scrape->unread;
    if (offset < 0) {
        lag->uncommitted++;
        return;
    }
    lag->has_commit = true;
    bool is_led_here = partition->high_watermark >= 0;
    if (is_led_here && offset >= partition->high_watermark) return;
    struct scrape_commit position = {partition->commits, lag, offset};
    if (is_led_here && partition->shard == scrape->shard &&
        add_from_memory(scrape, partition, &position))
        return;
    struct scrape_commit *commit = arena_take(&scrape->arena, sizeof(*commit));
    if (commit == NULL) return;
    *commit = position;
    if (partition->commits == NULL) {
        push_lagging(is_led_here ? &scrape->lagging_on[partition->shard] : &scrape->lagging,
                     partition);
        if (!is_led_here) scrape_want(scrape, partition);
    }
    partition->commits = commit;
}

static void visit_commit(void *scrape, const struct group_scanned_offset *committed)
{
    if (committed->offset >= 0)
        add_position(scrape, committed->topic, committed->partition, committed->offset);
}

static void visit_offset(void *context, struct map_node *entry)
{
    struct scrape *scrape = context;
    struct group_scanned_offset committed;
    scrape->items++;
    if (group_scan_offset(entry, &committed)) visit_commit(scrape, &committed);
}

static void visit_assigned(void *context, struct view topic, int32_t partition)
{
    struct scrape *scrape = context;
    scrape->items++;
    add_position(scrape, topic, partition, -1);
}

/* The groups of the current partition of __consumer_offsets; NULL unless it is active. */
static struct groups *current_groups(const struct scrape *scrape)
{
    struct coordinator_part *part = coordinator_at(group_coordinator(scrape->node), scrape->part);
    return coordinator_status(part) == KAFKA_NONE ? group_coordinator_groups(part) : NULL;
}

static void visit_group(void *context, struct map_node *entry)
{
    struct scrape *scrape = context;
    struct scrape_group *group = scrape_entry(scrape, &scrape->groups, entry->key, sizeof(*group));
    struct group_explained found;
    char labels[96];
    scrape->items++;
    if (group == NULL || group->state != NULL) return;
    group_explain(current_groups(scrape), entry->key, VIEW(""), (struct group_now){0}, &found);
    (void)snprintf(labels, sizeof(labels), "type=\"%.*s\",state=\"%.*s\"", (int)found.type.size,
                   (const char *)found.type.data, (int)found.state.size,
                   (const char *)found.state.data);
    group->state =
        scrape_entry(scrape, &scrape->states, view_of_string(labels), sizeof(*group->state));
    if (group->state == NULL) return;
    group->state->count++;
    group->members = found.member_count;
    if (!scrape->with_lag) return;
    group->next_unread = scrape->unread;
    scrape->unread = group;
}

/* List some groups. False: all partitions are listed. */
static bool list_groups(struct scrape *scrape)
{
    struct coordinator *coordinator = group_coordinator(scrape->node);
    if (coordinator == NULL || coordinator_at(coordinator, scrape->part) == NULL) return false;
    const struct groups *groups = current_groups(scrape);
    if (scrape_sweep(scrape, groups == NULL ? NULL : group_scan_ids(groups), visit_group))
        scrape->part++;
    return true;
}

/* Read some offsets. False: all groups are read. */
static bool read_offsets(struct scrape *scrape)
{
    struct coordinator_part *part;
    const struct map *offsets = NULL;
    if (scrape->unread == NULL) return false;
    struct view id = scrape->unread->node.key;
    if (group_coordinator_find(scrape->node, id, &part) == KAFKA_NONE)
        offsets = group_scan_offsets(group_coordinator_groups(part), id);
    /* Only a sweep can continue in the next step, but it changes the topic at each offset. */
    if (offsets != NULL && offsets->count <= WHOLE_GROUP_OFFSETS && !scrape->sweep.active) {
        group_scan_all_offsets(group_coordinator_groups(part), id, visit_commit, scrape);
        scrape->items += offsets->count / ADJACENT_OFFSETS_PER_ITEM;
    } else if (!scrape_sweep(scrape, offsets, visit_offset)) {
        return true;
    }
    if (offsets != NULL)
        group_assigned_each(group_coordinator_groups(part), id, visit_assigned, scrape);
    scrape->unread = scrape->unread->next_unread;
    return true;
}

bool scrape_groups(struct scrape *scrape)
{
    scrape->last_lag = NULL;
    while (list_groups(scrape) || read_offsets(scrape))
        if (++scrape->items >= SCRAPE_STEP_ITEMS) return false;
    scrape->part = 0;
    return true;
}

static void visit_share(void *context, struct view id, struct uuid topic_id, int64_t records)
{
    struct scrape *scrape = context;
    const struct image_topic *known = image_topic_by_id(scrape->node->image, topic_id);
    struct scrape_topic *topic = known == NULL ? NULL : scrape_topic(scrape, known->name);
    struct scrape_group *group = scrape_entry(scrape, &scrape->groups, id, sizeof(*group));
    if (topic == NULL || group == NULL) return;
    struct scrape_lag *lag = lag_of(scrape, &scrape->share_lags, group, topic);
    if (lag == NULL) return;
    lag->has_commit = true;
    lag_add(lag, records);
}

bool scrape_shares(struct scrape *scrape)
{
    share_each_lag(scrape->node, visit_share, scrape);
    return true;
}

static void recall_times(struct scrape *scrape, struct scrape_partition *partition)
{
    struct scrape_commit **link = &partition->commits;
    for (uint32_t i = 0; *link != NULL && i < RECORD_TIMES_MAX; i++) {
        if (add_from_memory(scrape, partition, *link))
            *link = (*link)->next;
        else
            link = &(*link)->next;
        scrape->items += i % ADJACENT_OFFSETS_PER_ITEM == 0;
    }
}

bool scrape_times(struct scrape *scrape)
{
    struct scrape_partition **list = &scrape->lagging_on[scrape->shard];
    while (*list != NULL && scrape->items < 2 * SCRAPE_STEP_ITEMS) {
        struct scrape_partition *partition = *list;
        *list = partition->next_lagging;
        recall_times(scrape, partition);
        if (partition->commits != NULL) push_lagging(&scrape->lagging, partition);
    }
    return *list == NULL;
}

static void add_commits(const struct scrape_partition *partition)
{
    struct reader times = reader_of(partition->times);
    struct record_time time = {RECORD_TIME_UNKNOWN};
    int64_t last_offset = -1;
    for (const struct scrape_commit *at = partition->commits; at != NULL; at = at->next) {
        at->lag->unknown |= partition->high_watermark < 0;
        if (!scrape_is_behind(partition, at)) continue;
        if (scrape_has_own_time(at, &last_offset) && !record_time_next(&times, &time))
            time.timestamp_ms = RECORD_TIME_UNKNOWN;
        add_commit(partition, at, time.timestamp_ms);
    }
}

void scrape_groups_finish(struct scrape *scrape)
{
    for (const struct scrape_partition *at = scrape->lagging; at != NULL; at = at->next_lagging)
        add_commits(at);
    map_foreach (entry, &scrape->lags) {
        struct scrape_lag *lag = container_of(entry, struct scrape_lag, node);
        lag->age_ms = record_times_age_ms(lag->oldest_ms, scrape->wall_ms);
        scrape_add(scrape, COLLECTED_GROUP_LAG_UNKNOWN, lag->unknown);
        scrape_max(scrape, COLLECTED_GROUP_LAG_MAX, (double)lag->records);
        if (view_is(lag->group->node.key, MIRROR_GROUP)) { /* Its offsets are checkpoints. */
            lag->age_unknown = true;
            lag->expired = 0;
        } else {
            scrape_max(scrape, COLLECTED_GROUP_LAG_MAX_SECONDS, (double)lag->age_ms / 1e3);
        }
    }
}
