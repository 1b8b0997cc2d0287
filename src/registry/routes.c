/* routes.c - finds a request's handler, checks its subject, and runs it. */
#include <stdio.h>

#include "base/utf8.h"
#include "core/join.h"
#include "registry/call.h"
#include "registry/settings.h"
#include "sys/clock.h"
#include "text/percent.h"
#include "text/view_text.h"

#define SEGMENTS_MAX  8u
#define ELEMENTS_MAX  20000u /* In a body, outside its strings. */
#define ELEMENT_BYTES 800u   /* The most that json-c takes for one: an object with its table. */

enum route_kind {
    ROUTE_STATIC,  /* Needs nothing of the topic. */
    ROUTE_PLAIN,   /* Runs after a sync. */
    ROUTE_SUBJECT, /* The same, with a subject that may be an alias. */
    /* What the next two find is served from memory, whatever is wrong with the topic. */
    ROUTE_SCHEMA, /* As ROUTE_SUBJECT, and serializers need it. */
    ROUTE_ID,
};

struct route {
    const char *method;
    const char *pattern; /* S is the subject, and A the argument. */
    registry_handler *handler;
    enum route_kind kind;
};

/* ---- small handlers -------------------------------------------------------------------------- */

static bool get_root(struct registry_call *call)
{
    JSON_PUT(&call->json, JSON_OBJECT(NULL));
    return true;
}

static bool get_types(struct registry_call *call)
{
    JSON_PUT(&call->json, JSON_ARRAY(NULL), JSON_TEXT(NULL, "JSON"), JSON_TEXT(NULL, "PROTOBUF"),
             JSON_TEXT(NULL, "AVRO"));
    return true;
}

/* Current serializers ask by default, and fall back to the topic's name. */
static bool get_no_associations(struct registry_call *call)
{
    JSON_PUT(&call->json, JSON_ARRAY(NULL));
    return true;
}

static bool get_cluster_id(struct registry_call *call)
{
    JSON_PUT(&call->json, JSON_OBJECT(NULL), JSON_OBJECT("scope"), JSON_ARRAY("path"), JSON_END,
             JSON_OBJECT("clusters"), JSON_TEXT("kafka-cluster", call->server->process->cluster_id),
             JSON_TEXT("schema-registry-cluster", "schema-registry"), JSON_END, JSON_END,
             JSON_TEXT("id", ""));
    return true;
}

static bool get_version(struct registry_call *call)
{
    JSON_ELEMENT(&call->json, JSON_TEXT("version", call->server->version),
                 JSON_TEXT("commitId", "unknown"));
    return true;
}

static bool get_deployment(struct registry_call *call)
{
    JSON_PUT(&call->json, JSON_OBJECT(NULL), JSON_ARRAY("attributes"));
    return true;
}

static bool refuse_feature(struct registry_call *call)
{
    return registry_fail(call, REGISTRY_E_NOT_PERMITTED,
                         "Dohle supports neither associations nor changing a version's tags");
}

