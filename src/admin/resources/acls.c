/* acls.c - see acls.h. */
#include "admin/resources/acls.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/acl/acl.h"
#include "core/acl/acl_groups.h"
#include "gen/create_acls_request.h"
#include "gen/delete_acls_request.h"
#include "security/acl_network.h"
#include "text/view_text.h"

#define API_VERSION 3

const struct describe_acls_response *acls_describe(struct talk *talk,
                                                   const struct describe_acls_request *filter)
{
    struct describe_acls_request all = {
        ACL_ANY, VIEW_NULL, ACL_ANY, VIEW_NULL, VIEW_NULL, ACL_ANY, .permission_type = ACL_ANY};
    return talk_ask(talk, TALK_ANY,
                    &(struct talk_question){&wire_describe_acls_request,
                                            filter != NULL ? filter : &all, API_VERSION, NULL});
}

const struct create_acls_response *acls_create(struct talk *talk, const struct acls *acls)
{
    struct create_acls_request request = {.creations.count = acls->count};
    request.creations.items =
        talk_get(talk, (size_t)acls->count * sizeof(*request.creations.items));
    if (request.creations.items == NULL) return NULL;
    for (int32_t i = 0; i < acls->count; i++) {
        const struct access_control_entry_record *acl = &acls->items[i];
        request.creations.items[i] = (struct create_acls_request_acl_creation){
            .resource_type = acl->resource_type,
            .resource_name = acl->resource_name,
            .resource_pattern_type = acl->pattern_type,
            .principal = acl->principal,
            .host = acl->host,
            .operation = acl->operation,
            .permission_type = acl->permission_type,
        };
    }
    const struct create_acls_response *response =
        talk_ask(talk, TALK_ANY,
                 &(struct talk_question){&wire_create_acls_request, &request, API_VERSION, NULL});
    if (response == NULL) return NULL;
    if (response->results.count == acls->count) return response;
    talk_report(talk, TALK_ERROR, "the CreateAcls response is incomplete");
    return NULL;
}

const struct delete_acls_response *acls_delete(struct talk *talk, const struct acls *acls)
{
    struct delete_acls_request request = {.filters.count = acls->count};
    request.filters.items = talk_get(talk, (size_t)acls->count * sizeof(*request.filters.items));
    if (request.filters.items == NULL) return NULL;
    for (int32_t i = 0; i < acls->count; i++)
        request.filters.items[i] = (struct delete_acls_request_delete_acls_filter){
            .resource_type_filter = acls->items[i].resource_type,
            .resource_name_filter = acls->items[i].resource_name,
            .pattern_type_filter = acls->items[i].pattern_type,
            .principal_filter = acls->items[i].principal,
            .host_filter = acls->items[i].host,
            .operation = acls->items[i].operation,
            .permission_type = acls->items[i].permission_type,
        };
    const struct delete_acls_response *response =
        talk_ask(talk, TALK_ANY,
                 &(struct talk_question){&wire_delete_acls_request, &request, API_VERSION, NULL});
    if (response == NULL) return NULL;
    if (response->filter_results.count == acls->count) return response;
    talk_report(talk, TALK_ERROR, "the DeleteAcls response is incomplete");
    return NULL;
}

bool acls_flatten(struct talk *talk,
                  const struct describe_acls_response *response,
                  struct acls *out)
{
    size_t count = 0;
    for (int32_t r = 0; r < response->resources.count; r++)
        count += (size_t)MAX(response->resources.items[r].acls.count, 0);
    *out = (struct acls){talk_get(talk, (count + 1) * sizeof(*out->items)), 0};
    if (out->items == NULL) return false;
    for (int32_t r = 0; r < response->resources.count; r++) {
        const struct describe_acls_response_describe_acls_resource *resource =
            &response->resources.items[r];
        for (int32_t i = 0; i < resource->acls.count; i++)
            out->items[out->count++] = (struct access_control_entry_record){
                .resource_type = resource->resource_type,
                .resource_name = resource->resource_name,
                .pattern_type = resource->pattern_type,
                .principal = resource->acls.items[i].principal,
                .host = resource->acls.items[i].host,
                .operation = resource->acls.items[i].operation,
                .permission_type = resource->acls.items[i].permission_type,
            };
    }
    return true;
}

