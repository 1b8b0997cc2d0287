/* group_offsets.c - OffsetCommit, OffsetFetch, OffsetDelete.
 *
 * Partitions are looked up in the image first; what is left goes to the group. Versions that name
 * topics by id are answered by id, the others by name; the machine knows both. */
#include "base/copy_ranges.h"
#include "broker/broker.h"
#include "broker/group/group_coordinator.h"
#include "broker/security/auth.h"
#include "broker/shard/commit_origin.h"
#include "core/group/offsets.h"
#include "core/metadata/copies.h"
#include "core/restore.h"
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "gen/offset_delete_request.h"
#include "gen/offset_delete_response.h"
#include "gen/offset_fetch_request.h"
#include "gen/offset_fetch_response.h"
#include "gen/tags/expected_offset.h"
#include "net/subrequest.h"

#define OFFSETS_BY_ID_FROM 10

static void no_memory(struct request *request)
{
    request_close(request, "out of memory for the response");
}

/* ---- OffsetCommit ---------------------------------------------------------------------------- */

struct commit {
    struct coordinator_hold hold;
    struct request *request;
    struct offset_commit_response *response;
};

/* Every partition that has no error yet. */
static void commit_fail(struct offset_commit_response *out, enum kafka_error error)
{
    for (int32_t t = 0; t < out->topics.count; t++)
        for (int32_t p = 0; p < out->topics.items[t].partitions.count; p++)
            if (out->topics.items[t].partitions.items[p].error_code == KAFKA_NONE)
                out->topics.items[t].partitions.items[p].error_code = (int16_t)error;
}

static void commit_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct commit *commit = container_of(hold, struct commit, hold);
    struct offset_commit_response *out = commit->response;
    if (error != KAFKA_NONE) commit_fail(out, error);
    for (int32_t t = 0; t < out->topics.count; t++)
        for (int32_t p = 0; p < out->topics.items[t].partitions.count; p++)
            if (out->topics.items[t].partitions.items[p].error_code != KAFKA_NONE)
                request_error(commit->request, out->topics.items[t].partitions.items[p].error_code);
    request_reply(commit->request, out);
}

static const struct image_topic *commit_topic(
    struct request *request,
    const struct offset_commit_request_offset_commit_request_topic *in)
{
    const struct image *image = node_of(request->shard)->image;
    return request->version >= OFFSETS_BY_ID_FROM ? image_topic_by_id(image, in->topic_id)
                                                  : image_topic(image, in->name);
}

/* The answer's places, with the errors that are known before the group is asked. True: something is
 * left to commit. */
static bool commit_check_topic(struct request *request,
                               const struct offset_commit_request_offset_commit_request_topic *in,
                               struct offset_commit_response_offset_commit_response_topic *out)
{
    const struct image_topic *topic = commit_topic(request, in);
    bool by_id = request->version >= OFFSETS_BY_ID_FROM, left = false;
    struct view name = topic != NULL ? topic->name : in->name;
    for (int32_t i = 0; i < out->partitions.count; i++) {
        struct offset_commit_response_offset_commit_response_partition *item =
            &out->partitions.items[i];
        wire_struct_defaults(&wire_offset_commit_response_offset_commit_response_partition_shape,
                             item);
        item->partition_index = in->partitions.items[i].partition_index;
        enum kafka_error error = KAFKA_NONE;
        if (request->version == 0) /* It meant offsets in ZooKeeper. */
            error = KAFKA_UNSUPPORTED_VERSION;
        else if (by_id && topic == NULL)
            error = KAFKA_UNKNOWN_TOPIC_ID;
        else if (!auth_allows(request, AUTH_READ, AUTH_TOPIC, name))
            error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        else if (topic == NULL || image_partition(topic, item->partition_index) == NULL)
            error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        item->error_code = (int16_t)error;
        left = left || error == KAFKA_NONE;
    }
    return left;
}

