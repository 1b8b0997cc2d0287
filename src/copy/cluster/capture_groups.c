/* capture_groups.c - the offsets of consumer, streams and share groups. See capture.h. */
#include <stdlib.h>

#include "admin/tasks/mirror_checkpoints.h"
#include "base/sort.h"
#include "copy/cluster/capture.h"
#include "copy/cluster/freshness.h"
#include "copy/cluster/pipeline.h"
#include "copy/selection.h"
#include "gen/describe_share_group_offsets_request.h"
#include "gen/describe_share_group_offsets_response.h"
#include "gen/list_groups_request.h"
#include "gen/list_groups_response.h"
#include "gen/list_transactions_request.h"
#include "gen/list_transactions_response.h"
#include "gen/offset_fetch_request.h"
#include "gen/offset_fetch_response.h"

#define GROUPS_PER_REQUEST   16 /* Each may have an offset for every partition. */
#define OFFSET_FETCH_BATCHED 8
#define COMMIT_POLL_MS       5

/* The groups of one request. */
struct query {
    enum query_kind { QUERY_BATCHED, QUERY_SINGLE, QUERY_SHARE } kind;
    int32_t broker, count;
    struct view ids[GROUPS_PER_REQUEST];
};

struct reading {
    struct brokers *brokers;
    struct arena *arena;
    struct backup_state *state;
    const struct backup_state *only; /* Has the groups to read. NULL: the options select them. */
    bool *is_partial; /* NULL: a group that this user may not describe is an error. */
    struct arena scratch;
    BACKUP_LIST(struct query) queries;
    BACKUP_LIST(struct view) joined; /* The ids of the groups with a protocol type. */
};