void acls_put_json(struct json_writer *writer, const struct access_control_entry_record *acl)
{
    JSON_PUT(writer, JSON_STRING("principal", acl->principal),
             JSON_TEXT("permission", acl_name(ACL_PERMISSIONS, acl->permission_type)),
             JSON_TEXT("operation", acl_name(ACL_OPERATIONS, acl->operation)),
             JSON_TEXT("resourceType", acl_name(ACL_TYPES, acl->resource_type)),
             JSON_TEXT("patternType", acl_name(ACL_PATTERNS, acl->pattern_type)),
             JSON_STRING("resourceName", acl->resource_name), JSON_STRING("host", acl->host));
}

PRINTF(2, 3) static void add_warning(struct acls_warnings *out, const char *format, ...)
{
    va_list arguments;
    assert(out->count < ARRAY_SIZE(out->texts));
    va_start(arguments, format);
    (void)vsnprintf(out->texts[out->count++], sizeof(out->texts[0]), format, arguments);
    va_end(arguments);
}

bool acls_has_outer_space(struct view text)
{
    /* The others come with text that is copied from a web page. */
    static const char *const spaces[] = {" ", "\t", "\r", "\n", "\u00a0", "\u200b", "\ufeff"};
    for (size_t i = 0; i < ARRAY_SIZE(spaces); i++) {
        size_t size = strlen(spaces[i]);
        if (text.size >= size && (memcmp(text.data, spaces[i], size) == 0 ||
                                  memcmp(text.data + text.size - size, spaces[i], size) == 0))
            return true;
    }
    return false;
}

void acls_find_mistakes(const struct access_control_entry_record *acl,
                        const char *prefix_advice,
                        struct acls_warnings *out)
{
    uint32_t used = acl_type_operations(acl->resource_type) | 1U << ACL_ALL;
    struct view name = acl->resource_name;
    out->count = 0;
    if (acl->resource_type == ACL_CLUSTER) used |= 1U << ACL_DELETE;
    if (!(used & 1U << acl->operation))
        add_warning(out, "no request needs %s on a %s", acl_name(ACL_OPERATIONS, acl->operation),
                    acl_name(ACL_TYPES, acl->resource_type));
    if (name.data[name.size - 1] == '*' && (name.size > 1 || acl->pattern_type == ACL_PREFIXED))
        add_warning(out,
                    "* is a wildcard only as a whole literal name; for a prefix, omit it and %s",
                    prefix_advice);
    if ((acl->resource_type == ACL_TOPIC && memchr(name.data, ',', name.size) != NULL) ||
        memmem(acl->principal.data, acl->principal.size, ",User:", 6) != NULL ||
        memmem(acl->principal.data, acl->principal.size, ",Group:", 7) != NULL)
        add_warning(out, "a comma is part of the name; add one ACL for each principal and topic");
    struct view user = acl->principal;
    (void)view_until(&user, ':');
    if (user.size == 0) add_warning(out, "the principal has no name, so this ACL matches nobody");
    if (acls_has_outer_space(user) || acls_has_outer_space(name))
        add_warning(
            out,
            "a name begins or ends with a space, which is part of that name; the ACL does not match the name without it");
    if (acl_network_parse(acl->host).family == ACL_NO_HOST)
        add_warning(out,
                    "the host is not an IP address or CIDR block, so this ACL matches no client");
    if (view_is(acl->principal, "Group:*"))
        add_warning(out, "Group:* is not a wildcard; for everyone, use User:*");
    else if (user.size > 1 && user.data[user.size - 1] == '*')
        add_warning(out, "* is part of the principal's name; the only wildcard is User:*");
    if (!acl_groups_is_principal(acl->principal) &&
        (acl->principal.size < 5 || memcmp(acl->principal.data, "User:", 5) != 0))
        add_warning(
            out,
            "clients authenticate as User:NAME, and the type is case-sensitive; for a group, write Group:NAME");
}
