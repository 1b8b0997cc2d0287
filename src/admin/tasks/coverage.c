/* coverage.c - see coverage.h. */
#include "admin/tasks/coverage.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/acl/acl.h"
#include "gen/describe_acls_request.h"
#include "gen/describe_acls_response.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/describe_log_dirs_response.h"
#include "gen/metadata_request.h"

#define UNLISTED_MAX 64 /* Topics in one request. The authorizer logs each denial. */

void coverage_add_gap(struct coverage *coverage, const char *format, ...)
{
    char text[COVERAGE_TEXT_BYTES] = "";
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    for (int i = 0; i < MIN(coverage->count, COVERAGE_GAPS_MAX); i++)
        if (strcmp(coverage->gaps[i], text) == 0) return;
    if (++coverage->count > COVERAGE_GAPS_MAX)
        (void)snprintf(text, sizeof(text), "further parts of the cluster, too many to list");
    memcpy(coverage->gaps[MIN(coverage->count, COVERAGE_GAPS_MAX) - 1], text, sizeof(text));
}

void coverage_add_down_broker(struct coverage *coverage, int32_t id)
{
    coverage_add_gap(coverage, "the disks and replicas of broker %d, which is not available", id);
}

void coverage_add_other_server(struct coverage *coverage, int32_t id)
{
    coverage_add_gap(
        coverage, "damaged records and tiered storage on broker %d, which runs Apache Kafka", id);
}

/* ---- permissions ----------------------------------------------------------------------------- */

bool coverage_may_be_restricted(struct talk *talk)
{
    struct describe_acls_request request = {
        .resource_type_filter = ACL_ANY,
        .resource_name_filter = VIEW("dohle-access-check"),
        .pattern_type_filter = ACL_LITERAL,
        .principal_filter = VIEW_NULL,
        .host_filter = VIEW_NULL,
        .operation = ACL_ANY,
        .permission_type = ACL_ANY,
    };
    if (!talk_offers(talk, &wire_describe_acls_request)) return true;
    const struct describe_acls_response *response = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_acls_request, &request, 3, NULL});
    return response == NULL || response->error_code != KAFKA_SECURITY_DISABLED;
}

/* A topic that the metadata lacks may also be new or deleted. Only a request by name tells. */
static bool has_denied_topic(struct talk *talk, const struct describe_log_dirs_response *listing)
{
    struct metadata_request_metadata_request_topic topics[UNLISTED_MAX] = {0};
    struct metadata_request request = {.topics.items = topics};
    for (int32_t d = 0; d < listing->results.count; d++)
        for (int32_t t = 0; t < listing->results.items[d].topics.count; t++) {
            struct view name = listing->results.items[d].topics.items[t].name;
            if (name.size > 0 && request.topics.count < UNLISTED_MAX &&
                talk_find_topic(talk, name) == NULL)
                topics[request.topics.count++].name = name;
        }
    if (request.topics.count == 0) return false;
    const struct metadata_response *response = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_metadata_request, &request, 9, NULL});
    for (int32_t i = 0; response != NULL && i < response->topics.count; i++)
        if (response->topics.items[i].error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) return true;
    return response == NULL;
}

void coverage_examine_listing(struct coverage *coverage,
                              struct talk *talk,
                              const struct describe_log_dirs_response *listing)
{
    if (coverage->has_hidden_topics || !has_denied_topic(talk, listing)) return;
    coverage->has_hidden_topics = true;
    coverage_add_gap(coverage, "the topics that this user may not describe");
}

void coverage_find_hidden_topics(struct coverage *coverage, struct talk *talk, int32_t broker)
{
    if (coverage->has_hidden_topics) return;
    struct describe_log_dirs_request request = {.topics.count = -1};
    struct talk_question question = {&wire_describe_log_dirs_request, &request, 4, NULL};
    const void *listing = talk_try(talk, TALK_BROKER(broker), &question);
    if (listing != NULL)
        coverage_examine_listing(coverage, talk, listing);
    else
        coverage_add_gap(coverage, "any topics on broker %d that this user may not describe",
                         broker);
}

bool coverage_lacks_cluster_action(struct talk *talk)
{
    struct describe_cluster_request *request = talk_new(talk, &wire_describe_cluster_request);
    if (request == NULL) return false;
    request->include_cluster_authorized_operations = true;
    const struct describe_cluster_response *response = talk_try(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_cluster_request, request, 1, NULL});
    return response != NULL && response->error_code == KAFKA_NONE &&
           ((uint32_t)response->cluster_authorized_operations & 1U << ACL_CLUSTER_ACTION) == 0;
}

/* ---- output ---------------------------------------------------------------------------------- */

void coverage_put_text(const struct coverage *coverage, struct out *out)
{
    for (int i = 0; i < MIN(coverage->count, COVERAGE_GAPS_MAX); i++)
        out_format(out, "note: not checked: %s\n", coverage->gaps[i]);
}

void coverage_put_json(const struct coverage *coverage, struct json_writer *writer)
{
    if (coverage->count == 0) return;
    JSON_PUT(writer, JSON_ARRAY("notChecked"));
    for (int i = 0; i < MIN(coverage->count, COVERAGE_GAPS_MAX); i++)
        JSON_PUT(writer, JSON_TEXT(NULL, coverage->gaps[i]));
    JSON_PUT(writer, JSON_END);
}