static bool commit_answers(struct commit *commit, bool *left)
{
    struct request *request = commit->request;
    const struct offset_commit_request *in = request->message;
    struct offset_commit_response *out = commit->response;
    size_t count = (size_t)MAX(in->topics.count, 0);
    *left = false;
    out->topics.items = broker_array(request, count, sizeof(*out->topics.items));
    if (count > 0 && out->topics.items == NULL) return false;
    out->topics.count = (int32_t)count;
    for (size_t i = 0; i < count; i++) {
        struct offset_commit_response_offset_commit_response_topic *topic = &out->topics.items[i];
        size_t partitions = (size_t)MAX(in->topics.items[i].partitions.count, 0);
        wire_struct_defaults(&wire_offset_commit_response_offset_commit_response_topic_shape,
                             topic);
        topic->name = in->topics.items[i].name;
        topic->topic_id = in->topics.items[i].topic_id;
        topic->partitions.items =
            broker_array(request, partitions, sizeof(*topic->partitions.items));
        if (partitions > 0 && topic->partitions.items == NULL) return false;
        topic->partitions.count = (int32_t)partitions;
        if (commit_check_topic(request, &in->topics.items[i], topic)) *left = true;
    }
    return true;
}

/* A mirror's commit is conditional. The groups also have the commits that are not yet replicated.
 */
static enum kafka_error commit_check_expected(const struct commit *commit,
                                              const struct groups *groups,
                                              const struct offsets_put *put)
{
    const struct offset_commit_request *in = commit->request->message;
    int64_t expected;
    if (!expected_offset_read(put->in->tags, &expected)) return KAFKA_NONE;
    const struct image *image = node_of(commit->request->shard)->image;
    enum copies_state state = copies_state(image, put->topic);
    if (state == COPIES_WRITABLE || state == COPIES_PROMOTING) return KAFKA_POLICY_VIOLATION;
    if (view_is(in->group_id, MIRROR_GROUP)) return KAFKA_NONE; /* It has no consumers. */
    struct offsets_found found =
        offsets_find(groups, in->group_id, put->topic, put->in->partition_index, put->topic_id);
    const struct image_topic *topic = image_topic(image, put->topic);
    const struct image_partition *partition =
        topic == NULL ? NULL : image_partition(topic, put->in->partition_index);
    /* A consumer may have committed the same offset again (commit_origin.h). */
    bool is_local = partition != NULL && copy_range_of(found.leader_epoch) >=
                                             MAX(copy_range_of(partition->leader_epoch), 1);
    return is_local || found.unstable || found.offset != expected ? KAFKA_STALE_MEMBER_EPOCH
                                                                  : KAFKA_NONE;
}

/* The records of what is left. The error of the whole, if the step cannot hold them. */
static enum kafka_error commit_puts(struct commit *commit,
                                    struct coordinator_part *part,
                                    struct step *step,
                                    const struct offsets_commit *by)
{
    const struct offset_commit_request *in = commit->request->message;
    for (int32_t t = 0; t < in->topics.count; t++) {
        const struct image_topic *topic = commit_topic(commit->request, &in->topics.items[t]);
        for (int32_t p = 0; p < in->topics.items[t].partitions.count; p++) {
            int16_t *error = &commit->response->topics.items[t].partitions.items[p].error_code;
            if (*error != KAFKA_NONE) continue;
            struct offsets_put put = {
                .topic = topic->name,
                .topic_id = topic->id,
                .in = &in->topics.items[t].partitions.items[p],
            };
            *error = (int16_t)commit_check_expected(commit, group_coordinator_groups(part), &put);
            if (*error != KAFKA_NONE) continue;
            *error = (int16_t)offsets_commit_put(group_coordinator_groups(part), step, by, &put);
            if (*error != KAFKA_NONE && *error != KAFKA_OFFSET_METADATA_TOO_LARGE)
                return (enum kafka_error) * error; /* One that is not the member's fails all. */
        }
    }
    return KAFKA_NONE;
}

/* `step` is read only without an error. If it is empty, no commit proves the leadership. */
static void end_step(struct coordinator_part *part,
                     const struct step *step,
                     struct coordinator_hold *hold,
                     enum kafka_error error)
{
    if (error != KAFKA_NONE)
        group_fail(part, hold, error);
    else if (step->record_count == 0)
        coordinator_confirm(part, hold, KAFKA_NONE);
    else
        coordinator_hold(part, hold);
}

