/* groups.c - copies the offsets of the source's groups that have changed.
 *
 * An application may have written its output to any topic. So offsets wait until all partitions
 * have reached a round that began after the offsets were read.
 *
 * The mirror's commits have no leader epoch, and a broker gives one to every other commit on a
 * copy. That shows which offsets belong to local consumers. Each commit also names the offset that
 * it replaces, in case a consumer commits in between. */
#include <stdlib.h>

#include "base/copy_ranges.h"
#include "base/sort.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/pipeline.h"
#include "copy/mirror/differences.h"
#include "copy/mirror/standby/remedies.h"
#include "copy/restore/restore.h"
#include "gen/tags/expected_offset.h"
#include "text/view_text.h"

#define RECOMMIT_MS 600000 /* The offsets of a group without members expire. */
#define WARNING_MS  60000  /* How long offsets wait before a warning, and between two. */

static int compare_hashes(const void *first, const void *second)
{
    uint64_t a = *(const uint64_t *)first;
    uint64_t b = *(const uint64_t *)second;
    return (a > b) - (a < b);
}

/* Keeps the hash for the next read if the last one had it. */
static bool is_known(struct mirror_groups *groups, uint64_t hash)
{
    bool found =
        groups->earlier.count > 0 && bsearch(&hash, groups->earlier.items, groups->earlier.count,
                                             sizeof(hash), compare_hashes) != NULL;
    if (found) *BACKUP_ADD(&groups->arena, groups->known) = hash;
    return found;
}

static void warn_about_group(struct mirror *mirror, struct view id, const char *reason)
{
    uint64_t hash = map_hash(map_hash(1, id), view_of_string(reason));
    if (is_known(&mirror->groups, hash)) return;
    *BACKUP_ADD(&mirror->groups.arena, mirror->groups.known) = hash;
    copy_warn(mirror->job, "group \"%.*s\" keeps its offsets, because %s", VIEW_ARG(id), reason);
}

static void warn_about_wait(struct mirror *mirror)
{
    mirror->groups.warning_ms = copy_now_ms(mirror->job) + WARNING_MS;
    copy_warn(
        mirror->job,
        "group offsets wait for topics that are behind or have stopped; see `dohle mirror status`, and use --exclude-topic to leave a topic out");
}

/* After a step of the read at `groups_read_ms`. Returns its result. */
static enum copy_result report_step(struct mirror *mirror, enum copy_result result)
{
    if (result != COPY_OK) mirror->groups_read_ms = 0;
    if (mirror->groups.round == 0 && mirror->groups_read_ms > 0 &&
        mirror->report.groups_ms != MIRROR_LEFT_OUT)
        mirror->report.groups_ms = mirror->groups_read_ms;
    return result;
}

/* ---- reading --------------------------------------------------------------------------------- */

static void renew_hashes(struct mirror_groups *groups, int64_t now_ms)
{
    struct mirror_groups old = *groups;
    arena_init(&groups->arena, old.arena.mem, 0);
    memset(&groups->known, 0, sizeof(groups->known));
    memset(&groups->earlier, 0, sizeof(groups->earlier));
    if (now_ms >= groups->recommit_ms) {
        groups->recommit_ms = now_ms + RECOMMIT_MS;
        old.known.count = 0;
    }
    backup_foreach (hash, old.known)
        *BACKUP_ADD(&groups->arena, groups->earlier) = *hash;
    sort_items(groups->earlier.items, groups->earlier.count, sizeof(uint64_t), compare_hashes);
    arena_free(&old.arena);
}

static const struct stream_partition *stream_of(const struct mirror *mirror,
                                                const struct backup_offset *offset)
{
    const struct stream_partition *stream =
        streams_find(&mirror->streams, offset->topic, offset->partition);
    assert(stream != NULL);
    return stream;
}

static uint64_t hash_group(const struct mirror *mirror, const struct backup_group *group)
{
    uint64_t hash = map_hash(0, group->id);
    backup_foreach (offset, group->offsets) {
        int64_t numbers[] = {offset->partition, offset->offset};
        hash = map_hash(hash,
                        view_of(&stream_of(mirror, offset)->topic->local_id, sizeof(struct uuid)));
        hash = map_hash(hash, view_of(numbers, sizeof(numbers)));
        if (offset->metadata.size > 0) hash = map_hash(hash, offset->metadata);
    }
    return hash;
}

/* 0 if the partition is unknown, or has no range of a copy. */
static int32_t epoch_range_of(const struct mirror *mirror, const struct backup_offset *local)
{
    const partition_metadata *metadata =
        talk_find_partition(&mirror->to.talk, local->topic, (int32_t)local->partition);
    return metadata == NULL ? 0 : copy_range_of(metadata->leader_epoch);
}

