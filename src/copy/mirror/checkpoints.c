/* checkpoints.c - what a mirror must remember of each partition, stored as a group's offsets.
 *
 * The metadata is "TOPIC-ID SYNCED-MS SINCE-MS END STOP SET LEADER-EPOCH LAST-EPOCH COPY-EPOCH":
 * the local topic's id, and then a struct mirror_checkpoint in decimal. The epochs are optional,
 * and a reader ignores further words. The offset is -1, so that the group has no lag.
 *
 * SET is a hash of all partitions that were up to date at SYNCED-MS. The latest time of a set
 * counts for each partition that names it, so an idle mirror writes only one checkpoint. */
#include "base/map.h"
#include "base/uuid.h"
#include "copy/mirror/mirror.h"
#include "copy/restore/restore.h"
#include "core/config.h"
#include "gen/offset_fetch_request.h"
#include "gen/offset_fetch_response.h"
#include "security/sasl/text.h"

#define GROUP      "__dohle_mirror"
#define IDLE_MS    60000   /* How far an idle partition's time may be behind. */
#define REFRESH_MS 3600000 /* The offsets of a group without members expire. */

typedef BACKUP_LIST(struct mirror_checkpoint) set_list; /* The latest checkpoint of each set. */

static bool parse_number(struct view *text, int64_t *out)
{
    return !text->null && config_parse_int64(sasl_until(text, ' '), out);
}

static bool parse(struct view text, struct uuid *topic_id, struct mirror_checkpoint *out)
{
    int64_t numbers[5];
    if (text.size == 0 || !uuid_from_base64(sasl_until(&text, ' '), topic_id)) return false;
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++)
        if (!parse_number(&text, &numbers[i]) || numbers[i] < 0) return false;
    enum backup_stop stop =
        numbers[3] < BACKUP_UNCHECKED ? (enum backup_stop)numbers[3] : BACKUP_DIVERGED;
    *out = (struct mirror_checkpoint){numbers[0], numbers[1], numbers[2],
                                      stop,       numbers[4], .own_ms = numbers[0]};
    out->has_epochs = parse_number(&text, &out->leader_epoch) &&
                      parse_number(&text, &out->last_epoch) &&
                      parse_number(&text, &out->copy_epoch);
    return true;
}

/* Returns the latest time of the checkpoint's set so far. */
static int64_t add_to_set(struct arena *arena,
                          set_list *sets,
                          const struct mirror_checkpoint *checkpoint)
{
    if (checkpoint->set == 0) return 0;
    backup_foreach (latest, *sets)
        if (latest->set == checkpoint->set) {
            latest->synced_ms = MAX(latest->synced_ms, checkpoint->synced_ms);
            return latest->synced_ms;
        }
    *BACKUP_ADD(arena, *sets) = *checkpoint;
    return checkpoint->synced_ms;
}

static void share_times(struct mirror *mirror, set_list *sets)
{
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0; topic->local != NULL && i < topic->local->partitions.count; i++) {
            struct mirror_checkpoint *stored = &topic->partitions[i].stored;
            int64_t latest_ms = add_to_set(&mirror->arena, sets, stored);
            stored->synced_ms = MAX(stored->synced_ms, latest_ms);
            stored->since_ms = MAX(stored->since_ms, latest_ms);
        }
}

static void take_response(struct mirror *mirror, const struct offset_fetch_response *response)
{
    set_list sets = {0};
    struct mirror_partition **by_topic =
        backup_get(&mirror->arena, mirror->local.topics.count * sizeof(struct mirror_partition *));
    backup_foreach (topic, mirror->topics)
        if (topic->local != NULL && topic->state != MIRROR_CONFLICT)
            by_topic[topic->local - mirror->local.topics.items] = topic->partitions;
    backup_foreach (topic, response->topics) {
        const struct backup_topic *local = backup_find_topic(&mirror->local, topic->name);
        struct mirror_partition *partitions =
            local == NULL ? NULL : by_topic[local - mirror->local.topics.items];
        backup_foreach (in, topic->partitions) {
            struct mirror_checkpoint checkpoint;
            struct uuid id;
            if (!parse(in->metadata, &id, &checkpoint)) continue;
            (void)add_to_set(&mirror->arena, &sets, &checkpoint);
            if (partitions != NULL && uuid_equal(id, local->id) &&
                (uint32_t)in->partition_index < local->partitions.count)
                partitions[in->partition_index].stored = checkpoint;
        }
    }
    share_times(mirror, &sets);
}

/* Returns Kafka's error code, and sets `out` if there is none. */
static int16_t fetch_offsets(struct brokers *brokers, const struct offset_fetch_response **out)
{
    struct offset_fetch_request request = {.group_id = VIEW(GROUP), .topics.count = -1};
    const void *response;
    int16_t error = brokers_ask_at(
        brokers, TALK_GROUP(request.group_id),
        (struct talk_question){&wire_offset_fetch_request, &request, 7, NULL}, &response);
    *out = response;
    return error;
}

enum copy_result mirror_read_checkpoints(struct mirror *mirror)
{
    const struct offset_fetch_response *response = NULL;
    int16_t error = fetch_offsets(&mirror->to, &response);
    if (error == KAFKA_NONE) take_response(mirror, response);
    return brokers_check(&mirror->to, error, VIEW_NULL, "read the offsets of group " GROUP);
}

