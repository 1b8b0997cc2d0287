/* endpoint.c - reads OAuth endpoints and schema registries, with libcurl unless they are files. */
#define CURL_DISABLE_TYPECHECK
#define CURL_DISABLE_DEPRECATION /* CURLOPT_REDIR_PROTOCOLS_STR needs libcurl 7.85. */
#include <curl/curl.h>
#include <errno.h>
#include <openssl/x509_vfy.h>
#include <unistd.h>

#include "security/java_options.h"
#include "security/sasl/oauth.h"
#include "security/tls/tls.h"
#include "sys/file.h"
#include "sys/library.h"
#include "sys/platform/platform.h"
#include "sys/trust.h"
#include "text/out.h"

#define TIMEOUT_MS    5000 /* To connect, and again for the response. */
#define REDIRECTS_MAX 20L  /* As in Java. */
#define ALLOWED_URLS  "org.apache.kafka.sasl.oauthbearer.allowed.urls"

/* clang-format off */
#define FUNCTIONS(X) \
    X(curl_global_init) X(curl_easy_init) X(curl_easy_setopt) X(curl_easy_perform) \
    X(curl_easy_getinfo) X(curl_easy_strerror) X(curl_easy_cleanup) X(curl_slist_append) \
    X(curl_slist_free_all)
/* clang-format on */

struct functions {
    FUNCTIONS(LIBRARY_POINTER)
};

const char *endpoint_load(struct endpoint *endpoint, struct arena *arena)
{
    static const struct library_symbol symbols[] = {FUNCTIONS(LIBRARY_SYMBOL)};
    struct functions lib;
    const char *error = library_load("libcurl.so.4", symbols, ARRAY_SIZE(symbols), &lib);
    if (error != NULL) return error;
    if (lib.curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK) return "it could not be initialized";
    void *kept = arena_get(arena, sizeof(lib));
    if (kept == NULL) return "out of memory";
    endpoint->curl = memcpy(kept, &lib, sizeof(lib));
    return NULL;
}

static bool load_curl(struct sasl_settings *settings, const char *name, struct endpoint *out)
{
    const char *error = endpoint_load(out, settings->arena);
    return error == NULL ||
           sasl_settings_fail(settings, "%s needs the package libcurl4: %s", name, error);
}

static bool has_trust_store(const struct tls_settings *tls)
{
    return !tls->values[TLS_TRUSTSTORE_LOCATION].null ||
           !tls->values[TLS_TRUSTSTORE_CERTIFICATES].null;
}

/* A part that is not configured leaves `pem` unchanged. */
static bool export_part(const struct tls_context *context,
                        enum tls_part part,
                        struct arena *arena,
                        struct view *pem)
{
    int result = tls_context_export(context, part, arena, pem);
    return result == 0 || result == -ENOENT;
}

/* libcurl reads only PEM. */
bool endpoint_copy_stores(struct endpoint *endpoint,
                          const struct tls_context *context,
                          struct arena *arena)
{
    return export_part(context, TLS_PART_TRUST, arena, &endpoint->ca) &&
           export_part(context, TLS_PART_KEY, arena, &endpoint->key) &&
           export_part(context, TLS_PART_CHAIN, arena, &endpoint->chain);
}

bool endpoint_set_stores(struct endpoint *endpoint,
                         const struct tls_settings *tls,
                         struct arena *arena,
                         struct tls_error *error)
{
    struct tls_context *context = tls_context_new(tls, error);
    if (context == NULL) return false;
    bool converted = endpoint_copy_stores(endpoint, context, arena);
    (void)tls_context_release(context);
    if (converted && (!endpoint->ca.null || !has_trust_store(tls))) return true;
    (void)snprintf(error->text, sizeof(error->text), "%s",
                   converted ? "the truststore has no certificate"
                             : "could not convert the stores to PEM");
    return false;
}

/* Kafka takes the stores for these endpoints from the JAAS options, or else from the JVM. Options
 * for protocols, cipher suites and host name verification have no effect there either. */
static bool read_stores(struct sasl_settings *settings, struct endpoint *out)
{
    struct tls_settings tls = {.client = true};
    struct tls_error error;
    bool any = false;
    for (enum tls_setting i = 0; i < TLS_SETTING_COUNT; i++) {
        tls.values[i] = VIEW_NULL;
        if (i < TLS_RELOADABLE_COUNT || i == TLS_CRL_LOCATION)
            tls.values[i] = view_copy(
                settings->arena,
                config_trim(jaas_option(&settings->jaas, JAAS_OAUTHBEARER, tls_setting_name(i))));
        any = any || !tls.values[i].null;
    }
    out->crl_path = tls.values[TLS_CRL_LOCATION];
    if (!tls_settings_apply_java(&tls, settings->arena, &error))
        return sasl_settings_fail(settings, "OAuth endpoint: %s as a JAAS option", error.text);
    return !(any || has_trust_store(&tls)) ||
           endpoint_set_stores(out, &tls, settings->arena, &error) ||
           sasl_settings_fail(settings, "OAuth endpoint: %s", error.text);
}