static const struct route routes[] = {
    {"GET",    "schemas/ids/A",                       registry_get_id,             ROUTE_ID     },
    {"GET",    "schemas/ids/A/schema",                registry_get_id_text,        ROUTE_ID     },
    {"GET",    "schemas/ids/A/subjects",              registry_get_id_subjects,    ROUTE_PLAIN  },
    {"GET",    "schemas/ids/A/versions",              registry_get_id_versions,    ROUTE_PLAIN  },
    {"GET",    "schemas/guids/A",                     registry_get_guid,           ROUTE_ID     },
    {"GET",    "schemas/guids/A/ids",                 registry_get_guid_ids,       ROUTE_PLAIN  },
    {"GET",    "schemas",                             registry_list_schemas,       ROUTE_PLAIN  },
    {"GET",    "schemas/types",                       get_types,                   ROUTE_STATIC },
    {"GET",    "subjects",                            registry_list_subjects,      ROUTE_PLAIN  },
    {"POST",   "subjects/S",                          registry_look_up,            ROUTE_SCHEMA },
    {"DELETE", "subjects/S",                          registry_delete_subject,     ROUTE_SUBJECT},
    {"GET",    "subjects/S/metadata",                 registry_get_by_metadata,    ROUTE_SCHEMA },
    {"GET",    "subjects/S/versions",                 registry_list_versions,      ROUTE_SUBJECT},
    {"POST",   "subjects/S/versions",                 registry_register,           ROUTE_SCHEMA },
    {"GET",    "subjects/S/versions/A",               registry_get_version,        ROUTE_SCHEMA },
    {"DELETE", "subjects/S/versions/A",               registry_delete_version,     ROUTE_SUBJECT},
    {"GET",    "subjects/S/versions/A/schema",        registry_get_version_text,   ROUTE_SCHEMA },
    {"GET",    "subjects/S/versions/A/referencedby",  registry_get_referrers,      ROUTE_SUBJECT},
    {"POST",   "subjects/S/versions/A/tags",          refuse_feature,              ROUTE_STATIC },
    {"POST",   "compatibility/subjects/S/versions",   registry_test_compatibility, ROUTE_SUBJECT},
    {"POST",   "compatibility/subjects/S/versions/A", registry_test_compatibility, ROUTE_SUBJECT},
    {"GET",    "config",                              registry_get_config,         ROUTE_PLAIN  },
    {"PUT",    "config",                              registry_put_config,         ROUTE_PLAIN  },
    {"DELETE", "config",                              registry_delete_config,      ROUTE_PLAIN  },
    {"GET",    "config/S",                            registry_get_config,         ROUTE_PLAIN  },
    {"PUT",    "config/S",                            registry_put_config,         ROUTE_PLAIN  },
    {"DELETE", "config/S",                            registry_delete_config,      ROUTE_PLAIN  },
    {"GET",    "mode",                                registry_get_mode,           ROUTE_PLAIN  },
    {"PUT",    "mode",                                registry_put_mode,           ROUTE_PLAIN  },
    {"DELETE", "mode",                                registry_delete_mode,        ROUTE_PLAIN  },
    {"GET",    "mode/S",                              registry_get_mode,           ROUTE_PLAIN  },
    {"PUT",    "mode/S",                              registry_put_mode,           ROUTE_PLAIN  },
    {"DELETE", "mode/S",                              registry_delete_mode,        ROUTE_PLAIN  },
    {"GET",    "contexts",                            registry_list_contexts,      ROUTE_PLAIN  },
    {"DELETE", "contexts/A",                          registry_delete_context,     ROUTE_PLAIN  },
    {"GET",    "associations/resources/A",            get_no_associations,         ROUTE_STATIC },
    {"GET",    "associations/resources/A/A",          get_no_associations,         ROUTE_STATIC },
    {"GET",    "associations/subjects/A",             get_no_associations,         ROUTE_STATIC },
    {"POST",   "associations",                        refuse_feature,              ROUTE_STATIC },
    {"PUT",    "associations",                        refuse_feature,              ROUTE_STATIC },
    {"GET",    "v1/metadata/id",                      get_cluster_id,              ROUTE_STATIC },
    {"GET",    "v1/metadata/deployment",              get_deployment,              ROUTE_STATIC },
    {"GET",    "v1/metadata/version",                 get_version,                 ROUTE_STATIC },
    {"GET",    "",                                    get_root,                    ROUTE_STATIC },
    {"POST",   "",                                    get_root,                    ROUTE_STATIC },
};

/* ---- the path -------------------------------------------------------------------------------- */

struct view registry_unescape(struct registry_call *call, struct view text)
{
    uint8_t *out = arena_take(&call->request, text.size + 1);
    return out == NULL ? VIEW_NULL : percent_decode_to(out, text);
}

static bool is_printable(struct view text)
{
    if (!utf8_is_valid(text)) return false;
    for (uint32_t at = 0; at < text.size;) {
        uint32_t c = utf8_next(text, &at);
        if (c < 0x20 || (c >= 0x7f && c < 0xa0)) return false;
    }
    return true;
}

