/* kerberos.c - SASL/GSSAPI (RFC 4752) with MIT Kerberos, without a security layer.
 *
 * Every exchange acquires its own credential, so a replaced keytab takes effect at once. A client's
 * tickets stay in a memory cache, which the library renews from the keytab. */
#include "security/sasl/kerberos.h"

#include <ctype.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <netdb.h>
#include <profile.h>
#include <stdio.h>

#include "sys/library.h"

#define NO_SECURITY_LAYER 1

/* clang-format off */
#define FUNCTIONS(X) \
    X(gss_acquire_cred_from) X(gss_release_cred) X(gss_import_name) X(gss_display_name) \
    X(gss_release_name) X(gss_accept_sec_context) X(gss_init_sec_context) \
    X(gss_delete_sec_context) X(gss_wrap) X(gss_unwrap) X(gss_release_buffer) \
    X(gss_display_status) X(krb5_init_context) X(krb5_free_context) X(krb5_get_default_realm) \
    X(krb5_free_default_realm) X(GSS_C_NT_USER_NAME) X(GSS_C_NT_HOSTBASED_SERVICE) \
    X(gss_mech_krb5) X(gss_mech_set_krb5) X(krb5_get_host_realm) X(krb5_free_host_realm) \
    X(krb5_get_profile) X(profile_get_boolean) X(profile_release) \
    X(krb5_get_permitted_enctypes) X(krb5_free_enctypes) X(krb5_kt_resolve) X(krb5_kt_close) \
    X(krb5_kt_get_entry) X(krb5_free_keytab_entry_contents) X(krb5_parse_name) \
    X(krb5_free_principal)
/* clang-format on */

struct functions {
    FUNCTIONS(LIBRARY_POINTER)
};

struct kerberos {
    const struct functions *lib;
    struct arena *arena;
    enum { KERBEROS_CONTEXT, KERBEROS_ESTABLISHED, KERBEROS_LAYER_SENT } phase;
    gss_cred_id_t credential;
    gss_ctx_id_t context;
    gss_name_t peer;
    OM_uint32 major, minor; /* Of the last call. */
};

static gss_buffer_desc buffer_of(struct view bytes)
{
    gss_buffer_desc buffer = {.length = bytes.size};
    memcpy(&buffer.value, &bytes.data, sizeof(buffer.value)); /* The library only reads it. */
    return buffer;
}

static struct view take_buffer(const struct kerberos *k, gss_buffer_desc *buffer)
{
    OM_uint32 ignored;
    struct view copy = view_copy(k->arena, view_of(buffer->value, (uint32_t)buffer->length));
    (void)k->lib->gss_release_buffer(&ignored, buffer);
    return copy;
}

static const char *last_error(const struct kerberos *k)
{
    OM_uint32 ignored, more = 0;
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    bool detailed = k->minor != 0 && (k->major == GSS_S_FAILURE || k->major == GSS_S_NO_CRED);
    (void)k->lib->gss_display_status(&ignored, detailed ? k->minor : k->major,
                                     detailed ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, GSS_C_NO_OID,
                                     &more, &text);
    return view_string(take_buffer(k, &text));
}

static bool import_name(struct kerberos *k, struct view text, gss_OID type, gss_name_t *out)
{
    gss_buffer_desc buffer = buffer_of(text);
    k->major = k->lib->gss_import_name(&k->minor, &buffer, type, out);
    return k->major == GSS_S_COMPLETE;
}

static bool acquire(struct kerberos *k,
                    const struct kerberos_config *config,
                    gss_cred_usage_t usage)
{
    OM_uint32 ignored;
    gss_name_t name = GSS_C_NO_NAME;
    gss_key_value_element_desc elements[2];
    gss_key_value_set_desc store = {.elements = elements};
    if (!config->keytab.null)
        elements[store.count++] = (gss_key_value_element_desc){
            usage == GSS_C_ACCEPT ? "keytab" : "client_keytab", view_string(config->keytab)};
    if (!config->ticket_cache.null)
        elements[store.count++] =
            (gss_key_value_element_desc){"ccache", view_string(config->ticket_cache)};
    if (!config->principal.null &&
        !import_name(k, config->principal, *k->lib->GSS_C_NT_USER_NAME, &name))
        return false;
    k->major = k->lib->gss_acquire_cred_from(
        &k->minor, name, GSS_C_INDEFINITE, *k->lib->gss_mech_set_krb5, usage,
        store.count > 0 ? &store : NULL, &k->credential, NULL, NULL);
    (void)k->lib->gss_release_name(&ignored, &name);
    return k->major == GSS_S_COMPLETE;
}