static void commit_begin(struct commit *commit)
{
    struct request *request = commit->request;
    const struct offset_commit_request *in = request->message;
    struct coordinator_part *part;
    struct step step;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), in->group_id, &part);
    if (error == KAFKA_NONE) error = group_admit(part, in->group_id);
    if (error == KAFKA_NONE) {
        struct offsets_commit by = {
            .group_id = in->group_id,
            .member_id = in->member_id,
            .instance_id = in->group_instance_id,
            .generation = in->generation_id_or_member_epoch,
            .retention_ms = in->retention_time_ms,
            .arrived_ms = request->arrived_ms,
        };
        coordinator_step(part, &step, request);
        error = offsets_commit_check(group_coordinator_groups(part), &step, &by);
        if (error == KAFKA_NONE) error = commit_puts(commit, part, &step, &by);
        if (error == KAFKA_NONE) error = coordinator_commit(part, &step);
        error = offsets_commit_error(&step, error);
    }
    end_step(part, &step, &commit->hold, error);
}

void handle_offset_commit(struct shard *shard, struct request *request)
{
    commit_origin_mark(node_of(shard)->image, request);
    const struct offset_commit_request *in = request->message;
    struct commit *commit = broker_array(request, 1, sizeof(*commit));
    bool left;
    if (commit != NULL) commit->response = request_response(request);
    if (commit == NULL || commit->response == NULL) {
        no_memory(request);
        return;
    }
    commit->request = request;
    commit->hold.done = commit_done;
    commit->hold.applies = request;
    if (!commit_answers(commit, &left)) {
        no_memory(request);
        return;
    }
    if (!auth_allows(request, AUTH_READ, AUTH_GROUP, in->group_id)) {
        for (int32_t t = 0; t < commit->response->topics.count; t++)
            for (int32_t p = 0; p < commit->response->topics.items[t].partitions.count; p++)
                commit->response->topics.items[t].partitions.items[p].error_code = KAFKA_NONE;
        commit_done(&commit->hold, KAFKA_GROUP_AUTHORIZATION_FAILED);
    } else if (!left) {
        commit_done(&commit->hold, KAFKA_NONE); /* Nobody is asked: as Kafka, fenced or not. */
    } else {
        commit_begin(commit);
    }
}

/* ---- OffsetFetch ----------------------------------------------------------------------------- */

/* Versions below 8 ask for one group; it is answered as a list of one and then put back. */
struct fetching;
struct fetching_group {
    struct coordinator_hold hold;
    struct fetching *fetching;
    struct coordinator_part *part;
    const struct offset_fetch_request_offset_fetch_request_group *in;
    struct offset_fetch_response_offset_fetch_response_group *out;
};
struct fetching {
    struct request *request;
    struct offset_fetch_response *response;
    uint32_t pending;
    struct fetching_group *groups;
    const struct offset_fetch_request_offset_fetch_request_group *requested;
    size_t next, count;
    /* The position in groups[next], once `in_group` is set. */
    bool in_group;
    uint64_t generation;
    const struct view *all_topics; /* If the request names none. */
    int32_t topic_next, topic_count;
    int32_t *postponed; /* Indexes of requested topics that fail; each adds one to topic_count. */
    struct offset_fetch_request_offset_fetch_request_topics topic; /* Its remaining partitions. */
};

#define FETCH_PARTITIONS_AT_ONCE 256

static void fetched_fill(struct request *request,
                         const struct offsets_found *found,
                         struct offset_fetch_response_offset_fetch_response_partitions *out)
{
    const struct offset_fetch_request *in = request->message;
    wire_struct_defaults(&wire_offset_fetch_response_offset_fetch_response_partitions_shape, out);
    out->committed_offset = -1;
    out->committed_leader_epoch = -1;
    out->metadata = VIEW_EMPTY;
    if (in->require_stable && found->unstable) {
        out->error_code = KAFKA_UNSTABLE_OFFSET_COMMIT;
        return;
    }
    out->committed_offset = found->offset;
    out->committed_leader_epoch = found->leader_epoch;
    out->metadata = arena_copy(&request->arena, found->metadata);
}