bool registry_qualify(struct registry_call *call, struct view given, struct view *out)
{
    struct registry_name name = registry_name_resolve(call->context, given);
    *out = registry_name_join(&call->scratch, name);
    if (out->null) return registry_fail_memory(call);
    /* After ":.:", a second prefix would name another context once it is stored. */
    if (out->size <= REGISTRY_NAME_BYTES && is_printable(*out) &&
        registry_name_equal(registry_name_split(*out), name) &&
        !view_equal(name.context, REGISTRY_ANY_CONTEXT) && !view_is(name.local, "__GLOBAL") &&
        !view_is(name.local, "__EMPTY") &&
        (name.local.size == 0 || !view_is(name.context, ".__GLOBAL")))
        return true;
    return registry_fail(call, REGISTRY_E_INVALID_SUBJECT,
                         "The subject is not valid: it must be at most %u bytes of UTF-8 without "
                         "control characters, and not a reserved name",
                         REGISTRY_NAME_BYTES);
}

/* "lab", ".lab" and ":.lab:" are the same context. */
static struct view context_of(struct registry_call *call, struct view given)
{
    (void)view_skip(&given, ":");
    (void)view_skip(&given, ".");
    return JOIN(&call->request, VIEW("."), view_until(&given, ':'));
}

struct path {
    struct view segments[SEGMENTS_MAX];
    uint32_t first, count;
    struct view subject; /* Null: it has none. */
};

/* False: it has too many segments. */
static bool split(struct registry_call *call, const char *text, struct path *path)
{
    for (struct view rest = view_of_string(text); !rest.null;) {
        struct view segment = view_until(&rest, '/');
        if (segment.size == 0 && (rest.null || path->count == 0)) continue;
        if (path->count == SEGMENTS_MAX) return false;
        path->segments[path->count++] = registry_unescape(call, segment);
    }
    call->context = REGISTRY_DEFAULT_CONTEXT;
    if (path->count < 2 || !view_is(path->segments[0], "contexts")) return true;
    call->context = context_of(call, path->segments[1]);
    call->has_context = true;
    if (path->count > 2) path->first = 2;
    return true;
}

static bool matches(struct registry_call *call, const char *pattern, struct path *path)
{
    struct view rest = pattern[0] == '\0' ? VIEW_NULL : view_of_string(pattern);
    path->subject = call->argument = VIEW_NULL;
    for (uint32_t i = path->first; i < path->count; i++) {
        if (rest.null || path->segments[i].size == 0) return false;
        struct view part = view_until(&rest, '/');
        if (view_is(part, "S"))
            path->subject = path->segments[i];
        else if (view_is(part, "A"))
            call->argument = path->segments[i];
        else if (!view_equal(part, path->segments[i]))
            return false;
    }
    return rest.null;
}

/* NULL: the call has failed. */
static const struct route *find_route(struct registry_call *call,
                                      const char *text,
                                      struct path *path)
{
    const char *method = strcmp(call->method, "HEAD") == 0 ? "GET" : call->method;
    bool short_enough = split(call, text, path);
    char *allowed = call->allowed_methods;
    if (call->request.failed || call->body.failed) {
        (void)registry_fail_memory(call);
        return NULL;
    }
    for (size_t i = 0; short_enough && i < ARRAY_SIZE(routes); i++) {
        if (!matches(call, routes[i].pattern, path)) continue;
        if (strcmp(routes[i].method, method) == 0) return &routes[i];
        size_t size = strlen(allowed);
        (void)snprintf(allowed + size, sizeof(call->allowed_methods) - size, "%s%s",
                       size > 0 ? ", " : "",
                       strcmp(routes[i].method, "GET") == 0 ? "GET, HEAD" : routes[i].method);
    }
    (void)(allowed[0] != '\0'
               ? registry_fail(call, REGISTRY_E_METHOD, "HTTP 405 Method Not Allowed")
               : registry_fail(call, REGISTRY_E_NO_ROUTE, "HTTP 404 Not Found"));
    return NULL;
}

/* ---- running --------------------------------------------------------------------------------- */

/* json-c takes hundreds of bytes for each, outside the accounted memory. */
static uint32_t count_elements(struct view text)
{
    uint32_t count = 0;
    bool quoted = false;
    for (uint32_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        if (quoted && c == '\\') i++;
        if (c == '"') quoted = !quoted;
        if (!quoted && (c == '\'' || c == '/')) return UINT32_MAX; /* json-c's own quoting. */
        count += !quoted && (c == ',' || c == '[' || c == '{');
    }
    return count;
}

