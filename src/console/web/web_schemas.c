/* web_schemas.c - decodes and encodes keys and values, on the call's own thread. */
#include "console/web/web_schemas.h"

#include "console/web/web_registry.h"
#include "gen/metadata_request.h"
#include "gen/metadata_response.h"
#include "serde/internal_topics.h"
#include "sys/clock.h"

#define PREFIX           WEB_REGISTRY_PREFIX
#define TIMEOUT_MS       3000
#define DECODE_MS        3000 /* No more records of a response are decoded after this time. */
#define DECODED_BYTES    (2u << 20)
#define TEXTS_BYTES      (1u << 20)
#define METADATA_VERSION 12
#define WRITE_OPERATION  4 /* Of Kafka's ACLs. */

static struct serde *new_serde(struct web_registry *registry,
                               const char *prefix,
                               struct serde_error *error)
{
    struct serde_options options = {web_registry_property, registry, prefix, TIMEOUT_MS,
                                    DECODED_BYTES};
    return serde_new(&options, error);
}

bool web_schemas_configure(struct web *web)
{
    struct web_registry external = {WEB_REGISTRY_EXTERNAL, .settings = web->settings};
    struct serde_error error = {0};
    const char *url = web_registry_property(&external, "url");
    bool has_login = url != NULL && strchr(url, '@') != NULL; /* DescribeConfigs would show it. */
    web->serde = has_login ? NULL : new_serde(&external, PREFIX, &error);
    if (web->serde != NULL) return true;
    say(web->settings->say, SAY_ERROR, SAY_IN_CONSOLE, "%s",
        has_login ? PREFIX "url must not have a login; set " PREFIX "basic.auth.user.info"
                  : error.text);
    return false;
}

/* What the built-in registry returns is cached only for the call, so that it reaches no other user
 * and a revoked ACL applies at once. NULL: `error` has the reason, or is empty without a registry.
 */
static struct serde *serde_of(struct web_call *call, struct serde_error *error)
{
    if (call->serde != NULL) return call->serde;
    struct web_registry registry = web_registry_find(call);
    if (registry.kind == WEB_REGISTRY_EXTERNAL) return call->web->serde;
    if (registry.kind == WEB_REGISTRY_REFUSED)
        (void)snprintf(error->text, sizeof(error->text), "%s", registry.refusal);
    if (registry.kind == WEB_REGISTRY_BUILT_IN) call->serde = new_serde(&registry, "", error);
    if (call->serde != NULL) serde_share_libraries(call->serde, call->web->serde);
    return call->serde;
}

void web_schemas_begin(struct web_schemas *schemas, struct web_call *call, struct view topic)
{
    *schemas = (struct web_schemas){.call = call, .topic = topic};
    out_init(&schemas->json, &call->http->mem);
    out_init(&schemas->readable, &call->http->mem);
}

void web_schemas_start_clock(struct web_schemas *schemas)
{
    schemas->deadline_ms = clock_now_ms() + DECODE_MS;
}

/* Into `json`. Without `uses_registry`, it only finds the schema id. */
static void decode(struct web_schemas *schemas,
                   const struct record_filter_field *field,
                   bool uses_registry,
                   struct serde_decoded *out)
{
    const struct serde_record *record = &field->record;
    struct serde_choice by_id = {.readable = field->readable, .path = field->path};
    if (schemas->call != NULL) schemas->serde = serde_of(schemas->call, &schemas->refusal);
    schemas->call = NULL;
    if (serde_is_internal_topic(schemas->topic))
        serde_decode_internal(schemas->topic, field->key, record->is_key ? NULL : &record->bytes,
                              &schemas->json, out);
    else
        serde_decode(uses_registry ? schemas->serde : NULL, &by_id, record, &schemas->json, out);
    if (schemas->refusal.text[0] != '\0' && serde_id_is_set(&out->id))
        out->problem = schemas->refusal;
}

static bool has_readable_form(const struct serde_decoded *decoded)
{
    return decoded->format != NULL && serde_id_is_set(&decoded->id) &&
           strcmp(decoded->format, "json") != 0;
}