/* The next partitions of the current topic. */
static void fetched_partitions(struct fetching_group *group)
{
    struct offset_fetch_request_offset_fetch_request_topics *in = &group->fetching->topic;
    struct offset_fetch_response_offset_fetch_response_topics *out =
        &group->out->topics.items[group->out->topics.count - 1];
    struct request *request = group->fetching->request;
    const struct image *image = node_of(request->shard)->image;
    bool by_id = request->version >= OFFSETS_BY_ID_FROM;
    const struct image_topic *topic =
        by_id ? image_topic_by_id(image, in->topic_id) : image_topic(image, in->name);
    struct view name = by_id && topic != NULL ? topic->name : in->name;
    struct uuid id = topic == NULL ? (struct uuid){{0}} : topic->id;
    size_t count = (size_t)MIN(in->partition_indexes.count, FETCH_PARTITIONS_AT_ONCE);
    bool unknown = by_id && topic == NULL;
    bool allowed = unknown || auth_allows(request, AUTH_DESCRIBE, AUTH_TOPIC, name);
    for (size_t i = 0; i < count; i++) {
        struct offsets_found found = {.offset = -1, .leader_epoch = -1, .metadata = VIEW_EMPTY};
        struct offset_fetch_response_offset_fetch_response_partitions *item =
            &out->partitions.items[out->partitions.count++];
        int32_t index = in->partition_indexes.items[i];
        if (!unknown && allowed)
            found = offsets_find(group_coordinator_groups(group->part), group->in->group_id, name,
                                 index, id);
        slice_spend(request->shard, 1 + found.metadata.size / 1024);
        fetched_fill(request, &found, item);
        item->partition_index = index;
        if (unknown) item->error_code = KAFKA_UNKNOWN_TOPIC_ID;
        if (!allowed) item->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (item->error_code != KAFKA_NONE) request_error(request, item->error_code);
    }
    in->partition_indexes.items += count;
    in->partition_indexes.count -= (int32_t)count;
}

/* Make a topic that the group has offsets for the current one. False: it is left out. */
static bool fetched_committed_topic(struct fetching_group *group, struct view name)
{
    struct request *request = group->fetching->request;
    struct offset_fetch_request_offset_fetch_request_topics *in = &group->fetching->topic;
    const struct image_topic *topic = image_topic(node_of(request->shard)->image, name);
    if (!auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, name)) return false;
    if (request->version >= OFFSETS_BY_ID_FROM && topic == NULL) return false; /* It has no id. */
    in->name = name;
    in->topic_id = topic == NULL ? (struct uuid){{0}} : topic->id;
    in->partition_indexes.items =
        offsets_partitions(group_coordinator_groups(group->part), group->in->group_id, name,
                           &request->arena, &in->partition_indexes.count);
    return in->partition_indexes.count > 0;
}

static bool fetched_topic_fails(const struct request *request,
                                const struct offset_fetch_request_offset_fetch_request_topics *in)
{
    if (request->version < OFFSETS_BY_ID_FROM)
        return !auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, in->name);
    const struct image_topic *topic =
        image_topic_by_id(node_of(request->shard)->image, in->topic_id);
    return topic == NULL || !auth_probe(request, AUTH_DESCRIBE, AUTH_TOPIC, topic->name);
}

/* As in Kafka, topics with an unknown id or without permission come last. */
static void fetched_next_topic(struct fetching_group *group)
{
    struct fetching *fetching = group->fetching;
    int32_t at = fetching->topic_next++, requested = group->in->topics.count;
    if (at < requested && fetched_topic_fails(fetching->request, &group->in->topics.items[at])) {
        fetching->postponed[fetching->topic_count++ - requested] = at;
        return;
    }
    if (requested >= 0)
        fetching->topic =
            group->in->topics.items[at < requested ? at : fetching->postponed[at - requested]];
    else if (!fetched_committed_topic(group, fetching->all_topics[at]))
        return;
    struct offset_fetch_response_offset_fetch_response_topics *out =
        &group->out->topics.items[group->out->topics.count++];
    size_t count = (size_t)MAX(fetching->topic.partition_indexes.count, 0);
    wire_struct_defaults(&wire_offset_fetch_response_offset_fetch_response_topics_shape, out);
    out->name = fetching->topic.name;
    out->topic_id = fetching->topic.topic_id;
    out->partitions.items =
        arena_take(&fetching->request->arena, count * sizeof(*out->partitions.items));
}

/* A topic of a version below 8 with room for `count` partitions, at their defaults. False: no
 * memory. */
static bool single_topic(struct request *request,
                         struct view name,
                         int32_t count,
                         struct offset_fetch_response_offset_fetch_response_topic *out)
{
    wire_struct_defaults(&wire_offset_fetch_response_offset_fetch_response_topic_shape, out);
    out->name = name;
    out->partitions.items = broker_array(request, (size_t)count, sizeof(*out->partitions.items));
    if (count > 0 && out->partitions.items == NULL) return false;
    out->partitions.count = count;
    for (int32_t p = 0; p < count; p++)
        wire_struct_defaults(&wire_offset_fetch_response_offset_fetch_response_partition_shape,
                             &out->partitions.items[p]);
    return true;
}