static void release(struct kerberos *k)
{
    (void)k->lib->gss_delete_sec_context(&k->minor, &k->context, GSS_C_NO_BUFFER);
    (void)k->lib->gss_release_name(&k->minor, &k->peer);
    (void)k->lib->gss_release_cred(&k->minor, &k->credential);
}

void kerberos_end(struct sasl_exchange *exchange)
{
    release(exchange->state);
}

/* ---- configuration --------------------------------------------------------------------------- */

static struct kerberos_config *open_config(struct sasl_settings *settings)
{
    static const struct library_symbol symbols[] = {FUNCTIONS(LIBRARY_SHARED_SYMBOL)};
    struct kerberos_config *config = arena_get(settings->arena, sizeof(*config));
    struct functions *lib = arena_get(settings->arena, sizeof(*lib));
    if (config == NULL || lib == NULL) return NULL;
    const char *error = library_load("libgssapi_krb5.so.2", symbols, ARRAY_SIZE(symbols), lib);
    if (error != NULL) {
        (void)sasl_settings_fail(settings, "GSSAPI needs the package libgssapi-krb5-2: %s", error);
        return NULL;
    }
    config->functions = lib;
    config->principal = jaas_option(&settings->jaas, JAAS_KERBEROS, "principal");
    config->keytab = jaas_option(&settings->jaas, JAAS_KERBEROS, "keyTab");
    (void)(view_skip(&config->keytab, "file://") || view_skip(&config->keytab, "file:"));
    config->ticket_cache = VIEW_NULL;
    return config;
}

static struct view default_realm(const struct functions *lib, struct arena *arena)
{
    krb5_context context;
    char *name = NULL;
    struct view realm = VIEW_NULL;
    if (lib->krb5_init_context(&context) != 0) return realm;
    if (lib->krb5_get_default_realm(context, &name) == 0)
        realm = view_copy(arena, view_of_string(name));
    lib->krb5_free_default_realm(context, name);
    lib->krb5_free_context(context);
    return realm;
}

/* A value of [libdefaults] in krb5.conf. */
static bool library_default(const struct functions *lib,
                            krb5_context context,
                            const char *name,
                            bool otherwise)
{
    profile_t profile;
    int value = otherwise;
    if (lib->krb5_get_profile(context, &profile) != 0) return otherwise;
    (void)lib->profile_get_boolean(profile, "libdefaults", name, NULL, otherwise, &value);
    lib->profile_release(profile);
    return value != 0;
}

static bool has_key(const struct kerberos_config *config, krb5_context context, krb5_enctype type)
{
    const struct functions *lib = config->functions;
    krb5_principal principal = NULL;
    krb5_keytab keytab;
    krb5_keytab_entry entry;
    if (lib->krb5_kt_resolve(context, view_string(config->keytab), &keytab) != 0) return false;
    bool found = lib->krb5_parse_name(context, view_string(config->principal), &principal) == 0 &&
                 lib->krb5_kt_get_entry(context, keytab, principal, 0, type, &entry) == 0;
    if (found) (void)lib->krb5_free_keytab_entry_contents(context, &entry);
    lib->krb5_free_principal(context, principal);
    (void)lib->krb5_kt_close(context, keytab);
    return found;
}

/* Java takes RC4 and 3DES only with allow_weak_crypto, and MIT Kerberos by default. */
static bool accepts_types_that_java_rejects(const struct kerberos_config *config)
{
    const struct functions *lib = config->functions;
    krb5_context context;
    krb5_enctype *types = NULL;
    bool accepts = false;
    if (lib->krb5_init_context(&context) != 0) return false;
    if (!library_default(lib, context, "allow_weak_crypto", false) &&
        lib->krb5_get_permitted_enctypes(context, &types) == 0) {
        for (const krb5_enctype *type = types; *type != ENCTYPE_NULL && !accepts; type++)
            accepts = (*type == ENCTYPE_ARCFOUR_HMAC || *type == ENCTYPE_DES3_CBC_SHA1) &&
                      has_key(config, context, *type);
        lib->krb5_free_enctypes(context, types);
    }
    lib->krb5_free_context(context);
    return accepts;
}

