/* registry.c - a client of Confluent's Schema Registry REST API, and its cache. */
#include "serde/registry.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "schemas/schemas.h"
#include "security/sasl/endpoint.h"
#include "security/sasl/sasl.h"
#include "serde/schema.h"
#include "sys/clock.h"
#include "sys/file.h"
#include "text/percent.h"
#include "text/view_text.h"

#define URLS_MAX          8
#define PEM_BYTES         (1u << 20)
#define CACHE_ENTRIES     256
#define CACHE_BYTES       (4u << 20) /* Of schema text. */
#define CACHE_MS          300000     /* Ids are reused when a registry is reset. */
#define RETRY_MS          10000      /* How long a failure is remembered. */
#define VERSIONS_MAX      100
#define CALL_RESPONSE_MIB 16u
#define RESPONSES_BYTES   (2 * SERDE_SCHEMA_BYTES)

struct entry {
    struct serde_schema_id id;      /* Not set: free. */
    char subject[SERDE_TEXT_BYTES]; /* That the id was asked with. */
    struct serde_schema *schema;    /* NULL: see `error`. */
    struct serde_error error;
    int64_t expiry_ms;
    uint64_t last_use;
};

/* What follows `timeout_ms` is under the lock of the `struct serde`. */
struct registry {
    struct view urls[URLS_MAX];
    struct view prefix;                   /* Of the properties' names. */
    const struct sasl_login *token_login; /* Or NULL. */
    serde_handler *handler;               /* Or NULL. */
    void *handler_context;
    int url_count, timeout_ms;
    struct endpoint endpoint;
    int preferred_url;
    struct serde_error outage; /* No request is sent until `outage_end_ms`. */
    int64_t outage_end_ms;
    struct entry *cache; /* Allocated on first use. */
    uint64_t use_count;
};

/* ---- configuration --------------------------------------------------------------------------- */

struct opening {
    const struct serde_options *options;
    struct arena *arena;
    struct registry *registry;
    struct serde_error *error;
};

static const char *property(const struct opening *o, const char *name)
{
    const char *value = o->options->property(o->options->context, name);
    return value != NULL && *value != '\0' ? value : NULL;
}

static bool read_urls(const struct opening *o, const char *list)
{
    struct registry *registry = o->registry;
    for (const char *at = list + strspn(list, ", "); *at != '\0'; at += strspn(at, ", ")) {
        size_t size = strcspn(at, ", "), kept = size;
        bool https = strncasecmp(at, "https://", strlen("https://")) == 0;
        if (!https && strncasecmp(at, "http://", strlen("http://")) != 0) break;
        if (registry->url_count == URLS_MAX ||
            (registry->url_count > 0 && https != registry->endpoint.https))
            return serde_fail(o->error, "%surl takes at most %d URLs, all with the same scheme",
                              o->options->prefix, URLS_MAX);
        while (at[kept - 1] == '/')
            kept--;
        registry->endpoint.https = https;
        registry->urls[registry->url_count++] = view_copy(o->arena, view_of(at, (uint32_t)kept));
        at += size;
        if (at[strspn(at, ", ")] == '\0') return true;
    }
    return serde_fail(o->error, "%surl must begin with http:// or https://", o->options->prefix);
}

static bool read_login(const struct opening *o)
{
    const char *prefix = o->options->prefix;
    const char *basic = property(o, "basic.auth.user.info");
    const char *token = property(o, "bearer.auth.token");
    const char *source = property(o, "basic.auth.credentials.source");
    if (source != NULL && strcasecmp(source, "USER_INFO") != 0 && strcasecmp(source, "URL") != 0)
        return serde_fail(o->error, "basic.auth.credentials.source must be USER_INFO or URL");
    source = property(o, "bearer.auth.credentials.source");
    if (source != NULL && strcasecmp(source, "STATIC_TOKEN") != 0)
        return serde_fail(o->error, "bearer.auth.credentials.source must be STATIC_TOKEN");
    if (basic != NULL && token != NULL)
        return serde_fail(o->error, "set %sbasic.auth.user.info or %sbearer.auth.token, not both",
                          prefix, prefix);
    if (basic != NULL && strchr(basic, ':') == NULL)
        return serde_fail(o->error, "%sbasic.auth.user.info must be USER:PASSWORD", prefix);
    for (const char *at = token; at != NULL && *at != '\0'; at++)
        if (!isgraph((uint8_t)*at))
            return serde_fail(o->error, "%sbearer.auth.token has an invalid character", prefix);
    struct out line;
    out_init(&line, o->arena->mem);
    if (token != NULL) out_format(&line, "Authorization: Bearer %s", token);
    if (basic != NULL) {
        out_text(&line, "Authorization: Basic ");
        out_base64(&line, view_of_string(basic));
    }
    o->registry->endpoint.authorization = view_copy(o->arena, out_so_far(&line));
    bool failed = line.failed;
    out_free(&line);
    return !failed || serde_fail(o->error, "out of memory");
}

