/* control_requests.c - the list of received requests, decoded and without secrets. */
#include "cli/testing/control_command.h"
#include "core/config.h"
#include "core/config_login.h"
#include "core/join.h"
#include "gen/alter_user_scram_credentials_request.h"
#include "sys/clock.h"
#include "text/json.h"
#include "text/json_writer.h"
#include "wire/form.h"

#define DEFAULT_LIMIT 1000
#define PENDING_MS    1000 /* How long a shard may take to publish a request. */
#define REDACTED      VIEW("[redacted]")

/* ---- secrets --------------------------------------------------------------------------------- */

/* As in Kafka, a config that the server does not know may be a secret. */
static bool is_secret_config(struct view name)
{
    static const enum config_scope scopes[] = {CONFIG_BROKER, CONFIG_TOPIC, CONFIG_GROUP,
                                               CONFIG_CLIENT_METRICS};
    for (size_t i = 0; i < ARRAY_SIZE(scopes); i++) {
        const struct config_def *def = config_resolve(scopes[i], name);
        if (def != NULL) return def->type == CONFIG_PASSWORD;
    }
    return true;
}

static bool is_secret_bytes(const struct wire_field *field)
{
    static const char *const names[] = {"AuthBytes", "Hmac", "Salt", "SaltedPassword",
                                        "RequestData"};
    for (size_t i = 0; field->type == WIRE_BYTES && i < ARRAY_SIZE(names); i++)
        if (strcmp(wire_text(field->name), names[i]) == 0) return true;
    return false;
}

static void redact(const struct wire_struct *shape, uint8_t *value)
{
    const struct view *name = NULL;
    if (shape == &wire_alter_user_scram_credentials_request_scram_credential_upsertion_shape)
        *(struct view *)(void *)(value + shape->tags_offset) = VIEW_EMPTY; /* Imported keys. */
    for (uint32_t i = 0; i < shape->field_count; i++) {
        const struct wire_field *field = wire_struct_field(shape, i);
        void *slot = value + field->offset;
        if (field->flags & WIRE_FIELD_ARRAY) {
            const struct wire_struct *inner = wire_field_shape(field);
            const struct wire_array *array = slot;
            for (int32_t k = 0; inner != NULL && k < array->count; k++)
                redact(inner, (uint8_t *)array->items + (size_t)k * inner->size_bytes);
        } else if (is_secret_bytes(field)) {
            *(struct view *)slot = VIEW_EMPTY;
        } else if (field->type == WIRE_STRING) {
            struct view *text = slot;
            if (strcmp(wire_text(field->name), "Name") == 0) name = text;
            if (strcmp(wire_text(field->name), "Value") == 0 && name != NULL && !text->null &&
                (is_secret_config(*name) || config_login_in(*name, *text)))
                *text = REDACTED;
        }
    }
}

/* ---- one request ----------------------------------------------------------------------------- */

/* Returns the decoded request, in the arena; or NULL. */
static const void *put_body(struct out *out,
                            const struct fault_request *request,
                            struct arena *arena)
{
    const struct wire_message *type = wire_api(request->api_key)->request;
    const struct wire_form *form = wire_form(type, request->version);
    struct reader in = reader_of(request->body);
    void *message = arena_get(arena, type->size_bytes);
    uint8_t *bytes = NULL;
    if (!request->body.null && message != NULL && wire_decode(&in, form, arena, message)) {
        redact(type->shape, message);
        bytes = arena_take(arena, wire_size(form, message) + 1);
    }
    if (bytes == NULL) {
        out_text(out, "null");
        return NULL;
    }
    size_t size = wire_encode(form, message, bytes, NULL, 0, NULL);
    (void)json_write(out, form, view_of(bytes, (uint32_t)size));
    return message;
}

static void put_request(struct json_writer *w,
                        uint64_t sequence,
                        const struct fault_request *request,
                        struct arena *arena)
{
    JSON_PUT(w, JSON_OBJECT(NULL), JSON_UINT("sequence", sequence),
             JSON_INT("time", request->wall_ms), JSON_INT("node", request->node_id),
             JSON_TEXT("api", wire_api(request->api_key)->name),
             JSON_INT("version", request->version), JSON_STRING("client", request->client_id),
             JSON_INT("correlation_id", request->correlation_id),
             JSON_STRING("principal",
                         JOIN(arena, request->principal_type, VIEW(":"), request->principal_name)),
             JSON_ARRAY("topics"));
    struct view names = request->names;
    for (struct fault_name next; fault_name_next(&names, &next);)
        if (next.kind == FAULT_TOPIC && next.name.size > 0)
            JSON_PUT(w, JSON_STRING(NULL, next.name));
    JSON_PUT(w, JSON_END, request->rule == 0 ? JSON_NULL("rule") : JSON_UINT("rule", request->rule),
             JSON_RAW("body", VIEW_EMPTY));
    const void *message = put_body(w->out, request, arena);
    if (request->api_key == API_PRODUCE) {
        JSON_PUT(w, JSON_RAW("records", VIEW_EMPTY));
        control_put_records(w->out, message, request->names);
    }
    JSON_PUT(w, JSON_END);
    arena_reset(arena);
}

/* ---- the list -------------------------------------------------------------------------------- */

static bool read_request(struct control_command *command,
                         uint64_t sequence,
                         uint8_t *buffer,
                         struct fault_request *out)
{
    enum fault_history_result result = fault_history_read(command->faults, sequence, buffer, out);
    int64_t until_ms = result == FAULT_HISTORY_PENDING ? clock_now_ms() + PENDING_MS : 0;
    while (result == FAULT_HISTORY_PENDING && clock_now_ms() < until_ms &&
           start_cluster_retry(command->cluster))
        result = fault_history_read(command->faults, sequence, buffer, out);
    return result == FAULT_HISTORY_OK;
}

void control_requests(struct control_command *command)
{
    struct fault_match match = control_match(command);
    int64_t after = control_number(command, "after", control_value(command, "after"),
                                   (struct cli_range){0, INT64_MAX});
    int64_t limit = control_number(command, "limit", control_value(command, "limit"),
                                   (struct cli_range){1, FAULT_REQUESTS_MAX});
    struct out *out = command->reply.out;
    uint8_t *buffer = mem_get(out->mem, (size_t)FAULT_ENTRY_MAX);
    if (buffer == NULL) control_fail(command, "not enough memory for the reply");
    uint64_t end = command->faults->last_sequence;
    uint64_t first = MIN(MAX((uint64_t)MAX(after, 0), command->cluster->forgotten_sequence), end);
    uint64_t last = MAX(first, end - MIN(end, (uint64_t)FAULT_REQUESTS_MAX)),
             dropped = last - first;
    struct arena arena;
    arena_init(&arena, out->mem, 0);
    JSON_PUT(&command->reply, JSON_ARRAY("requests"));
    if (limit < 0) limit = DEFAULT_LIMIT;
    for (int64_t count = 0; !control_failed(command) && count < limit && last < end;) {
        struct fault_request request;
        if (!read_request(command, ++last, buffer, &request)) {
            dropped++;
        } else if (fault_matches(&match, &request)) {
            count++;
            put_request(&command->reply, last, &request, &arena);
        }
    }
    JSON_PUT(&command->reply, JSON_END, JSON_UINT("last", last), JSON_BOOL("more", last < end),
             JSON_UINT("dropped", dropped));
    arena_free(&arena);
    if (buffer != NULL) mem_put(out->mem, buffer, (size_t)FAULT_ENTRY_MAX);
}
