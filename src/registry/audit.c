/* audit.c - the registry's lines in the audit trail. They never have a schema's text, metadata or
 * rules, which can hold secrets. */
#include "broker/audit/audit_line.h"
#include "registry/call.h"

static void put_settings(struct audit_line *line, struct json_object *input)
{
    static const char *const names[] = {"compatibility", "compatibilityGroup", "normalize", "alias",
                                        "mode"};
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        audit_line_field(
            line, names[i],
            view_of_string(json_object_get_string(json_object_object_get(input, names[i]))));
}

void registry_audit(const struct registry_call *call, const char *path)
{
    struct audit_line line = {0};
    bool succeeded = call->status / 100 == 2;
    /* Serializers keep registering schemas that exist. */
    if (succeeded && !call->executed && strcmp(call->method, "POST") == 0) return;
    audit_line_origin(&line, &call->principal);
    audit_line_format(&line, " request=%s", call->method);
    if (succeeded)
        audit_line_format(&line, " outcome=OK");
    else
        audit_line_format(&line, " outcome=HTTP_%d", call->status);
    audit_line_field(&line, "path", view_of_string(path));
    if (call->subject.size > 0) audit_line_field(&line, "subject", call->subject);
    if (call->changed_version > 0) audit_line_format(&line, " version=%d", call->changed_version);
    if (registry_flag(call, "permanent")) audit_line_format(&line, " permanent=true");
    if (succeeded && strcmp(call->method, "PUT") == 0) put_settings(&line, call->input);
    say(call->server->log, SAY_INFO, SAY_IN_AUDIT, "%s", line.text);
}
