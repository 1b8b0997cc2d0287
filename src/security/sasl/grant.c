/* grant.c - see grant.h. */
#include "security/sasl/grant.h"

#include "security/sasl/oauth.h"
#include "text/percent.h"

#define RETRY_AFTER_MAX_MS 60000

const char *grant_field(struct arena *arena, const char *name, struct view value)
{
    if (value.size == 0) return "";
    return view_string(
        view_format(arena, "&%s=%s", name, view_string(percent_encode(arena, value, GRANT_PLAIN))));
}

struct view grant_authorization(struct arena *arena, struct view id, struct view secret)
{
    struct view pair = view_format(arena, "%.*s:%.*s", VIEW_ARG(id), VIEW_ARG(secret));
    return view_format(arena, "Authorization: Basic %s", view_string(view_base64(arena, pair)));
}

/* Also if `secret` is the form encoding of what the text has. */
static bool repeats(struct arena *arena, struct view text, struct view secret)
{
    if (secret.size == 0) return false;
    const char *part = view_string(view_copy(arena, secret));
    return view_contains(text, part) ||
           view_contains(percent_encode(arena, text, GRANT_PLAIN), part);
}

static bool repeats_request(struct arena *arena, struct view text, const struct endpoint *endpoint)
{
    struct view basic = endpoint->authorization;
    if (view_skip(&basic, "Authorization: Basic ") && repeats(arena, text, basic)) return true;
    for (struct view rest = endpoint->form; !rest.null;) {
        struct view value = view_until(&rest, '&'), name = view_until(&value, '=');
        if (config_list_has(
                VIEW("assertion,client_assertion,client_secret,code,code_verifier,refresh_token"),
                name) &&
            repeats(arena, text, value))
            return true;
    }
    return false;
}

static const char *with_reason(struct arena *arena, const char *error, struct view reason)
{
    char text[200];
    if (reason.size == 0) return error;
    return view_string(view_format(arena, "%s: %s", error, say_bytes(reason, text, sizeof(text))));
}

static bool is_temporary(long status, struct view code)
{
    return endpoint_status_is_temporary(status) || view_is(code, "temporarily_unavailable") ||
           view_is(code, "server_error");
}

static struct view member(struct arena *arena, json_object *response, const char *name)
{
    return view_copy(arena, config_trim(jwt_string(response, name)));
}

struct grant grant_request(const struct endpoint *endpoint, struct view secret, struct arena *arena)
{
    struct grant out = {.outcome = REFRESH_SUCCEEDED};
    struct endpoint request = *endpoint;
    struct view body = VIEW_EMPTY;
    long status = 0;
    bool untrusted = false;
    request.status = &status;
    request.untrusted = &untrusted;
    request.retry_after_ms = &out.retry_after_ms;
    if (!arena->failed) out.error = endpoint_read(&request, arena, &body);
    out.retry_after_ms = MIN(out.retry_after_ms, RETRY_AFTER_MAX_MS);
    json_object *response = jwt_json(body);
    out.access_token = member(arena, response, "access_token");
    out.id_token = member(arena, response, "id_token");
    out.refresh_token = member(arena, response, "refresh_token");
    int64_t seconds = json_object_get_int(json_object_object_get(response, "expires_in"));
    out.lifetime_ms = 1000 * MAX(seconds, 0);
    if (out.error == NULL && out.access_token.size == 0 && out.id_token.size == 0)
        out.error = "the response has no access_token or id_token";
    if (out.error != NULL) {
        const struct view reasons[] = {member(arena, response, "error"),
                                       member(arena, response, "error_description")};
        out.error_code = reasons[0];
        out.outcome =
            !untrusted && is_temporary(status, reasons[0]) ? REFRESH_UNAVAILABLE : REFRESH_REFUSED;
        for (size_t i = 0; i < ARRAY_SIZE(reasons); i++)
            if (!repeats(arena, reasons[i], secret) &&
                !repeats_request(arena, reasons[i], endpoint))
                out.error = with_reason(arena, out.error, reasons[i]);
    }
    json_object_put(response);
    return arena->failed ? (struct grant){REFRESH_UNAVAILABLE, .error = "out of memory"} : out;
}