static void take_reverse(const struct mirror_topic *topic,
                         const struct offset_fetch_response_offset_fetch_response_topic *offsets)
{
    backup_foreach (in, offsets->partitions) {
        struct mirror_checkpoint checkpoint;
        struct uuid id;
        if (parse(in->metadata, &id, &checkpoint) && uuid_equal(id, topic->source->id) &&
            (uint32_t)in->partition_index < topic->local->partitions.count)
            topic->partitions[in->partition_index].reverse = checkpoint;
    }
}

enum copy_result mirror_read_reverse_checkpoints(struct mirror *mirror)
{
    const struct offset_fetch_response *response = NULL;
    int16_t error = fetch_offsets(&mirror->from, &response);
    if (error == KAFKA_GROUP_AUTHORIZATION_FAILED || error == KAFKA_GROUP_ID_NOT_FOUND)
        return COPY_OK;
    if (error != KAFKA_NONE)
        return mirror_of_source(mirror, brokers_check(&mirror->from, error, VIEW_NULL,
                                                      "read the offsets of group " GROUP));
    backup_foreach (offsets, response->topics)
        backup_foreach (topic, mirror->topics)
            if (view_equal(topic->source->name, offsets->name)) take_reverse(topic, offsets);
    return COPY_OK;
}

int64_t mirror_synced_ms(const struct mirror_topic *topic)
{
    int64_t synced_ms = topic->local == NULL ? 0 : INT64_MAX;
    for (uint32_t i = 0; topic->local != NULL && i < topic->local->partitions.count; i++)
        synced_ms = MIN(synced_ms, topic->partitions[i].stored.synced_ms);
    return synced_ms;
}

static bool is_in_set(const struct mirror *mirror, const struct backup_partition *partition)
{
    return partition->stop == BACKUP_RUNNING && mirror->synced_ms > 0 &&
           partition->synced_ms == mirror->synced_ms;
}

/* The producer mask stands for the ids of both topics. */
static int64_t hash_set(const struct mirror *mirror)
{
    uint64_t hash = 0;
    backup_foreach (topic, mirror->copy.topics)
        backup_foreach (partition, topic->partitions) {
            uint64_t key =
                partition->destination.producer_mask | (uint64_t)backup_index(topic, partition);
            if (is_in_set(mirror, partition)) hash = map_hash(hash, view_of(&key, sizeof(key)));
        }
    return (int64_t)(hash & INT64_MAX);
}

struct commit {
    struct backup_group group;
    int64_t set;
    uint32_t set_count; /* Of its checkpoints that name the set. */
};

/* That of a stopped partition is always written, so that it does not expire. */
static bool is_due(const struct commit *commit,
                   const struct mirror_checkpoint *stored,
                   const struct mirror_checkpoint *now)
{
    if (now->stop != BACKUP_RUNNING) return now->stop != BACKUP_UNCHECKED;
    if (stored->stop != now->stop || stored->end != now->end || !stored->has_epochs ||
        stored->leader_epoch != now->leader_epoch)
        return true;
    if (now->set != 0 && now->set == stored->set)
        return commit->set_count == 0 || now->own_ms - stored->own_ms >= REFRESH_MS;
    return (now->set != 0 && stored->set == 0) || now->synced_ms - stored->synced_ms >= IDLE_MS ||
           now->since_ms - stored->since_ms >= IDLE_MS;
}

static void add_changed(struct mirror *mirror,
                        const struct mirror_topic *topic,
                        struct commit *commit)
{
    struct arena *step = &mirror->to.talk.arena;
    char id[UUID_BASE64_BYTES + 1] = "";
    uuid_to_base64(topic->local->id, id);
    backup_foreach (partition, topic->source->partitions) {
        int32_t index = backup_index(topic->source, partition);
        struct mirror_checkpoint *stored = &topic->partitions[index].stored;
        struct mirror_checkpoint now = {
            partition->synced_ms,
            partition->since_ms,
            MAX(partition->destination.position, 0),
            partition->stop,
            .set = is_in_set(mirror, partition) ? commit->set : 0,
            .own_ms = partition->synced_ms,
            .has_epochs = true,
            .leader_epoch = partition->stop == BACKUP_RUNNING ? partition->leader_epoch : -1,
            .last_epoch = partition->last_epoch};
        if (!is_due(commit, stored, &now)) continue;
        const partition_metadata *local = talk_find_partition(&mirror->to.talk, topic->name, index);
        now.copy_epoch = local == NULL ? -1 : local->leader_epoch;
        struct view text = sasl_format(
            step, "%s %lld %lld %lld %d %lld %lld %lld %lld", id, (long long)now.synced_ms,
            (long long)now.since_ms, (long long)now.end, (int)now.stop, (long long)now.set,
            (long long)now.leader_epoch, (long long)now.last_epoch, (long long)now.copy_epoch);
        if (step->failed) backup_out_of_memory();
        *BACKUP_ADD(step, commit->group.offsets) =
            (struct backup_offset){topic->name, text, index, .offset = -1};
        commit->set_count += now.set != 0;
        *stored = now;
    }
}

enum copy_result mirror_write_checkpoints(struct mirror *mirror)
{
    struct commit commit = {
        .group.id = VIEW(GROUP), .group.type = VIEW("consumer"), .set = hash_set(mirror)};
    int16_t error = KAFKA_NONE;
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_FOLLOWING) add_changed(mirror, topic, &commit);
    if (commit.group.offsets.count > 0) error = restore_group(&mirror->to, &commit.group);
    return brokers_check(&mirror->to, error, VIEW_NULL, "commit the offsets of group " GROUP);
}