struct kerberos_config *kerberos_server_open(struct sasl_settings *settings)
{
    if (!sasl_settings_require(settings, JAAS_KERBEROS, "Krb5LoginModule")) return NULL;
    struct kerberos_config *config = open_config(settings);
    if (config == NULL) return NULL;
    struct kerberos k = {.lib = config->functions, .arena = settings->arena};
    config->realm = default_realm(k.lib, settings->arena);
    config->rules = kerberos_rules_parse(settings);
    if (config->principal.size == 0 || config->keytab.size == 0)
        (void)sasl_settings_fail(settings,
                                 "Krb5LoginModule needs the JAAS options principal and keyTab");
    else if (!acquire(&k, config, GSS_C_ACCEPT))
        (void)sasl_settings_fail(settings, "the JAAS option keyTab: %s: %s",
                                 view_string(config->keytab), last_error(&k));
    else if (settings->as_kafka && accepts_types_that_java_rejects(config))
        (void)sasl_settings_fail(
            settings,
            "sasl.jaas.config: the keytab has an RC4 or 3DES key: Kafka rejects such tickets, and Dohle does not; remove the key, or list only AES types in permitted_enctypes of krb5.conf");
    release(&k);
    return config;
}

struct kerberos_config *kerberos_client_open(struct sasl_settings *settings)
{
    struct kerberos_config *config = open_config(settings);
    if (config == NULL) return NULL;
    config->service = sasl_setting(settings, "sasl.kerberos.service.name");
    if (config->service.null)
        config->service = jaas_option(&settings->jaas, JAAS_KERBEROS, "serviceName");
    if (settings->listener == NULL) { /* librdkafka's names and default. */
        if (config->service.null) config->service = VIEW("kafka");
        if (config->principal.null)
            config->principal = sasl_setting(settings, "sasl.kerberos.principal");
        if (config->keytab.null) config->keytab = sasl_setting(settings, "sasl.kerberos.keytab");
    }
    if (config->service.size == 0)
        (void)sasl_settings_fail(settings, "GSSAPI needs sasl.kerberos.service.name");
    config->ticket_cache =
        config->keytab.null
            ? jaas_option(&settings->jaas, JAAS_KERBEROS, "ticketCache")
            : view_format(settings->arena, "MEMORY:dohle-%.*s", VIEW_ARG(config->principal));
    return config;
}

const char *kerberos_client_check(const struct kerberos_config *config, struct arena *arena)
{
    struct kerberos k = {.lib = config->functions, .arena = arena};
    const char *error = acquire(&k, config, GSS_C_INITIATE) ? NULL : last_error(&k);
    release(&k);
    return error;
}

/* ---- the server's name ----------------------------------------------------------------------- */

/* The name that the host's address maps back to. False: there is none. */
static bool reverse_name(const char *host, int flags, char out[NI_MAXHOST])
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags}, *found;
    if (getaddrinfo(host, NULL, &hints, &found) != 0) return false;
    bool named =
        getnameinfo(found->ai_addr, found->ai_addrlen, out, NI_MAXHOST, NULL, 0, NI_NAMEREQD) == 0;
    freeaddrinfo(found);
    return named;
}

/* Java looks up the name of an address. It keeps a host name, unless DNS completes it with a
 * domain. MIT Kerberos would follow any alias. */
static void java_host_name(const char *host, bool canonicalize, char out[NI_MAXHOST])
{
    size_t size = strlen(host);
    if (!reverse_name(host, AI_NUMERICHOST, out) &&
        !(canonicalize && reverse_name(host, 0, out) && strncasecmp(out, host, size) == 0 &&
          out[size] == '.'))
        (void)snprintf(out, NI_MAXHOST, "%s", host);
    for (char *c = out; *c != '\0'; c++)
        *c = *c == '.' && c[1] == '\0' ? '\0' : (char)tolower((unsigned char)*c);
}

