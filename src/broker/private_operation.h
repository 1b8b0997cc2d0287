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
    /* Logs a client's request before it runs, or its denial. NULL: it changes nothing. */
    void (*audit)(const struct request *request, int16_t error);
    struct spread_rule route;
};
