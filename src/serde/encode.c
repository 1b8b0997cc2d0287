/* encode.c - JSON to a key or value, and copies that keep the bytes of the original.
 *
 * JSON does not show everything, such as unknown Protobuf fields. So a copy takes the original
 * bytes whenever they still mean the same. */
#include "serde/record.h"

static bool is_registered(const struct serde_schema *schema)
{
    return schema->id.number != 0;
}

static bool write_prefix(const struct serde_choice *choice,
                         struct out *bytes,
                         struct serde_error *error)
{
    uint8_t prefix[SERDE_PREFIX_BYTES] = {0};
    serde_empty(bytes);
    if (!is_registered(choice->schema)) return true;
    store_be32(prefix + 1, (uint32_t)choice->schema->id.number);
    out_bytes(bytes, prefix, sizeof(prefix));
    return choice->schema->format != &serde_protobuf ||
           protobuf_write_indexes(choice, bytes, error);
}

static bool check_rules(const struct serde_choice *choice, struct serde_error *error)
{
    return !choice->schema->has_transforms || choice->ignores_rules ||
           serde_fail(error,
                      "the schema has a rule that encrypts or transforms data, which only "
                      "Confluent's serializers apply; to store clear text, use `dohle produce "
                      "--ignore-schema-rules`");
}

bool serde_encode(const struct serde_choice *choice,
                  struct view json,
                  struct out *bytes,
                  struct serde_error *error)
{
    const struct serde_schema *schema = choice->schema;
    struct arena arena;
    error->text[0] = '\0';
    if (!check_rules(choice, error)) return false;
    arena_init(&arena, bytes->mem, 0);
    struct serde_job job = {.schema = schema,
                            .message = choice->message,
                            .framed = is_registered(schema),
                            .union_rule = choice->union_rule,
                            .input = json,
                            .tree = json_text_parse(json, JSON_TREE_VALUE, &arena, error),
                            .output = bytes,
                            .output_max_bytes = serde_output_limit(json),
                            .error = error};
    bool encoded =
        job.tree != NULL && write_prefix(choice, bytes, error) && schema->format->encode(&job);
    arena_free(&arena);
    if (encoded && schema->has_rules)
        serde_warn(error, "the schema's rules, such as encryption, are not applied");
    return encoded && (!bytes->failed || serde_fail(error, "out of memory"));
}

/* ---- copies ---------------------------------------------------------------------------------- */

struct copy {
    struct serde *serde;
    struct serde_choice choice; /* With the message of this record. */
    struct serde_original original;
    struct serde_frame frame;
    struct out own_json;          /* If the original came without JSON, */
    struct serde_decoded own;     /* and how that was decoded. */
    struct out json, other, text; /* Scratch space. */
    struct out *bytes;
    struct serde_error *error;
};

/* Whether the decoded `json` is the original's. */
static bool is_unchanged(struct copy *c, const struct serde_decoded *decoded)
{
    struct serde_error error;
    if (decoded->format == NULL) return false;
    if (view_equal(out_so_far(&c->json), c->original.json)) return true;
    serde_empty(&c->other);
    serde_empty(&c->text);
    return json_text_compact(out_so_far(&c->json), &c->other, &error) &&
           json_text_compact(c->original.json, &c->text, &error) &&
           view_equal(out_so_far(&c->other), out_so_far(&c->text));
}

static bool decode_original(struct copy *c)
{
    struct serde_choice reader =
        is_registered(c->choice.schema) ? (struct serde_choice){0} : c->choice;
    serde_decode(c->serde, &reader, &c->original.record, &c->own_json, &c->own);
    if (c->own.format == NULL)
        return serde_fail(c->error,
                          "it is encoded already, and cannot be decoded (%.300s); without the "
                          "schema options, its bytes are copied",
                          c->own.problem.text[0] != '\0' ? c->own.problem.text : "no schema id");
    c->original.json = out_so_far(&c->own_json);
    c->original.format = c->own.format;
    c->original.name = c->own.name;
    c->original.incomplete = c->own.problem.text[0] != '\0';
    return true;
}

/* A record stays as it is if the target accepts the schema that it names. */
static bool is_acceptable(struct copy *c)
{
    struct serde_schema *target = c->choice.schema;
    struct serde_error error = {0};
    struct serde_decoded decoded;
    if (c->frame.place == SERDE_UNFRAMED || !is_registered(target) || c->choice.message != NULL)
        return false;
    struct serde_choice own = {.schema = target, .ignores_rules = true}; /* It only validates. */
    struct serde_schema *older = NULL;
    if (!serde_id_matches(&c->frame.id, &target->id)) {
        if (!c->choice.any_version || !registry_has_version(c->serde, target, &c->frame.id))
            return false;
        own.schema = older = serde_schema_by_id(c->serde, &c->frame.id, target->subject, &error);
        if (older == NULL) return false;
    }
    serde_decode_frame(c->serde, &own, &c->frame, &c->json, &decoded);
    bool acceptable = is_unchanged(c, &decoded) &&
                      (c->original.name == NULL || strcmp(c->original.name, decoded.name) == 0) &&
                      (own.schema->format != &serde_json_schema ||
                       serde_encode(&own, c->original.json, &c->other, c->error));
    serde_schema_release(older);
    return acceptable;
}