/* Without a mark that is certain, an offset that is ahead of the source's counts as a consumer's.
 */
static bool is_local_commit(const struct mirror *mirror,
                            const struct backup_group *group,
                            const struct backup_offset *local,
                            int64_t source_offset)
{
    int32_t range = epoch_range_of(mirror, local);
    if (range == 0 || view_is(group->type, "share")) return local->offset > source_offset;
    return copy_range_of(local->leader_epoch) >= range ||
           (range == 1 && local->leader_epoch >= 0 && local->offset > source_offset);
}

static struct group_position position_of(const struct backup_group *group,
                                         const struct backup_offset *offset)
{
    uint64_t key = map_hash(map_hash((uint64_t)offset->partition, group->id), offset->topic);
    return (struct group_position){key, offset->offset};
}

static bool has_moved_since(const struct group_read *previous, struct group_position now)
{
    const struct group_position *then =
        previous->positions.count == 0
            ? NULL
            : bsearch(&now, previous->positions.items, previous->positions.count, sizeof(now),
                      compare_hashes);
    return then != NULL && then->offset != now.offset;
}

/* Removes the offsets that local consumers own. False: there were such. */
static bool plan_group(struct mirror *mirror,
                       struct group_read *read,
                       const struct group_read *previous,
                       struct backup_group *group,
                       const struct backup_group *local)
{
    uint32_t count = group->offsets.count;
    group->offsets.count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct backup_offset offset = group->offsets.items[i];
        const struct stream_topic *topic = stream_of(mirror, &offset)->topic;
        const struct backup_offset *present = capture_find_offset(
            local, &(struct backup_offset){topic->target, .partition = offset.partition});
        if (present != NULL && is_local_commit(mirror, group, present, offset.offset)) {
            if (has_moved_since(previous, position_of(group, &offset)) ||
                differences_has_gone_on(mirror, local, present, offset.offset))
                *BACKUP_ADD(&read->arena, read->left_behind) = topic->target;
            continue;
        }
        offset.topic = topic->name;
        offset.tags = expected_offset_encode(&read->arena, present == NULL ? -1 : present->offset);
        if (offset.tags.null) backup_out_of_memory();
        group->offsets.items[group->offsets.count++] = offset;
    }
    if (group->offsets.count == count) return true;
    warn_about_group(
        mirror, group->id,
        view_string(view_format(
            &read->arena,
            "a consumer has committed them in this cluster; to follow the source again, run `%s`, or else use --exclude-group",
            remedies_here(mirror, "group delete-offsets %.*s --all-topics", VIEW_ARG(group->id)))));
    return false;
}

/* Fails if the source has topics or partitions that the survey has not seen. */
static enum copy_result check_no_new_topics(struct mirror *mirror)
{
    enum copy_result result = mirror_renew_source(mirror);
    backup_foreach (topic, mirror->from.talk.metadata->topics) {
        if (topic->is_internal || !selection_has_topic(mirror->job, topic->name)) continue;
        const struct backup_topic *known = backup_find_topic(&mirror->source, topic->name);
        if (known == NULL || !uuid_equal(known->id, topic->topic_id) ||
            known->partitions.count < (uint32_t)topic->partitions.count)
            return brokers_later(&mirror->to, "topic \"%.*s\" is not mirrored yet",
                                 VIEW_ARG(topic->name));
    }
    return result;
}

/* Whether a topic that is no longer followed may have new records. */
static bool has_stopped_topic(struct mirror *mirror)
{
    struct backup_state recreated = {0};
    backup_foreach (topic, mirror->topics) {
        if (topic->local != NULL && (topic->state == MIRROR_HIDDEN ||
                                     topic->state == MIRROR_CHAINED || topic->state == MIRROR_NEW))
            return true;
        if (topic->state == MIRROR_RECREATED)
            *BACKUP_ADD(&mirror->groups.arena, recreated.topics) = *topic->source;
    }
    struct offset_rows rows = brokers_rows(&mirror->from, &recreated);
    brokers_list_offsets(&mirror->from, &rows, OFFSETS_END);
    backup_foreach (row, rows)
        if (row->end != 0) return true;
    return false;
}

