/* outcome.c - see outcome.h. Each check reads the cluster. If it shows the whole change, the check
 * fills the response and returns true. False proves nothing: the request may still be on its way.
 */
#include "admin/outcome.h"

#include <stdio.h>

#include "gen/add_raft_voter_request.h"
#include "gen/alter_user_scram_credentials_request.h"
#include "gen/api/repeat.h"
#include "gen/create_partitions_request.h"
#include "gen/create_partitions_response.h"
#include "gen/create_topics_request.h"
#include "gen/create_topics_response.h"
#include "gen/delete_acls_request.h"
#include "gen/delete_groups_request.h"
#include "gen/delete_topics_request.h"
#include "gen/delete_topics_response.h"
#include "gen/describe_acls_request.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "gen/describe_quorum_request.h"
#include "gen/describe_quorum_response.h"
#include "gen/describe_transactions_request.h"
#include "gen/describe_transactions_response.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "gen/describe_user_scram_credentials_response.h"
#include "gen/init_producer_id_request.h"
#include "gen/list_groups_request.h"
#include "gen/list_groups_response.h"
#include "gen/metadata_request.h"
#include "gen/remove_raft_voter_request.h"
#include "gen/unregister_broker_request.h"

#define CHECKS_MAX 6 /* With pauses, because a broker's metadata lags behind the controller's. */

/* Gives a list of the response `n` zeroed items. False: out of memory. */
#define ALLOCATE(talk, list, n)                                                                    \
    ((list).count = (n),                                                                           \
     ((list).items = talk_get(talk, (size_t)(n) * sizeof(*(list).items))) != NULL)

typedef bool outcome_check(struct talk *talk, const void *request, void *response);

static const void *query(struct talk *talk,
                         struct talk_destination to,
                         const struct wire_message *request,
                         const void *body)
{
    struct talk_call call = {.to = to};
    call.question = (struct talk_question){request, body, INT16_MAX, NULL};
    return talk_try_call(talk, &call);
}

/* ---- topics ---------------------------------------------------------------------------------- */

static const struct metadata_response *query_topics(struct talk *talk)
{
    struct metadata_request request;
    wire_defaults(&wire_metadata_request, &request);
    request.topics.count = -1;
    return query(talk, TALK_ANY, &wire_metadata_request, &request);
}

static const topic_metadata *find_topic(const struct metadata_response *metadata, struct view name)
{
    for (int32_t i = 0; i < metadata->topics.count; i++)
        if (view_equal(metadata->topics.items[i].name, name)) return &metadata->topics.items[i];
    return NULL;
}

static bool topics_created(struct talk *talk, const void *request, void *response)
{
    const struct create_topics_request *in = request;
    struct create_topics_response *out = response;
    const struct metadata_response *now = in->validate_only ? NULL : query_topics(talk);
    bool created = false;
    if (now == NULL || !ALLOCATE(talk, out->topics, in->topics.count)) return false;
    for (int32_t i = 0; i < in->topics.count; i++) {
        struct view name = out->topics.items[i].name = in->topics.items[i].name;
        const topic_metadata *topic = find_topic(now, name);
        int32_t count = in->topics.items[i].num_partitions;
        if (topic == NULL) return false;
        if (talk_find_topic(talk, name) != NULL || (count > 0 && count != topic->partitions.count))
            out->topics.items[i].error_code = KAFKA_TOPIC_ALREADY_EXISTS;
        else
            created = true;
    }
    return created;
}

static bool topics_deleted(struct talk *talk, const void *request, void *response)
{
    const struct delete_topics_request *in = request;
    struct delete_topics_response *out = response;
    const struct metadata_response *now = in->topic_names.count > 0 ? query_topics(talk) : NULL;
    if (now == NULL || !ALLOCATE(talk, out->responses, in->topic_names.count)) return false;
    for (int32_t i = 0; i < in->topic_names.count; i++) {
        struct view name = out->responses.items[i].name = in->topic_names.items[i];
        const topic_metadata *before = talk_find_topic(talk, name), *after = find_topic(now, name);
        if (before == NULL || (after != NULL && uuid_equal(before->topic_id, after->topic_id)))
            return false;
    }
    return true;
}