static bool read_pem(const struct opening *o, const char *name, struct view *out)
{
    const char *path = property(o, name);
    int result = path == NULL ? 0 : file_read_text(path, PEM_BYTES, o->arena, out);
    return result == 0 || serde_fail(o->error, "%s%s: could not read \"%s\": %s",
                                     o->options->prefix, name, path, file_error(result));
}

/* Takes the stores of the Java client and the PEM files of the others. */
static bool read_tls(const struct opening *o)
{
    struct endpoint *endpoint = &o->registry->endpoint;
    struct tls_settings tls = {.client = true};
    struct tls_error error;
    bool any = false;
    for (enum tls_setting i = 0; i < TLS_SETTING_COUNT; i++) {
        const char *value = i < TLS_RELOADABLE_COUNT ? property(o, tls_setting_name(i)) : NULL;
        tls.values[i] = value != NULL ? view_of_string(value) : VIEW_NULL;
        any = any || value != NULL;
    }
    if (any && !endpoint_set_stores(endpoint, &tls, o->arena, &error))
        return serde_fail(o->error, "the stores of %s*: %s", o->options->prefix, error.text);
    if (!read_pem(o, "ssl.ca.location", &endpoint->ca) ||
        !read_pem(o, "ssl.certificate.location", &endpoint->chain) ||
        !read_pem(o, "ssl.key.location", &endpoint->key))
        return false;
    if (endpoint->key.size == 0) endpoint->key = endpoint->chain; /* One file has both. */
    return endpoint->key.size == 0 || endpoint->chain.size > 0 ||
           serde_fail(o->error, "%sssl.key.location needs ssl.certificate.location",
                      o->options->prefix);
}

bool registry_open(struct serde *serde,
                   const struct serde_options *options,
                   struct serde_error *error)
{
    struct opening o = {.options = options, .arena = &serde->arena, .error = error};
    const char *urls = property(&o, "url");
    if (urls == NULL) return true;
    o.registry = serde->registry = arena_get(o.arena, sizeof(*o.registry));
    if (o.registry == NULL) return serde_fail(error, "out of memory");
    o.registry->timeout_ms = options->timeout_ms;
    o.registry->prefix = view_copy(o.arena, view_of_string(options->prefix));
    o.registry->endpoint = (struct endpoint){.path = VIEW_NULL, .ca = VIEW_NULL};
    return read_urls(&o, urls) && read_login(&o) && (!o.registry->endpoint.https || read_tls(&o)) &&
           (!o.arena->failed || serde_fail(error, "out of memory"));
}

bool serde_registry_connect_as_broker(struct serde *serde,
                                      const struct tls_context *tls,
                                      const char *crl_path)
{
    struct endpoint *endpoint = &serde->registry->endpoint, stores = {.ca = VIEW_NULL};
    endpoint->direct = true;
    if (tls == NULL || !endpoint->https) return true;
    if (!endpoint_copy_stores(&stores, tls, &serde->arena)) return false;
    if (endpoint->ca.null) {
        endpoint->ca = stores.ca;
        endpoint->crl_path = view_copy(&serde->arena, view_of_string(crl_path));
    }
    if (endpoint->key.size == 0) {
        endpoint->key = stores.key;
        endpoint->chain = stores.chain;
    }
    return !serde->arena.failed;
}

void serde_registry_use_tokens(struct serde *serde, const struct sasl_login *login)
{
    serde->registry->token_login = login;
}

void serde_registry_use_handler(struct serde *serde, serde_handler *handler, void *context)
{
    serde->registry->handler = handler;
    serde->registry->handler_context = context;
}