/* SERVICE/HOST, with the realm that [domain_realm] gives the host, if any. Blocks. */
static struct view java_server_name(const struct kerberos *k, struct view service, struct view host)
{
    const struct functions *lib = k->lib;
    krb5_context context;
    char name[NI_MAXHOST], **realms = NULL;
    if (lib->krb5_init_context(&context) != 0) return VIEW("");
    bool canonicalize = library_default(lib, context, "dns_canonicalize_hostname", true);
    java_host_name(view_string(view_format(k->arena, "%.*s", VIEW_ARG(host))), canonicalize, name);
    bool mapped = lib->krb5_get_host_realm(context, name, &realms) == 0 && realms[0][0] != '\0';
    struct view principal = view_format(k->arena, "%s/%s%s%s", view_string(service), name,
                                        mapped ? "@" : "", mapped ? realms[0] : "");
    (void)lib->krb5_free_host_realm(context, realms);
    lib->krb5_free_context(context);
    return principal;
}

/* ---- the exchange ---------------------------------------------------------------------------- */

/* NULL: failed, with `reason` set. */
static struct kerberos *state_of(struct sasl_exchange *exchange,
                                 const struct kerberos_config *config,
                                 gss_cred_usage_t usage)
{
    if (exchange->state != NULL) return exchange->state;
    struct kerberos *k = exchange->state = arena_get(&exchange->arena, sizeof(*k));
    if (k == NULL) return NULL;
    *k = (struct kerberos){.lib = config->functions, .arena = &exchange->arena};
    if (acquire(k, config, usage)) return k;
    exchange->reason = last_error(k);
    return NULL;
}

static enum sasl_status send_layer(struct sasl_exchange *exchange, struct kerberos *k)
{
    uint8_t layer[4] = {NO_SECURITY_LAYER};
    gss_buffer_desc in = {sizeof(layer), layer}, out = GSS_C_EMPTY_BUFFER;
    k->major = k->lib->gss_wrap(&k->minor, k->context, 0, GSS_C_QOP_DEFAULT, &in, NULL, &out);
    exchange->output = take_buffer(k, &out);
    k->phase = KERBEROS_LAYER_SENT;
    return GSS_ERROR(k->major) ? sasl_fail(exchange, last_error(k)) : SASL_CONTINUE;
}

/* As in Kafka, an authorization id after the four bytes is ignored: the ticket names the user. */
static const char *receive_layer(struct kerberos *k, struct view token)
{
    gss_buffer_desc in = buffer_of(token), out = GSS_C_EMPTY_BUFFER;
    k->major = k->lib->gss_unwrap(&k->minor, k->context, &in, &out, NULL, NULL);
    struct view layer = take_buffer(k, &out);
    if (GSS_ERROR(k->major)) return last_error(k);
    return layer.size >= 4 && (layer.data[0] & NO_SECURITY_LAYER)
               ? NULL
               : "the peer requires a GSSAPI security layer; use SASL_SSL";
}

static enum sasl_status accept_context(struct sasl_exchange *exchange,
                                       struct kerberos *k,
                                       struct view token)
{
    gss_buffer_desc in = buffer_of(token), out = GSS_C_EMPTY_BUFFER;
    OM_uint32 flags = 0;
    (void)k->lib->gss_release_name(&k->minor, &k->peer);
    k->major = k->lib->gss_accept_sec_context(&k->minor, &k->context, k->credential, &in,
                                              GSS_C_NO_CHANNEL_BINDINGS, &k->peer, NULL, &out,
                                              &flags, NULL, NULL);
    exchange->output = take_buffer(k, &out);
    if (GSS_ERROR(k->major)) {
        krb5_error_code code = (krb5_error_code)k->minor;
        exchange->reason = last_error(k);
        return code == KRB5KRB_AP_ERR_REPEAT || code == KRB5KRB_AP_ERR_TKT_NYV ? SASL_RETRIABLE
                                                                               : SASL_FAILED;
    }
    if (k->major & GSS_S_CONTINUE_NEEDED) return SASL_CONTINUE;
    if (flags & GSS_C_ANON_FLAG) return sasl_fail(exchange, "the ticket is anonymous");
    k->phase = KERBEROS_ESTABLISHED;
    return exchange->output.size > 0 ? SASL_CONTINUE : send_layer(exchange, k);
}