static long timeout_of(struct sasl_settings *settings, const char *name)
{
    int64_t ms = sasl_setting_number(settings, name);
    return ms > 0 ? (long)MIN(ms, INT32_MAX / 2) : TIMEOUT_MS;
}

bool endpoint_open(struct sasl_settings *settings, const char *name, struct endpoint *out)
{
    struct view url = sasl_setting(settings, name), rest = url;
    struct view allowed = java_options_property(settings->arena, ALLOWED_URLS);
    *out = (struct endpoint){.path = VIEW_NULL, .url = url, .ca = VIEW_NULL};
    if (!allowed.null && !config_list_has(allowed, url))
        return sasl_settings_fail(settings, "%s is not listed in " ALLOWED_URLS " of KAFKA_OPTS",
                                  name);
    struct view scheme = view_until(&rest, ':');
    bool slashes = view_skip(&rest, "//");
    if (view_is_ignoring_case(scheme, "file") && !rest.null) {
        out->path = rest;
        return true;
    }
    out->https = view_is_ignoring_case(scheme, "https");
    if (!slashes || (!out->https && !view_is_ignoring_case(scheme, "http")))
        return sasl_settings_fail(settings, "%s must be an https, http or file URL", name);
    out->connect_timeout_ms = timeout_of(settings, "sasl.login.connect.timeout.ms");
    out->timeout_ms = out->connect_timeout_ms + timeout_of(settings, "sasl.login.read.timeout.ms");
    return (!out->https || read_stores(settings, out)) && load_curl(settings, name, out);
}

struct response {
    struct out body;
    size_t max_bytes;
};

static size_t received(char *bytes, size_t one, size_t size, void *context)
{
    struct response *response = context;
    out_bytes(&response->body, bytes, size);
    return response->body.failed || response->body.size_bytes > response->max_bytes ? 0 : size;
}

static CURLcode set_pem(const struct functions *lib, CURL *curl, CURLoption option, struct view pem)
{
    struct curl_blob blob = {.len = pem.size, .flags = CURL_BLOB_COPY};
    memcpy(&blob.data, &pem.data, sizeof(blob.data)); /* Only read. */
    return lib->curl_easy_setopt(curl, option, &blob);
}

static CURLcode perform_with_headers(const struct endpoint *endpoint, CURL *curl)
{
    const struct functions *lib = endpoint->curl;
    if (endpoint->form.size == 0 && endpoint->authorization.size == 0)
        return lib->curl_easy_perform(curl);
    struct curl_slist *headers = lib->curl_slist_append(NULL, "Accept: application/json");
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (headers != NULL &&
        (endpoint->method == NULL ||
         lib->curl_slist_append(headers, "Content-Type: application/json") != NULL) &&
        (endpoint->authorization.size == 0 ||
         lib->curl_slist_append(headers, view_string(endpoint->authorization)) != NULL) &&
        lib->curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers) == CURLE_OK &&
        (endpoint->form.size == 0 ||
         lib->curl_easy_setopt(curl, CURLOPT_POSTFIELDS, view_string(endpoint->form)) == CURLE_OK))
        code = lib->curl_easy_perform(curl);
    lib->curl_slist_free_all(headers);
    return code;
}

static int progress(void *context, curl_off_t down, curl_off_t got, curl_off_t up, curl_off_t sent)
{
    const struct endpoint *endpoint = context;
    return endpoint->cancelled != NULL && atomic_load(endpoint->cancelled);
}

/* libcurl sends credentials to the first host alone. As in Java, a redirect cannot change the
 * scheme. */
static bool set_route(const struct endpoint *endpoint, CURL *curl)
{
    const struct functions *lib = endpoint->curl;
    __typeof__(curl_easy_setopt) *set = lib->curl_easy_setopt;
    long follow = endpoint->method == NULL && !endpoint->direct;
    long scheme = endpoint->https ? (long)CURLPROTO_HTTPS : (long)CURLPROTO_HTTP;
    return !(set(curl, CURLOPT_CUSTOMREQUEST, endpoint->method) ||
             (endpoint->direct && set(curl, CURLOPT_PROXY, "")) ||
             set(curl, CURLOPT_FOLLOWLOCATION, follow) ||
             set(curl, CURLOPT_MAXREDIRS, REDIRECTS_MAX) ||
             set(curl, CURLOPT_REDIR_PROTOCOLS, scheme));
}

static int on_socket(void *context, curl_socket_t fd, curlsocktype purpose)
{
    platform_keep_alive(fd);
    return CURL_SOCKOPT_OK;
}

static bool set_trust(const struct endpoint *endpoint, CURL *curl)
{
    const struct functions *lib = endpoint->curl;
    __typeof__(curl_easy_setopt) *set = lib->curl_easy_setopt;
    if (!endpoint->ca.null)
        return !(set_pem(lib, curl, CURLOPT_CAINFO_BLOB, endpoint->ca) ||
                 set(curl, CURLOPT_CAPATH, NULL) || set(curl, CURLOPT_CAINFO, NULL));
    struct trust_locations trust = trust_default_locations();
    return !((trust.file != NULL && set(curl, CURLOPT_CAINFO, trust.file)) ||
             (trust.directory != NULL && set(curl, CURLOPT_CAPATH, trust.directory)));
}

