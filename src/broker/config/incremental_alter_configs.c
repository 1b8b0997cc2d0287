/* incremental_alter_configs.c - IncrementalAlterConfigs. BROKER_LOGGER resources are handled on
 * this node, all others by the controller; the response keeps the order of the request. */
#include "broker/config/loggers.h"
#include "broker/controller/controller.h"
#include "broker/shard/config_origin.h"
#include "core/names.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

#define RESOURCE_OF incremental_alter_configs_request_alter_configs_resource
#define ANSWER_OF   incremental_alter_configs_response_alter_configs_resource_response

static bool is_loggers(const struct RESOURCE_OF *resource)
{
    return resource->resource_type == IMAGE_RESOURCE_BROKER_LOGGER;
}

/* All answers in the request's order; `others` answers what is not of loggers, in the same order.
 * NULL: no memory. */
static struct incremental_alter_configs_response *alter_all(
    struct request *request,
    const struct incremental_alter_configs_response *others)
{
    const struct incremental_alter_configs_request *in = request->message;
    struct incremental_alter_configs_response *out = request_response(request);
    struct names names;
    uint32_t count = (uint32_t)MAX(in->resources.count, 0);
    int32_t other = 0;
    if (out == NULL ||
        !names_init(&names, &request->arena, count, io_random(request->shard->io, IO_RANDOM_HASH)))
        return NULL;
    out->responses.items = broker_array(request, count + 1, sizeof(*out->responses.items));
    if (out->responses.items == NULL) return NULL;
    for (uint32_t i = 0; i < count; i++)
        if (is_loggers(&in->resources.items[i]))
            (void)names_see(&names, in->resources.items[i].resource_name);
    for (uint32_t i = 0; i < count; i++) {
        const struct RESOURCE_OF *resource = &in->resources.items[i];
        struct ANSWER_OF *items = out->responses.items;
        if (is_loggers(resource)) {
            if (!loggers_alter(request, resource, names_seen(&names, resource->resource_name) == 1,
                               &items[out->responses.count++]))
                return NULL;
        } else if (others != NULL && other < others->responses.count) {
            /* A Kafka controller returns one result for a resource that is named twice. */
            items[out->responses.count++] = others->responses.items[other++];
        }
    }
    return out;
}

static void finish(struct request *request, void *others)
{
    struct incremental_alter_configs_response *out = alter_all(request, others);
    broker_answer(request, out, out != NULL);
}

void handle_incremental_alter_configs(struct shard *shard, struct request *request)
{
    const struct incremental_alter_configs_request *in = request->message;
    struct incremental_alter_configs_request *others;
    int32_t loggers = 0;
    config_origin_mark(request);
    for (int32_t i = 0; i < in->resources.count; i++)
        loggers += is_loggers(&in->resources.items[i]);
    if (loggers == 0) {
        handle_forwarded(shard, request);
        return;
    }
    if (loggers == in->resources.count) {
        finish(request, NULL);
        return;
    }
    others = broker_array(request, 1, sizeof(*others));
    struct RESOURCE_OF *items =
        broker_array(request, (size_t)(in->resources.count - loggers), sizeof(*items));
    if (others == NULL || items == NULL) {
        request_close(request, "out of memory while forwarding to the controller");
        return;
    }
    request->exclusive = true; /* The loggers are changed after the controller has responded. */
    *others = *in;
    others->resources.items = items;
    others->resources.count = 0;
    for (int32_t i = 0; i < in->resources.count; i++)
        if (!is_loggers(&in->resources.items[i]))
            items[others->resources.count++] = in->resources.items[i];
    controller_forward(request, others, finish);
}
