/* scrape_groups.c - the groups that a shard coordinates, and their lag. */
#include <stdio.h>

#include "broker/group/group_coordinator.h"
#include "broker/monitoring/scrape_inside.h"
#include "broker/share/share.h"
#include "core/group/group_history.h"
#include "core/group/group_scan.h"
#include "core/group_dispatch/group_assigned.h"
#include "core/record_times.h"
#include "core/restore.h"
#include "gen/tags/record_times.h"

static struct scrape_lag *lag_of(struct scrape *scrape,
                                 struct map *lags,
                                 struct scrape_group *group,
                                 struct scrape_topic *topic)
{
    const void *key[] = {group, topic};
    struct scrape_lag *lag = scrape_entry(scrape, lags, view_of(key, sizeof(key)), sizeof(*lag));
    if (lag == NULL) return NULL;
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

/* `offset` is -1 if the group has none for the partition. Its position is then not known: a
 * consumer that starts at the end commits nothing until a record arrives. */
static void add_position(struct scrape *scrape, struct view topic, int32_t index, int64_t offset)
{
    struct scrape_lag *lag = current_lag(scrape, topic, index);
    scrape->items++;
    if (lag == NULL) return;
    struct scrape_partition *partition = scrape_partition_in(scrape, lag->topic, index);
    if (partition == NULL || partition->last_group == scrape->unread) return;
    partition->last_group = scrape->unread;
    if (offset < 0) {
        lag->uncommitted++;
        return;
    }
    lag->has_commit = true;
    if (partition->high_watermark >= 0 && offset >= partition->high_watermark) return;
    struct scrape_commit *commit = arena_take(&scrape->arena, sizeof(*commit));
    if (commit == NULL) return;
    *commit = (struct scrape_commit){partition->commits, lag, offset};
    if (partition->commits == NULL) {
        partition->next_lagging = scrape->lagging;
        scrape->lagging = partition;
        if (partition->high_watermark < 0) scrape_want(scrape, partition);
    }
    partition->commits = commit;
}

static void visit_offset(void *scrape, struct map_node *entry)
{
    struct group_scanned_offset committed;
    if (group_scan_offset(entry, &committed) && committed.offset >= 0)
        add_position(scrape, committed.topic, committed.partition, committed.offset);
    else
        ((struct scrape *)scrape)->items++;
}

static void visit_assigned(void *scrape, struct view topic, int32_t partition)
{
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
    if (!scrape_sweep(scrape, offsets, visit_offset)) return true;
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

static void add_commits(const struct scrape *scrape, const struct scrape_partition *partition)
{
    struct reader times = reader_of(partition->times);
    int64_t last_offset = -1, age_ms = -1;
    for (const struct scrape_commit *at = partition->commits; at != NULL; at = at->next) {
        struct scrape_lag *lag = at->lag;
        struct record_time time;
        lag->unknown |= partition->high_watermark < 0;
        if (!scrape_is_behind(partition, at)) continue;
        if (scrape_has_own_time(at, &last_offset))
            age_ms = record_time_next(&times, &time)
                         ? record_times_age_ms(time.timestamp_ms, scrape->wall_ms)
                         : -1;
        lag->age_unknown |= age_ms < 0;
        lag->age_ms = MAX(lag->age_ms, age_ms);
        int64_t expired = MAX(partition->log_start - at->offset, 0);
        lag->expired += MIN(expired, INT64_MAX - lag->expired);
        lag_add(lag, partition->high_watermark - at->offset - expired);
    }
}

void scrape_groups_finish(struct scrape *scrape)
{
    for (const struct scrape_partition *at = scrape->lagging; at != NULL; at = at->next_lagging)
        add_commits(scrape, at);
    map_foreach (entry, &scrape->lags) {
        struct scrape_lag *lag = container_of(entry, struct scrape_lag, node);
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
