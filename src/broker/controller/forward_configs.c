/* forward_configs.c - see forward_configs.h.
 *
 * The two APIs differ only in their config entries, which are not read here. Both are therefore
 * copied through the structs of AlterConfigs. */
#include "broker/controller/forward_configs.h"

#include <stddef.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/controller/channel.h"
#include "broker/security/auth.h"
#include "core/controller/cluster_precheck.h"
#include "gen/alter_configs_request.h"
#include "gen/alter_configs_response.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"

#define SAME_LAYOUT(type, last)                                                                    \
    _Static_assert(sizeof(struct type) == sizeof(struct incremental_##type) &&                     \
                       offsetof(struct type, last) == offsetof(struct incremental_##type, last),   \
                   #type)
SAME_LAYOUT(alter_configs_request, validate_only);
SAME_LAYOUT(alter_configs_request_alter_configs_resource, configs);
SAME_LAYOUT(alter_configs_response, responses);
SAME_LAYOUT(alter_configs_response_alter_configs_resource_response, resource_name);

typedef struct alter_configs_request_alter_configs_resource config_resource;
typedef struct alter_configs_response_alter_configs_resource_response config_result;

struct entry {
    config_result result;
    size_t position; /* In the request. */
};

struct forward_configs {
    struct entry *entries; /* Sorted by resource. */
    size_t count;
};

static int compare_entries(const void *left, const void *right)
{
    const config_result *a = &((const struct entry *)left)->result;
    const config_result *b = &((const struct entry *)right)->result;
    if (a->resource_type != b->resource_type) return a->resource_type - b->resource_type;
    return view_compare(a->resource_name, b->resource_name);
}

static bool is_duplicate(const struct forward_configs *split, size_t i)
{
    const struct entry *entry = &split->entries[i];
    return (i > 0 && compare_entries(entry - 1, entry) == 0) ||
           (i + 1 < split->count && compare_entries(entry, entry + 1) == 0);
}

static struct cluster_verdict validate(struct controller_call *call,
                                       const config_result *named,
                                       const void *resource)
{
    struct node *node = node_of(call->client->shard);
    struct step step;
    if (named->resource_type != IMAGE_RESOURCE_BROKER)
        return (struct cluster_verdict){KAFKA_NONE, VIEW_NULL};
    if (!auth_allows(call->client, AUTH_ALTER_CONFIGS, AUTH_CLUSTER, AUTH_CLUSTER_NAME))
        return (struct cluster_verdict){KAFKA_CLUSTER_AUTHORIZATION_FAILED, VIEW_NULL};
    step_begin(&step, call->arena, io_now_ms(node->io), io_wall_ms(node->io));
    step.random[0] = io_random(node->io, IO_RANDOM_HASH) | 1;
    step.caller.forwarded = true;
    step.caller.judge = channel_validators(node)->one;
    step.caller.judge_all = channel_validators(node)->all;
    step.caller.judge_context = call;
    return cluster_precheck_broker_configs(node->image, &step, named->resource_name,
                                           call->api_key == API_INCREMENTAL_ALTER_CONFIGS,
                                           resource);
}

bool forward_configs_name_a_broker(const void *request)
{
    struct alter_configs_request in;
    memcpy(&in, request, sizeof(in));
    for (int32_t i = 0; i < in.resources.count; i++) {
        config_resource named;
        memcpy(&named, &in.resources.items[i], sizeof(named));
        if (named.resource_type == IMAGE_RESOURCE_BROKER) return true;
    }
    return false;
}

struct forward_configs *forward_configs_split(struct controller_call *call)
{
    struct alter_configs_request in;
    memcpy(&in, call->in, sizeof(in));
    const config_resource *given = in.resources.items;
    size_t count = (size_t)MAX(in.resources.count, 0);
    struct forward_configs *split = arena_get(call->arena, sizeof(*split));
    struct entry *entries = arena_get(call->arena, (count + 1) * sizeof(*entries));
    void *remaining = arena_get(call->arena, sizeof(in));
    in.resources.items = arena_get(call->arena, (count + 1) * sizeof(*given));
    in.resources.count = 0;
    if (call->arena->failed) return NULL;
    *split = (struct forward_configs){entries, count};
    for (size_t i = 0; i < count; i++) {
        config_resource resource;
        memcpy(&resource, &given[i], sizeof(resource));
        entries[i].position = i;
        entries[i].result.resource_type = resource.resource_type;
        entries[i].result.resource_name = resource.resource_name;
    }
    qsort(entries, count, sizeof(*entries), compare_entries);
    for (size_t i = 0; i < count; i++) {
        const void *resource = &given[entries[i].position];
        struct cluster_verdict verdict = {KAFKA_INVALID_REQUEST,
                                          VIEW("duplicate resource in the request")};
        if (!is_duplicate(split, i)) verdict = validate(call, &entries[i].result, resource);
        if (verdict.error == KAFKA_NONE) {
            memcpy(&in.resources.items[in.resources.count++], resource, sizeof(*given));
            verdict.error = KAFKA_UNKNOWN_SERVER_ERROR;
            verdict.message = VIEW("the controller's response lacks this resource");
        }
        entries[i].result.error_code = verdict.error;
        entries[i].result.error_message = verdict.message;
    }
    call->in = memcpy(remaining, &in, sizeof(in));
    return split;
}

bool forward_configs_merge(struct forward_configs *split, struct controller_call *call)
{
    struct alter_configs_response out;
    config_result *results = arena_get(call->arena, (split->count + 1) * sizeof(*results));
    if (results == NULL) return false;
    memcpy(&out, call->out, sizeof(out));
    for (int32_t i = 0; i < out.responses.count; i++) {
        struct entry key = {0};
        memcpy(&key.result, &out.responses.items[i], sizeof(key.result));
        struct entry *entry =
            bsearch(&key, split->entries, split->count, sizeof(key), compare_entries);
        if (entry != NULL) entry->result = key.result;
    }
    for (size_t i = 0; i < split->count; i++)
        memcpy(&results[split->entries[i].position], &split->entries[i].result, sizeof(*results));
    out.responses.items = results;
    out.responses.count = (int32_t)split->count;
    memcpy(call->out, &out, sizeof(out));
    return true;
}
