/* acl_requests.c - the ACL APIs. As in Kafka, a request with an UNKNOWN (0) resource type, pattern
 * type, operation or permission is malformed, and a broker listener closes the connection. */
#include "broker/api.h"
#include "broker/security/auth.h"
#include "core/acl/acl_filter.h"
#include "gen/create_acls_request.h"
#include "gen/delete_acls_request.h"
#include "gen/describe_acls_request.h"

#define FILTER_KNOWN(filter)                                                                       \
    ((filter)->resource_type_filter != 0 && (filter)->pattern_type_filter != 0 &&                  \
     (filter)->operation != 0 && (filter)->permission_type != 0)

#define DESCRIBE_INLINE_ACLS 1000u /* More are sorted on a worker thread. */

/* False: the request has been closed. */
static bool accepted(bool known, struct request *request)
{
    if (known || request->listener->kind == WIRE_CONTROLLER) return true;
    request_close(request, "an ACL or ACL filter has an UNKNOWN element");
    return false;
}

/* The cluster's ACLs authorize the connection's next change of ACLs, once they are committed. */
static void note_resource(struct request *request, int8_t resource_type)
{
    if (resource_type == AUTH_CLUSTER || resource_type == ACL_ANY) request->exclusive = true;
}

struct description {
    struct acl_selection selection;
    struct describe_acls_response out;
};

/* If memory runs out, the failed arena closes the connection. */
static void describe_sort(struct request *request)
{
    struct description *description = request->parked;
    (void)acl_filter_describe(description->selection, &request->arena, &description->out);
}

static void describe_reply(struct request *request)
{
    struct description *description = request->parked;
    request_reply_owned(request, &description->out);
}

void handle_describe_acls(struct shard *shard, struct request *request)
{
    const struct describe_acls_request *in = request->message;
    if (!accepted(FILTER_KNOWN(in), request)) return;
    struct description *description = request_cursor(request, sizeof(*description));
    if (description == NULL) return;
    const struct delete_acls_request_delete_acls_filter filter = acl_filter_of(in);
    wire_defaults(&wire_describe_acls_response, &description->out);
    if (!auth_enabled(node_of(shard))) {
        description->out.error_code = KAFKA_SECURITY_DISABLED;
        description->out.error_message =
            VIEW("ACLs are disabled: authorizer.class.name is not set on this node");
        request_error(request, KAFKA_SECURITY_DISABLED);
    } else if (!acl_filter_select(node_of(shard)->image, &filter, &request->arena,
                                  &description->selection)) {
        broker_answer(request, NULL, false);
        return;
    }
    slice_spend(shard, description->selection.read_count / 8);
    request_offload(request, description->selection.count > DESCRIBE_INLINE_ACLS, describe_sort,
                    describe_reply);
}

void handle_delete_acls(struct shard *shard, struct request *request)
{
    const struct delete_acls_request *in = request->message;
    bool known = true;
    for (int32_t i = 0; known && i < in->filters.count; i++) {
        known = FILTER_KNOWN(&in->filters.items[i]);
        note_resource(request, in->filters.items[i].resource_type_filter);
    }
    if (accepted(known, request)) handle_forwarded(shard, request);
}

void handle_create_acls(struct shard *shard, struct request *request)
{
    const struct create_acls_request *in = request->message;
    bool known = true;
    for (int32_t i = 0; known && i < in->creations.count; i++) {
        const struct create_acls_request_acl_creation *acl = &in->creations.items[i];
        known = acl->resource_type != 0 && acl->resource_pattern_type != 0 && acl->operation != 0 &&
                acl->permission_type != 0;
        note_resource(request, acl->resource_type);
    }
    if (accepted(known, request)) handle_forwarded(shard, request);
}
