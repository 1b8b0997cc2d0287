/* web_subjects.c - the `registry` call, which reads and changes subjects for their pages. */
#include <stdlib.h>

#include "base/view_sort.h"
#include "console/web/web_registry.h"
#include "core/registry/registry_name.h"
#include "gen/errors.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "text/json_writer.h"
#include "text/percent.h"
#include "text/view_text.h"

#define PAGE_SUBJECTS    5000
#define SUBJECT_BYTES    4096u
#define METADATA_VERSION 12

/* ---- the ACLs of an external registry's subjects --------------------------------------------- */

static int compare_views(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

/* A broker reports these only to a user who may describe the name. */
static bool shows_describe(int16_t error)
{
    return error == 0 || error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
           error == KAFKA_INVALID_TOPIC_EXCEPTION || error == KAFKA_LEADER_NOT_AVAILABLE;
}

/* Removes the subjects whose topic the user may not describe. */
static bool filter_readable(struct web_call *call, struct view *subjects, uint32_t *count)
{
    if (*count == 0) return true;
    struct metadata_request request = {.allow_auto_topic_creation = false};
    request.topics.items = arena_get(&call->arena, *count * sizeof(*request.topics.items));
    if (request.topics.items == NULL) return console_fail(call->http, 500, "out of memory");
    for (uint32_t i = 0; i < *count; i++)
        request.topics.items[request.topics.count++].name = registry_name_topic(subjects[i]);
    const struct metadata_response *response =
        web_exchange(call, &wire_metadata_request, METADATA_VERSION, &request);
    if (response == NULL) return false;
    struct view *topics =
        arena_get(&call->arena, ((size_t)response->topics.count + 1) * sizeof(*topics));
    if (topics == NULL) return console_fail(call->http, 500, "out of memory");
    uint32_t topic_count = 0;
    uint32_t kept = 0;
    for (int32_t i = 0; i < response->topics.count; i++)
        if (shows_describe(response->topics.items[i].error_code))
            topics[topic_count++] = response->topics.items[i].name;
    view_sort(topics, topic_count);
    for (uint32_t i = 0; i < *count; i++) {
        struct view topic = registry_name_topic(subjects[i]);
        if (bsearch(&topic, topics, topic_count, sizeof(*topics), compare_views) != NULL)
            subjects[kept++] = subjects[i];
    }
    *count = kept;
    return true;
}

static bool authorize(struct web_call *call, struct web_registry *registry, struct view subject)
{
    uint32_t count = 1;
    if (registry->kind == WEB_REGISTRY_BUILT_IN) return true;
    if (!filter_readable(call, &subject, &count)) return false;
    return count == 1 ||
           console_fail(call->http, 403, "Not authorized: this needs Describe on the topic %.*s",
                        VIEW_ARG(registry_name_topic(subject)));
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool is_subject(struct view name)
{
    return name.size > 0 && name.size <= SUBJECT_BYTES && memchr(name.data, 0, name.size) == NULL;
}

static bool fail_unexpected(struct web_call *call)
{
    return console_fail(call->http, 502, "Schema registry: unexpected response; check the URL");
}

static bool put_subjects(struct web_call *call,
                         struct web_registry *registry,
                         struct json_object *list,
                         int32_t offset)
{
    if (!json_object_is_type(list, json_type_array)) return fail_unexpected(call);
    size_t length = json_object_array_length(list);
    struct view *names = arena_get(&call->arena, (length + 1) * sizeof(*names));
    if (names == NULL) return console_fail(call->http, 500, "out of memory");
    uint32_t count = 0;
    for (size_t i = 0; i < length; i++) {
        struct json_object *name = json_object_array_get_idx(list, i);
        if (!json_object_is_type(name, json_type_string)) return fail_unexpected(call);
        names[count] =
            view_of(json_object_get_string(name), (uint32_t)json_object_get_string_len(name));
        count += is_subject(names[count]);
    }
    if (registry->kind == WEB_REGISTRY_EXTERNAL && !filter_readable(call, names, &count))
        return false;
    struct json_writer writer = {.out = call->out};
    JSON_PUT(&writer, JSON_OBJECT(NULL),
             JSON_IF(length == PAGE_SUBJECTS, JSON_INT("next", (int64_t)offset + PAGE_SUBJECTS)),
             JSON_ARRAY("result"));
    for (uint32_t i = 0; i < count; i++)
        JSON_PUT(&writer, JSON_STRING(NULL, names[i]));
    json_writer_end(&writer);
    return true;
}

static bool list_subjects(struct web_call *call, struct web_registry *registry)
{
    char path[64];
    int32_t offset = web_number(call->input, "offset");
    if (offset < 0) offset = 0;
    (void)snprintf(path, sizeof(path), "/subjects?offset=%d&limit=%d", offset, PAGE_SUBJECTS);
    struct json_object *list = web_registry_get(call, registry, path);
    bool done = list != NULL && put_subjects(call, registry, list, offset);
    json_object_put(list);
    return done;
}

/* Percent-encodes the subject between two other parts of a path. NULL: the error response is set.
 */
static const char *path_of(struct web_call *call,
                           const char *before,
                           struct view subject,
                           const char *after)
{
    struct view encoded = percent_encode(&call->arena, subject, "-_");
    struct view path = view_format(&call->arena, "%s%s%s", before, view_string(encoded), after);
    bool complete = !call->arena.failed || console_fail(call->http, 500, "out of memory");
    return complete ? view_string(path) : NULL;
}

static struct json_object *get(struct web_call *call,
                               struct web_registry *registry,
                               const char *before,
                               struct view subject,
                               const char *after)
{
    const char *path = path_of(call, before, subject, after);
    return path != NULL ? web_registry_get(call, registry, path) : NULL;
}

static bool put_result(struct web_call *call, struct json_object *result, enum json_type type)
{
    if (!json_object_is_type(result, type)) return fail_unexpected(call);
    const char *text = json_object_to_json_string_ext(result, JSON_C_TO_STRING_PLAIN);
    if (text == NULL) return console_fail(call->http, 500, "out of memory");
    JSON_LINE(call->out, JSON_RAW("result", view_of_string(text)));
    return true;
}

static bool read_versions(struct web_call *call, struct web_registry *registry, struct view subject)
{
    struct json_object *list = get(call, registry, "/subjects/", subject, "/versions");
    bool done = list != NULL && put_result(call, list, json_type_array);
    json_object_put(list);
    return done;
}

static bool read_level(struct web_call *call, struct web_registry *registry, struct view subject)
{
    struct json_object *config = get(call, registry, "/config/", subject, "?defaultToGlobal=true");
    bool done =
        config != NULL &&
        put_result(call, json_object_object_get(config, "compatibilityLevel"), json_type_string);
    json_object_put(config);
    return done;
}

static bool read_version(struct web_call *call, struct web_registry *registry, struct view subject)
{
    char rest[32];
    int32_t number = web_number(call->input, "version");
    if (number < 1) return console_fail(call->http, 400, "the version must be a number from 1 up");
    (void)snprintf(rest, sizeof(rest), "/versions/%d", number);
    struct json_object *version = get(call, registry, "/subjects/", subject, rest);
    if (version == NULL) return false;
    struct view target = web_text(version, "subject"); /* Differs for an alias. */
    bool done = is_subject(target) && !web_text(version, "schema").null
                    ? (view_equal(target, subject) || authorize(call, registry, target)) &&
                          put_result(call, version, json_type_object)
                    : fail_unexpected(call);
    json_object_put(version);
    return done;
}

/* ---- changes --------------------------------------------------------------------------------- */

#define SHARED_LOGIN                                                                               \
    "All users share the console's login to this registry, so the console only reads it. Use `dohle schema register` and `dohle schema delete`."

/* Why nobody can change the subject here, and the topic whose ACLs decide otherwise. */
static bool read_permissions(struct web_call *call,
                             struct web_registry *registry,
                             struct view subject)
{
    JSON_LINE(call->out, JSON_OBJECT("result"), JSON_STRING("topic", registry_name_topic(subject)),
              JSON_TEXT("refusal", registry->kind == WEB_REGISTRY_EXTERNAL ? SHARED_LOGIN : ""),
              JSON_END);
    return true;
}

/* The registry checks the user's ACLs, and writes its own line to the audit trail. */
static bool send_change(struct web_call *call,
                        struct web_registry *registry,
                        const char *method,
                        const char *path,
                        struct view json)
{
    if (path == NULL) return false;
    call->has_written = true;
    web_audit(call, method);
    struct json_object *response = web_registry_send(call, registry, method, path, json);
    bool done = response != NULL && put_result(call, response, json_object_get_type(response));
    json_object_put(response);
    return done;
}

/* The input's schema as a request body in the arena. Null: the error response is set. */
static struct view schema_body(struct web_call *call)
{
    struct json_object *references = json_object_object_get(call->input, "references");
    struct view schema = web_text(call->input, "schema");
    struct out body = {.mem = &call->http->mem};
    /* A registry takes an empty schema for the latest one. */
    if (schema.size == 0 || strspn(view_string(schema), " \t\r\n") == schema.size) {
        console_fail(call->http, 400, "the schema is empty");
        return VIEW_NULL;
    }
    const char *list = json_object_is_type(references, json_type_array)
                           ? json_object_to_json_string_ext(references, JSON_C_TO_STRING_PLAIN)
                           : "[]";
    JSON_LINE(&body, JSON_STRING("schemaType", web_text(call->input, "schemaType")),
              JSON_STRING("schema", schema),
              JSON_RAW("references", view_of_string(list != NULL ? list : "")));
    struct view copy = view_copy(&call->arena, out_so_far(&body));
    bool complete = (list != NULL && !body.failed && !call->arena.failed) ||
                    console_fail(call->http, 500, "out of memory");
    out_free(&body);
    return complete ? copy : VIEW_NULL;
}

static bool check_schema(struct web_call *call, struct web_registry *registry, struct view subject)
{
    struct view body = schema_body(call);
    const char *path =
        body.null ? NULL
                  : path_of(call, "/compatibility/subjects/", subject, "/versions?verbose=true");
    struct json_object *verdict =
        path != NULL ? web_registry_send(call, registry, "POST", path, body) : NULL;
    bool done = verdict != NULL && put_result(call, verdict, json_type_object);
    json_object_put(verdict);
    return done;
}

static bool register_schema(struct web_call *call,
                            struct web_registry *registry,
                            struct view subject)
{
    struct view body = schema_body(call);
    return !body.null && send_change(call, registry, "POST",
                                     path_of(call, "/subjects/", subject, "/versions"), body);
}

/* Without a version, the whole subject. Its schemas are still found by their ids. */
static bool delete_schemas(struct web_call *call,
                           struct web_registry *registry,
                           struct view subject)
{
    char rest[32] = "";
    if (json_object_object_get_ex(call->input, "version", NULL)) {
        int32_t number = web_number(call->input, "version");
        if (number < 1)
            return console_fail(call->http, 400, "the version must be a number from 1 up");
        (void)snprintf(rest, sizeof(rest), "/versions/%d", number);
    }
    return send_change(call, registry, "DELETE", path_of(call, "/subjects/", subject, rest),
                       VIEW_EMPTY);
}

static bool change(struct web_call *call,
                   struct web_registry *registry,
                   struct view name,
                   struct view subject)
{
    if (registry->kind == WEB_REGISTRY_EXTERNAL) return console_fail(call->http, 403, SHARED_LOGIN);
    if (view_is(name, "check")) return check_schema(call, registry, subject);
    if (view_is(name, "register")) return register_schema(call, registry, subject);
    return view_is(name, "delete") ? delete_schemas(call, registry, subject)
                                   : console_fail(call->http, 400, "no such change");
}

bool web_subjects(struct web_call *call)
{
    static const struct {
        const char *name;
        bool (*run)(struct web_call *call, struct web_registry *registry, struct view subject);
    } reads[] = {
        {"versions", read_versions},
        {"version",  read_version },
        {"level",    read_level   },
    };
    struct view name = web_text(call->input, "read");
    struct view subject = web_text(call->input, "subject");
    struct web_registry registry = web_registry_find(call);
    if (registry.kind == WEB_REGISTRY_REFUSED)
        return console_fail(call->http, 403, "%s", registry.refusal);
    if (registry.kind == WEB_REGISTRY_NONE) {
        JSON_LINE(call->out, JSON_NULL("result"));
        return true;
    }
    if (!web_connect(call)) return false; /* The broker verifies the session's password. */
    if (view_is(name, "subjects")) return list_subjects(call, &registry);
    if (!is_subject(subject) || view_is(subject, ".") || view_is(subject, ".."))
        return console_fail(call->http, 400,
                            "a subject has 1 to %u bytes without NUL, and is not . or ..",
                            SUBJECT_BYTES);
    if (view_is(name, "permissions")) return read_permissions(call, &registry, subject);
    if (!web_text(call->input, "change").null)
        return change(call, &registry, web_text(call->input, "change"), subject);
    for (size_t i = 0; i < ARRAY_SIZE(reads); i++)
        if (view_is(name, reads[i].name))
            return authorize(call, &registry, subject) && reads[i].run(call, &registry, subject);
    return console_fail(call->http, 400, "no such read");
}
