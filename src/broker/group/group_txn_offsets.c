/* group_txn_offsets.c - TxnOffsetCommit. The offsets are pending until the transaction's marker
 * reaches their partition of __consumer_offsets. */
#include "broker/api_error.h"
#include "broker/group/group_coordinator.h"
#include "broker/produce/verification.h"
#include "broker/security/auth.h"
#include "broker/shard/commit_origin.h"
#include "core/group/offsets.h"
#include "core/metadata/copies.h"
#include "gen/offset_commit_request.h"
#include "gen/txn_offset_commit_request.h"
#include "gen/txn_offset_commit_response.h"

#define LOAD_ERROR_FROM 2
#define ABORTABLE_FROM  4
#define ADDS_FROM       5
#define TOPIC_IDS_FROM  6 /* Also the errors of the consumer protocol. */

typedef struct txn_offset_commit_request_txn_offset_commit_request_topic requested_topic;
typedef struct txn_offset_commit_response_txn_offset_commit_response_topic topic_result;

/* An offset whose partition exists and is authorized. */
struct accepted {
    struct offsets_put put;
    struct offset_commit_request_offset_commit_request_partition offset;
    int16_t *error_code;
};

struct txn_commit {
    struct verification verification;
    struct verification_guard guard;
    struct coordinator_hold hold;
    struct txn_offset_commit_response response;
    struct accepted *accepted;
    uint32_t count;
};

