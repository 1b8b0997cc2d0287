/* cluster_acl.c - CreateAcls and DeleteAcls. The API table has their permission. */
#include "core/controller/cluster_acl.h"

#include "base/decimal.h"
#include "core/acl/acl_filter.h"
#include "core/controller/cluster_internal.h"
#include "core/metadata/image_walk.h"
#include "core/names.h"
#include "gen/access_control_entry_record.h"
#include "gen/create_acls_request.h"
#include "gen/create_acls_response.h"
#include "gen/delete_acls_request.h"
#include "gen/delete_acls_response.h"
#include "gen/remove_access_control_entry_record.h"

#define ACL_LISTED_MAX                                                                             \
    100000u /* In one response; an ACL counts once for each filter it matches.                     \
             */

/* No further filter runs after the listed ACLs have so many bytes, or after so many were read. */
#define ACL_LISTED_BYTES_MAX (64u * 1024u * 1024u)
#define ACL_READS_MAX        5000000u

static bool acl_managed(const struct cluster *cluster)
{
    struct view name = VIEW("authorizer.class.name");
    struct view given = cluster->options.static_config == NULL
                            ? VIEW_NULL
                            : cluster->options.static_config(cluster->options.static_context, name);
    for (uint32_t i = 0; i < given.size; i++)
        if (given.data[i] > ' ') return true;
    return false;
}

/* NONE, or what is wrong for the whole request. */
static int16_t acl_check(const struct cluster *cluster)
{
    if (!cluster->active) return KAFKA_NOT_CONTROLLER;
    return acl_managed(cluster) ? KAFKA_NONE : KAFKA_SECURITY_DISABLED;
}

static struct view acl_check_words(int16_t error)
{
    return error == KAFKA_SECURITY_DISABLED
               ? VIEW("ACLs are disabled: authorizer.class.name is not set on the controller")
               : VIEW_NULL;
}

static struct access_control_entry_record acl_entry(
    const struct create_acls_request_acl_creation *in)
{
    return (struct access_control_entry_record){.resource_type = in->resource_type,
                                                .resource_name = in->resource_name,
                                                .pattern_type = in->resource_pattern_type,
                                                .principal = in->principal,
                                                .host = in->host,
                                                .operation = in->operation,
                                                .permission_type = in->permission_type,
                                                .tags = VIEW_EMPTY};
}

/* ---- CreateAcls ------------------------------------------------------------------------------ */

/* An address and a number of its bits; IPv4 inside IPv6 is written as IPv4. */
static bool acl_range_valid(struct view host, uint32_t slash)
{
    struct view address = view_of(host.data, slash);
    uint32_t bits = cluster_address_bits(address);
    struct view prefix = view_of(host.data + slash + 1, host.size - slash - 1);
    if (bits == 0 || prefix.size > 3 || decimal_parse(prefix, bits) < 0) return false;
    bool dotted = false;
    for (uint32_t i = 0; bits == 128 && i < slash; i++)
        dotted = dotted || host.data[i] == '.';
    return !dotted;
}

/* The size of the host if it is no range. */
static uint32_t acl_slash(struct view host)
{
    uint32_t slash = 0;
    while (slash < host.size && host.data[slash] != '/')
        slash++;
    return slash;
}

struct view cluster_acl_host_fault(struct view host)
{
    if (host.size == 0) return VIEW("the ACL host is empty; use an IP address or *");
    if (acl_slash(host) == host.size || acl_range_valid(host, acl_slash(host))) return VIEW_NULL;
    return VIEW("invalid CIDR host in the ACL; use ADDRESS/BITS");
}

static bool acl_known(int8_t value, int8_t end)
{
    return value > ACL_ANY && value < end;
}

static struct view acl_fault_without_host(const struct create_acls_request_acl_creation *in)
{
    struct view type, name;
    if (in->resource_type == ACL_CLUSTER && !view_equal(in->resource_name, CLUSTER_ON_CLUSTER_NAME))
        return VIEW("the CLUSTER resource must be named kafka-cluster");
    if (in->resource_name.size == 0) return VIEW("the ACL resource name must not be empty");
    if (!acl_known(in->resource_type, ACL_TYPE_END)) return VIEW("invalid ACL resource type");
    if (in->resource_pattern_type != ACL_LITERAL && in->resource_pattern_type != ACL_PREFIXED)
        return VIEW("the ACL pattern type must be LITERAL or PREFIXED");
    if (!acl_known(in->operation, ACL_OPERATION_END)) return VIEW("invalid ACL operation");
    if (!acl_known(in->permission_type, ACL_PERMISSION_END))
        return VIEW("the ACL permission type must be ALLOW or DENY");
    if (!acl_split(in->principal, &type, &name))
        return VIEW("invalid ACL principal; use TYPE:NAME, such as User:alice");
    return VIEW_NULL;
}

