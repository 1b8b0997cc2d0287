/* serde.c - Confluent's header (a zero byte and an int32 schema id), and the choice of a schema. */
#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>

#include "serde/schema.h"
#include "sys/memory.h"

#define HEADER_BYTES 5u
#define MEMORY_BYTES (128u << 20)
/* Avro's null takes no byte, so the size of a record does not bound that of its JSON. */
#define OUTPUT_BASE_BYTES (1u << 20)
#define OUTPUT_PER_BYTE   256u

bool serde_fail(struct serde_error *error, const char *format, ...)
{
    char text[SERDE_TEXT_BYTES]; /* An argument may be the previous text. */
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    memcpy(error->text, text, strlen(text) + 1);
    return false;
}

struct serde *serde_new(const struct serde_options *options, struct serde_error *error)
{
    struct serde *serde = malloc(sizeof(*serde));
    if (serde == NULL) {
        serde_fail(error, "out of memory");
        return NULL;
    }
    *serde = (struct serde){.decoded_max_bytes = options->decoded_max_bytes,
                            .lock = PTHREAD_MUTEX_INITIALIZER};
    memory_init(&serde->mem, MEMORY_BYTES);
    arena_init(&serde->arena, &serde->mem, 0);
    if (registry_open(serde, options, error)) return serde;
    serde_free(serde);
    return NULL;
}

void serde_free(struct serde *serde)
{
    if (serde == NULL) return;
    registry_close(serde->registry);
    arena_free(&serde->arena);
    free(serde);
}

bool serde_has_registry(const struct serde *serde)
{
    return serde != NULL && serde->registry != NULL;
}

bool serde_choice_check(const struct serde_choice *choice, struct serde_error *error)
{
    if (choice->schema->format == &serde_protobuf) return protobuf_has_message(choice, error);
    return choice->message == NULL || serde_fail(error, "only a Protobuf schema has messages");
}

static int32_t header_id(struct view bytes)
{
    if (bytes.size < HEADER_BYTES || bytes.data[0] != 0) return 0;
    int32_t id = (int32_t)load_be32(bytes.data + 1);
    return MAX(id, 0);
}

int32_t serde_guess_schema_id(struct view bytes)
{
    int32_t id = header_id(bytes);
    return id < (1 << 24) ? id : 0;
}

static void empty(struct out *out)
{
    if (out->failed) {
        out_free(out);
        out_init(out, out->mem);
    }
    out_reset(out);
}

void serde_begin(struct out *json, struct serde_decoded *out)
{
    empty(json);
    out->format = NULL;
    out->schema_id = 0;
    out->name[0] = out->problem.text[0] = '\0';
    out->problem.unavailable = false;
}

static size_t output_limit(struct view input)
{
    return OUTPUT_BASE_BYTES + (size_t)input.size * OUTPUT_PER_BYTE;
}

/* The header is skipped if `out` has a schema id. */
static void decode_with(const struct serde *serde,
                        const struct serde_choice *choice,
                        struct view bytes,
                        struct out *json,
                        struct serde_decoded *out)
{
    bool framed = out->schema_id != 0;
    struct serde_job job = {
        .schema = choice->schema,
        .message = choice->message,
        .framed = framed,
        .input = framed ? view_of(bytes.data + HEADER_BYTES, bytes.size - HEADER_BYTES) : bytes,
        .output = json,
        .output_max_bytes = MIN(output_limit(bytes), serde->decoded_max_bytes),
        .name = out->name,
        .error = &out->problem,
    };
    if (!choice->schema->format->decode(&job)) return;
    if (json->failed)
        serde_fail(&out->problem, "out of memory");
    else if (json->size_bytes > job.output_max_bytes)
        serde_fail(&out->problem, "its JSON is larger than %zu bytes", job.output_max_bytes);
    else
        out->format = choice->schema->format->name;
}

/* Records may or may not have the header. Only Avro data can itself begin like one. */
static void decode_chosen(const struct serde *serde,
                          const struct serde_choice *choice,
                          struct view bytes,
                          struct out *json,
                          struct serde_decoded *out)
{
    bool avro = choice->schema->format == &serde_avro;
    out->schema_id = avro ? serde_guess_schema_id(bytes) : header_id(bytes);
    decode_with(serde, choice, bytes, json, out);
    if (!avro || out->format != NULL || out->schema_id == 0) return;
    struct serde_decoded bare;
    serde_begin(json, &bare);
    decode_with(serde, choice, bytes, json, &bare);
    if (bare.format != NULL) *out = bare;
}

void serde_decode(struct serde *serde,
                  const struct serde_choice *choice,
                  struct view bytes,
                  struct out *json,
                  struct serde_decoded *out)
{
    serde_begin(json, out);
    if (bytes.null) return;
    if (choice->schema != NULL) {
        decode_chosen(serde, choice, bytes, json, out);
        return;
    }
    out->schema_id = serde_has_registry(serde) ? header_id(bytes) : serde_guess_schema_id(bytes);
    if (out->schema_id == 0 || !serde_has_registry(serde)) return;
    struct serde_choice named = {.schema =
                                     serde_schema_by_id(serde, out->schema_id, &out->problem)};
    if (named.schema != NULL) decode_with(serde, &named, bytes, json, out);
    serde_schema_release(named.schema);
}

bool serde_encode(const struct serde_choice *choice,
                  struct view json,
                  struct out *bytes,
                  struct serde_error *error)
{
    const struct serde_schema *schema = choice->schema;
    struct out compact;
    error->text[0] = '\0';
    empty(bytes);
    if (schema->id != 0) {
        uint8_t header[HEADER_BYTES] = {0};
        store_be32(header + 1, (uint32_t)schema->id);
        out_bytes(bytes, header, sizeof(header));
    }
    out_init(&compact, bytes->mem);
    bool encoded = json_text_compact(json, &compact, error);
    struct serde_job job = {.schema = schema,
                            .message = choice->message,
                            .framed = schema->id != 0,
                            .input = out_so_far(&compact),
                            .output = bytes,
                            .output_max_bytes = output_limit(json),
                            .error = error};
    encoded = encoded && schema->format->encode(&job);
    out_free(&compact);
    return encoded && (!bytes->failed || serde_fail(error, "out of memory"));
}

static void write_name(struct out *out, const char *prefix, const char *name)
{
    out_format(out, ",\"%s%c%s\":", prefix, *prefix == '\0' ? *name : toupper(*name), name + 1);
}

static void write_text(struct out *out, const char *prefix, const char *name, const char *text)
{
    if (text == NULL || *text == '\0') return;
    write_name(out, prefix, name);
    out_quoted(out, view_of_string(text));
}

void serde_write_members(struct out *out, const char *prefix, const struct serde_decoded *decoded)
{
    if (decoded->schema_id != 0) {
        write_name(out, prefix, "schemaId");
        out_format(out, "%d", decoded->schema_id);
    }
    write_text(out, prefix, "format", decoded->format);
    if (decoded->format != NULL) write_text(out, prefix, "schemaName", decoded->name);
    write_text(out, prefix, decoded->format != NULL ? "warning" : "error", decoded->problem.text);
}
