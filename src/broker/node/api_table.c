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
#define STRING_AT(type, field) _Generic(((type *)NULL)->field, struct view : offsetof(type, field))

/* False: the request has no private operation, and has not ended. */
static bool handle_private(struct shard *shard, struct request *request)
{
    const struct private_operation *operation = private_operation_of(request);
    if (operation == NULL) return false;
    int16_t error = api_checks_authorize_private(request);
    if (error == KAFKA_NONE)
        operation->handle(shard, request);
    else
        api_error_reply(request, error);
    return true;
}

/* Runs the row's feature gate and permission checks before its handler. */
#define CHECKED_HANDLER(name, key, handler, gated)                                                 \
    static void checked_##name(struct shard *shard, struct request *request)                       \
    {                                                                                              \
        if (((gated) || auth_enabled(node_of(shard))) && !api_checks_pass(request)) return;        \
        if (!HAS_PRIVATE_OPERATIONS(key) || !handle_private(shard, request))                       \
            handler(shard, request);                                                               \
    }

#include "gen/api/table.h"