void registry_close(struct registry *registry)
{
    for (int i = 0; registry != NULL && registry->cache != NULL && i < CACHE_ENTRIES; i++)
        serde_schema_release(registry->cache[i].schema);
}

/* ---- requests -------------------------------------------------------------------------------- */

/* The download of one schema with its references. */
struct download {
    struct serde *serde;
    struct endpoint endpoint;
    int url;
    int tried_url;  /* By the last request. */
    bool untrusted; /* Its certificate was rejected. */
    int64_t deadline_ms;
    struct arena arena;
    struct serde_schema *schema;
    struct schemas_source references[SCHEMAS_REFERENCES_MAX];
    const char *paths[SCHEMAS_REFERENCES_MAX]; /* Of `references`. */
    uint32_t reference_count, request_count;
    size_t response_bytes;
    struct serde_error *error;
};

static bool begin_download(struct download *d)
{
    struct registry *registry = d->serde->registry;
    int64_t now_ms = clock_now_ms();
    d->error->unavailable = d->error->missing = false;
    arena_init(&d->arena, &d->serde->mem, 0);
    pthread_mutex_lock(&d->serde->lock);
    bool usable = now_ms >= registry->outage_end_ms;
    if (!usable) *d->error = registry->outage;
    if (usable && registry->handler == NULL && registry->endpoint.curl == NULL) {
        const char *problem = endpoint_load(&registry->endpoint, &d->serde->arena);
        usable = problem == NULL ||
                 serde_fail(d->error, "a schema registry needs the package libcurl4: %s", problem);
        d->error->unavailable = !usable;
    }
    d->endpoint = registry->endpoint;
    d->endpoint.response_max_mib = SERDE_SCHEMA_BYTES >> 20;
    d->endpoint.untrusted = &d->untrusted;
    d->tried_url = d->url = registry->preferred_url;
    pthread_mutex_unlock(&d->serde->lock);
    d->deadline_ms = now_ms + registry->timeout_ms;
    return usable;
}

/* Tries each URL until one responds. Returns NULL or what is wrong. */
static const char *send_request(struct download *d,
                                const char *path,
                                long *status,
                                struct view *body)
{
    struct registry *registry = d->serde->registry;
    if (registry->handler != NULL) {
        struct serde_request request = {d->endpoint.method, path, d->endpoint.form};
        *status = registry->handler(registry->handler_context, &request, &d->arena, body);
        if (d->arena.failed) return "out of memory";
        return *status / 100 == 2 ? NULL
                                  : view_string(view_format(&d->arena, "HTTP status %ld", *status));
    }
    if (registry->token_login != NULL) {
        struct view token;
        const char *error = sasl_login_token(registry->token_login, &d->arena, &token);
        if (error != NULL) return error;
        d->endpoint.authorization =
            view_format(&d->arena, "Authorization: Bearer %.*s", VIEW_ARG(token));
    }
    const char *problem = "Timeout was reached";
    d->endpoint.status = status;
    for (int left = registry->url_count; left > 0; left--) {
        int64_t left_ms = d->deadline_ms - clock_now_ms();
        if (left_ms <= 0) break;
        d->endpoint.timeout_ms = d->endpoint.connect_timeout_ms = (long)MAX(left_ms / left, 1);
        d->endpoint.url = view_format(&d->arena, "%s%s", view_string(registry->urls[d->url]), path);
        if (d->arena.failed) return "out of memory";
        d->tried_url = d->url;
        problem = endpoint_read(&d->endpoint, &d->arena, body);
        if (problem == NULL || *status / 100 == 4) break;
        d->url = (d->url + 1) % registry->url_count;
    }
    d->endpoint.status = NULL;
    return d->arena.failed ? "out of memory" : problem;
}

/* What to add to the problem of the last request if no registry seems to have answered, or "". */
static const char *advice(struct download *d, long status, const struct json_node *response)
{
    const struct registry *registry = d->serde->registry;
    if (status == 401 || status == 403 || status > 405 ||
        json_tree_get(response, "error_code") != NULL)
        return "";
    /* The broker named this URL, and the caller prints it. */
    if (d->endpoint.direct && !d->untrusted) return "";
    const char *scheme = d->endpoint.https ? "https://" : "http://";
    const char *url = view_string(registry->urls[d->tried_url]);
    const char *login_end = strrchr(url, '@'); /* A password must not be printed. */
    const char *address = login_end != NULL ? login_end + 1 : url + strlen(scheme);
    struct view text =
        d->untrusted
            ? view_format(
                  &d->arena,
                  "; the certificate of %s%s must name that host, and its CA must be in %sssl.ca.location",
                  scheme, address, view_string(registry->prefix))
            : view_format(&d->arena,
                          "; check that %s%s is a schema registry (the usual port is 8081)", scheme,
                          address);
    return d->arena.failed ? "" : view_string(text);
}