static bool parse_body(struct registry_call *call)
{
    struct view text = out_so_far(&call->body);
    if (!registry_take_slot(call, text.size > REGISTRY_SMALL_BYTES ? SLOTS_LARGE : SLOTS_SMALL))
        return false;
    uint32_t elements = count_elements(text);
    if (text.size == 0)
        return registry_fail(call, REGISTRY_E_UNPROCESSABLE, "The request has no body");
    if (elements > ELEMENTS_MAX && elements != UINT32_MAX)
        return registry_fail(call, REGISTRY_E_TOO_LARGE, "The request has more than %u elements",
                             ELEMENTS_MAX);
    if (elements != UINT32_MAX && !registry_hold_bulk(call, text.size + elements * ELEMENT_BYTES))
        return false;
    struct json_tokener *tokener = json_tokener_new();
    if (tokener == NULL) return registry_fail_memory(call);
    if (elements != UINT32_MAX && utf8_is_valid(text))
        call->input = record_json_parse(tokener, text);
    json_tokener_free(tokener);
    return call->input != NULL ||
           registry_fail(call, REGISTRY_E_BAD_REQUEST, "The body must be a JSON object in UTF-8");
}

static bool find_subject(struct registry_call *call, const struct route *route, struct view given)
{
    if (!registry_qualify(call, given, &call->subject)) return false;
    if (route->kind != ROUTE_SUBJECT && route->kind != ROUTE_SCHEMA) return true;
    if (!registry_follow_alias(call, &call->subject)) return false;
    return registry_name_split(call->subject).local.size > 0 ||
           registry_fail(call, REGISTRY_E_INVALID_SUBJECT, "The subject is only a context");
}

static void handle(struct registry_call *call, const struct route *route, struct view subject)
{
    call->again = false;
    call->lacked_memory = false;
    call->status = MHD_HTTP_OK;
    call->json = (struct json_writer){.out = &call->response};
    out_reset(&call->response);
    arena_reset(&call->scratch);
    if (find_subject(call, route, subject) && route->handler(call)) json_writer_end(&call->json);
    registry_unlock(call);
    registry_release_slot(call);
    if (call->scratch.failed || call->response.failed) (void)registry_fail_memory(call);
}

static void attempt(struct registry_call *call, const struct route *route, struct view subject)
{
    handle(call, route, subject);
    if (call->lacked_memory && !call->executed && call->server->node_max_bytes > 0 &&
        call->server->borrower != call && registry_borrow_memory(call))
        handle(call, route, subject);
}

/* Answers a read without a long wait. False: it needs a current image. What a stale image lacks may
 * well exist, so that gives only successful responses. */
static bool answer_promptly(struct registry_call *call,
                            const struct route *route,
                            struct view subject)
{
    bool for_serializers = route->kind == ROUTE_SCHEMA || route->kind == ROUTE_ID;
    if (route->kind != ROUTE_STATIC) {
        if (!for_serializers && strcmp(route->method, "GET") != 0) return false;
        enum registry_error error = registry_try_sync(call);
        if (error == REGISTRY_E_STORE && !for_serializers) return false;
        call->stale = error != REGISTRY_OK;
    }
    attempt(call, route, subject);
    if (!call->again && (!call->stale || call->status == MHD_HTTP_OK)) return true;
    call->stale = false;
    return false;
}

static void run(struct registry_call *call, const struct route *route, struct view subject)
{
    if (answer_promptly(call, route, subject)) return;
    do {
        if (clock_now_ms() >= call->deadline_ms) {
            (void)registry_fail(call, REGISTRY_E_TIMEOUT, "The subject keeps changing; try again");
            return;
        }
        if (!registry_sync(call)) return;
        attempt(call, route, subject);
    } while (call->again);
}

/* A new route with another method than GET is audited unless it is named here. */
static bool only_reads(const struct route *route)
{
    return strcmp(route->method, "GET") == 0 || route->kind == ROUTE_STATIC ||
           route->handler == registry_look_up || route->handler == registry_test_compatibility;
}

void registry_route(struct registry_call *call, const char *text)
{
    struct path path = {0};
    const struct route *route = find_route(call, text, &path);
    if (route == NULL) return;
    if (route->kind == ROUTE_STATIC || call->method[0] != 'P' || parse_body(call))
        run(call, route, path.subject);
    registry_release_slot(call);
    if (!only_reads(route)) registry_audit(call, text);
    json_object_put(call->input);
    call->input = NULL;
}