static bool partitions_created(struct talk *talk, const void *request, void *response)
{
    const struct create_partitions_request *in = request;
    struct create_partitions_response *out = response;
    const struct metadata_response *now = query_topics(talk);
    if (now == NULL || !ALLOCATE(talk, out->results, in->topics.count)) return false;
    for (int32_t i = 0; i < in->topics.count; i++) {
        struct view name = out->results.items[i].name = in->topics.items[i].name;
        const topic_metadata *after = find_topic(now, name);
        int32_t count = in->topics.items[i].count;
        if (after == NULL || after->partitions.count != count ||
            talk_find_partition(talk, name, count - 1) != NULL)
            return false;
    }
    return true;
}

/* ---- groups and transactions ----------------------------------------------------------------- */

/* DescribeGroups shows only classic groups, and ListGroups hides what the user may not see. */
static bool group_deleted(struct talk *talk, const void *request, void *response)
{
    const struct delete_groups_request *in = request;
    if (in->groups_names.count != 1) return false;
    struct view id = in->groups_names.items[0];
    struct describe_groups_request describe = {.groups.items = &id, .groups.count = 1};
    const struct describe_groups_response *described =
        query(talk, TALK_GROUP(id), &wire_describe_groups_request, &describe);
    if (described == NULL || described->groups.count != 1) return false;
    int16_t error = described->groups.items->error_code;
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND) return false;
    const struct list_groups_response *list =
        query(talk, TALK_GROUP(id), &wire_list_groups_request, &(struct list_groups_request){0});
    if (list == NULL || list->error_code != KAFKA_NONE) return false;
    for (int32_t i = 0; i < list->groups.count; i++)
        if (view_equal(list->groups.items[i].group_id, id)) return false;
    return true;
}

/* The commands send InitProducerId with a transactional id only to abort its transaction. */
static bool transaction_aborted(struct talk *talk, const void *request, void *response)
{
    struct view id = ((const struct init_producer_id_request *)request)->transactional_id;
    struct describe_transactions_request describe = {.transactional_ids.items = &id,
                                                     .transactional_ids.count = 1};
    const struct describe_transactions_response *now =
        id.null ? NULL
                : query(talk, TALK_TRANSACTION(id), &wire_describe_transactions_request, &describe);
    return now != NULL && now->transaction_states.count == 1 &&
           view_is(now->transaction_states.items->transaction_state, "CompleteAbort");
}

/* ---- security -------------------------------------------------------------------------------- */

static bool acls_deleted(struct talk *talk, const void *request, void *response)
{
    const struct delete_acls_request *in = request;
    for (int32_t i = 0; i < in->filters.count; i++) {
        const struct delete_acls_request_delete_acls_filter *filter = &in->filters.items[i];
        struct describe_acls_request describe = {
            .resource_type_filter = filter->resource_type_filter,
            .resource_name_filter = filter->resource_name_filter,
            .pattern_type_filter = filter->pattern_type_filter,
            .principal_filter = filter->principal_filter,
            .host_filter = filter->host_filter,
            .operation = filter->operation,
            .permission_type = filter->permission_type};
        const struct describe_acls_response *now =
            query(talk, TALK_ANY, &wire_describe_acls_request, &describe);
        if (now == NULL || now->error_code != KAFKA_NONE || now->resources.count > 0) return false;
    }
    return true;
}