static int compare_offsets(const void *first, const void *second)
{
    const struct backup_offset *a = first;
    const struct backup_offset *b = second;
    int order = view_compare(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static int compare_groups(const void *a, const void *b)
{
    return view_compare(((const struct backup_group *)a)->id, ((const struct backup_group *)b)->id);
}

/* Returns `error` if the offset is of a copied partition. */
static int16_t add_offset(const struct reading *at,
                          struct backup_group *group,
                          struct backup_offset offset,
                          int16_t error)
{
    const struct backup_topic *topic = backup_find_topic(at->state, offset.topic);
    if (topic == NULL || offset.partition < 0 || offset.partition >= topic->partitions.count)
        return KAFKA_NONE;
    offset.topic = topic->name;
    offset.metadata = backup_copy(at->arena, offset.metadata);
    if (offset.offset >= 0) *BACKUP_ADD(at->arena, group->offsets) = offset;
    return error;
}

/* Adds the group to the state, unless reading its offsets gave an error or none. */
static enum copy_result add_group(const struct reading *at,
                                  struct backup_group *group,
                                  int16_t error)
{
    if (error == KAFKA_GROUP_AUTHORIZATION_FAILED && at->is_partial != NULL) {
        *at->is_partial |= !view_is(group->id, MIRROR_GROUP);
        return COPY_OK;
    }
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND)
        return brokers_check(at->brokers, error, VIEW_NULL,
                             "read the offsets of group \"%.*s\" (--exclude-group leaves it out)",
                             VIEW_ARG(group->id));
    if (group->offsets.count == 0) return COPY_OK;
    sort_items(group->offsets.items, group->offsets.count, sizeof(struct backup_offset),
               compare_offsets);
    *BACKUP_ADD(at->arena, at->state->groups) = *group;
    return COPY_OK;
}

static enum copy_result take_single(const struct reading *at,
                                    struct view id,
                                    const struct offset_fetch_response *response)
{
    struct backup_group group = {id, .type = VIEW("consumer")};
    int16_t error = response->error_code;
    backup_foreach (topic, response->topics)
        backup_foreach (in, topic->partitions) {
            struct backup_offset offset = {topic->name, in->metadata, in->partition_index,
                                           in->committed_offset,
                                           .leader_epoch = in->committed_leader_epoch};
            if (error == KAFKA_NONE) error = add_offset(at, &group, offset, in->error_code);
        }
    return add_group(at, &group, error);
}

static enum copy_result take_share(const struct reading *at,
                                   struct view id,
                                   const struct describe_share_group_offsets_response *response)
{
    struct backup_group group = {id, .type = VIEW("share")};
    if (response->groups.count != 1) return add_group(at, &group, KAFKA_NETWORK_EXCEPTION);
    int16_t error = response->groups.items[0].error_code;
    backup_foreach (topic, response->groups.items[0].topics)
        backup_foreach (in, topic->partitions) {
            struct backup_offset offset = {topic->topic_name, VIEW_NULL, in->partition_index,
                                           .offset = in->start_offset};
            if (error == KAFKA_NONE) error = add_offset(at, &group, offset, in->error_code);
        }
    return add_group(at, &group, error);
}

static enum copy_result take_batched(
    const struct reading *at,
    const struct offset_fetch_response_offset_fetch_response_group *result)
{
    struct backup_group group = {backup_copy(at->arena, result->group_id),
                                 .type = VIEW("consumer")};
    int16_t error = result->error_code;
    backup_foreach (topic, result->topics)
        backup_foreach (in, topic->partitions) {
            struct backup_offset offset = {topic->name, in->metadata, in->partition_index,
                                           in->committed_offset,
                                           .leader_epoch = in->committed_leader_epoch};
            if (error == KAFKA_NONE) error = add_offset(at, &group, offset, in->error_code);
        }
    return add_group(at, &group, error);
}

static enum copy_result take_offsets(void *context, uint32_t index, const struct talk_call *call)
{
    const struct reading *at = context;
    const struct query *query = &at->queries.items[index];
    const struct offset_fetch_response *response = call->response;
    enum copy_result worst = COPY_OK;
    if (query->kind == QUERY_SHARE) return take_share(at, query->ids[0], call->response);
    if (query->kind == QUERY_SINGLE) return take_single(at, query->ids[0], response);
    if (response->groups.count != query->count)
        return brokers_later(at->brokers, "broker %d sent the offsets of only some groups",
                             query->broker);
    backup_foreach (group, response->groups)
        worst = copier_worse(worst, take_batched(at, group));
    return worst;
}

static bool ask_offsets(void *context, uint32_t index, struct talk_call *call)
{
    const struct query *query = &((const struct reading *)context)->queries.items[index];
    call->to = TALK_BROKER(query->broker);
    if (query->kind == QUERY_SHARE) {
        struct describe_share_group_offsets_request *share =
            backup_get(call->arena, sizeof(*share));
        share->groups.count = 1;
        BACKUP_ARRAY(call->arena, share->groups.items, 1)->group_id = query->ids[0];
        share->groups.items->topics.count = -1;
        call->question =
            (struct talk_question){&wire_describe_share_group_offsets_request, share, 0, NULL};
        return true;
    }
    struct offset_fetch_request *request = backup_get(call->arena, sizeof(*request));
    call->question =
        (struct talk_question){&wire_offset_fetch_request, request, OFFSET_FETCH_BATCHED, NULL};
    if (query->kind == QUERY_SINGLE) {
        *request = (struct offset_fetch_request){.group_id = query->ids[0], .topics.count = -1};
        call->question.version_max--;
        return true;
    }
    request->groups.count = query->count;
    BACKUP_ARRAY(call->arena, request->groups.items, query->count);
    for (int32_t i = 0; i < query->count; i++)
        request->groups.items[i] = (struct offset_fetch_request_offset_fetch_request_group){
            .group_id = query->ids[i], .topics.count = -1};
    return true;
}

static void add_query(struct reading *at, int32_t broker, struct view id, enum query_kind kind)
{
    struct query *last = at->queries.count == 0 ? NULL : &at->queries.items[at->queries.count - 1];
    if (last == NULL || kind != QUERY_BATCHED || last->kind != kind || last->broker != broker ||
        last->count == GROUPS_PER_REQUEST)
        last = BACKUP_ADD(&at->scratch, at->queries);
    last->kind = kind;
    last->broker = broker;
    last->ids[last->count++] = backup_copy(at->arena, id);
    talk_learn_route(&at->brokers->talk, TALK_GROUP(id), broker);
}

static enum copy_result take_list(void *context, uint32_t index, const struct talk_call *call)
{
    struct reading *at = context;
    const struct list_groups_response *response = call->response;
    enum query_kind kind =
        talk_versions(&at->brokers->talk, call->to, &wire_offset_fetch_request).max >=
                OFFSET_FETCH_BATCHED
            ? QUERY_BATCHED
            : QUERY_SINGLE;
    backup_foreach (in, response->groups) {
        if (at->only != NULL ? capture_find_group(at->only, in->group_id) == NULL
                             : !selection_has_group(at->brokers->job, in->group_id))
            continue;
        add_query(at, call->broker, in->group_id,
                  view_is(in->protocol_type, "share") ? QUERY_SHARE : kind);
        if (in->protocol_type.size > 0)
            *BACKUP_ADD(&at->scratch, at->joined) = backup_copy(&at->scratch, in->group_id);
    }
    return brokers_check(at->brokers, response->error_code, VIEW_NULL,
                         "list the groups of broker %d", call->broker);
}

static bool ask_list(void *context, uint32_t index, struct talk_call *call)
{
    static const struct list_groups_request request;
    const struct reading *at = context;
    call->to = TALK_BROKER(at->brokers->talk.metadata->brokers.items[index].node_id);
    call->question = (struct talk_question){&wire_list_groups_request, &request, 5, NULL};
    return true;
}

/* Until each transaction that is committing now has been seen in another state. */
static enum copy_result wait_for_commits(struct brokers *brokers, int32_t broker)
{
    struct view committing = VIEW("PrepareCommit");
    struct list_transactions_request request = {.state_filters.items = &committing,
                                                .state_filters.count = 1};
    int64_t until_ms = copy_now_ms(brokers->job) + brokers->talk.timeout_ms;
    if (!talk_offers(&brokers->talk, &wire_list_transactions_request)) return COPY_OK;
    while (copy_now_ms(brokers->job) < until_ms) {
        const struct list_transactions_response *response =
            brokers_ask(brokers, broker, &wire_list_transactions_request, &request, 0);
        if (response == NULL) return COPY_RETRY;
        if (response->error_code != KAFKA_NONE || response->transaction_states.count <= 0)
            return brokers_check(brokers, response->error_code, VIEW_NULL,
                                 "list the transactions of broker %d", broker);
        BACKUP_ARRAY(&brokers->talk.arena, request.producer_id_filters.items,
                     response->transaction_states.count);
        request.producer_id_filters.count = 0;
        backup_foreach (transaction, response->transaction_states)
            request.producer_id_filters.items[request.producer_id_filters.count++] =
                transaction->producer_id;
        if (!talk_sleep(&brokers->talk, COMMIT_POLL_MS)) return COPY_FAILED;
    }
    return brokers_later(
        brokers, "a transaction on broker %d does not finish its commit; see `dohle txn list`",
        broker);
}

const struct backup_group *capture_find_group(const struct backup_state *state, struct view id)
{
    if (state->groups.count == 0) return NULL;
    return bsearch(&(struct backup_group){.id = id}, state->groups.items, state->groups.count,
                   sizeof(struct backup_group), compare_groups);
}

const struct backup_offset *capture_find_offset(const struct backup_group *group,
                                                const struct backup_offset *same)
{
    if (group == NULL) return NULL;
    return bsearch(same, group->offsets.items, group->offsets.count, sizeof(*same),
                   compare_offsets);
}

static enum copy_result read_groups(struct reading at)
{
    struct brokers *brokers = at.brokers;
    struct backup_state *state = at.state;
    struct talk *talk = &brokers->talk;
    state->groups.count = 0;
    if (selection_skips(brokers->job, "groups")) return COPY_OK;
    enum copy_result result =
        talk_coordinators_online(talk, "__consumer_offsets", "groups") ? COPY_OK : COPY_RETRY;
    arena_init(&at.scratch, talk->mem, 0);
    result = copier_worse(
        result, pipeline_run(brokers, (struct pipeline){(uint32_t)talk->metadata->brokers.count,
                                                        ask_list, take_list, &at}));
    result = copier_worse(
        result,
        pipeline_run(brokers, (struct pipeline){at.queries.count, ask_offsets, take_offsets, &at}));
    sort_items(state->groups.items, state->groups.count, sizeof(struct backup_group),
               compare_groups);
    backup_foreach (id, at.joined) {
        const struct backup_group *group = capture_find_group(state, *id);
        if (group != NULL) state->groups.items[group - state->groups.items].was_joined = true;
    }
    arena_free(&at.scratch);
    return result;
}

enum copy_result capture_same_groups(struct brokers *brokers,
                                     const struct backup_state *only,
                                     struct arena *arena,
                                     struct backup_state *state)
{
    return read_groups((struct reading){brokers, arena, state, .only = only});
}

enum copy_result capture_readable_offsets(struct brokers *brokers,
                                          struct arena *arena,
                                          struct backup_state *state,
                                          bool *is_partial)
{
    state->groups.count = 0;
    if (selection_skips(brokers->job, "groups")) return COPY_OK;
    enum copy_result result = freshness_check_coordinators(brokers, "__consumer_offsets");
    result = copier_worse(
        result, read_groups((struct reading){brokers, arena, state, .is_partial = is_partial}));
    return result == COPY_OK ? freshness_check_coordinators(brokers, "__consumer_offsets") : result;
}

enum copy_result capture_group_offsets(struct brokers *brokers,
                                       struct arena *arena,
                                       struct backup_state *state)
{
    return capture_readable_offsets(brokers, arena, state, NULL);
}

enum copy_result capture_await_commits(struct brokers *brokers)
{
    if (!talk_coordinators_online(&brokers->talk, "__transaction_state", "transactions"))
        return COPY_RETRY;
    enum copy_result result = freshness_check_coordinators(brokers, "__transaction_state");
    backup_foreach (broker, brokers->talk.metadata->brokers)
        if (result == COPY_OK) result = wait_for_commits(brokers, broker->node_id);
    return result == COPY_OK ? freshness_check_coordinators(brokers, "__transaction_state")
                             : result;
}

enum copy_result capture_groups(struct brokers *brokers,
                                struct arena *arena,
                                struct backup_state *state)
{
    enum copy_result result = capture_group_offsets(brokers, arena, state);
    return result == COPY_OK ? capture_await_commits(brokers) : result;
}
