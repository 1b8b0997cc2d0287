/* deletes.c - soft and hard deletes of versions, subjects and contexts. */
#include "registry/call.h"

static bool execute(struct registry_call *call,
                    enum registry_verb verb,
                    int32_t version,
                    struct registry_decision *out)
{
    struct registry_command command = {.verb = verb,
                                       .subject = call->subject,
                                       .version = version,
                                       .permanent = registry_flag(call, "permanent")};
    return registry_authorize(call, RIGHT_DELETE, call->subject) &&
           registry_execute(call, &command, out);
}

bool registry_delete_version(struct registry_call *call)
{
    struct registry_decision decision;
    int32_t version = 0;
    if (!registry_version_argument(call, &version) ||
        !execute(call, REGISTRY_REMOVE_VERSION, version, &decision))
        return false;
    JSON_PUT(&call->json, JSON_INT(NULL, decision.version));
    return true;
}

bool registry_delete_subject(struct registry_call *call)
{
    struct registry_decision decision;
    if (!execute(call, REGISTRY_REMOVE_SUBJECT, 0, &decision)) return false;
    JSON_PUT(&call->json, JSON_INTS(NULL, decision.versions, (int32_t)decision.version_count));
    return true;
}

bool registry_delete_context(struct registry_call *call)
{
    struct registry_decision decision;
    if (!execute(call, REGISTRY_REMOVE_CONTEXT, 0, &decision)) return false;
    call->status = MHD_HTTP_NO_CONTENT;
    return true;
}