struct view cluster_acl_fault(const struct create_acls_request_acl_creation *in)
{
    struct view fault = acl_fault_without_host(in);
    return fault.null ? cluster_acl_host_fault(in->host) : fault;
}

static int16_t acl_check_new(const struct cluster *cluster,
                             const struct create_acls_request_acl_creation *in,
                             struct view *words)
{
    if (acl_fault_without_host(in).null && acl_slash(in->host) < in->host.size &&
        image_metadata_version(cluster->image) < FEATURE_METADATA_CIDR) {
        *words = VIEW("CIDR hosts in ACLs require metadata.version 4.4-IV1 or later");
        return KAFKA_UNSUPPORTED_VERSION;
    }
    *words = cluster_acl_fault(in);
    return words->null ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
}

/* `added` has the contents of the ACLs that this request has added so far. */
static enum step_result acl_add(const struct image *image,
                                struct step *step,
                                struct names *added,
                                const struct create_acls_request_acl_creation *in)
{
    struct access_control_entry_record entry = acl_entry(in);
    struct view content = image_acl_content(step->arena, &entry);
    if (content.null) return STEP_E_MEMORY;
    struct image_walk stored = image_walk_key(image, IMAGE_ACL_BY_CONTENT, content);
    if (image_walk_next(&stored) != NULL || names_see(added, content) > 1) return STEP_DONE;
    struct access_control_entry_record *record =
        step_add(step, &wire_access_control_entry_record, 0);
    if (record == NULL) return STEP_E_MEMORY;
    *record = entry;
    record->id = step_uuid(step);
    return STEP_DONE;
}

enum step_result cluster_create_acls(struct cluster *cluster,
                                     struct step *step,
                                     const struct create_acls_request *in,
                                     struct create_acls_response *out)
{
    uint32_t count = (uint32_t)MAX(in->creations.count, 0);
    struct names names;
    int16_t whole = acl_check(cluster);
    out->results.items = step_get(step, (count + 1) * sizeof(out->results.items[0]));
    if (out->results.items == NULL) return STEP_E_MEMORY;
    if (whole == KAFKA_NONE && count > step_room(step)) whole = KAFKA_POLICY_VIOLATION;
    if (whole == KAFKA_NONE && !names_init(&names, step->arena, count, step_random(step)))
        return STEP_E_MEMORY;
    out->results.count = (int32_t)count;
    for (uint32_t i = 0; i < count; i++) {
        struct create_acls_response_acl_creation_result *result = &out->results.items[i];
        wire_struct_defaults(&wire_create_acls_response_acl_creation_result_shape, result);
        result->error_code = whole;
        result->error_message = acl_check_words(whole);
        if (whole != KAFKA_NONE) continue;
        result->error_code =
            acl_check_new(cluster, &in->creations.items[i], &result->error_message);
        if (result->error_code == KAFKA_NONE &&
            acl_add(cluster->image, step, &names, &in->creations.items[i]) != STEP_DONE)
            return STEP_E_MEMORY;
    }
    step->atomic = true;
    return cluster_done(step);
}

/* ---- DeleteAcls ------------------------------------------------------------------------------ */

static bool deleting_list(struct step *step,
                          struct acl_selection selection,
                          struct delete_acls_response_delete_acls_filter_result *out)
{
    out->matching_acls.items =
        step_get(step, (selection.count + 1) * sizeof(out->matching_acls.items[0]));
    if (out->matching_acls.items == NULL) return false;
    for (uint32_t i = 0; i < selection.count; i++) {
        const struct access_control_entry_record *entry = &selection.entries[i];
        struct delete_acls_response_delete_acls_matching_acl *item =
            &out->matching_acls.items[out->matching_acls.count++];
        wire_struct_defaults(&wire_delete_acls_response_delete_acls_matching_acl_shape, item);
        item->error_message = VIEW_NULL;
        item->resource_type = entry->resource_type;
        item->resource_name = entry->resource_name;
        item->pattern_type = entry->pattern_type;
        item->principal = entry->principal;
        item->host = entry->host;
        item->operation = entry->operation;
        item->permission_type = entry->permission_type;
    }
    return true;
}

