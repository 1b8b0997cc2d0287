/* checkpoints.c - reads and writes a mirror's checkpoints (admin/tasks/mirror_checkpoints.h). */
#include "base/map.h"
#include "copy/mirror/mirror.h"
#include "copy/restore/restore.h"
#include "gen/offset_commit_request.h"
#include "gen/tags/expected_offset.h"

#define IDLE_MS    60000   /* How far an idle partition's time may be behind. */
#define REFRESH_MS 3600000 /* The offsets of a group without members expire. */

#define COMMIT_WITH_RETENTION  4 /* The last such version of OffsetCommit. */
#define PROMOTION_RETENTION_MS (100LL * 365 * 86400000)

/* Returns Kafka's error code. */
static int16_t fetch(struct brokers *brokers, struct arena *arena, struct mirror_checkpoints *out)
{
    const void *response;
    int16_t error = brokers_ask_at(brokers, TALK_GROUP(VIEW(MIRROR_GROUP)),
                                   mirror_checkpoints_request(), &response);
    if (error == KAFKA_NONE && !mirror_checkpoints_parse(&brokers->talk, response, arena, out))
        backup_out_of_memory();
    return error;
}

enum copy_result mirror_read_checkpoints(struct mirror *mirror)
{
    int16_t error = fetch(&mirror->to, &mirror->arena, &mirror->checkpoints);
    if (error == KAFKA_COORDINATOR_NOT_AVAILABLE && mirror->operation == MIRROR_PROMOTE &&
        mirror->job->options.from == NULL &&
        readiness_is_offline(&mirror->to.talk, VIEW("__consumer_offsets"))) {
        copy_warn(
            mirror->job,
            "whole topics may be missing: the mirror's checkpoints are in an offline partition; see `dohle repair`");
        return COPY_OK;
    }
    backup_foreach (topic, mirror->topics) {
        if (!mirror_has_copy(topic)) continue;
        struct topic_checkpoints stored =
            mirror_checkpoints_of(&mirror->checkpoints, topic->name, topic->local->id);
        topic->stored = stored.state;
        topic->configs_hash = stored.state.configs_hash;
        topic->access = stored.state.access;
        for (uint32_t i = 0; i < MIN(stored.partition_count, topic->local->partitions.count); i++) {
            if (stored.partitions[i].stop >= BACKUP_UNCHECKED)
                stored.partitions[i].stop = BACKUP_DIVERGED;
            topic->partitions[i].stored = stored.partitions[i];
        }
    }
    return brokers_check(&mirror->to, error, VIEW_NULL, "read the offsets of group " MIRROR_GROUP);
}

enum copy_result mirror_peek_checkpoints(struct brokers *brokers,
                                         struct arena *arena,
                                         struct mirror_checkpoints *out)
{
    int16_t error = fetch(brokers, arena, out);
    if (error == KAFKA_GROUP_AUTHORIZATION_FAILED || error == KAFKA_GROUP_ID_NOT_FOUND)
        return COPY_OK;
    return brokers_check(brokers, error, VIEW_NULL, "read the offsets of group " MIRROR_GROUP);
}

void mirror_take_reverse_checkpoints(struct mirror *mirror)
{
    backup_foreach (topic, mirror->topics) {
        struct topic_checkpoints stored =
            mirror_checkpoints_of(&mirror->reverse, topic->source->name, topic->source->id);
        for (uint32_t i = 0; i < MIN(stored.partition_count, topic->local->partitions.count); i++)
            topic->partitions[i].reverse = stored.partitions[i];
    }
}

