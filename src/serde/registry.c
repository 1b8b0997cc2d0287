/* registry.c - a client of Confluent's Schema Registry REST API, and its cache. It only reads. */
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "security/sasl/endpoint.h"
#include "security/sasl/text.h"
#include "serde/schema.h"
#include "sys/clock.h"
#include "sys/file.h"

#define URLS_MAX        8
#define PEM_BYTES       (1u << 20)
#define CACHE_ENTRIES   256
#define CACHE_BYTES     (4u << 20) /* Of schema text. */
#define CACHE_MS        300000     /* Ids are reused when a registry is reset. */
#define RETRY_MS        10000      /* How long a failure is remembered. */
#define RESPONSE_DEPTH  32
#define RESPONSES_BYTES (2 * SERDE_SCHEMA_BYTES)

struct entry {
    int32_t id;                  /* 0: free. */
    struct serde_schema *schema; /* NULL: see `error`. */
    struct serde_error error;
    int64_t expiry_ms;
    uint64_t last_use;
};

/* What follows `timeout_ms` is under the lock of the `struct serde`. */
struct registry {
    struct view urls[URLS_MAX];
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
        registry->urls[registry->url_count++] = sasl_copy(o->arena, view_of(at, (uint32_t)kept));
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
    o->registry->endpoint.authorization = sasl_copy(o->arena, out_so_far(&line));
    bool failed = line.failed;
    out_free(&line);
    return !failed || serde_fail(o->error, "out of memory");
}

static bool read_pem(const struct opening *o, const char *name, struct view *out)
{
    const char *path = property(o, name);
    int result = path == NULL ? 0 : file_read_all(path, PEM_BYTES, o->arena, out);
    return result == 0 || serde_fail(o->error, "%s%s: could not read \"%s\": %s",
                                     o->options->prefix, name, path, strerror(-result));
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
    o.registry->endpoint = (struct endpoint){.path = VIEW_NULL, .ca = VIEW_NULL};
    return read_urls(&o, urls) && read_login(&o) && (!o.registry->endpoint.https || read_tls(&o)) &&
           (!o.arena->failed || serde_fail(error, "out of memory"));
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
    int64_t deadline_ms;
    struct arena arena;
    struct serde_schema *schema;
    struct serde_source references[SERDE_REFERENCES_MAX];
    const char *paths[SERDE_REFERENCES_MAX]; /* Of `references`. */
    uint32_t reference_count, request_count;
    size_t response_bytes;
    struct serde_error *error;
};

static bool begin_download(struct download *d)
{
    struct registry *registry = d->serde->registry;
    int64_t now_ms = clock_now_ms();
    pthread_mutex_lock(&d->serde->lock);
    bool usable = now_ms >= registry->outage_end_ms;
    if (!usable) *d->error = registry->outage;
    if (usable && registry->endpoint.curl == NULL) {
        const char *problem = endpoint_load(&registry->endpoint, &d->serde->arena);
        usable = problem == NULL ||
                 serde_fail(d->error, "a schema registry needs the package libcurl4: %s", problem);
        d->error->unavailable = !usable;
    }
    d->endpoint = registry->endpoint;
    d->url = registry->preferred_url;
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
    const char *problem = "Timeout was reached";
    d->endpoint.status = status;
    for (int left = registry->url_count; left > 0; left--) {
        int64_t left_ms = d->deadline_ms - clock_now_ms();
        if (left_ms <= 0) break;
        d->endpoint.timeout_ms = d->endpoint.connect_timeout_ms = (long)MAX(left_ms / left, 1);
        d->endpoint.url = sasl_format(&d->arena, "%s%s", sasl_string(registry->urls[d->url]), path);
        if (d->arena.failed) return "out of memory";
        problem = endpoint_read(&d->endpoint, &d->arena, body);
        if (problem == NULL || *status / 100 == 4) break;
        d->url = (d->url + 1) % registry->url_count;
    }
    d->endpoint.status = NULL;
    return d->arena.failed ? "out of memory" : problem;
}

