/* endpoint.c - reads the JWKS and token endpoints, with libcurl unless they are files. */
#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "security/java_options.h"
#include "security/sasl/oauth.h"
#include "security/tls/tls.h"
#include "sys/file.h"
#include "sys/library.h"
#include "text/out.h"

#define TIMEOUT_MS   5000 /* To connect, and again for the response. */
#define ALLOWED_URLS "org.apache.kafka.sasl.oauthbearer.allowed.urls"

/* clang-format off */
#define FUNCTIONS(X) \
    X(curl_global_init) X(curl_easy_init) X(curl_easy_setopt) X(curl_easy_perform) \
    X(curl_easy_getinfo) X(curl_easy_strerror) X(curl_easy_cleanup) X(curl_slist_append) \
    X(curl_slist_free_all)
/* clang-format on */

struct functions {
    FUNCTIONS(LIBRARY_POINTER)
};

static bool load_curl(struct sasl_settings *settings, const char *name, struct endpoint *out)
{
    static const struct library_symbol symbols[] = {FUNCTIONS(LIBRARY_SYMBOL)};
    struct functions *lib = arena_get(settings->arena, sizeof(*lib));
    if (lib == NULL) return false;
    const char *error = library_load("libcurl.so.4", symbols, ARRAY_SIZE(symbols), lib);
    if (error == NULL && lib->curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        error = "it could not be initialized";
    out->curl = lib;
    return error == NULL ||
           sasl_settings_fail(settings, "%s needs the package libcurl4: %s", name, error);
}

/* libcurl reads only PEM. */
static bool convert_trust_store(struct sasl_settings *settings,
                                const struct tls_settings *tls,
                                struct view *pem)
{
    struct tls_error error;
    struct tls_context *context = tls_context_new(tls, &error);
    if (context == NULL) return sasl_settings_fail(settings, "OAuth endpoint: %s", error.text);
    int fd = memfd_create("truststore", MFD_CLOEXEC);
    bool converted = fd >= 0 && tls_context_export(context, TLS_PART_TRUST, fd) == 0 &&
                     file_read_descriptor(fd, SASL_FILE_MAX_BYTES, settings->arena, pem) == 0;
    if (fd >= 0) (void)close(fd);
    (void)tls_context_release(context);
    return converted ||
           sasl_settings_fail(settings, "OAuth endpoint: could not convert the truststore to PEM");
}

/* Kafka takes the TLS settings of these endpoints from the JAAS options, or else from the JVM. */
static bool read_trust_store(struct sasl_settings *settings, struct endpoint *out)
{
    struct tls_settings tls = {.client = true};
    struct view *values = tls.values;
    for (enum tls_setting i = 0; i < TLS_SETTING_COUNT; i++) {
        values[i] = jaas_option(&settings->jaas, JAAS_OAUTHBEARER, tls_setting_name(i));
        if (!values[i].null && (i < TLS_TRUSTSTORE_TYPE || i > TLS_TRUSTSTORE_CERTIFICATES))
            return sasl_settings_fail(settings, "the JAAS option %s is not supported",
                                      tls_setting_name(i));
    }
    if (values[TLS_TRUSTSTORE_LOCATION].null && values[TLS_TRUSTSTORE_CERTIFICATES].null) {
        values[TLS_TRUSTSTORE_LOCATION] =
            java_options_property(settings->arena, "javax.net.ssl.trustStore");
        values[TLS_TRUSTSTORE_PASSWORD] =
            java_options_property(settings->arena, "javax.net.ssl.trustStorePassword");
        if (values[TLS_TRUSTSTORE_LOCATION].null) return true;
    }
    return convert_trust_store(settings, &tls, &out->ca);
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
    if (sasl_skip(&rest, "file:")) {
        (void)sasl_skip(&rest, "//");
        out->path = rest;
        return true;
    }
    bool tls = sasl_skip(&rest, "https://");
    if (!tls && !sasl_skip(&rest, "http://"))
        return sasl_settings_fail(settings, "%s must be an https, http or file URL", name);
    out->connect_timeout_ms = timeout_of(settings, "sasl.login.connect.timeout.ms");
    out->timeout_ms = out->connect_timeout_ms + timeout_of(settings, "sasl.login.read.timeout.ms");
    return (!tls || read_trust_store(settings, out)) && load_curl(settings, name, out);
}

static size_t received(char *bytes, size_t one, size_t size, void *context)
{
    struct out *body = context;
    out_bytes(body, bytes, size);
    return body->failed || body->size_bytes > SASL_FILE_MAX_BYTES ? 0 : size;
}

/* libcurl's defaults verify the certificate and host name, and follow no redirect. */
static CURLcode perform(const struct endpoint *endpoint, CURL *curl, struct out *body)
{
    const struct functions *lib = endpoint->curl;
    __typeof__(curl_easy_setopt) *set = lib->curl_easy_setopt;
    struct curl_blob ca = {.len = endpoint->ca.size};
    memcpy(&ca.data, &endpoint->ca.data, sizeof(ca.data)); /* Only read. */
    if (set(curl, CURLOPT_URL, sasl_string(endpoint->url)) || set(curl, CURLOPT_NOSIGNAL, 1L) ||
        set(curl, CURLOPT_CONNECTTIMEOUT_MS, endpoint->connect_timeout_ms) ||
        set(curl, CURLOPT_TIMEOUT_MS, endpoint->timeout_ms) ||
        set(curl, CURLOPT_USERAGENT, "dohle") || set(curl, CURLOPT_WRITEFUNCTION, received) ||
        set(curl, CURLOPT_WRITEDATA, body))
        return CURLE_FAILED_INIT;
    if (!endpoint->ca.null && (set(curl, CURLOPT_CAINFO_BLOB, &ca) ||
                               set(curl, CURLOPT_CAPATH, NULL) || set(curl, CURLOPT_CAINFO, NULL)))
        return CURLE_SSL_CACERT_BADFILE;
    if (endpoint->form.size == 0) return lib->curl_easy_perform(curl);
    struct curl_slist *headers = lib->curl_slist_append(NULL, sasl_string(endpoint->authorization));
    CURLcode code = CURLE_OUT_OF_MEMORY;
    if (headers != NULL && lib->curl_slist_append(headers, "Accept: application/json") != NULL &&
        set(curl, CURLOPT_HTTPHEADER, headers) == CURLE_OK &&
        set(curl, CURLOPT_POSTFIELDS, sasl_string(endpoint->form)) == CURLE_OK)
        code = lib->curl_easy_perform(curl);
    lib->curl_slist_free_all(headers);
    return code;
}

const char *endpoint_read(const struct endpoint *endpoint, struct arena *arena, struct view *body)
{
    if (!endpoint->path.null) {
        int error = file_read_all(sasl_string(endpoint->path), SASL_FILE_MAX_BYTES, arena, body);
        return error == 0 ? NULL : say_errno(error);
    }
    const struct functions *lib = endpoint->curl;
    CURL *curl = lib->curl_easy_init();
    if (curl == NULL) return "out of memory";
    struct out out;
    long status = 0;
    out_init(&out, arena->mem);
    CURLcode code = perform(endpoint, curl, &out);
    (void)lib->curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    lib->curl_easy_cleanup(curl);
    *body = sasl_copy(arena, out_so_far(&out));
    out_free(&out);
    if (code == CURLE_WRITE_ERROR) return "the response exceeds 1 MiB or the available memory";
    if (code != CURLE_OK) return lib->curl_easy_strerror(code);
    return status / 100 == 2 ? NULL : sasl_string(sasl_format(arena, "HTTP status %ld", status));
}
