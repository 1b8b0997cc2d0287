/* versions.c - the features, the clock, the version and the cluster id check of an ApiVersions
 * response. */
#include "broker/clock/clock_check.h"
#include "broker/node/node_inside.h"
#include "core/join.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/tags/node_version.h"
#include "gen/tags/probe.h"
#include "net/connection/authentication.h"

static void versions_finalized(struct api_versions_response *out, struct view name, int16_t level)
{
    struct api_versions_response_finalized_feature_key *item =
        &out->finalized_features.items[out->finalized_features.count++];
    wire_struct_defaults(&wire_api_versions_response_finalized_feature_key_shape, item);
    item->name = name;
    item->max_version_level = item->min_version_level = level;
}

static void versions_features(struct node *node,
                              struct request *request,
                              struct api_versions_response *out)
{
    uint32_t count;
    const struct image_range *ranges = cluster_features(&count);
    uint32_t finalized = image_count(node->image, IMAGE_FEATURE);
    out->supported_features.items =
        broker_array(request, count, sizeof(*out->supported_features.items));
    out->finalized_features.items =
        broker_array(request, finalized + 2, sizeof(*out->finalized_features.items));
    if (out->supported_features.items == NULL || out->finalized_features.items == NULL) return;
    for (uint32_t i = 0; i < count; i++) {
        if (request->version < 4 && ranges[i].min == 0)
            continue; /* Older readers stumble over a zero. */
        struct api_versions_response_supported_feature_key *item =
            &out->supported_features.items[out->supported_features.count++];
        wire_struct_defaults(&wire_api_versions_response_supported_feature_key_shape, item);
        item->name = ranges[i].name;
        item->min_version = ranges[i].min;
        item->max_version = ranges[i].max;
    }
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_FEATURE, object)) != NULL;) {
        const struct image_feature *feature = (const struct image_feature *)object;
        versions_finalized(out, feature->name, feature->level);
    }
    int16_t kraft_version = node->kraft_version;
    if (kraft_version > 0) versions_finalized(out, VIEW("kraft.version"), kraft_version);
    out->finalized_features_epoch = node->image_offset - 1;
}

static void shorten_for_probe(const struct api_versions_request *in,
                              struct api_versions_response *out)
{
    if (!probe_present(in->tags)) return;
    out->api_keys.count = out->supported_features.count = out->finalized_features.count = 0;
}

void node_set_version(struct process *process, const char *version)
{
    private_of(process->peers[0])->version = version;
}

/* A scanner without a login does not learn which release has which flaws. */
static void add_version(struct request *request, struct api_versions_response *out)
{
    const struct api_versions_request *in = request->message;
    const struct authentication *auth = authentication_of(request);
    if (!node_version_request_present(in->tags) ||
        (auth != NULL && auth->state != AUTHENTICATION_READY))
        return;
    struct view version =
        view_of_string(private_of(node_of(request->shard)->process->peers[0])->version);
    if (version.null) return;
    struct view tags =
        JOIN(&request->arena, out->tags, node_version_encode(&request->arena, version));
    if (!request->arena.failed) out->tags = tags;
}

int16_t node_api_versions(struct shard *shard, struct request *request, void *response)
{
    const struct api_versions_request *in = request->message;
    struct node *node = node_of(shard);
    bool asks_broker = request->listener->kind == WIRE_BROKER; /* A controller does not look. */
    if (asks_broker && request->version >= 5 && (!in->cluster_id.null || in->node_id != -1)) {
        if (in->cluster_id.null || in->node_id == -1) return KAFKA_INVALID_REQUEST;
        if (!view_equal(in->cluster_id, node_cluster_id(node)) ||
            in->node_id != node->options.node_id)
            return KAFKA_REBOOTSTRAP_REQUIRED;
    }
    if (request->version < 3) return KAFKA_NONE;
    struct api_versions_response *out = response;
    versions_features(node, request, out);
    shorten_for_probe(in, out);
    out->tags = clock_check_response_tags(request, in->tags);
    add_version(request, out);
    return KAFKA_NONE;
}