/* The caller puts the result. */
static struct json_object *get(struct download *d, const char *path)
{
    struct registry *registry = d->serde->registry;
    struct json_object *response = NULL;
    struct view body = VIEW_EMPTY;
    long status = 0;
    const char *problem = send_request(d, path, &status, &body);
    d->response_bytes += body.size;
    if (d->response_bytes > RESPONSES_BYTES) {
        serde_fail(d->error, "the registry's responses for one schema exceed %u MiB",
                   RESPONSES_BYTES >> 20);
        return NULL;
    }
    bool is_json = json_text_parse(body, RESPONSE_DEPTH, &response, d->error);
    d->error->text[0] = '\0';
    if (problem == NULL && (!is_json || json_text_member(response, "schema") == NULL))
        problem = "the response has no schema; check the URL";
    const char *message = json_text_member(response, "message");
    if (problem != NULL) {
        serde_fail(d->error, "schema registry: GET %.200s: %s%s%.200s%s", path, problem,
                   message != NULL ? ": " : "", message != NULL ? message : "",
                   status == 401 ? "; check basic.auth.user.info or bearer.auth.token" : "");
        d->error->unavailable = status != 404 || message == NULL;
        json_object_put(response);
        response = NULL;
    }
    /* Other failures can concern one schema alone. */
    bool outage = problem != NULL && (status == 0 || status == 401 || status == 429 ||
                                      status > 500 || clock_now_ms() >= d->deadline_ms);
    pthread_mutex_lock(&d->serde->lock);
    registry->preferred_url = d->url;
    if (outage) {
        registry->outage = *d->error;
        registry->outage_end_ms = clock_now_ms() + RETRY_MS;
    }
    pthread_mutex_unlock(&d->serde->lock);
    return response;
}

/* NULL: out of memory. */
static const char *subject_path(struct download *d, const char *subject, int32_t version)
{
    struct out path;
    out_init(&path, d->arena.mem);
    out_text(&path, "/subjects/");
    /* A subject of dots alone would be a step in the path. */
    bool dots = subject[strspn(subject, ".")] == '\0';
    for (const char *at = subject; *at != '\0'; at++) {
        bool plain = isalnum((uint8_t)*at) || *at == '-' || *at == '_' || (*at == '.' && !dots);
        out_format(&path, plain ? "%c" : "%%%02X", (uint8_t)*at);
    }
    if (version < 0)
        out_text(&path, "/versions/latest");
    else
        out_format(&path, "/versions/%d", version);
    struct view copy = path.failed ? VIEW_NULL : sasl_copy(&d->arena, out_so_far(&path));
    out_free(&path);
    return d->arena.failed ? NULL : sasl_string(copy);
}

static bool keep_schema(struct download *d, struct json_object *response, struct view *out)
{
    return serde_schema_keep(d->schema, view_of_string(json_text_member(response, "schema")), out,
                             d->error);
}

static bool get_references(struct download *d, struct json_object *response);

static bool get_reference(struct download *d, struct json_object *reference)
{
    const char *name = json_text_member(reference, "name");
    const char *subject = json_text_member(reference, "subject");
    int32_t version = json_object_get_int(json_object_object_get(reference, "version"));
    if (name == NULL || subject == NULL)
        return serde_fail(d->error, "a reference lacks its name or subject");
    const char *path = subject_path(d, subject, version);
    if (path == NULL) return serde_fail(d->error, "out of memory");
    for (uint32_t i = 0; i < d->reference_count; i++) {
        /* One Avro schema may be listed under the name of each type that it defines. */
        if (strcmp(d->references[i].name, name) == 0 ||
            (d->schema->format == &serde_avro && strcmp(d->paths[i], path) == 0))
            return true;
    }
    if (++d->request_count > SERDE_REFERENCES_MAX)
        return serde_fail(d->error, "the schema has more than %d references, or a cycle of them",
                          SERDE_REFERENCES_MAX);
    struct json_object *response = get(d, path);
    struct view kept_name, text;
    bool kept = response != NULL && keep_schema(d, response, &text) &&
                serde_schema_keep(d->schema, view_of_string(name), &kept_name, d->error) &&
                get_references(d, response);
    json_object_put(response);
    if (!kept) return false;
    d->paths[d->reference_count] = path;
    d->references[d->reference_count++] = (struct serde_source){sasl_string(kept_name), text};
    return true;
}