/* libcurl verifies the certificate and host name. */
static CURLcode perform(const struct endpoint *endpoint, CURL *curl, struct response *body)
{
    const struct functions *lib = endpoint->curl;
    __typeof__(curl_easy_setopt) *set = lib->curl_easy_setopt;
#if LIBCURL_VERSION_NUM >= 0x075700
    (void)set(curl, CURLOPT_QUICK_EXIT, 1L); /* A timeout does not wait for the resolver. */
#endif
    if (set(curl, CURLOPT_URL, view_string(endpoint->url)) || set(curl, CURLOPT_NOSIGNAL, 1L) ||
        set(curl, CURLOPT_CONNECTTIMEOUT_MS, endpoint->connect_timeout_ms) ||
        set(curl, CURLOPT_TIMEOUT_MS, endpoint->timeout_ms) ||
        set(curl, CURLOPT_USERAGENT, "dohle") || set(curl, CURLOPT_WRITEFUNCTION, received) ||
        set(curl, CURLOPT_WRITEDATA, body) || set(curl, CURLOPT_NOPROGRESS, 0L) ||
        set(curl, CURLOPT_SOCKOPTFUNCTION, on_socket) ||
        set(curl, CURLOPT_XFERINFOFUNCTION, progress) ||
        set(curl, CURLOPT_XFERINFODATA, endpoint) || !set_route(endpoint, curl))
        return CURLE_FAILED_INIT;
    if (!set_trust(endpoint, curl)) return CURLE_SSL_CACERT_BADFILE;
    if (endpoint->crl_path.size > 0 && set(curl, CURLOPT_CRLFILE, view_string(endpoint->crl_path)))
        return CURLE_SSL_CRL_BADFILE;
    if (endpoint->key.size > 0 && (set_pem(lib, curl, CURLOPT_SSLCERT_BLOB, endpoint->chain) ||
                                   set_pem(lib, curl, CURLOPT_SSLKEY_BLOB, endpoint->key)))
        return CURLE_SSL_CERTPROBLEM;
    return perform_with_headers(endpoint, curl);
}

/* An expired certificate is the server's fault, and its renewal ends the failure. */
static bool is_misconfigured(const struct functions *lib, CURL *curl, CURLcode code)
{
    long reason = 0;
    (void)lib->curl_easy_getinfo(curl, CURLINFO_SSL_VERIFYRESULT, &reason);
    if (code == CURLE_PEER_FAILED_VERIFICATION)
        return reason != X509_V_ERR_CERT_HAS_EXPIRED && reason != X509_V_ERR_CERT_NOT_YET_VALID;
    return code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL ||
           code == CURLE_SSL_CACERT_BADFILE || code == CURLE_SSL_CRL_BADFILE ||
           code == CURLE_SSL_CERTPROBLEM;
}

const char *endpoint_read(const struct endpoint *endpoint, struct arena *arena, struct view *body)
{
    if (!endpoint->path.null) {
        int error = file_read_text(view_string(endpoint->path), SASL_FILE_MAX_BYTES, arena, body);
        return error == 0 ? NULL : file_error(error);
    }
    const struct functions *lib = endpoint->curl;
    CURL *curl = lib->curl_easy_init();
    if (curl == NULL) return "out of memory";
    struct response response = {
        .max_bytes = MAX((size_t)endpoint->response_max_mib << 20, SASL_FILE_MAX_BYTES)};
    long status = 0;
    out_init(&response.body, arena->mem);
    CURLcode code = perform(endpoint, curl, &response);
    (void)lib->curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_off_t pause_seconds = 0;
    (void)lib->curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &pause_seconds);
    if (endpoint->misconfigured != NULL)
        *endpoint->misconfigured = is_misconfigured(lib, curl, code);
    lib->curl_easy_cleanup(curl);
    if (endpoint->retry_after_ms != NULL)
        *endpoint->retry_after_ms = 1000 * MIN(MAX(pause_seconds, 0), INT32_MAX);
    if (endpoint->status != NULL) *endpoint->status = status;
    if (endpoint->untrusted != NULL) *endpoint->untrusted = code == CURLE_PEER_FAILED_VERIFICATION;
    *body = view_copy(arena, out_so_far(&response.body));
    out_free(&response.body);
    if (code == CURLE_WRITE_ERROR && endpoint->response_max_mib > 0)
        return "the response is too large";
    if (code == CURLE_WRITE_ERROR) return "the response exceeds 1 MiB or the available memory";
    if (code == CURLE_UNSUPPORTED_PROTOCOL) return "it redirects to another scheme; use that URL";
    if (code != CURLE_OK) return lib->curl_easy_strerror(code);
    return status / 100 == 2 ? NULL : view_string(view_format(arena, "HTTP status %ld", status));
}