enum sasl_status kerberos_server_step(struct sasl_exchange *exchange, struct view token)
{
    if (sasl_needs(exchange, SASL_THREAD_COMPUTE)) return SASL_MOVE;
    const struct kerberos_config *config = exchange->profile->kerberos;
    struct kerberos *k = state_of(exchange, config, GSS_C_ACCEPT);
    if (k == NULL) return SASL_RETRIABLE;
    if (k->phase == KERBEROS_CONTEXT)
        return token.size > 0 ? accept_context(exchange, k, token)
                              : sasl_fail(exchange, "the token is empty");
    if (k->phase == KERBEROS_ESTABLISHED) return send_layer(exchange, k);
    const char *error = receive_layer(k, token);
    if (error != NULL) return sasl_fail(exchange, error);
    gss_buffer_desc name = GSS_C_EMPTY_BUFFER;
    k->major = k->lib->gss_display_name(&k->minor, k->peer, &name, NULL);
    exchange->user = take_buffer(k, &name);
    if (GSS_ERROR(k->major)) return sasl_fail(exchange, last_error(k));
    struct view user = kerberos_rules_apply(config, k->arena, exchange->user);
    if (user.null)
        return sasl_fail(exchange, "sasl.kerberos.principal.to.local.rules gives no simple name");
    exchange->user = user;
    return SASL_COMPLETE;
}

/* Returns the output token. */
static struct view initiate(struct kerberos *k, struct view token)
{
    gss_buffer_desc in = buffer_of(token), out = GSS_C_EMPTY_BUFFER;
    k->major =
        k->lib->gss_init_sec_context(&k->minor, k->credential, &k->context, k->peer,
                                     *k->lib->gss_mech_krb5, GSS_C_MUTUAL_FLAG | GSS_C_INTEG_FLAG,
                                     0, GSS_C_NO_CHANNEL_BINDINGS, &in, NULL, &out, NULL, NULL);
    return take_buffer(k, &out);
}

/* Asks for the principal that Java would. If the KDC has none, MIT Kerberos chooses the name. */
static const char *start_context(struct sasl_exchange *exchange, struct kerberos *k)
{
    struct view service = exchange->login->kerberos->service;
    if (import_name(k, java_server_name(k, service, exchange->host), *k->lib->GSS_C_NT_USER_NAME,
                    &k->peer))
        exchange->output = initiate(k, VIEW(""));
    if (!GSS_ERROR(k->major)) return NULL;
    const char *error = last_error(k);
    if ((krb5_error_code)k->minor != KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN) return error;
    (void)k->lib->gss_delete_sec_context(&k->minor, &k->context, GSS_C_NO_BUFFER);
    (void)k->lib->gss_release_name(&k->minor, &k->peer);
    struct view target =
        view_format(k->arena, "%s@%.*s", view_string(service), VIEW_ARG(exchange->host));
    if (import_name(k, target, *k->lib->GSS_C_NT_HOSTBASED_SERVICE, &k->peer))
        exchange->output = initiate(k, VIEW(""));
    return GSS_ERROR(k->major) ? error : NULL;
}

enum sasl_status kerberos_client_step(struct sasl_exchange *exchange, struct view token)
{
    if (sasl_needs(exchange, exchange->round == 0 ? SASL_THREAD_BLOCKING : SASL_THREAD_COMPUTE))
        return SASL_MOVE;
    const struct kerberos_config *config = exchange->login->kerberos;
    struct kerberos *k = state_of(exchange, config, GSS_C_INITIATE);
    if (k == NULL) return SASL_FAILED;
    if (k->phase == KERBEROS_LAYER_SENT) return SASL_COMPLETE;
    if (k->phase == KERBEROS_ESTABLISHED) {
        const char *error = receive_layer(k, token);
        return error != NULL ? sasl_fail(exchange, error) : send_layer(exchange, k);
    }
    if (exchange->round == 0) {
        const char *error = start_context(exchange, k);
        if (error != NULL) return sasl_fail(exchange, error);
    } else {
        exchange->output = initiate(k, token);
        if (GSS_ERROR(k->major)) return sasl_fail(exchange, last_error(k));
    }
    if (!(k->major & GSS_S_CONTINUE_NEEDED)) k->phase = KERBEROS_ESTABLISHED;
    return SASL_CONTINUE;
}