/* The caller frees the arena of `out`. After a failure, it has the groups that could be read. */
static enum copy_result read_changed(struct mirror *mirror, struct group_read *out)
{
    *out = (struct group_read){.all.topics = mirror->copy.topics};
    arena_init(&out->arena, mirror->job->mem, 0);
    if (mirror->from.talk.metadata->brokers.count <= 0) return mirror_of_source(mirror, COPY_RETRY);
    renew_hashes(&mirror->groups, copy_now_ms(mirror->job));
    enum copy_result result =
        mirror_of_source(mirror, capture_group_offsets(&mirror->from, &out->arena, &out->all));
    backup_foreach (group, out->all.groups)
        if (!is_known(&mirror->groups, hash_group(mirror, group)))
            *BACKUP_ADD(&out->arena, out->changed.groups) = *group;
    backup_foreach (group, out->all.groups)
        backup_foreach (offset, group->offsets)
            *BACKUP_ADD(&out->arena, out->positions) = position_of(group, offset);
    sort_items(out->positions.items, out->positions.count, sizeof(struct group_position),
               compare_hashes);
    return result;
}

/* Leaves in `changed` what is to be committed, which is nothing after COPY_RETRY. */
static enum copy_result plan_commits(struct mirror *mirror,
                                     struct group_read *read,
                                     const struct group_read *previous)
{
    struct backup_state local = {.topics = mirror->local.topics};
    uint32_t kept = 0;
    if (read->changed.groups.count == 0) return COPY_OK;
    enum copy_result result =
        capture_same_groups(&mirror->to, &read->changed, &read->arena, &local);
    if (result == COPY_RETRY) read->changed.groups.count = 0;
    BACKUP_ARRAY(&read->arena, read->hashes, read->changed.groups.count);
    backup_foreach (group, read->changed.groups) {
        uint64_t hash = hash_group(mirror, group);
        bool is_whole =
            plan_group(mirror, read, previous, group, capture_find_group(&local, group->id));
        if (group->offsets.count == 0) continue;
        read->hashes[kept] = is_whole ? hash : 0;
        read->changed.groups.items[kept++] = *group;
    }
    read->changed.groups.count = kept;
    return result;
}

static enum copy_result read_for_round(struct mirror *mirror)
{
    struct mirror_groups *groups = &mirror->groups;
    groups->removed_count = mirror->streams.removed_count;
    mirror->groups_read_ms = copy_wall_ms(mirror->job);
    struct group_read previous = groups->read;
    enum copy_result read = read_changed(mirror, &groups->read);
    read = copier_worse(read, plan_commits(mirror, &groups->read, &previous));
    arena_free(&previous.arena);
    differences_take_groups(mirror, &groups->read, read);
    if (groups->read.changed.groups.count == 0) {
        groups->warning_ms = 0;
        return read;
    }
    backup_foreach (topic, mirror->topics) {
        if (topic->missing_partitions == 0) continue;
        mirror->groups_read_ms = 0;
        return read;
    }
    enum copy_result result = mirror_of_source(mirror, capture_await_commits(&mirror->from));
    if (result == COPY_OK) result = check_no_new_topics(mirror);
    if (result == COPY_OK && !has_stopped_topic(mirror))
        groups->round = mirror->streams.round.number + 1;
    else
        mirror->groups_read_ms = 0;
    return copier_worse(read, result);
}

/* ---- committing ------------------------------------------------------------------------------ */

struct commit {
    struct mirror *mirror;
    struct group_read *read;
    BACKUP_LIST(struct part {
        struct backup_group group;
        uint32_t index;
        bool is_done;
    })
    parts;
    bool is_unfenced; /* A broker would accept some of it for a topic that has been promoted. */
};

static void count_promoted(void *count, struct backup_topic *topic, const topic_configs *configs)
{
    *(uint32_t *)count += !view_equal(brokers_config(configs, VIEW(RESTORE_CONFIG)),
                                      backup_config(topic, RESTORE_CONFIG));
}

static enum copy_result check_not_promoted(struct mirror *mirror)
{
    uint32_t count = 0;
    enum copy_result result =
        brokers_describe(&mirror->to, -1, &mirror->copy, count_promoted, &count);
    return count == 0 ? result : brokers_later(&mirror->to, "a topic has just been promoted");
}

/* No offset is beyond the copy of its partition, even if the source has such an offset. */
static void add_parts(struct commit *commit, uint32_t index)
{
    struct group_read *read = commit->read;
    struct backup_group *group = &read->changed.groups.items[index];
    uint32_t kept = 0;
    backup_foreach (offset, group->offsets) {
        const struct stream_partition *stream = stream_of(commit->mirror, offset);
        if (!streams_is_running(stream) || offset->offset > stream->acknowledged)
            read->hashes[index] = 0;
        if (!streams_is_running(stream)) continue;
        offset->topic = stream->topic->target;
        offset->offset = MIN(offset->offset, stream->acknowledged);
        commit->is_unfenced |=
            view_is(group->type, "share") || epoch_range_of(commit->mirror, offset) == 0;
        group->offsets.items[kept++] = *offset;
    }
    group->offsets.count = kept;
    for (uint32_t next = 0; next < kept;)
        *BACKUP_ADD(&read->arena, commit->parts) =
            (struct part){restore_group_part(group, &next), index, false};
}

