/* capabilities.c - see capabilities.h. */
#include "copy/cluster/capabilities.h"

#include <stdio.h>

#include "copy/selection.h"
#include "gen/describe_client_quotas_request.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "gen/fetch_request.h"
#include "gen/list_transactions_request.h"

#define FETCH_OF_KAFKA_2_0 8
#define FETCH_OF_DOHLE     18 /* Of its first release. */

bool capabilities_is_kafka(const struct brokers *brokers)
{
    return talk_offers(&brokers->talk, &wire_fetch_request) &&
           brokers->talk.apis[wire_fetch_request.api_key].max < FETCH_OF_DOHLE;
}

bool capabilities_lists_quotas(const struct brokers *brokers)
{
    return talk_offers(&brokers->talk, &wire_describe_client_quotas_request);
}

bool capabilities_lists_users(const struct brokers *brokers)
{
    return talk_offers(&brokers->talk, &wire_describe_user_scram_credentials_request);
}

bool capabilities_lists_transactions(const struct brokers *brokers)
{
    return talk_offers(&brokers->talk, &wire_list_transactions_request);
}

int capabilities_check_source(struct brokers *source)
{
    const struct talk *talk = &source->talk;
    if (!talk_offers(talk, &wire_fetch_request) ||
        talk->apis[wire_fetch_request.api_key].max >= FETCH_OF_KAFKA_2_0)
        return JOB_OK;
    (void)copy_fail(
        source->job,
        "%s runs a release before Kafka 2.0, which lacks request versions that a copy needs",
        talk->config.bootstrap);
    copy_hint(source->job, "upgrade its brokers to Kafka 2.0 or later, and repeat the command");
    return JOB_FAILED;
}

static bool lacks_topic_ids(const struct brokers *source)
{
    if (source->talk.metadata == NULL) return false;
    backup_foreach (topic, source->talk.metadata->topics)
        if (uuid_is_zero(topic->topic_id) && selection_has_topic(source->job, topic->name))
            return true;
    return false;
}

void capabilities_print_not_visible(const struct brokers *source, enum copy_message kind)
{
    struct copy_job *job = source->job;
    const struct {
        bool is_hidden;
        const char *name;
    } parts[] = {
        {!capabilities_lists_quotas(source) && !selection_skips(job, "quotas"), "quotas"},
        {!capabilities_lists_users(source) && !selection_skips(job, "users"), "SCRAM users"},
        {lacks_topic_ids(source), "topic ids"},
        {!capabilities_lists_transactions(source), "transactions"},
    };
    char text[200] = "not visible in the source's release of Kafka:";
    const char *separator = "";
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (!parts[i].is_hidden) continue;
        size_t size = strlen(text);
        (void)snprintf(text + size, sizeof(text) - size, "%s %s", separator, parts[i].name);
        separator = ",";
    }
    if (separator[0] != '\0') job->report(job, kind, text);
}
