/* fault_error.c - see fault_error.h. */
#include "broker/fault/fault_error.h"

#include "broker/api_error.h"
#include "broker/broker.h"
#include "broker/produce/first_batch.h"
#include "gen/fetch_request.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "gen/share_acknowledge_response.h"
#include "gen/share_fetch_response.h"

static struct fault_message message_of(const struct request *request,
                                       const struct wire_message *type,
                                       const void *value)
{
    return (struct fault_message){type, request->version, value, node_of(request->shard)->image};
}

static bool asks_for_all_topics(const struct request *request)
{
    if (request->api->key != API_METADATA) return false;
    const struct metadata_request *in = request->message;
    return in->topics.count < 0 || (in->topics.count == 0 && request->version == 0);
}

bool fault_error_has_no_place(const struct request *request, struct view names)
{
    if (!fault_has_only_topic_errors(request->api->key) || asks_for_all_topics(request))
        return false;
    for (struct fault_name next; fault_name_next(&names, &next);)
        if (next.kind == FAULT_TOPIC) return false;
    return true;
}

/* ---- the response for what fails ------------------------------------------------------------- */

/* A leader's default is 0 in these two responses, and a client would take that for a node. */
static void complete_share_fetch(struct share_fetch_response *response)
{
    for (int32_t t = 0; t < response->responses.count; t++) {
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            struct share_fetch_response_partition_data *out =
                &response->responses.items[t].partitions.items[p];
            out->acknowledge_error_code = out->error_code;
            out->current_leader.leader_id = out->current_leader.leader_epoch = -1;
        }
    }
}

static void complete_share_acknowledge(struct share_acknowledge_response *response)
{
    for (int32_t t = 0; t < response->responses.count; t++) {
        for (int32_t p = 0; p < response->responses.items[t].partitions.count; p++) {
            struct share_acknowledge_response_partition_data *out =
                &response->responses.items[t].partitions.items[p];
            out->current_leader.leader_id = out->current_leader.leader_epoch = -1;
        }
    }
}

/* The response that fails `message`. NULL: no memory. */
static void *error_response(struct request *request, const void *message, int16_t code, bool items)
{
    struct api api = node_of(request->shard)->process->apis[request->api->key];
    api.net.api_key = request->api->key; /* ApiVersions has no row. */
    struct api_error error = {&api, request->version, code, &request->arena, items};
    void *response = request_response(request);
    if (response == NULL || !api_error_build(&error, message, response)) return NULL;
    if (request->api->key == API_SHARE_FETCH) complete_share_fetch(response);
    if (request->api->key == API_SHARE_ACKNOWLEDGE) complete_share_acknowledge(response);
    return response;
}

bool fault_error_prepare(struct fault_error *error,
                         struct request *request,
                         const void *named,
                         const struct fault_rule *rule)
{
    struct fault_message failing = message_of(request, request->api->request, named);
    struct fault_target target = {
        .match = &rule->match,
        .by_id = (rule->match.group.given || rule->match.transactional_id.given) &&
                 fault_message_lists_ids(&failing),
        .by_topic = fault_rule_is_per_topic(rule) &&
                    fault_message_has_topic_errors(request->api->response, request->version),
    };
    *error = (struct fault_error){.target = target, .rule = rule};
    if (target.by_topic && asks_for_all_topics(request)) {
        error->scope = FAULT_ERROR_ALL_TOPICS;
        return true;
    }
    /* A request for all offsets of a group names no topic that could have the error. */
    if (target.by_topic)
        error->target.by_topic =
            fault_message_select(&failing, &target, true, &request->arena).count > 0;
    if (error->target.by_topic || target.by_id) {
        error->scope = FAULT_ERROR_PARTS;
        failing.value = fault_message_select(&failing, &error->target, true, &request->arena).value;
    }
    if (failing.value == NULL) return false;
    if (request->api->key == API_PRODUCE && !rule->action.apply)
        first_batch_refused_all(node_of(request->shard), failing.value, rule->action.error);
    error->response =
        error_response(request, failing.value, rule->action.error, error->target.by_topic);
    return error->response != NULL;
}

/* ---- the rest -------------------------------------------------------------------------------- */

bool fault_error_split(const struct fault_error *error, struct request *request)
{
    int16_t key = request->api->key;
    if (error->scope == FAULT_ERROR_REQUEST) return false;
    /* For ShareFetch, see partition_filter.h. */
    if (error->scope == FAULT_ERROR_ALL_TOPICS || key == API_SHARE_FETCH) return true;
    struct fault_message message = message_of(request, request->api->request, request->message);
    struct fault_selection rest =
        fault_message_select(&message, &error->target, false, &request->arena);
    if (rest.value == NULL) return false;
    request->message = rest.value;
    if (key == API_FETCH) /* An error ends the wait. */
        ((struct fetch_request *)rest.value)->max_wait_ms = 0;
    /* The one lists the brokers too, and the other advances its share session. */
    return rest.count > 0 || key == API_METADATA || key == API_SHARE_ACKNOWLEDGE;
}

static void *fail_all_topics(struct request *request,
                             const struct metadata_response *in,
                             int16_t code)
{
    struct metadata_response *out = broker_array(request, 1, sizeof(*out));
    if (out == NULL) return NULL;
    *out = *in;
    if (in->topics.count <= 0) {
        out->error_code = code;
        return out;
    }
    out->topics.items = broker_array(request, (size_t)in->topics.count, sizeof(*in->topics.items));
    if (out->topics.items == NULL) return NULL;
    for (int32_t i = 0; i < in->topics.count; i++) {
        out->topics.items[i] = in->topics.items[i];
        out->topics.items[i].error_code = code;
        out->topics.items[i].partitions.count = 0;
    }
    return out;
}

void *fault_error_merge(const struct fault_error *error, struct request *request, void *response)
{
    if (error->scope == FAULT_ERROR_ALL_TOPICS)
        return fail_all_topics(request, response, error->rule->action.error);
    if (error->scope == FAULT_ERROR_REQUEST || response == error->response) return error->response;
    struct fault_message rest = message_of(request, request->api->response, response);
    int16_t key = request->api->key;
    /* Version 0 of Metadata takes a request without topics for one about all. */
    if (error->rule->action.apply || key == API_SHARE_FETCH || key == API_METADATA)
        rest.value = fault_message_select(&rest, &error->target, false, &request->arena).value;
    if (rest.value == NULL) return NULL;
    return fault_message_merge(&rest, error->response, &error->target, &request->arena);
}