/* The result is in the download's arena. `member`: the response must have this string. */
static const struct json_node *get(struct download *d, const char *path, const char *member)
{
    struct registry *registry = d->serde->registry;
    struct view body = VIEW_EMPTY;
    long status = 0;
    if (path == NULL) {
        serde_fail(d->error, "out of memory");
        return NULL;
    }
    const char *problem = send_request(d, path, &status, &body);
    d->response_bytes += body.size;
    if (d->response_bytes > RESPONSES_BYTES) {
        serde_fail(d->error, "the registry's responses for one schema exceed %u MiB",
                   RESPONSES_BYTES >> 20);
        return NULL;
    }
    const struct json_node *response =
        json_text_parse(body, JSON_TREE_RELAXED, &d->arena, d->error);
    d->error->text[0] = '\0';
    if (problem == NULL && member != NULL && json_tree_text(response, member) == NULL)
        problem = "the response has no schema";
    const char *message = json_tree_text(response, "message");
    if (problem != NULL) {
        serde_fail(d->error, "schema registry: GET %.*s: %s%s%.200s%s",
                   (int)MIN(strcspn(path, "?"), 200u), path, problem, message != NULL ? ": " : "",
                   message != NULL ? message : "",
                   status == 401 ? "; check basic.auth.user.info or bearer.auth.token"
                                 : advice(d, status, response));
        d->error->unavailable = status != 404 || message == NULL;
        d->error->missing = !d->error->unavailable;
        response = NULL;
    }
    /* Other failures can concern one schema alone. */
    bool refused = member != NULL && (status == 401 || status == 429 || status > 500);
    bool outage = problem != NULL && (status == 0 || refused || clock_now_ms() >= d->deadline_ms);
    pthread_mutex_lock(&d->serde->lock);
    registry->preferred_url = d->url;
    if (outage) {
        registry->outage = *d->error;
        registry->outage_end_ms = clock_now_ms() + RETRY_MS;
    }
    pthread_mutex_unlock(&d->serde->lock);
    return response;
}

const char *serde_registry_path(struct arena *arena,
                                const char *before,
                                const char *name,
                                const char *rest)
{
    /* A subject of dots alone would be a step in the path. */
    const char *keep = name[strspn(name, ".")] == '\0' ? "" : "-_.";
    struct view encoded = percent_encode(arena, view_of_string(name), keep);
    struct view path = view_format(arena, "%s%s%s", before, view_string(encoded), rest);
    return arena->failed ? NULL : view_string(path);
}

struct serde_response serde_registry_call(struct serde *serde,
                                          const struct serde_request *request,
                                          struct arena *arena)
{
    struct serde_error error = {0};
    struct download d = {.serde = serde, .error = &error};
    struct serde_response response = {.problem = error.text};
    struct view body = VIEW_EMPTY;
    bool usable = begin_download(&d);
    if (usable) {
        d.endpoint.method = request->method;
        d.endpoint.form = request->body;
        d.endpoint.response_max_mib = CALL_RESPONSE_MIB;
        response.problem = request->path == NULL
                               ? "out of memory"
                               : send_request(&d, request->path, &response.status, &body);
        response.json = json_text_parse(body, JSON_TREE_VALUE, arena, &error);
        pthread_mutex_lock(&serde->lock);
        serde->registry->preferred_url = d.url;
        pthread_mutex_unlock(&serde->lock);
    }
    if (response.problem == NULL && response.json == NULL)
        response.problem = "the response is not JSON";
    if (response.problem != NULL) {
        const char *message = json_tree_text(response.json, "message");
        struct view text = view_format(arena, "%s%s%.4000s%s", response.problem,
                                       message != NULL ? ": " : "", message != NULL ? message : "",
                                       usable ? advice(&d, response.status, response.json) : "");
        response.problem = arena->failed ? "out of memory" : view_string(text);
        response.error_code = json_tree_int(response.json, "error_code");
    }
    arena_free(&d.arena);
    return response;
}

