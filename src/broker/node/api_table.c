/* api_table.c - compiles the table that tools/apic generates from schema/apis.json. */
#include "broker/api_error.h"
#include "broker/controller/controller.h"
#include "broker/group/group_coordinator.h"
#include "broker/node/node_inside.h"
#include "broker/private_operation.h"
#include "broker/security/api_checks.h"
#include "broker/security/auth.h"
#include "broker/shard/spread.h"

/* The type of the elements of an array field. */
#define ITEM(type, array) __typeof__(*((type *)NULL)->array.items)

#define ITEM_ERRORS(type, array)                                                                   \
    .errors = {offsetof(type, array), sizeof(ITEM(type, array)),                                   \
               offsetof(ITEM(type, array), error_code),                                            \
               offsetof(ITEM(type, array), error_message)}

/* Adapts a step of core/controller, so that the compiler checks its message types. */
#define CLUSTER_STEP(name, function)                                                               \
    static enum step_result step_##name(struct controller *c, struct step *step, const void *in,   \
                                        void *out)                                                 \
    {                                                                                              \
        return function(controller_machine(c), step, (const struct name##_request *)in,            \
                        (struct name##_response *)out);                                            \
    }

/* The offset of a field that must be a string. */
#define STRING_AT(type, field) _Generic(((type *)NULL)->field, struct view: offsetof(type, field))

static bool handle_private(struct shard *shard, struct request *request);

/* Runs the row's feature gate and permission checks before its handler. */
#define CHECKED_HANDLER(name, key, handler, gated)                                                 \
    static void checked_##name(struct shard *shard, struct request *request)                       \
    {                                                                                              \
        if (((gated) || auth_enabled(node_of(shard))) && !api_checks_pass(request)) return;        \
        if (!HAS_PRIVATE_OPERATIONS(key) || !handle_private(shard, request))                       \
            handler(shard, request);                                                               \
    }

#include "gen/api/table.h"

static bool is_requested(const struct private_operation *operation, const struct request *request)
{
    struct view tags;
    if (operation->api_key != request->api->key || request->listener->kind != WIRE_BROKER)
        return false;
    memcpy(&tags, (const uint8_t *)request->message + operation->tags_at, sizeof(tags));
    return wire_private_read(operation->value, tags, NULL);
}

static int16_t authorize(const struct private_operation *operation, const struct request *request)
{
    if (operation->or_cluster_action &&
        auth_probe(request, AUTH_CLUSTER_ACTION, AUTH_CLUSTER, AUTH_CLUSTER_NAME))
        return KAFKA_NONE;
    return api_checks_permissions(operation->permissions, operation->permission_count, request,
                                  request->message);
}

/* The first of the request's private operations runs, if the principal has the permissions of all.
 * False: the request has none, and has not ended. */
static bool handle_private(struct shard *shard, struct request *request)
{
    const struct private_operation *first = NULL;
    int16_t error = KAFKA_NONE;
    for (size_t i = 0; i < PRIVATE_OPERATION_COUNT && error == KAFKA_NONE; i++) {
        if (!is_requested(&private_operations[i], request)) continue;
        if (first == NULL) first = &private_operations[i];
        error = authorize(&private_operations[i], request);
    }
    if (first == NULL) return false;
    if (first->audit != NULL && request->subrequest == NULL) first->audit(request, error);
    if (error != KAFKA_NONE)
        api_error_reply(request, error);
    else if (request->subrequest == NULL && shard->count > 1)
        spread_all(request, &first->route);
    else
        first->handle(shard, request);
    return true;
}