enum record_filter_decoding web_schemas_decode_for_filter(void *context,
                                                          const struct record_filter_field *field,
                                                          struct view *json)
{
    struct web_schemas *schemas = context;
    struct serde_decoded decoded;
    if (field->readable && !schemas->may_be_readable) return FILTER_PLAIN;
    decode(schemas, field, true, &decoded);
    schemas->may_be_readable = has_readable_form(&decoded);
    *json = out_so_far(&schemas->json);
    if (decoded.format != NULL) return FILTER_DECODED;
    bool has_problem = decoded.problem.text[0] != '\0';
    if (!has_problem && !serde_id_is_set(&decoded.id)) return FILTER_PLAIN;
    if (schemas->first_problem.text[0] == '\0')
        (void)snprintf(schemas->first_problem.text, sizeof(schemas->first_problem.text), "%s",
                       has_problem ? decoded.problem.text : "the console has no schema registry");
    return FILTER_UNDECODABLE;
}

/* Only schemas that fit a record are sent, so that an id alone does not reveal one. Returns the
 * schema's key in the response, or NULL. Keys and values may have one id in different contexts. */
static const char *add_text(struct web_schemas *schemas,
                            const struct serde_record *record,
                            const struct serde_schema_id *id)
{
    struct serde_error error = {0};
    const struct web_schemas_text *twin = NULL;
    char text[SERDE_ID_BYTES];
    for (uint32_t i = 0; i < schemas->text_count; i++) {
        const struct web_schemas_text *known = &schemas->texts[i];
        if (known->id.number != id->number || !uuid_equal(known->id.guid, id->guid)) continue;
        if (known->is_key == record->is_key) return known->key;
        twin = known;
    }
    if (schemas->text_count == ARRAY_SIZE(schemas->texts) || schemas->text_bytes > TEXTS_BYTES)
        return NULL;
    struct serde_schema *schema = serde_schema_of(schemas->serde, record, id, &error);
    if (schema == NULL) return NULL;
    bool same =
        twin != NULL && view_equal(serde_schema_text(twin->schema), serde_schema_text(schema));
    struct web_schemas_text *added = &schemas->texts[schemas->text_count++];
    *added = (struct web_schemas_text){*id, record->is_key, .schema = same ? NULL : schema};
    (void)snprintf(added->key, sizeof(added->key), "%s%s", serde_id_text(id, text),
                   twin != NULL && !same ? "-other" : "");
    schemas->text_bytes += same ? 0 : serde_schema_text(schema).size;
    if (same) serde_schema_release(schema);
    return added->key;
}

static void put_readable(struct web_schemas *schemas,
                         const struct serde_record *record,
                         struct json_writer *writer)
{
    struct serde_decoded decoded;
    serde_decode(schemas->serde, &(struct serde_choice){.readable = true}, record,
                 &schemas->readable, &decoded);
    struct view readable = out_so_far(&schemas->readable);
    if (decoded.format != NULL && !view_equal(readable, out_so_far(&schemas->json)))
        JSON_PUT(writer, JSON_STRING("readable", readable));
}

void web_schemas_decode(struct web_schemas *schemas,
                        struct view key,
                        const struct serde_record *record,
                        struct json_writer *writer)
{
    struct serde_decoded decoded;
    char id[SERDE_ID_BYTES];
    bool late = schemas->serde != NULL && clock_now_ms() > schemas->deadline_ms;
    decode(schemas, &(struct record_filter_field){.record = *record, .key = key}, !late, &decoded);
    if (late && serde_id_is_set(&decoded.id))
        (void)snprintf(decoded.problem.text, sizeof(decoded.problem.text),
                       "earlier records or the schema registry took too long; read again");
    if (decoded.format != NULL && schemas->json.size_bytes > DECODED_BYTES) {
        decoded.format = NULL;
        (void)snprintf(decoded.problem.text, sizeof(decoded.problem.text),
                       "its JSON is larger than %u bytes", DECODED_BYTES);
    }
    serde_write_members(writer, "", &decoded);
    if (decoded.format == NULL) return;
    JSON_PUT(writer, JSON_STRING("decoded", out_so_far(&schemas->json)));
    if (!serde_id_is_set(&decoded.id)) return;
    if (has_readable_form(&decoded)) put_readable(schemas, record, writer);
    const char *text_key = add_text(schemas, record, &decoded.id);
    if (text_key == NULL || strcmp(text_key, serde_id_text(&decoded.id, id)) != 0)
        JSON_PUT(writer, JSON_TEXT("schemaKey", text_key != NULL ? text_key : ""));
}

void web_schemas_put_texts(const struct web_schemas *schemas, struct json_writer *writer)
{
    JSON_PUT(writer, JSON_OBJECT("schemas"));
    for (uint32_t i = 0; i < schemas->text_count; i++) {
        const struct web_schemas_text *text = &schemas->texts[i];
        if (text->schema != NULL)
            JSON_PUT(writer, JSON_STRING(text->key, serde_schema_text(text->schema)));
    }
    JSON_PUT(writer, JSON_END);
}