static bool get_references(struct download *d, struct json_object *response)
{
    struct json_object *list = json_object_object_get(response, "references");
    size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    for (size_t i = 0; i < count; i++)
        if (!get_reference(d, json_object_array_get_idx(list, i))) return false;
    return true;
}

static bool read_schema(struct download *d, struct json_object *response)
{
    struct serde_schema *schema = d->schema;
    const char *type = json_text_member(response, "schemaType");
    if (schema->id == 0) schema->id = json_object_get_int(json_object_object_get(response, "id"));
    if (schema->id <= 0) return serde_fail(d->error, "the registry's response has no schema id");
    schema->format = serde_format_named(type != NULL ? type : "AVRO");
    if (schema->format == NULL) return serde_fail(d->error, "unknown schema type %.40s", type);
    if (!keep_schema(d, response, &schema->source.text) || !get_references(d, response))
        return false;
    size_t size_bytes = d->reference_count * sizeof(*schema->references);
    schema->references = arena_get(&schema->arena, size_bytes + 1);
    if (schema->references == NULL) return serde_fail(d->error, "out of memory");
    memcpy(schema->references, d->references, size_bytes);
    schema->reference_count = d->reference_count;
    return schema->format->parse(d->serde, schema, d->error) ||
           (!d->error->unavailable && serde_fail(d->error, "invalid schema: %s", d->error->text));
}

/* `number` is the subject's version, or without a subject the id. */
static struct serde_schema *download(struct serde *serde,
                                     const char *subject,
                                     int32_t number,
                                     struct serde_error *error)
{
    struct download d = {.serde = serde, .error = error};
    char id_path[32];
    error->unavailable = false;
    if (!begin_download(&d)) return NULL;
    d.schema = serde_schema_new(serde, error);
    if (d.schema == NULL) return NULL;
    d.schema->id = subject == NULL ? number : 0;
    arena_init(&d.arena, &serde->mem, 0);
    (void)snprintf(id_path, sizeof(id_path), "/schemas/ids/%d", number);
    const char *path = subject == NULL ? id_path : subject_path(&d, subject, number);
    if (path == NULL) serde_fail(error, "out of memory");
    struct json_object *response = path != NULL ? get(&d, path) : NULL;
    bool complete = response != NULL && read_schema(&d, response);
    json_object_put(response);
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
    return download(serde, subject, version, error);
}

/* ---- the cache, under the lock --------------------------------------------------------------- */

static struct entry *cache_find(struct registry *registry, int32_t id)
{
    for (int i = 0; registry->cache != NULL && i < CACHE_ENTRIES; i++)
        if (registry->cache[i].id == id) return &registry->cache[i];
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
        struct entry *unused = cache_find(registry, 0), *oldest = NULL;
        size_t total_bytes = size_bytes;
        for (struct entry *e = registry->cache; e < registry->cache + CACHE_ENTRIES; e++) {
            if (e->schema != NULL) total_bytes += e->schema->size_bytes;
            if (e->id != 0 && (oldest == NULL || e->last_use < oldest->last_use)) oldest = e;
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

struct serde_schema *serde_schema_by_id(struct serde *serde, int32_t id, struct serde_error *error)
{
    struct registry *registry = serde->registry;
    assert(id > 0);
    pthread_mutex_lock(&serde->lock);
    struct entry *entry = cache_find(registry, id);
    bool fresh = entry != NULL && clock_now_ms() < entry->expiry_ms;
    struct serde_schema *schema = fresh ? cache_use(registry, entry, error) : NULL;
    pthread_mutex_unlock(&serde->lock);
    if (fresh) return schema;

    struct entry loaded = {.id = id};
    loaded.schema = download(serde, NULL, id, &loaded.error);
    loaded.expiry_ms = clock_now_ms() + (loaded.schema != NULL ? CACHE_MS : RETRY_MS);
    pthread_mutex_lock(&serde->lock);
    if (registry->cache == NULL)
        registry->cache = arena_get(&serde->arena, CACHE_ENTRIES * sizeof(*registry->cache));
    entry = cache_find(registry, id);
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
