/* web_trust.c - see web_trust.h. */
#include "console/web/web_trust.h"

#include <errno.h>

#include "net/transport/transport.h"
#include "text/view_text.h"

struct search {
    const char *listener;
    struct tls_context *found;
};

static void search_shard(struct shard *shard, void *argument)
{
    struct search *search = argument;
    if (!transport_find_tls(shard, view_of_string(search->listener), &search->found))
        search->found = NULL;
}

/* Returns as tls_context_export(). */
static int export_truststore(struct web_call *call, const char *listener, struct view *pem)
{
    struct search search = {listener, NULL};
    if (!console_on_shard(call->http, 0, search_shard, &search) || search.found == NULL)
        return -ENOENT;
    int result = tls_context_export(search.found, TLS_PART_TRUST, &call->arena, pem);
    tls_context_release(search.found);
    return result;
}

bool web_trust(struct web_call *call,
               const char *listener,
               struct tls_settings *out,
               struct tls_error *error)
{
    struct view pem;
    bool exported = export_truststore(call, listener, &pem) == 0;
    *out = (struct tls_settings){.client = true};
    for (enum tls_setting i = 0; i < TLS_SETTING_COUNT; i++) {
        bool used = (!exported && i >= TLS_TRUSTSTORE_TYPE && i < TLS_RELOADABLE_COUNT) ||
                    i == TLS_ENDPOINT_IDENTIFICATION || i == TLS_CRL_LOCATION;
        out->values[i] =
            used ? web_setting(call->web->settings, listener, tls_setting_name(i)) : VIEW_NULL;
    }
    if (exported) {
        out->values[TLS_TRUSTSTORE_TYPE] = VIEW("PEM");
        out->values[TLS_TRUSTSTORE_CERTIFICATES] = pem;
    }
    if (!tls_settings_apply_java(out, &call->arena, error)) return false;
    for (enum tls_setting i = 0; i < TLS_SETTING_COUNT; i++)
        out->values[i] = view_copy(&call->arena, out->values[i]);
    if (call->arena.failed) *error = (struct tls_error){.text = "out of memory"};
    return !call->arena.failed;
}