/* The message with the original's name, also in another package. False: see `error`. */
static bool choose_message(struct copy *c, bool same_format, struct serde_error *warning)
{
    const struct serde_schema *schema = c->choice.schema;
    const char *name = c->original.name, *dot = strrchr(name, '.');
    struct serde_error error;
    const char *found = protobuf_message_name(schema, name, &error);
    if (found == NULL && dot != NULL) found = protobuf_message_name(schema, dot + 1, &error);
    if (c->choice.message == NULL && found == NULL && same_format &&
        protobuf_has_several_messages(schema))
        return serde_fail(c->error,
                          "it is a %.200s, which the schema lacks; name a message with "
                          "--key-message or --value-message",
                          name);
    if (c->choice.message == NULL) c->choice.message = found;
    const char *used = protobuf_message_name(schema, c->choice.message, c->error);
    if (used != NULL && same_format && strcmp(used, name) != 0)
        serde_warn(warning, "a %.200s is stored as a %.200s", name, used);
    return used != NULL;
}

/* The same data after the target's prefix, if the target reads it as the same JSON. */
static bool keeps_payload(struct copy *c, struct serde_decoded *decoded)
{
    struct reader in = reader_of(c->frame.payload);
    struct serde_error error;
    bool protobuf = c->choice.schema->format == &serde_protobuf;
    if (protobuf && c->frame.place == SERDE_IN_PREFIX && !protobuf_skip_indexes(&in)) return false;
    if (!write_prefix(&c->choice, c->bytes, &error)) return false;
    out_bytes(c->bytes, in.at, reader_left(&in));
    if (c->bytes->failed) return false;
    struct serde_frame frame = {.payload = out_so_far(c->bytes)};
    if (is_registered(c->choice.schema) &&
        !serde_frame_of(&(struct serde_record){.bytes = frame.payload}, &frame))
        return false;
    serde_decode_frame(c->serde, &c->choice, &frame, &c->json, decoded);
    return is_unchanged(c, decoded) &&
           (c->choice.schema->format != &serde_json_schema ||
            serde_encode(&c->choice, c->original.json, &c->other, c->error));
}

static enum serde_copied convert(struct copy *c)
{
    const struct serde_original *original = &c->original;
    const struct serde_format *format = c->choice.schema->format;
    bool same_format = original->format == NULL || strcmp(original->format, format->name) == 0;
    struct serde_error warning = {0};
    struct serde_decoded decoded;
    if (!check_rules(&c->choice, c->error)) return SERDE_COPY_FAILED;
    if (format == &serde_protobuf && original->name != NULL &&
        !choose_message(c, same_format, &warning))
        return SERDE_COPY_FAILED;
    if (format == &serde_avro && same_format && original->name != NULL &&
        strncmp(original->name, serde_avro_name(c->choice.schema), SERDE_TEXT_BYTES - 1) != 0)
        serde_warn(&warning, "a %.200s is stored as a %.200s", original->name,
                   serde_avro_name(c->choice.schema));
    bool kept = same_format && !original->record.bytes.null && keeps_payload(c, &decoded);
    if (!kept && !serde_encode(&c->choice, original->json, c->bytes, c->error))
        return SERDE_COPY_FAILED;
    if (!kept && original->incomplete)
        serde_warn(&warning,
                   "it was decoded with a warning, and only what its JSON shows is stored");
    if (warning.text[0] != '\0') serde_warn(c->error, "%s", warning.text);
    return kept && !is_registered(c->choice.schema) ? SERDE_COPY_UNCHANGED : SERDE_COPY_ENCODED;
}

static enum serde_copied copy(struct copy *c)
{
    const struct serde_record *record = &c->original.record;
    if (!c->original.has_id || record->bytes.null || !serde_frame_of(record, &c->frame))
        c->frame = (struct serde_frame){.payload = record->bytes};
    if (c->original.json.null && !decode_original(c)) return SERDE_COPY_FAILED;
    if (!is_acceptable(c)) {
        c->error->text[0] = '\0';
        return convert(c);
    }
    serde_empty(c->bytes);
    out_view(c->bytes, record->bytes);
    return !c->bytes->failed || serde_fail(c->error, "out of memory") ? SERDE_COPY_UNCHANGED
                                                                      : SERDE_COPY_FAILED;
}

enum serde_copied serde_copy(struct serde *serde,
                             const struct serde_choice *choice,
                             const struct serde_original *original,
                             struct out *bytes,
                             struct serde_error *error)
{
    struct copy c = {serde, *choice, *original, .bytes = bytes, .error = error};
    struct out *buffers[] = {&c.own_json, &c.json, &c.other, &c.text};
    error->text[0] = '\0';
    for (size_t i = 0; i < ARRAY_SIZE(buffers); i++)
        out_init(buffers[i], bytes->mem);
    enum serde_copied result = copy(&c);
    for (size_t i = 0; i < ARRAY_SIZE(buffers); i++)
        out_free(buffers[i]);
    return result;
}