static const char *version_path(struct download *d,
                                const char *subject,
                                int32_t version,
                                const char *query)
{
    char rest[64] = "/versions/latest";
    if (version >= 0) (void)snprintf(rest, sizeof(rest), "/versions/%d%s", version, query);
    return serde_registry_path(&d->arena, "/subjects/", subject, rest);
}

/* The size of the ":.context:" at the start of a subject, or 0. */
static int context_size(const char *subject)
{
    const char *end = strncmp(subject, ":.", 2) == 0 ? strchr(subject + 2, ':') : NULL;
    return end != NULL ? (int)(end + 1 - subject) : 0;
}

static struct serde_schema_id id_in(const struct json_node *response)
{
    struct serde_schema_id id = {.number = MAX(json_tree_int(response, "id"), 0)};
    struct uuid guid;
    if (schemas_guid_parse(view_of_string(json_tree_text(response, "guid")), &guid)) id.guid = guid;
    return id;
}

static bool keep_schema(struct download *d, const struct json_node *response, struct view *out)
{
    return serde_schema_keep(d->schema, json_tree_view(json_tree_get(response, "schema")), out,
                             d->error);
}

static bool get_references(struct download *d, const struct json_node *response, const char *asked);

/* A subject without a context is in that of the schema that refers to it. */
static bool get_reference(struct download *d, const struct json_node *reference, const char *parent)
{
    const char *name = json_tree_text(reference, "name");
    const char *subject = json_tree_text(reference, "subject");
    if (name == NULL || subject == NULL)
        return serde_fail(d->error, "a reference lacks its name or subject");
    if (context_size(subject) == 0)
        subject =
            view_string(view_format(&d->arena, "%.*s%s", context_size(parent), parent, subject));
    const char *path =
        d->arena.failed
            ? NULL
            : version_path(d, subject, json_tree_int(reference, "version"), "?deleted=true");
    if (path == NULL) return serde_fail(d->error, "out of memory");
    for (uint32_t i = 0; i < d->reference_count; i++) {
        /* One Avro schema may be listed under the name of each type that it defines. */
        bool same_name = view_is(d->references[i].name, name);
        bool same_version = strcmp(d->paths[i], path) == 0;
        if (same_name || (same_version && d->schema->format == &serde_avro)) return true;
    }
    if (++d->request_count > SCHEMAS_REFERENCES_MAX)
        return serde_fail(d->error, "the schema has more than %d references, or a cycle of them",
                          SCHEMAS_REFERENCES_MAX);
    const struct json_node *response = get(d, path, "schema");
    struct view kept_name, text;
    if (response == NULL || !keep_schema(d, response, &text) ||
        !serde_schema_keep(d->schema, view_of_string(name), &kept_name, d->error) ||
        !get_references(d, response, subject))
        return false;
    d->paths[d->reference_count] = path;
    d->references[d->reference_count++] = (struct schemas_source){kept_name, text};
    return true;
}

static bool get_references(struct download *d, const struct json_node *response, const char *asked)
{
    const struct json_node *list = json_tree_get(response, "references");
    const char *subject = json_tree_text(response, "subject");
    if (subject == NULL || context_size(subject) == 0) subject = asked;
    JSON_TREE_ELEMENTS (reference, list)
        if (!get_reference(d, reference, subject)) return false;
    return true;
}

/* By default, a rule has the kind TRANSFORM and the mode WRITEREAD. */
static void read_rules(struct serde_schema *schema, const struct json_node *rules)
{
    JSON_TREE_ELEMENTS (rule, rules) {
        schema->has_rules = true;
        schema->has_transforms |= !json_tree_spells(json_tree_get(rule, "kind"), "CONDITION") &&
                                  !json_tree_spells(json_tree_get(rule, "mode"), "READ") &&
                                  !json_tree_is_true(json_tree_get(rule, "disabled"));
    }
}

