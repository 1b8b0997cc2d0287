/* capture_groups.c - the offsets of consumer, streams and share groups. See capture.h. */
#include "base/sort.h"
#include "copy/cluster/capture.h"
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

typedef BACKUP_LIST(struct backup_group) group_list;

struct coordinator {
    struct brokers *brokers;
    struct arena *arena;
    struct backup_state *state;
    int32_t id;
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
static int16_t add_offset(const struct coordinator *at,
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

/* These two return Kafka's error code. */
static int16_t read_committed(const struct coordinator *at, struct backup_group *group)
{
    struct offset_fetch_request request = {.group_id = group->id, .topics.count = -1};
    const struct offset_fetch_response *response =
        brokers_ask(at->brokers, at->id, &wire_offset_fetch_request, &request, 7);
    if (response == NULL) return KAFKA_NETWORK_EXCEPTION;
    int16_t error = response->error_code;
    backup_foreach (topic, response->topics)
        backup_foreach (in, topic->partitions)
            if (error == KAFKA_NONE)
                error =
                    add_offset(at, group,
                               (struct backup_offset){topic->name, in->metadata,
                                                      in->partition_index, in->committed_offset},
                               in->error_code);
    return error;
}

static int16_t read_share_offsets(const struct coordinator *at, struct backup_group *group)
{
    struct describe_share_group_offsets_request_describe_share_group_offsets_request_group wanted =
        {.group_id = group->id, .topics.count = -1};
    struct describe_share_group_offsets_request request = {.groups.items = &wanted,
                                                           .groups.count = 1};
    const struct describe_share_group_offsets_response *response =
        brokers_ask(at->brokers, at->id, &wire_describe_share_group_offsets_request, &request, 0);
    if (response == NULL || response->groups.count != 1) return KAFKA_NETWORK_EXCEPTION;
    int16_t error = response->groups.items[0].error_code;
    backup_foreach (topic, response->groups.items[0].topics)
        backup_foreach (in, topic->partitions)
            if (error == KAFKA_NONE)
                error = add_offset(at, group,
                                   (struct backup_offset){topic->topic_name, VIEW_NULL,
                                                          in->partition_index, in->start_offset},
                                   in->error_code);
    return error;
}

/* Adds the group to the state, unless reading its offsets gave an error or none. */
static enum copy_result add_group(const struct coordinator *at,
                                  struct backup_group *group,
                                  int16_t error)
{
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND)
        return brokers_check(at->brokers, error, VIEW_NULL,
                             "read the offsets of group \"%.*s\" (--exclude-group leaves it out)",
                             BACKUP_TEXT(group->id));
    if (group->offsets.count == 0) return COPY_OK;
    sort_items(group->offsets.items, group->offsets.count, sizeof(struct backup_offset),
               compare_offsets);
    *BACKUP_ADD(at->arena, at->state->groups) = *group;
    return COPY_OK;
}

static enum copy_result take_batched(
    const struct coordinator *at,
    const struct offset_fetch_response_offset_fetch_response_group *result)
{
    struct backup_group group = {backup_copy(at->arena, result->group_id),
                                 .type = VIEW("consumer")};
    int16_t error = result->error_code;
    backup_foreach (topic, result->topics)
        backup_foreach (in, topic->partitions) {
            struct backup_offset offset = {topic->name, in->metadata, in->partition_index,
                                           in->committed_offset};
            if (error == KAFKA_NONE) error = add_offset(at, &group, offset, in->error_code);
        }
    return add_group(at, &group, error);
}

/* Sends the request, and empties it. */
static enum copy_result read_batched(const struct coordinator *at,
                                     struct offset_fetch_request *request)
{
    enum copy_result result = COPY_OK;
    const struct offset_fetch_response *response =
        brokers_ask(at->brokers, at->id, &wire_offset_fetch_request, request, OFFSET_FETCH_BATCHED);
    if (response == NULL) return COPY_RETRY;
    if (response->groups.count != request->groups.count)
        return brokers_later(at->brokers, "broker %d sent the offsets of only some groups", at->id);
    request->groups.count = 0;
    backup_foreach (group, response->groups)
        if (result == COPY_OK) result = take_batched(at, group);
    return result;
}

static enum copy_result read_offsets(const struct coordinator *at, const group_list *groups)
{
    struct offset_fetch_request_offset_fetch_request_group wanted[GROUPS_PER_REQUEST];
    struct offset_fetch_request request = {.groups.items = wanted};
    const struct dial *dial = talk_try_reach(&at->brokers->talk, TALK_BROKER(at->id));
    bool batched =
        dial != NULL && dial->apis[wire_offset_fetch_request.api_key].max >= OFFSET_FETCH_BATCHED;
    backup_foreach (group, *groups) {
        enum copy_result result = COPY_OK;
        if (view_is(group->type, "share"))
            result = add_group(at, group, read_share_offsets(at, group));
        else if (!batched)
            result = add_group(at, group, read_committed(at, group));
        else
            wanted[request.groups.count++] =
                (struct offset_fetch_request_offset_fetch_request_group){.group_id = group->id,
                                                                         .topics.count = -1};
        if (request.groups.count == GROUPS_PER_REQUEST) result = read_batched(at, &request);
        if (result != COPY_OK) return result;
    }
    return request.groups.count == 0 ? COPY_OK : read_batched(at, &request);
}

static enum copy_result read_groups(const struct coordinator *at)
{
    struct brokers *brokers = at->brokers;
    struct list_groups_request request = {0};
    group_list groups = {0};
    const struct list_groups_response *response =
        brokers_ask(brokers, at->id, &wire_list_groups_request, &request, 5);
    if (response == NULL) return COPY_RETRY;
    if (response->error_code != KAFKA_NONE)
        return brokers_check(brokers, response->error_code, VIEW_NULL,
                             "list the groups of broker %d", at->id);
    backup_foreach (in, response->groups) {
        if (!selection_has_group(brokers->job, in->group_id)) continue;
        struct backup_group *group = BACKUP_ADD(&brokers->talk.arena, groups);
        group->id = backup_copy(at->arena, in->group_id);
        group->type = view_is(in->protocol_type, "share") ? VIEW("share") : VIEW("consumer");
    }
    return read_offsets(at, &groups);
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
        if (!copy_sleep(brokers->job, COMMIT_POLL_MS)) return COPY_FAILED;
    }
    return brokers_later(
        brokers, "a transaction on broker %d does not finish its commit; see `dohle txn list`",
        broker);
}

enum copy_result capture_group_offsets(struct brokers *brokers,
                                       struct arena *arena,
                                       struct backup_state *state)
{
    struct talk *talk = &brokers->talk;
    enum copy_result result = COPY_OK;
    state->groups.count = 0;
    if (!selection_skips(brokers->job, "groups")) {
        if (!talk_coordinators_online(talk, "__consumer_offsets", "groups")) return COPY_RETRY;
        backup_foreach (broker, talk->metadata->brokers)
            if (result == COPY_OK)
                result = read_groups(&(struct coordinator){brokers, arena, state, broker->node_id});
        sort_items(state->groups.items, state->groups.count, sizeof(struct backup_group),
                   compare_groups);
    }
    return result;
}

enum copy_result capture_groups(struct brokers *brokers,
                                struct arena *arena,
                                struct backup_state *state)
{
    struct talk *talk = &brokers->talk;
    enum copy_result result = capture_group_offsets(brokers, arena, state);
    if (result == COPY_OK && !talk_coordinators_online(talk, "__transaction_state", "transactions"))
        return COPY_RETRY;
    backup_foreach (broker, talk->metadata->brokers)
        if (result == COPY_OK) result = wait_for_commits(brokers, broker->node_id);
    return result;
}
