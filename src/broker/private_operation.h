/* private_operation.h - the private tagged fields that give a request another handler.
 *
 * The rows are generated from schema/tagged_fields.json; schema/README.md describes the columns. */
#pragma once

#include "broker/api.h"
#include "gen/api/private_handlers.h"
#include "wire/private.h"

struct private_operation {
    const struct wire_private *value; /* At the top level of the request. */
    int16_t api_key;
    uint16_t tags_at; /* Offset of the request's `tags`. */
    struct api_permission permissions[API_PERMISSIONS_MAX];
    uint8_t permission_count;
    bool or_cluster_action; /* That permission replaces the others. */
    api_handler *handle;
    struct spread_rule route;
};

/* Sorted by their `order`. */
extern const struct private_operation private_operations[PRIVATE_OPERATION_COUNT];

static inline bool private_operation_is_requested(const struct private_operation *operation,
                                                  const struct request *request)
{
    struct view tags;
    if (operation->api_key != request->api->key || request->listener->kind != WIRE_BROKER)
        return false;
    memcpy(&tags, (const uint8_t *)request->message + operation->tags_at, sizeof(tags));
    return wire_private_read(operation->value, tags, NULL);
}

/* The operation that handles the request. NULL: the API's own handler does. */
static inline const struct private_operation *private_operation_of(const struct request *request)
{
    if (!HAS_PRIVATE_OPERATIONS(request->api->key)) return NULL;
    for (size_t i = 0; i < PRIVATE_OPERATION_COUNT; i++)
        if (private_operation_is_requested(&private_operations[i], request))
            return &private_operations[i];
    return NULL;
}