static bool read_schema(struct download *d, const struct json_node *response, const char *subject)
{
    struct serde_schema *schema = d->schema;
    const char *type = json_tree_text(response, "schemaType");
    struct serde_schema_id id = id_in(response);
    struct view kept_subject;
    if (!serde_id_is_set(&schema->id) && id.number == 0)
        return serde_fail(d->error, "the registry's response has no schema id");
    if (!serde_id_is_set(&schema->id)) schema->id.number = id.number;
    if (uuid_is_zero(schema->id.guid)) schema->id.guid = id.guid;
    schema->versions.next = MAX(json_tree_int(response, "version") - 1, 0);
    read_rules(schema, json_tree_get(json_tree_get(response, "ruleSet"), "domainRules"));
    read_rules(schema, json_tree_get(json_tree_get(response, "ruleSet"), "encodingRules"));
    schema->format = serde_format_named(type != NULL ? type : "AVRO");
    if (schema->format == NULL) return serde_fail(d->error, "unknown schema type %.40s", type);
    if (!serde_schema_keep(schema, view_of_string(subject), &kept_subject, d->error) ||
        !keep_schema(d, response, &schema->text) || !get_references(d, response, subject))
        return false;
    schema->subject = view_string(kept_subject);
    size_t size_bytes = d->reference_count * sizeof(*schema->references);
    schema->references = arena_get(&schema->arena, size_bytes + 1);
    if (schema->references == NULL) return serde_fail(d->error, "out of memory");
    memcpy(schema->references, d->references, size_bytes);
    schema->reference_count = d->reference_count;
    return schema->format->parse(d->serde, schema, d->error) ||
           (!d->error->unavailable && serde_fail(d->error, "invalid schema: %s", d->error->text));
}

static const char *id_path(struct download *d,
                           const struct serde_schema_id *id,
                           const char *subject)
{
    char start[80], text[SERDE_ID_BYTES];
    if (id->number == 0)
        return serde_registry_path(&d->arena, "/schemas/guids/", serde_id_text(id, text), "");
    (void)snprintf(start, sizeof(start), "/schemas/ids/%d?subject=", id->number);
    return serde_registry_path(&d->arena, start, subject, "");
}

/* By the id, or if that is NULL by the subject's version. */
static struct serde_schema *download(struct serde *serde,
                                     const struct serde_schema_id *id,
                                     const char *subject,
                                     int32_t version,
                                     struct serde_error *error)
{
    struct download d = {.serde = serde, .error = error};
    if (!begin_download(&d)) return NULL;
    d.schema = serde_schema_new(serde, error);
    if (d.schema == NULL) return NULL;
    if (id != NULL) d.schema->id = *id;
    const struct json_node *response =
        get(&d, id != NULL ? id_path(&d, id, subject) : version_path(&d, subject, version, ""),
            "schema");
    bool complete = response != NULL && read_schema(&d, response, subject);
    if (response != NULL) error->missing = false; /* At most a reference is. */
    arena_free(&d.arena);
    if (complete) return d.schema;
    serde_schema_release(d.schema);
    return NULL;
}

struct serde_schema *serde_schema_by_subject(struct serde *serde,
                                             const char *subject,
                                             int32_t version,
                                             struct serde_error *error)
{
    return download(serde, NULL, subject, version, error);
}

struct serde_schema *serde_schema_by_topic(struct serde *serde,
                                           const char *topic,
                                           bool is_key,
                                           char *subject,
                                           struct serde_error *error)
{
    struct download d = {.serde = serde, .error = error};
    const char *query = is_key ? "?resourceType=topic&associationType=key"
                               : "?resourceType=topic&associationType=value";
    (void)snprintf(subject, SERDE_TEXT_BYTES, "%s-%s", topic, is_key ? "key" : "value");
    if (!begin_download(&d)) return NULL;
    /* Older registries lack this route, and fail in various ways. */
    const struct json_node *list =
        get(&d, serde_registry_path(&d.arena, "/associations/resources/-/", topic, query), NULL);
    const char *associated = json_tree_text(json_tree_first(list, JSON_TREE_ARRAY), "subject");
    bool ambiguous = associated != NULL && list->size > 1;
    if (associated != NULL) (void)snprintf(subject, SERDE_TEXT_BYTES, "%s", associated);
    arena_free(&d.arena);
    if (!ambiguous) return download(serde, NULL, subject, -1, error);
    serde_fail(error, "the registry associates several subjects with the topic");
    return NULL;
}

