/* serde.c - the converter's life, and its errors and results. */
#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>

#include "base/hex.h"
#include "serde/schema.h"
#include "sys/memory.h"

#define MEMORY_BYTES (128u << 20)
/* Avro's null takes no byte, so the size of a record does not bound that of its JSON. */
#define OUTPUT_BASE_BYTES (1u << 20)
#define OUTPUT_PER_BYTE   256u

void serde_set_text(char *out, const char *text)
{
    size_t size = strnlen(text, SERDE_TEXT_BYTES - 1);
    memcpy(out, text, size);
    out[size] = '\0';
}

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

void serde_warn(struct serde_error *error, const char *format, ...)
{
    char text[SERDE_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    serde_fail(error, "%s%s%s", text, error->text[0] != '\0' ? "; " : "", error->text);
}

struct serde *serde_new(const struct serde_options *options, struct serde_error *error)
{
    struct serde *serde = malloc(sizeof(*serde));
    if (serde == NULL) {
        serde_fail(error, "out of memory");
        return NULL;
    }
    *serde = (struct serde){.decoded_max_bytes = options->decoded_max_bytes,
                            .libraries = serde,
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

void serde_share_libraries(struct serde *serde, struct serde *first)
{
    serde->libraries = first;
}

bool serde_has_registry(const struct serde *serde)
{
    return serde != NULL && serde->registry != NULL;
}

bool serde_choice_check(const struct serde_choice *choice, struct serde_error *error)
{
    if (choice->schema->format == &serde_protobuf)
        return protobuf_message_name(choice->schema, choice->message, error) != NULL;
    return choice->message == NULL || serde_fail(error, "only a Protobuf schema has messages");
}

bool serde_id_matches(const struct serde_schema_id *named, const struct serde_schema_id *id)
{
    return named->number != 0 ? named->number == id->number
                              : serde_id_is_set(named) && uuid_equal(named->guid, id->guid);
}

const char *serde_id_text(const struct serde_schema_id *id, char *out)
{
    (void)snprintf(out, SERDE_ID_BYTES, "%d", id->number);
    if (id->number == 0) *hex_put_uuid(out, id->guid) = '\0';
    return out;
}

void serde_empty(struct out *out)
{
    if (out->failed) {
        out_free(out);
        out_init(out, out->mem);
    }
    out_reset(out);
}

void serde_begin(struct out *json, struct serde_decoded *out)
{
    serde_empty(json);
    out->format = NULL;
    out->id = (struct serde_schema_id){0};
    out->name[0] = out->problem.text[0] = '\0';
    out->problem.unavailable = out->problem.missing = false;
}

size_t serde_output_limit(struct view input)
{
    return OUTPUT_BASE_BYTES + (size_t)input.size * OUTPUT_PER_BYTE;
}

static void put_member(struct json_writer *writer, const char *prefix, struct json_item item)
{
    char key[32];
    size_t start = strlen(prefix), size = strlen(item.key) + 1;
    assert(start + size <= sizeof(key));
    memcpy(key, prefix, start);
    memcpy(key + start, item.key, size);
    if (start > 0) key[start] = (char)toupper(key[start]);
    item.key = key;
    JSON_PUT(writer, item);
}

void serde_write_members(struct json_writer *writer,
                         const char *prefix,
                         const struct serde_decoded *decoded)
{
    char guid[SERDE_ID_BYTES];
    bool valid = decoded->format != NULL;
    if (decoded->id.number != 0)
        put_member(writer, prefix, JSON_INT("schemaId", decoded->id.number));
    else if (serde_id_is_set(&decoded->id))
        put_member(writer, prefix, JSON_TEXT("schemaGuid", serde_id_text(&decoded->id, guid)));
    if (valid) put_member(writer, prefix, JSON_TEXT("format", decoded->format));
    if (valid && decoded->name[0] != '\0')
        put_member(writer, prefix, JSON_TEXT("schemaName", decoded->name));
    if (decoded->problem.text[0] != '\0')
        put_member(writer, prefix, JSON_TEXT(valid ? "warning" : "error", decoded->problem.text));
}
