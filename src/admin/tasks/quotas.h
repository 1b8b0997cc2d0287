/* quotas.h - client quotas. Results are in the client's arena; false: an error was reported. */
#pragma once

#include "admin/talk.h"
#include "gen/alter_client_quotas_request.h"
#include "gen/describe_client_quotas_response.h"

#define QUOTAS_TYPES_MAX 3 /* user, client-id, ip */

typedef struct describe_client_quotas_response_entry_data quotas_entry;
typedef struct alter_client_quotas_request_op_data quotas_change;

/* A null `entity_name` is the default of its type. */
struct quotas_entity {
    struct alter_client_quotas_request_entity_data parts[QUOTAS_TYPES_MAX];
    int32_t count;
};

struct quotas {
    quotas_entry *items; /* Sorted; in an entity the user comes first, and values are by name. */
    size_t count;
};

/* False: the text is not a finite number. Nothing is reported. */
MUST_USE bool quotas_parse_value(const char *text, double *out);

/* The quotas of the entities that have all parts of `filter` and, if `exact`, no others. */
MUST_USE bool quotas_describe(struct talk *talk,
                              const struct quotas_entity *filter,
                              bool exact,
                              struct quotas *out);

MUST_USE bool quotas_alter(struct talk *talk,
                           struct quotas_entity entity,
                           quotas_change *changes,
                           int32_t count);