bool registry_has_version(struct serde *serde,
                          struct serde_schema *latest,
                          const struct serde_schema_id *id)
{
    struct registry_versions *versions = &latest->versions;
    struct serde_error error;
    for (int32_t i = 0; i < versions->count; i++)
        if (serde_id_matches(id, &versions->ids[i])) return true;
    if (versions->ids == NULL)
        versions->ids = arena_get(&latest->arena, VERSIONS_MAX * sizeof(*versions->ids));
    while (versions->ids != NULL && versions->next > 0 && versions->count < VERSIONS_MAX) {
        struct download d = {.serde = serde, .error = &error};
        if (!begin_download(&d)) return false;
        struct serde_schema_id *found = &versions->ids[versions->count++];
        *found = id_in(get(&d, version_path(&d, latest->subject, versions->next--, ""), "schema"));
        arena_free(&d.arena);
        if (serde_id_matches(id, found)) return true;
    }
    return false;
}

/* ---- the cache, under the lock --------------------------------------------------------------- */

static struct entry *cache_find(struct registry *registry,
                                const struct serde_schema_id *id,
                                const char *subject)
{
    for (int i = 0; registry->cache != NULL && i < CACHE_ENTRIES; i++) {
        struct entry *entry = &registry->cache[i];
        if (serde_id_matches(id, &entry->id) &&
            strncmp(entry->subject, subject, sizeof(entry->subject) - 1) == 0)
            return entry;
    }
    return NULL;
}

static void cache_remove(struct entry *entry)
{
    if (entry == NULL) return;
    serde_schema_release(entry->schema);
    *entry = (struct entry){0};
}

/* Removes the least recently used entries until there is a free one and room for a schema. */
static struct entry *cache_make_room(struct registry *registry, size_t size_bytes)
{
    for (;;) {
        struct entry *unused = NULL, *oldest = NULL;
        size_t total_bytes = size_bytes;
        for (struct entry *e = registry->cache; e < registry->cache + CACHE_ENTRIES; e++) {
            if (e->schema != NULL) total_bytes += e->schema->size_bytes;
            if (!serde_id_is_set(&e->id))
                unused = unused != NULL ? unused : e;
            else if (oldest == NULL || e->last_use < oldest->last_use)
                oldest = e;
        }
        if (unused != NULL && (total_bytes <= CACHE_BYTES || oldest == NULL)) return unused;
        cache_remove(oldest);
    }
}

static struct serde_schema *cache_use(struct registry *registry,
                                      struct entry *entry,
                                      struct serde_error *error)
{
    entry->last_use = ++registry->use_count;
    if (entry->schema != NULL)
        atomic_fetch_add(&entry->schema->holders, 1);
    else
        *error = entry->error;
    return entry->schema;
}

struct serde_schema *serde_schema_by_id(struct serde *serde,
                                        const struct serde_schema_id *id,
                                        const char *subject,
                                        struct serde_error *error)
{
    struct registry *registry = serde->registry;
    assert(serde_id_is_set(id));
    pthread_mutex_lock(&serde->lock);
    struct entry *entry = cache_find(registry, id, subject);
    bool fresh = entry != NULL && clock_now_ms() < entry->expiry_ms;
    struct serde_schema *schema = fresh ? cache_use(registry, entry, error) : NULL;
    pthread_mutex_unlock(&serde->lock);
    if (fresh) return schema;

    struct entry loaded = {.id = *id};
    (void)snprintf(loaded.subject, sizeof(loaded.subject), "%s", subject);
    loaded.schema = download(serde, id, subject, -1, &loaded.error);
    loaded.expiry_ms = clock_now_ms() + (loaded.schema != NULL ? CACHE_MS : RETRY_MS);
    pthread_mutex_lock(&serde->lock);
    if (registry->cache == NULL)
        registry->cache = arena_get(&serde->arena, CACHE_ENTRIES * sizeof(*registry->cache));
    entry = cache_find(registry, id, subject);
    if (registry->cache == NULL) {
        schema = loaded.schema;
        *error = loaded.error;
    } else if (entry != NULL && entry->schema != NULL && loaded.error.unavailable) {
        entry->expiry_ms = loaded.expiry_ms; /* An old schema is better than none. */
        schema = cache_use(registry, entry, error);
    } else {
        cache_remove(entry);
        entry = cache_make_room(registry, loaded.schema != NULL ? loaded.schema->size_bytes : 0);
        *entry = loaded;
        schema = cache_use(registry, entry, error);
    }
    pthread_mutex_unlock(&serde->lock);
    return schema;
}