/* Version 1 has no error for the whole: each partition carries it. */
static bool single_failed(struct fetching *fetching, int16_t error)
{
    const struct offset_fetch_request *in = fetching->request->message;
    struct offset_fetch_response *out = fetching->response;
    if (fetching->request->version >= 2) {
        out->error_code = error;
        return true;
    }
    for (int32_t t = 0; t < out->topics.count; t++) {
        struct offset_fetch_response_offset_fetch_response_topic *topic = &out->topics.items[t];
        int32_t count = MAX(in->topics.items[t].partition_indexes.count, 0);
        if (!single_topic(fetching->request, in->topics.items[t].name, count, topic)) return false;
        for (int32_t p = 0; p < count; p++) {
            struct offset_fetch_response_offset_fetch_response_partition *item =
                &topic->partitions.items[p];
            item->partition_index = in->topics.items[t].partition_indexes.items[p];
            item->committed_offset = item->committed_leader_epoch = -1;
            item->error_code = error;
        }
    }
    return true;
}

/* Convert the topics to the layout of versions below 8, and respond. */
static void single_some(struct request *request)
{
    struct fetching *fetching = request->parked;
    struct offset_fetch_response *out = fetching->response;
    for (; fetching->topic_next < out->topics.count; fetching->topic_next++) {
        if (request_yield_if_due(request, single_some)) return;
        const struct offset_fetch_response_offset_fetch_response_topics *from =
            &out->groups.items[0].topics.items[fetching->topic_next];
        struct offset_fetch_response_offset_fetch_response_topic *topic =
            &out->topics.items[fetching->topic_next];
        int32_t count = from->partitions.count;
        if (!single_topic(request, from->name, count, topic)) {
            no_memory(request);
            return;
        }
        for (int32_t p = 0; p < count; p++) {
            struct offset_fetch_response_offset_fetch_response_partition *item =
                &topic->partitions.items[p];
            item->partition_index = from->partitions.items[p].partition_index;
            item->committed_offset = from->partitions.items[p].committed_offset;
            item->committed_leader_epoch = from->partitions.items[p].committed_leader_epoch;
            item->metadata = from->partitions.items[p].metadata;
            item->error_code = from->partitions.items[p].error_code;
        }
        slice_spend(request->shard, 1 + (uint32_t)count / 4);
    }
    request_reply_owned(request, out);
}

static void single_answer(struct fetching *fetching)
{
    struct request *request = fetching->request;
    const struct offset_fetch_request *asked = request->message;
    struct offset_fetch_response *out = fetching->response;
    const struct offset_fetch_response_offset_fetch_response_group *group = &out->groups.items[0];
    int32_t topics = group->error_code == KAFKA_NONE ? group->topics.count
                     : request->version <= 1         ? MAX(asked->topics.count, 0)
                                                     : 0;
    out->topics.items = broker_array(request, (size_t)topics, sizeof(*out->topics.items));
    out->topics.count = topics;
    out->groups.count = 0;
    fetching->topic_next = 0;
    if (topics > 0 && out->topics.items == NULL)
        no_memory(request);
    else if (group->error_code == KAFKA_NONE)
        single_some(request);
    else
        broker_answer(request, out, single_failed(fetching, group->error_code));
}

static void fetching_less(struct fetching *fetching)
{
    if (--fetching->pending > 0) return;
    if (fetching->request->version < 8)
        single_answer(fetching);
    else
        request_reply_owned(fetching->request, fetching->response);
}

static void fetched_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct fetching_group *group = container_of(hold, struct fetching_group, hold);
    if (error != KAFKA_NONE) {
        request_error(group->fetching->request, (int16_t)error);
        group->out->error_code = (int16_t)error;
        group->out->topics.count = 0;
    }
    fetching_less(group->fetching);
}

