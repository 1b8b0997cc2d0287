/* acl_requests.c - the ACL APIs. As in Kafka, a request with an UNKNOWN (0) resource type, pattern
 * type, operation or permission is malformed, and a broker listener closes the connection. */
#include "broker/api.h"
#include "gen/create_acls_request.h"
#include "gen/delete_acls_request.h"
#include "gen/describe_acls_request.h"

#define FILTER_KNOWN(filter)                                                                       \
    ((filter)->resource_type_filter != 0 && (filter)->pattern_type_filter != 0 &&                  \
     (filter)->operation != 0 && (filter)->permission_type != 0)

static void forward_if(bool known, struct request *request)
{
    if (known || request->listener->kind == WIRE_CONTROLLER)
        handle_forwarded(request->shard, request);
    else
        request_close(request, "an ACL or ACL filter has an UNKNOWN element");
}

void handle_describe_acls(struct shard *shard, struct request *request)
{
    const struct describe_acls_request *in = request->message;
    forward_if(FILTER_KNOWN(in), request);
}

void handle_delete_acls(struct shard *shard, struct request *request)
{
    const struct delete_acls_request *in = request->message;
    bool known = true;
    for (int32_t i = 0; known && i < in->filters.count; i++)
        known = FILTER_KNOWN(&in->filters.items[i]);
    forward_if(known, request);
}

void handle_create_acls(struct shard *shard, struct request *request)
{
    const struct create_acls_request *in = request->message;
    bool known = true;
    for (int32_t i = 0; known && i < in->creations.count; i++) {
        const struct create_acls_request_acl_creation *acl = &in->creations.items[i];
        known = acl->resource_type != 0 && acl->resource_pattern_type != 0 && acl->operation != 0 &&
                acl->permission_type != 0;
    }
    forward_if(known, request);
}
