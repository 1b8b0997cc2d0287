/* api_table.c - compiles the table that tools/apic generates from schema/apis.json. */
#include "broker/controller/controller.h"
#include "broker/group/group_coordinator.h"
#include "broker/node/node_inside.h"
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

/* Runs the row's feature gate and permission checks before its handler. */
#define CHECKED_HANDLER(name, handler, gated)                                                      \
    static void checked_##name(struct shard *shard, struct request *request)                       \
    {                                                                                              \
        if ((!(gated) && !auth_enabled(node_of(shard))) || api_checks_pass(request))               \
            handler(shard, request);                                                               \
    }

#include "gen/api/table.h"