static enum kafka_error error_for_version(enum kafka_error error, int16_t version)
{
    if (error == KAFKA_NOT_LEADER_OR_FOLLOWER) return KAFKA_NOT_COORDINATOR;
    if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
        (version < LOAD_ERROR_FROM && error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    bool newer = error == KAFKA_GROUP_ID_NOT_FOUND || error == KAFKA_STALE_MEMBER_EPOCH;
    return newer && version < TOPIC_IDS_FROM ? KAFKA_ILLEGAL_GENERATION : error;
}

/* A producer from the source of a copy retries its topic ids forever, unless it learns that this
 * cluster does not know the producer either. */
static bool may_be_from_source(const struct txn_commit *commit)
{
    const struct request *request = commit->verification.request;
    return commit->count == 0 && request->version >= TOPIC_IDS_FROM && !request->arena.failed &&
           copies_have_existed(node_of(request->shard)->image);
}

static void fail_unknown_topics(struct txn_offset_commit_response *out, enum kafka_error error)
{
    for (int32_t t = 0; t < out->topics.count; t++)
        for (int32_t p = 0; p < out->topics.items[t].partitions.count; p++) {
            int16_t *code = &out->topics.items[t].partitions.items[p].error_code;
            if (*code == KAFKA_UNKNOWN_TOPIC_ID) *code = (int16_t)error;
        }
}

static void finish(struct coordinator_hold *hold, enum kafka_error error)
{
    struct txn_commit *commit = container_of(hold, struct txn_commit, hold);
    struct request *request = commit->verification.request;
    for (uint32_t i = 0; i < commit->count; i++) {
        int16_t *code = commit->accepted[i].error_code;
        if (error != KAFKA_NONE) *code = (int16_t)error_for_version(error, request->version);
        if (*code != KAFKA_NONE) request_error(request, *code);
    }
    if (error != KAFKA_NONE && may_be_from_source(commit))
        fail_unknown_topics(&commit->response, error_for_version(error, request->version));
    request_reply_owned(request, &commit->response);
}

static enum kafka_error append(struct txn_commit *commit, struct coordinator_part *part)
{
    struct request *request = commit->verification.request;
    const struct txn_offset_commit_request *in = request->message;
    struct groups *groups = group_coordinator_groups(part);
    struct offsets_commit by = {
        .group_id = in->group_id,
        .member_id = in->member_id,
        .instance_id = in->group_instance_id,
        .generation = in->generation_id_or_member_epoch,
        .retention_ms = -1,
        .transactional = true,
    };
    struct step step;
    coordinator_step(part, &step, request);
    enum kafka_error error = group_admit(part, in->group_id);
    if (error == KAFKA_NONE) error = offsets_commit_check(groups, &step, &by);
    for (uint32_t i = 0; error == KAFKA_NONE && i < commit->count; i++) {
        enum kafka_error result = offsets_commit_put(groups, &step, &by, &commit->accepted[i].put);
        *commit->accepted[i].error_code = (int16_t)result;
        if (result != KAFKA_OFFSET_METADATA_TOO_LARGE) error = result;
    }
    if (error == KAFKA_NONE)
        error = coordinator_commit_transactional(part, &step, in->producer_id, in->producer_epoch);
    return offsets_commit_error(&step, error);
}

static void verified(struct verification *verification)
{
    struct txn_commit *commit = container_of(verification, struct txn_commit, verification);
    const struct txn_offset_commit_request *in = verification->request->message;
    struct coordinator_part *part;
    enum kafka_error error =
        group_coordinator_find(node_of(verification->request->shard), in->group_id, &part);
    if (error == KAFKA_NONE)
        error = (enum kafka_error)verification_admit(&commit->guard, coordinator_replica(part));
    if (error == KAFKA_NONE && commit->count > 0) error = append(commit, part);
    if (error == KAFKA_NONE)
        coordinator_hold(part, &commit->hold);
    else if (error == KAFKA_INVALID_TXN_STATE) /* As in Produce. */
        coordinator_confirm(part, &commit->hold, error);
    else
        group_fail(part, &commit->hold, error);
}

static enum kafka_error topic_find(struct request *request,
                                   const requested_topic *in,
                                   const struct image_topic **out)
{
    const struct image *image = node_of(request->shard)->image;
    bool by_id = request->version >= TOPIC_IDS_FROM;
    *out = by_id ? image_topic_by_id(image, in->topic_id) : image_topic(image, in->name);
    if (by_id && *out == NULL) return KAFKA_UNKNOWN_TOPIC_ID;
    if (!auth_allows(request, AUTH_READ, AUTH_TOPIC, by_id ? (*out)->name : in->name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    return *out == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NONE;
}

static void topic_accept(struct txn_commit *commit, const requested_topic *in, topic_result *out)
{
    struct request *request = commit->verification.request;
    const struct image_topic *topic;
    enum kafka_error error = topic_find(request, in, &topic);
    out->name = topic != NULL ? arena_copy(&request->arena, topic->name) : in->name;
    out->topic_id = in->topic_id;
    out->partitions.items =
        broker_array(request, (size_t)in->partitions.count, sizeof(*out->partitions.items));
    out->partitions.count = in->partitions.count;
    for (int32_t p = 0; !request->arena.failed && p < in->partitions.count; p++) {
        const struct txn_offset_commit_request_txn_offset_commit_request_partition *from =
            &in->partitions.items[p];
        int16_t *code = &out->partitions.items[p].error_code;
        out->partitions.items[p].partition_index = from->partition_index;
        if (error != KAFKA_NONE || image_partition(topic, from->partition_index) == NULL) {
            *code = (int16_t)(error != KAFKA_NONE ? error : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
            request_error(request, *code);
            continue;
        }
        struct accepted *to = &commit->accepted[commit->count++];
        to->put =
            (struct offsets_put){.topic = out->name, .topic_id = topic->id, .in = &to->offset};
        to->offset.partition_index = from->partition_index;
        to->offset.committed_offset = from->committed_offset;
        to->offset.committed_leader_epoch = from->committed_leader_epoch;
        to->offset.committed_metadata = from->committed_metadata;
        to->error_code = code;
    }
}

static void start(struct txn_commit *commit)
{
    struct verification *verification = &commit->verification;
    struct request *request = verification->request;
    const struct txn_offset_commit_request *in = request->message;
    struct coordinator_part *part;
    enum kafka_error error = group_coordinator_find(node_of(request->shard), in->group_id, &part);
    if (in->producer_epoch < 0) error = KAFKA_INVALID_PRODUCER_EPOCH;
    if (in->producer_id < 0) error = KAFKA_INVALID_PRODUCER_ID_MAPPING;
    if (in->group_id.size == 0) error = KAFKA_INVALID_GROUP_ID;
    if (error != KAFKA_NONE || (commit->count == 0 && !may_be_from_source(commit)) ||
        request->arena.failed) {
        finish(&commit->hold, error);
        return;
    }
    verification->transactional_id = in->transactional_id;
    verification->producer = (struct transaction_producer){in->producer_id, in->producer_epoch};
    verification->mode =
        request->version >= ABORTABLE_FROM ? VERIFICATION_VERIFY : VERIFICATION_LEGACY;
    if (request->version >= ADDS_FROM) verification->mode = VERIFICATION_ADD;
    verification->done = verified;
    verification_include(verification, &commit->guard, coordinator_replica(part), 0);
    if (!verification_start(verification)) verified(verification);
}

void handle_txn_offset_commit(struct shard *shard, struct request *request)
{
    commit_origin_mark(node_of(shard)->image, request);
    const struct txn_offset_commit_request *in = request->message;
    size_t count = 0;
    for (int32_t t = 0; t < in->topics.count; t++)
        count += (size_t)MAX(in->topics.items[t].partitions.count, 1);
    if (count > STEP_RECORDS_MAX) { /* They would not fit in one batch. */
        api_error_reply(request, KAFKA_INVALID_COMMIT_OFFSET_SIZE);
        return;
    }
    struct txn_commit *commit = request_cursor(request, sizeof(*commit));
    if (commit == NULL) return;
    request->gone = NULL;
    commit->verification.request = request;
    commit->hold.done = finish;
    commit->hold.applies = request;
    commit->accepted = broker_array(request, count, sizeof(*commit->accepted));
    commit->response.topics.items =
        broker_array(request, (size_t)in->topics.count, sizeof(topic_result));
    commit->response.topics.count = in->topics.count;
    for (int32_t t = 0; !request->arena.failed && t < in->topics.count; t++)
        topic_accept(commit, &in->topics.items[t], &commit->response.topics.items[t]);
    start(commit);
}
