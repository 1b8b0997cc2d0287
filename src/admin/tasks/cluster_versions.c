/* cluster_versions.c - see cluster_versions.h. */
#include "admin/tasks/cluster_versions.h"

#include "core/join.h"
#include "core/metadata/feature.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/tags/node_version.h"
#include "gen/tags/wall_clock.h"

#define WAIT_MS 1500

static struct cluster_version version_of(const struct api_versions_response *response)
{
    struct cluster_version out = {.version = VIEW_NULL};
    if (response == NULL || response->error_code != KAFKA_NONE) return out;
    bool is_dohle =
        node_version_read(response->tags, &out.version) || wall_clock_present(response->tags);
    out.software = is_dohle ? SOFTWARE_DOHLE : SOFTWARE_KAFKA;
    for (int32_t i = 0; i < response->supported_features.count; i++)
        if (view_is(response->supported_features.items[i].name, "metadata.version"))
            out.metadata_version =
                feature_metadata_name(response->supported_features.items[i].max_version);
    return out;
}

bool cluster_versions_load(struct talk *talk, struct cluster_versions *out)
{
    out->cluster = cluster_state_brokers(talk);
    if (out->cluster == NULL) return false;
    size_t count = (size_t)MAX(out->cluster->brokers.count, 0);
    struct talk_call *calls = talk_get(talk, count * sizeof(*calls));
    out->items = talk_get(talk, count * sizeof(*out->items));
    struct api_versions_request request;
    wire_defaults(&wire_api_versions_request, &request);
    request.client_software_name = VIEW("dohle");
    request.client_software_version = VIEW("1");
    request.tags = JOIN(&talk->arena, WALL_CLOCK_REQUEST, NODE_VERSION_REQUEST);
    if (calls == NULL || out->items == NULL || request.tags.null) return false;
    for (size_t i = 0; i < count; i++) {
        const struct describe_cluster_response_describe_cluster_broker *broker =
            &out->cluster->brokers.items[i];
        if (broker->is_fenced) continue;
        talk_learn_broker(talk, broker->broker_id, broker->host, broker->port);
        calls[i] = (struct talk_call){
            .to = TALK_BROKER(broker->broker_id),
            .question = {&wire_api_versions_request, &request, 4, NULL},
            .timeout_ms = MIN(WAIT_MS, talk->timeout_ms),
            .fail_fast = true
        };
        talk_start(talk, &calls[i]);
    }
    for (size_t i = 0; i < count; i++)
        out->items[i] =
            version_of(calls[i].state == TALK_UNUSED ? NULL : talk_finish(talk, &calls[i]));
    return true;
}

void cluster_versions_put_json(struct json_writer *w, const struct cluster_versions *versions)
{
    static const char *const names[] = {[SOFTWARE_DOHLE] = "dohle", [SOFTWARE_KAFKA] = "kafka"};
    const struct describe_cluster_response *cluster = versions->cluster;
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_STRING("cluster", cluster->cluster_id),
             JSON_ARRAY("brokers"));
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        const struct describe_cluster_response_describe_cluster_broker *broker =
            &cluster->brokers.items[i];
        const struct cluster_version *runs = &versions->items[i];
        JSON_ELEMENT(w, JSON_INT("id", broker->broker_id), JSON_STRING("host", broker->host),
                     JSON_INT("port", broker->port), JSON_BOOL("fenced", broker->is_fenced),
                     JSON_NULLABLE("rack", broker->rack),
                     JSON_TEXT("software", names[runs->software]),
                     JSON_NULLABLE("version", runs->version),
                     JSON_TEXT("maxMetadataVersion", runs->metadata_version));
    }
    JSON_PUT(w, JSON_END, JSON_END);
}