static bool prepare_part(void *context, uint32_t index, struct talk_call *call)
{
    const struct commit *commit = context;
    const struct backup_group *group = &commit->parts.items[index].group;
    call->to = TALK_GROUP(group->id);
    call->question = restore_group_request(group, call->arena);
    return true;
}

static bool changes_an_offset(const struct backup_group *group)
{
    int64_t present = -1;
    backup_foreach (offset, group->offsets)
        if (!expected_offset_read(offset->tags, &present) || present != offset->offset) return true;
    return false;
}

static enum copy_result take_part(void *context, uint32_t index, const struct talk_call *call)
{
    const struct commit *commit = context;
    struct part *part = &commit->parts.items[index];
    struct mirror *mirror = commit->mirror;
    part->is_done = call->error == KAFKA_NONE;
    switch (call->error) {
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_NON_EMPTY_GROUP:
        if (changes_an_offset(&part->group)) mirror->groups_read_ms = 0;
        warn_about_group(mirror, part->group.id,
                         "it has members in this cluster (--exclude-group leaves it out)");
        return COPY_OK;
    case KAFKA_POLICY_VIOLATION:
        return brokers_later(&mirror->to, "a topic has just been promoted");
    case KAFKA_STALE_MEMBER_EPOCH:
        return brokers_later(
            &mirror->to,
            "the offsets of group \"%.*s\" are changing in this cluster (--exclude-group leaves it out)",
            VIEW_ARG(part->group.id));
    default:
        return brokers_check(&mirror->to, call->error, VIEW_NULL,
                             "set the offsets of group \"%.*s\" (--exclude-group leaves it out)",
                             VIEW_ARG(part->group.id));
    }
}

static enum copy_result commit_read(struct mirror *mirror, struct group_read *read)
{
    struct mirror_groups *groups = &mirror->groups;
    struct commit commit = {.mirror = mirror, .read = read};
    for (uint32_t i = 0; i < read->changed.groups.count; i++)
        add_parts(&commit, i);
    enum copy_result result = commit.is_unfenced ? check_not_promoted(mirror) : COPY_OK;
    if (result == COPY_OK)
        result = pipeline_run(
            &mirror->to, (struct pipeline){commit.parts.count, prepare_part, take_part, &commit});
    backup_foreach (part, commit.parts)
        if (!part->is_done) read->hashes[part->index] = 0;
    for (uint32_t i = 0; i < read->changed.groups.count; i++)
        if (read->hashes[i] != 0) *BACKUP_ADD(&groups->arena, groups->known) = read->hashes[i];
    return result;
}

/* ---- the steps ------------------------------------------------------------------------------- */

enum copy_result mirror_read_groups(struct mirror *mirror)
{
    struct mirror_groups *groups = &mirror->groups;
    int64_t now_ms = copy_now_ms(mirror->job);
    if (groups->removed_count != mirror->streams.removed_count) groups->round = 0;
    if (groups->warning_ms == 0) groups->warning_ms = now_ms + WARNING_MS;
    if (now_ms >= groups->warning_ms) warn_about_wait(mirror);
    if (groups->round != 0 || groups->lacks_topics) return COPY_OK;
    return report_step(mirror, read_for_round(mirror));
}

static bool has_reached_round(const struct mirror *mirror)
{
    if (mirror->groups.round == 0) return false;
    assert(mirror->groups.removed_count == mirror->streams.removed_count);
    struct streams_lag lag = streams_lag(&mirror->streams, mirror->groups.round);
    return lag.running + lag.unchecked + lag.stopped == 0;
}

enum copy_result mirror_commit_groups(struct mirror *mirror)
{
    struct mirror_groups *groups = &mirror->groups;
    if (!has_reached_round(mirror)) {
        /* Streams that end at their goals get no further. */
        bool is_final = mirror->streams.mode == STREAMS_TO_GOAL && !groups->lacks_topics;
        if (is_final && groups->warning_ms != 0) warn_about_wait(mirror);
        return COPY_OK;
    }
    enum copy_result result = commit_read(mirror, &groups->read);
    groups->round = 0;
    groups->warning_ms = 0;
    return report_step(mirror, result);
}
