/* quotas.c - see quotas.h. */
#include "admin/tasks/quotas.h"

#include <math.h>
#include <stdlib.h>

#include "gen/alter_client_quotas_response.h"
#include "gen/describe_client_quotas_request.h"

enum { MATCH_NAME = 0, MATCH_DEFAULT = 1 };

typedef struct describe_client_quotas_response_entity_data entity_part;
typedef struct describe_client_quotas_response_value_data quota_value;

/* Descending by type, which puts "user" before "client-id". */
static int compare_parts(const void *a, const void *b)
{
    const entity_part *one = a, *two = b;
    int order = view_compare(two->entity_type, one->entity_type);
    if (order == 0) order = (int)two->entity_name.null - (int)one->entity_name.null;
    return order != 0 ? order : view_compare(one->entity_name, two->entity_name);
}

static int compare_values(const void *a, const void *b)
{
    return view_compare(((const quota_value *)a)->key, ((const quota_value *)b)->key);
}

static int compare_entries(const void *a, const void *b)
{
    const quotas_entry *one = a, *two = b;
    for (int32_t i = 0; i < MIN(one->entity.count, two->entity.count); i++) {
        int order = compare_parts(&one->entity.items[i], &two->entity.items[i]);
        if (order != 0) return order;
    }
    return one->entity.count - two->entity.count;
}

bool quotas_parse_value(const char *text, double *out)
{
    char *end = NULL;
    *out = strtod(text, &end);
    return end != text && *end == '\0' && isfinite(*out);
}

bool quotas_describe(struct talk *talk,
                     const struct quotas_entity *filter,
                     bool exact,
                     struct quotas *out)
{
    struct describe_client_quotas_request_component_data components[QUOTAS_TYPES_MAX] = {0};
    struct describe_client_quotas_request request = {
        .components.items = components, .components.count = filter->count, .strict = exact};
    for (int32_t i = 0; i < filter->count; i++) {
        components[i].entity_type = filter->parts[i].entity_type;
        components[i].match = filter->parts[i].entity_name;
        components[i].match_type = components[i].match.null ? MATCH_DEFAULT : MATCH_NAME;
    }
    const struct describe_client_quotas_response *response =
        talk_ask(talk, TALK_ANY,
                 &(struct talk_question){&wire_describe_client_quotas_request, &request, 1, NULL});
    if (response == NULL) return false;
    if (response->error_code != KAFKA_NONE) {
        (void)talk_fail_with(talk, "could not list quotas", response->error_code,
                             response->error_message);
        return false;
    }
    *out = (struct quotas){response->entries.items, (size_t)MAX(response->entries.count, 0)};
    for (size_t i = 0; i < out->count; i++) {
        quotas_entry *entry = &out->items[i];
        if (entry->entity.count > 1)
            qsort(entry->entity.items, (size_t)entry->entity.count, sizeof(entity_part),
                  compare_parts);
        if (entry->values.count > 1)
            qsort(entry->values.items, (size_t)entry->values.count, sizeof(quota_value),
                  compare_values);
    }
    if (out->count > 1) qsort(out->items, out->count, sizeof(*out->items), compare_entries);
    return true;
}

bool quotas_alter(struct talk *talk,
                  struct quotas_entity entity,
                  quotas_change *changes,
                  int32_t count)
{
    struct alter_client_quotas_request_entry_data entry = {.entity.items = entity.parts,
                                                           .entity.count = entity.count,
                                                           .ops.items = changes,
                                                           .ops.count = count};
    struct alter_client_quotas_request request = {.entries.items = &entry, .entries.count = 1};
    const struct alter_client_quotas_response *response =
        talk_ask(talk, TALK_ANY,
                 &(struct talk_question){&wire_alter_client_quotas_request, &request, 1, NULL});
    int16_t error = KAFKA_UNKNOWN_SERVER_ERROR;
    struct view message = VIEW_NULL;
    if (response == NULL) return false;
    if (response->entries.count == 1) {
        error = response->entries.items->error_code;
        message = response->entries.items->error_message;
    }
    if (error != KAFKA_NONE)
        (void)talk_fail_with(talk, "could not change the quotas", error, message);
    return error == KAFKA_NONE;
}
