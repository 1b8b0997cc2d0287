/* web_schemas.c - decodes the keys and values of a fetch, on the call's own thread. */
#include "console/web/web_schemas.h"

#include "serde/internal_topics.h"
#include "sys/clock.h"

#define PREFIX        "dohle.console.schema.registry."
#define TIMEOUT_MS    3000
#define DECODE_MS     3000 /* No more records of a response are decoded after this time. */
#define DECODED_BYTES (2u << 20)
#define TEXTS_BYTES   (1u << 20)

static const char *property(void *context, const char *name)
{
    static const char *const settings[] = {
        "dohle.console.schema.registry.url",
        "dohle.console.schema.registry.basic.auth.user.info",
        "dohle.console.schema.registry.bearer.auth.token",
        "dohle.console.schema.registry.ssl.ca.location",
        "dohle.console.schema.registry.ssl.certificate.location",
        "dohle.console.schema.registry.ssl.key.location",
    };
    for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
        if (strcmp(name, settings[i] + strlen(PREFIX)) == 0)
            return (const char *)settings_value(context, settings[i]).data;
    return NULL;
}

bool web_schemas_configure(struct web *web)
{
    struct serde_options options = {property, web->settings, PREFIX, TIMEOUT_MS, DECODED_BYTES};
    struct serde_error error = {0};
    const char *url = property(web->settings, "url");
    if (url == NULL || *url == '\0') return true;
    bool has_login = strchr(url, '@') != NULL; /* DescribeConfigs would show it. */
    web->serde = has_login ? NULL : serde_new(&options, &error);
    if (web->serde != NULL) return true;
    say(web->settings->say, SAY_ERROR, SAY_IN_CONSOLE, "%s",
        has_login ? PREFIX "url must not have a login; set " PREFIX "basic.auth.user.info"
                  : error.text);
    return false;
}

void web_schemas_begin(struct web_schemas *schemas, struct web_call *call, struct view topic)
{
    *schemas = (struct web_schemas){
        .serde = call->web->serde, .topic = topic, .deadline_ms = clock_now_ms() + DECODE_MS};
    out_init(&schemas->json, &call->http->mem);
    out_init(&schemas->texts, &call->http->mem);
}

/* Only schemas that fit a record are sent, so that an id alone does not reveal one. */
static void add_text(struct web_schemas *schemas, int32_t id)
{
    struct serde_error error = {0};
    for (uint32_t i = 0; i < schemas->id_count; i++)
        if (schemas->ids[i] == id) return;
    if (schemas->id_count == ARRAY_SIZE(schemas->ids) || schemas->texts.size_bytes > TEXTS_BYTES)
        return;
    struct serde_schema *schema = serde_schema_by_id(schemas->serde, id, &error);
    if (schema == NULL) return;
    out_format(&schemas->texts, "%s\"%d\":", schemas->id_count > 0 ? "," : "", id);
    out_quoted(&schemas->texts, serde_schema_text(schema));
    schemas->ids[schemas->id_count++] = id;
    serde_schema_release(schema);
}

void web_schemas_decode(struct web_schemas *schemas,
                        struct view key,
                        const struct view *value,
                        struct out *out)
{
    static const struct serde_choice by_id = {0};
    struct serde_decoded decoded;
    bool late = schemas->serde != NULL && clock_now_ms() > schemas->deadline_ms;
    if (serde_is_internal_topic(schemas->topic))
        serde_decode_internal(schemas->topic, key, value, &schemas->json, &decoded);
    else
        serde_decode(late ? NULL : schemas->serde, &by_id, value != NULL ? *value : key,
                     &schemas->json, &decoded);
    if (late && decoded.schema_id != 0)
        (void)snprintf(decoded.problem.text, sizeof(decoded.problem.text),
                       "earlier records or the schema registry took too long; read again");
    if (decoded.format != NULL && schemas->json.size_bytes > DECODED_BYTES) {
        decoded.format = NULL;
        (void)snprintf(decoded.problem.text, sizeof(decoded.problem.text),
                       "its JSON is larger than %u bytes", DECODED_BYTES);
    }
    serde_write_members(out, "", &decoded);
    if (decoded.format == NULL) return;
    out_text(out, ",\"decoded\":");
    out_quoted(out, out_so_far(&schemas->json));
    if (decoded.schema_id != 0) add_text(schemas, decoded.schema_id);
}

void web_schemas_end(struct web_schemas *schemas, struct out *out)
{
    out_text(out, ",\"schemas\":{");
    if (!schemas->texts.failed) out_view(out, out_so_far(&schemas->texts));
    out_char(out, '}');
    out_free(&schemas->json);
    out_free(&schemas->texts);
}