int64_t mirror_synced_ms(const struct mirror_topic *topic)
{
    if (topic->stored.condition == CONDITION_PENDING ||
        topic->stored.condition == CONDITION_REFUSED)
        return 0; /* It may lack whole partitions. */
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
    struct view tags;   /* With them, no checkpoint replaces the record of a promotion. */
    struct mirror_report report;
    const struct mirror_topic *first, *last; /* Both have the report, since one may be deleted. */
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

/* Returns whether the checkpoint must be written. */
static bool update_checkpoint(struct mirror *mirror,
                              const struct mirror_topic *topic,
                              uint32_t index,
                              struct commit *commit)
{
    if (topic->state != MIRROR_FOLLOWING) return false;
    /* A partition that only the copy has lacks nothing. */
    const struct backup_partition extra = {.synced_ms = mirror->synced_ms,
                                           .leader_epoch = -1,
                                           .last_epoch = -1,
                                           .stop = mirror->synced_ms > 0 ? BACKUP_RUNNING
                                                                         : BACKUP_UNCHECKED};
    const struct backup_partition *partition =
        index < topic->source->partitions.count ? &topic->source->partitions.items[index] : &extra;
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
    if (!is_due(commit, &topic->partitions[index].stored, &now)) return false;
    const partition_metadata *local =
        talk_find_partition(&mirror->to.talk, topic->name, (int32_t)index);
    now.copy_epoch = local == NULL ? -1 : local->leader_epoch;
    commit->set_count += now.set != 0;
    topic->partitions[index].stored = now;
    return true;
}

static bool is_reported(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return mirror->report.mirror_id != 0 && topic->local != NULL &&
           mirror_is_of_source(mirror, topic);
}

static bool is_refused(const struct mirror *mirror, const struct backup_topic *source)
{
    for (uint32_t i = 0; i < source->partitions.count; i++)
        if (streams_is_refused(streams_find(&mirror->streams, source->name, i))) return true;
    return false;
}

/* Returns whether it must be written. The state of a topic that is not copied must not expire
 * either. */
static bool update_state(const struct mirror *mirror, struct mirror_topic *topic)
{
    struct mirror_topic_state old = topic->stored;
    struct mirror_topic_state now = {mirror->report.mirror_id,
                                     mirror_condition_of(mirror, topic),
                                     .differences = topic->differences,
                                     .configs_hash = topic->configs_hash,
                                     .source = mirror->source.cluster_id,
                                     .access = topic->access};
    if (topic->state == MIRROR_FOLLOWING && is_refused(mirror, topic->source))
        now.condition = CONDITION_REFUSED;
    if (readiness_is_copying(now.condition))
        now.followed_ms = old.mirror_id == now.mirror_id && old.followed_ms > 0
                              ? MIN(old.followed_ms, mirror->surveyed_ms)
                              : mirror->surveyed_ms;
    topic->stored = now;
    return now.condition != CONDITION_COPYING || now.condition != old.condition ||
           now.mirror_id != old.mirror_id || now.followed_ms != old.followed_ms ||
           now.configs_hash != old.configs_hash || !view_equal(now.access, old.access);
}

static void add_changed(struct mirror *mirror, struct mirror_topic *topic, struct commit *commit)
{
    struct arena *step = &mirror->to.talk.arena;
    for (uint32_t i = 0; i < topic->local->partitions.count; i++) {
        struct mirror_entry entry = {topic->local->id, .checkpoint = &topic->partitions[i].stored};
        bool has_changed = update_checkpoint(mirror, topic, i, commit);
        if (i == 0 && is_reported(mirror, topic)) {
            has_changed |= update_state(mirror, topic);
            entry.state = &topic->stored;
            if (topic == commit->first || topic == commit->last) entry.report = &commit->report;
        }
        if (!has_changed && entry.report == NULL) continue;
        struct view text = mirror_checkpoints_format(step, entry);
        if (step->failed) backup_out_of_memory();
        *BACKUP_ADD(step, commit->group.offsets) =
            (struct backup_offset){topic->name, text, i, .offset = -1, .tags = commit->tags};
    }
}

enum copy_result mirror_write_checkpoints(struct mirror *mirror)
{
    char names[MIRROR_NAMES_BYTES] = "";
    struct commit commit = {.group.id = VIEW(MIRROR_GROUP),
                            .group.type = VIEW("consumer"),
                            .set = hash_set(mirror),
                            .report = mirror_report_of(mirror, names)};
    if (mirror->operation != MIRROR_DEMOTE)
        commit.tags = expected_offset_encode(&mirror->to.talk.arena, -1);
    backup_foreach (topic, mirror->topics) {
        if (!is_reported(mirror, topic)) continue;
        if (commit.first == NULL) commit.first = topic;
        commit.last = topic;
        commit.report.copy_count++;
    }
    backup_foreach (topic, mirror->topics)
        if (topic->local != NULL) add_changed(mirror, topic, &commit);
    int16_t error = restore_group(&mirror->to, &commit.group);
    if (error == KAFKA_POLICY_VIOLATION)
        return brokers_later(&mirror->to, "a topic has just been promoted");
    return brokers_check(
        &mirror->to, error, VIEW_NULL, "commit the offsets of group " MIRROR_GROUP "%s",
        error == KAFKA_OFFSET_METADATA_TOO_LARGE ? " (upgrade this cluster's nodes first)" : "");
}

static int16_t commit_for_good(struct brokers *to, const struct backup_group *group)
{
    int16_t error = KAFKA_NONE;
    for (uint32_t next = 0; next < group->offsets.count && error == KAFKA_NONE;) {
        struct backup_group part = restore_group_part(group, &next);
        struct talk_question question = restore_group_request(&part, &to->talk.arena);
        struct offset_commit_request request = *(const struct offset_commit_request *)question.body;
        const void *response = NULL;
        request.retention_time_ms = PROMOTION_RETENTION_MS;
        request.tags = VIEW_EMPTY;
        question.body = &request;
        question.version_max = COMMIT_WITH_RETENTION;
        error = brokers_ask_at(to, TALK_GROUP(group->id), question, &response);
    }
    return error;
}

int16_t mirror_store_promotion(struct mirror *mirror, const struct backup_state *fenced)
{
    struct arena *step = &mirror->to.talk.arena;
    struct backup_group group = {VIEW(MIRROR_GROUP), .type = VIEW("consumer")};
    struct mirror_checkpoints latest = {0};
    int16_t error = fetch(&mirror->to, step, &latest);
    int64_t now_ms = copy_wall_ms(mirror->job);
    backup_foreach (local, fenced->topics) {
        struct topic_checkpoints stored = mirror_checkpoints_of(&latest, local->name, local->id);
        struct mirror_report report = mirror_checkpoints_report(&latest, stored.state.mirror_id);
        const struct mirror_checkpoint none = {0};
        if (mirror_source_of(local).size > 0) stored.state.source = mirror_source_of(local);
        stored.state.promoted_ms = now_ms;
        stored.state.promoted_with_all = mirror_has_whole_cluster(mirror->job);
        stored.state.access = VIEW_EMPTY;
        struct view text = mirror_checkpoints_format(
            step,
            (struct mirror_entry){local->id, stored.partition_count > 0 ? stored.partitions : &none,
                                  &stored.state, stored.has_report ? &report : NULL});
        *BACKUP_ADD(step, group.offsets) = (struct backup_offset){local->name, text, .offset = -1};
    }
    if (step->failed) backup_out_of_memory();
    if (error == KAFKA_NONE) error = commit_for_good(&mirror->to, &group);
    return error;
}