static enum kafka_error fetched_begin(struct fetching *fetching, struct fetching_group *group)
{
    struct request *request = fetching->request;
    *group = (struct fetching_group){
        .hold.done = fetched_done,
        .fetching = fetching,
        .in = &fetching->requested[fetching->next],
        .out = &fetching->response->groups.items[fetching->next],
    };
    struct view id = group->in->group_id;
    wire_struct_defaults(&wire_offset_fetch_response_offset_fetch_response_group_shape, group->out);
    group->out->group_id = id;
    if (request->version == 0) return KAFKA_UNSUPPORTED_VERSION; /* It meant ZooKeeper. */
    if (!auth_allows(request, AUTH_DESCRIBE, AUTH_GROUP, id))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), id, &group->part);
    if (error != KAFKA_NONE) return error;
    const struct groups *groups = group_coordinator_groups(group->part);
    error = offsets_fetch_check(groups, id, group->in->member_id, group->in->member_epoch);
    if (error != KAFKA_NONE) return error;
    fetching->generation = coordinator_generation(group->part);
    fetching->topic_next = fetching->topic.partition_indexes.count = 0;
    fetching->topic_count = group->in->topics.count;
    if (fetching->topic_count < 0)
        fetching->all_topics = offsets_topics(groups, id, &request->arena, &fetching->topic_count);
    else
        fetching->postponed =
            arena_take(&request->arena, (size_t)fetching->topic_count * sizeof(int32_t));
    group->out->topics.items = arena_take(&request->arena, (size_t)fetching->topic_count *
                                                               sizeof(*group->out->topics.items));
    return KAFKA_NONE;
}

static void fetching_some(struct request *request)
{
    struct fetching *fetching = request->parked;
    while (fetching->next < fetching->count) {
        if (request_yield_if_due(request, fetching_some)) return;
        slice_spend(request->shard, 1);
        struct fetching_group *group = &fetching->groups[fetching->next];
        enum kafka_error error = KAFKA_NONE;
        if (!fetching->in_group)
            error = fetched_begin(fetching, group);
        else if (coordinator_generation(group->part) != fetching->generation)
            error = KAFKA_NOT_COORDINATOR;
        else if (fetching->topic.partition_indexes.count > 0)
            fetched_partitions(group);
        else
            fetched_next_topic(group);
        if (!subrequest_limit_memory(request)) {
            fetched_done(&group->hold, KAFKA_COORDINATOR_NOT_AVAILABLE);
            fetching->pending -= (uint32_t)(fetching->count - fetching->next - 1);
            break; /* The connection is closed. */
        }
        fetching->in_group = error == KAFKA_NONE && (fetching->topic_next < fetching->topic_count ||
                                                     fetching->topic.partition_indexes.count > 0);
        if (fetching->in_group) continue;
        fetching->next++;
        if (error != KAFKA_NONE)
            group_fail(group->part, &group->hold, error);
        else
            coordinator_hold(group->part, &group->hold);
    }
    fetching_less(fetching);
}

/* The one group of a version below 8 in the form of the others. */
static bool single_group(struct request *request,
                         struct offset_fetch_request_offset_fetch_request_group *out)
{
    const struct offset_fetch_request *in = request->message;
    int32_t count = in->topics.count;
    out->group_id = in->group_id;
    out->member_id = VIEW_NULL;
    out->member_epoch = -1;
    out->topics.count = count;
    if (count <= 0) return true;
    out->topics.items = broker_array(request, (size_t)count, sizeof(*out->topics.items));
    if (out->topics.items == NULL) return false;
    for (int32_t i = 0; i < count; i++) {
        out->topics.items[i].name = in->topics.items[i].name;
        out->topics.items[i].partition_indexes.items = in->topics.items[i].partition_indexes.items;
        out->topics.items[i].partition_indexes.count = in->topics.items[i].partition_indexes.count;
    }
    return true;
}

void handle_offset_fetch(struct shard *shard, struct request *request)
{
    const struct offset_fetch_request *in = request->message;
    struct fetching *fetching = broker_array(request, 1, sizeof(*fetching));
    struct offset_fetch_request_offset_fetch_request_group *asked = in->groups.items;
    size_t count = (size_t)MAX(in->groups.count, 0);
    (void)shard;
    if (request->version < 8) {
        count = 1;
        asked = broker_array(request, 1, sizeof(*asked));
        if (asked != NULL && !single_group(request, asked)) asked = NULL;
    }
    struct fetching_group *groups = broker_array(request, count, sizeof(*groups));
    if (fetching != NULL) fetching->response = request_response(request);
    if (fetching == NULL || fetching->response == NULL ||
        (count > 0 && (asked == NULL || groups == NULL))) {
        no_memory(request);
        return;
    }
    struct offset_fetch_response *out = fetching->response;
    out->groups.items = broker_array(request, count, sizeof(*out->groups.items));
    if (count > 0 && out->groups.items == NULL) {
        no_memory(request);
        return;
    }
    out->groups.count = (int32_t)count;
    fetching->request = request;
    fetching->pending = (uint32_t)count + 1;
    fetching->groups = groups;
    fetching->requested = asked;
    fetching->count = count;
    request->parked = fetching;
    fetching_some(request);
}