/* A new password cannot be read back, but a second copy stores the same credential. */
static bool credential_deleted(struct talk *talk, const void *request, void *response)
{
    const struct alter_user_scram_credentials_request *in = request;
    if (in->upsertions.count > 0 || in->deletions.count != 1) return false;
    struct describe_user_scram_credentials_request_user_name user = {.name =
                                                                         in->deletions.items->name};
    struct describe_user_scram_credentials_request describe = {.users.items = &user,
                                                               .users.count = 1};
    const struct describe_user_scram_credentials_response *now =
        query(talk, TALK_ANY, &wire_describe_user_scram_credentials_request, &describe);
    if (now == NULL || now->error_code != KAFKA_NONE || now->results.count != 1) return false;
    int16_t error = now->results.items->error_code;
    for (int32_t i = 0; i < now->results.items->credential_infos.count; i++)
        if (now->results.items->credential_infos.items[i].mechanism ==
            in->deletions.items->mechanism)
            return false;
    return error == KAFKA_NONE || error == KAFKA_RESOURCE_NOT_FOUND;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static const struct describe_quorum_response_partition_data *query_quorum(struct talk *talk)
{
    struct describe_quorum_request_partition_data partition = {0};
    struct describe_quorum_request_topic_data topic = {.topic_name = VIEW("__cluster_metadata"),
                                                       .partitions.items = &partition,
                                                       .partitions.count = 1};
    struct describe_quorum_request describe = {.topics.items = &topic, .topics.count = 1};
    const struct describe_quorum_response *now =
        query(talk, TALK_ANY, &wire_describe_quorum_request, &describe);
    if (now == NULL || now->topics.count != 1 || now->topics.items->partitions.count != 1)
        return NULL;
    return now->topics.items->partitions.items;
}

/* The leader lists a change of the voters before it is committed. A busy leader always has
 * uncommitted records, so this waits only for those that it had when it listed the change. */
static bool has_membership(struct talk *talk, int32_t id, struct uuid directory, bool is_voter)
{
    const struct describe_quorum_response_partition_data *quorum = query_quorum(talk);
    if (quorum == NULL) return false;
    bool listed = false;
    int64_t log_end = -1;
    int32_t epoch = quorum->leader_epoch;
    for (int32_t i = 0; i < quorum->current_voters.count; i++) {
        const struct describe_quorum_response_replica_state *voter =
            &quorum->current_voters.items[i];
        listed |= voter->replica_id == id && uuid_equal(voter->replica_directory_id, directory);
        if (voter->replica_id == quorum->leader_id) log_end = voter->log_end_offset;
    }
    if (log_end < 0 || listed != is_voter) return false;
    for (uint32_t i = 0; quorum->high_watermark < log_end; i++) {
        quorum = talk_spend(talk, talk_backoff_ms(i), 0) ? query_quorum(talk) : NULL;
        if (quorum == NULL || quorum->leader_epoch != epoch) return false;
    }
    return true;
}

static bool voter_added(struct talk *talk, const void *request, void *response)
{
    const struct add_raft_voter_request *in = request;
    return has_membership(talk, in->voter_id, in->voter_directory_id, true);
}

static bool voter_removed(struct talk *talk, const void *request, void *response)
{
    const struct remove_raft_voter_request *in = request;
    return has_membership(talk, in->voter_id, in->voter_directory_id, false);
}

/* False also if that is unknown. */
static bool has_registration(struct talk *talk,
                             const struct unregister_broker_request *in,
                             bool registered)
{
    enum { LISTS_FENCED_BROKERS = 2 };
    struct describe_cluster_request describe;
    wire_defaults(&wire_describe_cluster_request, &describe);
    describe.include_fenced_brokers = true;
    const struct describe_cluster_response *now =
        query(talk, TALK_ANY, &wire_describe_cluster_request, &describe);
    if (now == NULL || now->error_code != KAFKA_NONE ||
        talk->apis[API_DESCRIBE_CLUSTER].max < LISTS_FENCED_BROKERS)
        return false;
    for (int32_t i = 0; i < now->brokers.count; i++)
        if (now->brokers.items[i].broker_id == in->broker_id) return registered;
    return !registered;
}

static bool broker_unregistered(struct talk *talk, const void *request, void *response)
{
    return has_registration(talk, request, false);
}

/* ---- the call -------------------------------------------------------------------------------- */

static const struct {
    outcome_check *check;
    /* What a removal has named, if nothing shows that it existed. A mistyped name is absent too, so
     * that is no success, and the check leaves the response alone. */
    const char *absent;
} checks[API_KEY_END] = {
    [API_CREATE_TOPICS] = {topics_created,      NULL        },
    [API_DELETE_TOPICS] = {topics_deleted,      NULL        },
    [API_CREATE_PARTITIONS] = {partitions_created,  NULL        },
    [API_INIT_PRODUCER_ID] = {transaction_aborted, NULL        },
    [API_ADD_RAFT_VOTER] = {voter_added,         NULL        },
    [API_REMOVE_RAFT_VOTER] = {voter_removed,       NULL        },
    [API_DELETE_GROUPS] = {group_deleted,       "group"     },
    [API_DELETE_ACLS] = {acls_deleted,        "ACL"       },
    [API_ALTER_USER_SCRAM_CREDENTIALS] = {credential_deleted,  "credential"},
    [API_UNREGISTER_BROKER] = {broker_unregistered, "broker"    },
};

static const void *await_change(struct talk *talk, const struct wire_api *api, const void *request)
{
    outcome_check *check = checks[api->key].check;
    void *response = check == NULL ? NULL : talk_new(talk, api->response);
    for (uint32_t i = 0;
         response != NULL && i < CHECKS_MAX && talk_spend(talk, talk_backoff_ms(i), 0); i++)
        if (check(talk, request, response)) return response;
    return NULL;
}

static const void *conclude(struct talk *talk,
                            const struct wire_api *api,
                            const char *absent,
                            const void *response)
{
    if (absent == NULL)
        talk_report(talk, TALK_WARNING,
                    "%s: the response was lost, but the cluster shows the change", api->name);
    else
        (void)snprintf(
            talk->problem, sizeof(talk->problem),
            "%s: the response was lost. The cluster has no such %s now: it may have been removed, or may never have existed",
            api->name, absent);
    return absent == NULL ? response : NULL;
}

/* The call has ended with an error, but one of its attempts may have made the change. */
static const void *review_error(struct talk *talk,
                                const struct wire_api *api,
                                const struct talk_call *call,
                                const char *absent)
{
    /* That is also how a leader says that the node has not caught up. The caller tries again. */
    if (api->key == API_ADD_RAFT_VOTER && call->error == KAFKA_REQUEST_TIMED_OUT)
        return call->response;
    const void *response = absent == NULL ? await_change(talk, api, call->question.body) : NULL;
    talk_report(talk, TALK_WARNING, "%s: the request was interrupted, %s", api->name,
                response != NULL ? "but the cluster shows the change"
                                 : "so the change may or may not have been made");
    return response != NULL ? response : call->response;
}

const void *outcome_try_call(struct talk *talk, struct talk_call *call)
{
    const struct wire_api *api = wire_api(call->question.request->api_key);
    assert(call->arena == NULL);
    const char *absent = checks[api->key].absent;
    if (api->key == API_UNREGISTER_BROKER && has_registration(talk, call->question.body, true))
        absent = NULL;
    (void)talk_try_call(talk, call);
    if (call->state == TALK_RESPONDED && call->error != KAFKA_NONE &&
        call->progress.lost_responses > 0 && checks[api->key].check != NULL)
        return review_error(talk, api, call, absent);
    if (call->state != TALK_LOST || api_repeat[api->key] == API_REPEAT_READ) return call->response;
    for (;;) {
        const void *response = await_change(talk, api, call->question.body);
        if (response != NULL) return conclude(talk, api, absent, response);
        if (call->state != TALK_LOST || api_repeat[api->key] != API_REPEAT_AFTER_CHECK ||
            !talk_spend(talk, talk_backoff_ms(0), 0))
            break;
        /* An error may be the refusal of a second copy, so the check runs again. */
        if (talk_try_call(talk, call) != NULL && call->error == KAFKA_NONE) return call->response;
    }
    if (call->response != NULL)
        talk_report(
            talk, TALK_WARNING,
            "%s: a response was lost, and the request was sent again; the first one may have taken effect",
            api->name);
    else
        (void)snprintf(talk->problem, sizeof(talk->problem),
                       "%.800s; the change may or may not have been made", call->problem);
    return call->response;
}