void web_schemas_end(struct web_schemas *schemas)
{
    for (uint32_t i = 0; i < schemas->text_count; i++)
        serde_schema_release(schemas->texts[i].schema);
    out_free(&schemas->json);
    out_free(&schemas->readable);
}

/* ---- producing ------------------------------------------------------------------------------- */

/* An external registry gets the node's login, so the user must be allowed to write the topic. */
static const char *writable_topic(struct web_call *call)
{
    struct metadata_request_metadata_request_topic topic = {.name = web_text(call->input, "topic")};
    struct metadata_request request = {
        .topics = {&topic, 1},
          .include_topic_authorized_operations = true
    };
    if (topic.name.size == 0 || topic.name.size > UINT8_MAX) {
        console_fail(call->http, 400, "a topic is needed");
        return NULL;
    }
    const struct metadata_response *response =
        web_route(call, WEB_ANY_BROKER)
            ? web_exchange(call, &wire_metadata_request, METADATA_VERSION, &request)
            : NULL;
    if (response == NULL) return NULL;
    if (response->topics.count == 1 && response->topics.items->error_code == 0 &&
        (response->topics.items->topic_authorized_operations & 1 << WRITE_OPERATION) != 0)
        return (const char *)topic.name.data;
    console_fail(call->http, 403,
                 "Not authorized: you may not write to the topic, or it does not exist.");
    return NULL;
}

bool web_schemas_of_topic(struct web_call *call)
{
    struct json_writer writer = {.out = call->out};
    struct serde_error refusal = {0};
    struct serde *serde = serde_of(call, &refusal);
    bool has_registry = serde != NULL || refusal.text[0] != '\0';
    const char *topic = has_registry ? writable_topic(call) : NULL;
    if (has_registry && topic == NULL) return false;
    JSON_PUT(&writer, JSON_OBJECT(NULL));
    for (int is_key = 0; topic != NULL && is_key <= 1; is_key++) {
        char subject[SERDE_TEXT_BYTES];
        struct serde_error error = refusal;
        (void)snprintf(subject, sizeof(subject), "%s-%s", topic, is_key ? "key" : "value");
        struct serde_schema *schema =
            serde != NULL ? serde_schema_by_topic(serde, topic, is_key, subject, &error) : NULL;
        if (schema == NULL && error.missing) continue;
        JSON_PUT(&writer, JSON_OBJECT(is_key ? "key" : "value"), JSON_TEXT("subject", subject),
                 JSON_IF(schema == NULL, JSON_TEXT("error", error.text)),
                 JSON_IF(schema != NULL, JSON_TEXT("format", serde_schema_format(schema))),
                 JSON_IF(schema != NULL, JSON_STRING("schema", serde_schema_text(schema))),
                 JSON_END);
        serde_schema_release(schema);
    }
    json_writer_end(&writer);
    return true;
}

bool web_schemas_encode(struct web_call *call,
                        bool is_key,
                        struct view *bytes,
                        struct serde_error *warning)
{
    char subject[SERDE_TEXT_BYTES];
    struct serde_error error = {0};
    struct out encoded;
    struct json_object *wish =
        json_object_object_get(call->input, is_key ? "keySchema" : "valueSchema");
    if (wish == NULL || bytes->null) return true;
    struct serde *serde = serde_of(call, &error);
    if (serde == NULL && error.text[0] != '\0')
        return console_fail(call->http, 403, "%s", error.text);
    if (serde == NULL) return console_fail(call->http, 400, "there is no schema registry");
    const char *topic = writable_topic(call);
    if (topic == NULL) return false;
    struct view message = web_text(wish, "message");
    struct serde_choice choice = {serde_schema_by_topic(serde, topic, is_key, subject, &error),
                                  .message = message.size > 0 ? (const char *)message.data : NULL};
    if (choice.schema == NULL) return console_fail(call->http, 502, "%s: %s", subject, error.text);
    out_init(&encoded, &call->http->mem);
    bool fits =
        serde_choice_check(&choice, &error) && serde_encode(&choice, *bytes, &encoded, &error);
    if (fits) *bytes = arena_copy(&call->arena, out_so_far(&encoded));
    if (error.text[0] != '\0') *warning = error;
    out_free(&encoded);
    serde_schema_release(choice.schema);
    if (!fits)
        return console_fail(call->http, 400, "The %s does not fit %s: %s", is_key ? "key" : "value",
                            subject, error.text);
    return !bytes->null || console_fail(call->http, 500, "out of memory");
}