/* ---- OffsetDelete ---------------------------------------------------------------------------- */

struct deleting {
    struct coordinator_hold hold;
    struct request *request;
    struct offset_delete_response *response;
};

static void deleting_done(struct coordinator_hold *hold, enum kafka_error error)
{
    struct deleting *deleting = container_of(hold, struct deleting, hold);
    if (error != KAFKA_NONE) {
        deleting->response->error_code = (int16_t)error;
        deleting->response->topics.count = 0;
        request_error(deleting->request, (int16_t)error);
    }
    request_reply(deleting->request, deleting->response);
}

static enum kafka_error deleting_topic(struct deleting *deleting,
                                       struct coordinator_part *part,
                                       struct step *step,
                                       int32_t at)
{
    struct request *request = deleting->request;
    const struct offset_delete_request *in = request->message;
    const struct offset_delete_request_offset_delete_request_topic *from = &in->topics.items[at];
    struct offset_delete_response_offset_delete_response_topic *out =
        &deleting->response->topics.items[at];
    const struct image_topic *topic = image_topic(node_of(request->shard)->image, from->name);
    size_t count = (size_t)MAX(from->partitions.count, 0);
    wire_struct_defaults(&wire_offset_delete_response_offset_delete_response_topic_shape, out);
    out->name = from->name;
    out->partitions.items = broker_array(request, count, sizeof(*out->partitions.items));
    if (count > 0 && out->partitions.items == NULL) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    out->partitions.count = (int32_t)count;
    bool allowed = auth_allows(request, AUTH_READ, AUTH_TOPIC, from->name);
    enum kafka_error refusal = KAFKA_NONE;
    if (allowed && topic != NULL)
        refusal =
            offsets_delete_check_topic(group_coordinator_groups(part), in->group_id, from->name);
    for (size_t i = 0; i < count; i++) {
        struct offset_delete_response_offset_delete_response_partition *item =
            &out->partitions.items[i];
        wire_struct_defaults(&wire_offset_delete_response_offset_delete_response_partition_shape,
                             item);
        item->partition_index = from->partitions.items[i].partition_index;
        enum kafka_error error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (allowed && (topic == NULL || image_partition(topic, item->partition_index) == NULL))
            error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        else if (refusal != KAFKA_NONE)
            error = refusal;
        else if (allowed)
            error = offsets_delete_put(group_coordinator_groups(part), step, in->group_id,
                                       from->name, item->partition_index);
        if (error == KAFKA_UNKNOWN_SERVER_ERROR) return error;
        item->error_code = (int16_t)error;
        if (error != KAFKA_NONE) request_error(request, item->error_code);
    }
    return KAFKA_NONE;
}

void handle_offset_delete(struct shard *shard, struct request *request)
{
    const struct offset_delete_request *in = request->message;
    struct deleting *deleting = broker_array(request, 1, sizeof(*deleting));
    struct coordinator_part *part;
    struct step step;
    size_t count = (size_t)MAX(in->topics.count, 0);
    if (deleting != NULL) deleting->response = request_response(request);
    if (deleting == NULL || deleting->response == NULL) {
        no_memory(request);
        return;
    }
    deleting->request = request;
    deleting->hold.done = deleting_done;
    deleting->hold.applies = request;
    deleting->response->topics.items =
        broker_array(request, count, sizeof(*deleting->response->topics.items));
    deleting->response->topics.count = (int32_t)count;
    enum kafka_error error = group_coordinator_find(node_of(shard), in->group_id, &part);
    if (count > 0 && deleting->response->topics.items == NULL)
        error = KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (in->group_id.size == 0) error = KAFKA_INVALID_GROUP_ID;
    if (error == KAFKA_NONE)
        error = offsets_delete_check(group_coordinator_groups(part), in->group_id);
    if (error == KAFKA_NONE) coordinator_step(part, &step, request);
    for (int32_t t = 0; error == KAFKA_NONE && t < (int32_t)count; t++)
        error = deleting_topic(deleting, part, &step, t);
    if (error == KAFKA_NONE) error = coordinator_commit(part, &step);
    end_step(part, &step, &deleting->hold, error);
}