/* The whole request gets one error, and removes nothing. */
static void deleting_refuse(struct delete_acls_response *out, int16_t error, struct view words)
{
    for (int32_t i = 0; i < out->filter_results.count; i++) {
        struct delete_acls_response_delete_acls_filter_result *result =
            &out->filter_results.items[i];
        wire_struct_defaults(&wire_delete_acls_response_delete_acls_filter_result_shape, result);
        result->error_code = error;
        result->error_message = words;
    }
}

/* Removes each selected ACL once. `listed` is the sum of the selections' counts. STEP_MORE: they
 * do not fit into the step, which is left without records. */
static enum step_result deleting_remove(struct step *step,
                                        const struct acl_selection *selections,
                                        uint32_t count,
                                        uint32_t listed)
{
    struct names ids;
    if (!names_init(&ids, step->arena, listed, step_random(step))) return STEP_E_MEMORY;
    for (const struct acl_selection *at = selections; at < selections + count; at++)
        for (uint32_t i = 0; i < at->count; i++) {
            const struct uuid *id = &at->entries[i].id;
            if (names_see(&ids, view_of(id, sizeof(*id))) > 1) continue;
            if (step_room(step) == 0) {
                step->record_count = 0;
                return STEP_MORE;
            }
            struct remove_access_control_entry_record *record =
                step_add(step, &wire_remove_access_control_entry_record, 0);
            if (record == NULL) return STEP_E_MEMORY;
            record->id = *id;
        }
    return STEP_DONE;
}

static uint64_t selection_bytes(struct acl_selection selection)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < selection.count; i++)
        bytes += selection.entries[i].resource_name.size + selection.entries[i].principal.size +
                 selection.entries[i].host.size;
    return bytes;
}

/* STEP_MORE: the request matches or reads too many ACLs, and the step has no records. */
static enum step_result deleting_run(const struct image *image,
                                     struct step *step,
                                     const struct delete_acls_request *in,
                                     struct delete_acls_response *out)
{
    uint32_t count = (uint32_t)out->filter_results.count, listed = 0;
    struct acl_selection *selections = step_get(step, (count + 1) * sizeof(*selections));
    if (selections == NULL) return STEP_E_MEMORY;
    uint64_t listed_bytes = 0, reads = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct delete_acls_response_delete_acls_filter_result *result =
            &out->filter_results.items[i];
        if (listed_bytes > ACL_LISTED_BYTES_MAX || reads > ACL_READS_MAX) return STEP_MORE;
        wire_struct_defaults(&wire_delete_acls_response_delete_acls_filter_result_shape, result);
        result->error_message = acl_filter_unknown(&in->filters.items[i]);
        if (!result->error_message.null) result->error_code = KAFKA_INVALID_REQUEST;
        if (!acl_filter_select(image, &in->filters.items[i], step->arena, &selections[i]))
            return STEP_E_MEMORY;
        listed += selections[i].count;
        listed_bytes += selection_bytes(selections[i]);
        reads += selections[i].read_count;
        if (listed > ACL_LISTED_MAX) return STEP_MORE;
        if (!deleting_list(step, selections[i], result)) return STEP_E_MEMORY;
    }
    return deleting_remove(step, selections, count, listed);
}

enum step_result cluster_delete_acls(struct cluster *cluster,
                                     struct step *step,
                                     const struct delete_acls_request *in,
                                     struct delete_acls_response *out)
{
    int16_t whole = acl_check(cluster);
    uint32_t count = (uint32_t)MAX(in->filters.count, 0);
    out->filter_results.items = step_get(step, (count + 1) * sizeof(out->filter_results.items[0]));
    if (out->filter_results.items == NULL) return STEP_E_MEMORY;
    out->filter_results.count = (int32_t)count;
    if (whole != KAFKA_NONE) {
        deleting_refuse(out, whole, acl_check_words(whole));
        return cluster_done(step);
    }
    step->atomic = true;
    enum step_result result = deleting_run(cluster->image, step, in, out);
    if (result == STEP_E_MEMORY) return result;
    if (result == STEP_MORE)
        deleting_refuse(out, KAFKA_INVALID_REQUEST,
                        VIEW("one request can delete at most 10000 ACLs, and search only so many; "
                             "use fewer or narrower filters"));
    return cluster_done(step);
}
