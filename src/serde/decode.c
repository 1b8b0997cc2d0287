/* decode.c - finds the schema of a key or value, and decodes with it. */
#include "serde/record.h"

/* A prefix with a greater id is taken for data. Confluent Cloud's ids begin at 100001. */
#define POSSIBLE_ID_MAX ((1 << 24) - 1)
#define SUBJECT_BYTES   300

static int32_t prefix_id(struct view bytes)
{
    if (bytes.size < SERDE_PREFIX_BYTES || bytes.data[0] != 0) return 0;
    int32_t id = (int32_t)load_be32(bytes.data + 1);
    return MAX(id, 0);
}

static struct view after(struct view bytes, uint32_t size)
{
    return view_of(bytes.data + size, bytes.size - size);
}

bool serde_has_id_prefix(struct view bytes)
{
    return prefix_id(bytes) != 0;
}

bool serde_needs_field(const struct serde_job *job, struct view name)
{
    struct view path = job->path;
    return path.size == 0 ||
           (name.size <= path.size && view_equal(name, view_of(path.data, name.size)) &&
            (name.size == path.size || path.data[name.size] == '.'));
}

bool serde_is_schema_header(const struct serde_record *record, struct view name)
{
    return view_is(name, record->is_key ? "__key_schema_id" : "__value_schema_id");
}

bool serde_frame_of(const struct serde_record *record, struct serde_frame *out)
{
    struct view header = record->header;
    uint32_t guid_bytes = sizeof(out->id.guid);
    *out = (struct serde_frame){.payload = record->bytes};
    if (header.size == 0) {
        out->id.number = prefix_id(record->bytes);
        if (out->id.number == 0) return true;
        out->place = SERDE_IN_PREFIX;
        out->payload = after(record->bytes, SERDE_PREFIX_BYTES);
        return true;
    }
    out->place = SERDE_IN_HEADER;
    out->id.number = prefix_id(header);
    if (header.data[0] == 1 && header.size > guid_bytes)
        memcpy(&out->id.guid, header.data + 1, guid_bytes);
    if (!serde_id_is_set(&out->id)) return false;
    out->indexes = after(header, out->id.number != 0 ? SERDE_PREFIX_BYTES : 1 + guid_bytes);
    return true;
}

/* Reads the message indexes, and chooses the message. `rival` is that of
 * protobuf_choose_candidate(). False: see `error`. */
static bool choose_message(const struct serde_frame *frame,
                           struct serde_job *job,
                           const char **named,
                           const char **rival)
{
    struct view indexes = frame->place == SERDE_IN_HEADER ? frame->indexes : job->input;
    struct reader in = reader_of(indexes);
    struct reader again = in;
    *named = protobuf_read_indexes(job->schema, &again, job->error);
    if (!protobuf_skip_indexes(&in)) return false;
    if (frame->place == SERDE_IN_PREFIX) job->input = view_of(in.at, (uint32_t)reader_left(&in));
    const char *candidate = protobuf_choose_candidate(job, indexes, rival);
    if (candidate != NULL) *named = candidate;
    if (*named == NULL && job->message == NULL) return false;
    if (job->message == NULL) job->message = *named;
    job->error->text[0] = '\0';
    return true;
}

/* Returns the Protobuf message that the indexes name in this schema, or NULL. */
static const char *decode_job(const struct serde *serde,
                              const struct serde_choice *choice,
                              const struct serde_frame *frame,
                              struct out *json,
                              struct serde_decoded *out)
{
    const struct serde_schema *schema = choice->schema;
    const char *named = NULL;
    const char *rival = NULL;
    struct serde_job job = {
        .schema = schema,
        .message = choice->message,
        .framed = frame->place != SERDE_UNFRAMED,
        .readable = choice->readable,
        .path = choice->path,
        .input = frame->payload,
        .output = json,
        .output_max_bytes = MIN(serde_output_limit(frame->payload), serde->decoded_max_bytes),
        .name = out->name,
        .error = &out->problem,
    };
    serde_begin(json, out);
    out->id = frame->id;
    if (schema->format == &serde_protobuf && job.framed &&
        !choose_message(frame, &job, &named, &rival))
        return NULL;
    if (!schema->format->decode(&job)) return NULL;
    if (json->failed)
        serde_fail(&out->problem, "out of memory");
    else if (json->size_bytes > job.output_max_bytes)
        serde_fail(&out->problem, "its JSON is larger than %zu bytes", job.output_max_bytes);
    else
        out->format = schema->format->name;
    if (out->format != NULL && rival != NULL)
        serde_warn(&out->problem,
                   "it may also be a %.200s, because serializers count map fields differently",
                   rival);
    if (out->format != NULL && schema->has_rules)
        serde_warn(&out->problem, "the schema's rules, such as encryption, are not applied");
    return out->format != NULL ? named : NULL;
}

void serde_decode_frame(const struct serde *serde,
                        const struct serde_choice *choice,
                        const struct serde_frame *frame,
                        struct out *json,
                        struct serde_decoded *out)
{
    const char *named = decode_job(serde, choice, frame, json, out);
    if (named != NULL && strcmp(named, out->name) != 0)
        serde_warn(&out->problem, "it is read as %.200s, but names the message %.200s", out->name,
                   named);
}

struct serde_schema *serde_schema_of(struct serde *serde,
                                     const struct serde_record *record,
                                     const struct serde_schema_id *id,
                                     struct serde_error *error)
{
    char subject[SUBJECT_BYTES];
    const char *suffix = record->is_key ? "-key" : "-value";
    uint32_t size = MIN(record->topic.size, 255u);
    if (size > 0) memcpy(subject, record->topic.data, size);
    memcpy(subject + size, suffix, strlen(suffix) + 1);
    return serde_schema_by_id(serde, id, subject, error);
}

/* ---- with a schema that the user chose ------------------------------------------------------- */

struct decoding {
    struct serde *serde;
    const struct serde_choice *choice;
    const struct serde_record *record;
    struct serde_frame frame;
    struct out *json, other_json; /* The result, and another reading of the same bytes. */
    struct serde_decoded *out, other;
};

static void prefer_other(struct decoding *d)
{
    struct out json = *d->json;
    *d->json = d->other_json;
    d->other_json = json;
    *d->out = d->other;
}

static bool readings_differ(const struct decoding *d)
{
    return !view_equal(out_so_far(d->json), out_so_far(&d->other_json));
}

/* Avro data can be read only with the schema that wrote it, and message indexes refer to that one.
 * Protobuf's fields have numbers, so the chosen schema may read them under its own names. */
static void decode_beside_writer(struct decoding *d, struct serde_schema *writer)
{
    struct serde_choice chosen = *d->choice;
    struct serde_choice own = {.schema = writer, .readable = chosen.readable, .path = chosen.path};
    bool protobuf = writer->format == &serde_protobuf && chosen.schema->format == &serde_protobuf;
    serde_decode_frame(d->serde, &own, &d->frame, &d->other_json, &d->other);
    bool written = d->other.format != NULL;
    if (written && protobuf && chosen.message == NULL) chosen.message = d->other.name;
    (void)decode_job(d->serde, &chosen, &d->frame, d->json, d->out);
    bool decoded = d->out->format != NULL;
    if (decoded && !written) {
        serde_warn(&d->out->problem, "it does not fit the schema that it names: %.300s",
                   d->other.problem.text);
    } else if (decoded && protobuf) {
        if (readings_differ(d) || strcmp(d->out->name, d->other.name) != 0)
            serde_warn(&d->out->problem,
                       "the schema that it was written with reads it differently, as %.200s",
                       d->other.name);
    } else if (written && (!decoded || readings_differ(d))) {
        prefer_other(d);
        serde_warn(&d->out->problem,
                   "it was written with another schema than the given one, and is read with that");
    }
}

/* True: the frame certainly names a schema. */
static bool decode_framed(struct decoding *d)
{
    const struct serde_schema *chosen = d->choice->schema;
    struct serde_error error = {0};
    bool own = serde_id_matches(&d->frame.id, &chosen->id);
    struct serde_schema *writer = NULL;
    if (!own && serde_has_registry(d->serde))
        writer = chosen->subject != NULL
                     ? serde_schema_by_id(d->serde, &d->frame.id, chosen->subject, &error)
                     : serde_schema_of(d->serde, d->record, &d->frame.id, &error);
    if (writer != NULL)
        decode_beside_writer(d, writer);
    else
        serde_decode_frame(d->serde, d->choice, &d->frame, d->json, d->out);
    if (writer == NULL && error.text[0] != '\0' && d->out->format != NULL)
        serde_warn(&d->out->problem, "it may have been written with another schema: %.400s",
                   error.text);
    serde_schema_release(writer);
    return own || writer != NULL;
}

/* Only Avro data can itself begin like a prefix. */
static void decode_either_way(struct decoding *d)
{
    struct serde_frame bare = {.payload = d->record->bytes};
    bool known = decode_framed(d), framed = d->out->format != NULL;
    if (known && framed && d->choice->schema->id.number != 0) return;
    serde_decode_frame(d->serde, d->choice, &bare, &d->other_json, &d->other);
    if (d->other.format == NULL) return;
    if (!framed) {
        prefer_other(d);
        return;
    }
    serde_begin(d->json, d->out);
    d->out->id = d->frame.id;
    serde_fail(&d->out->problem, "its first 5 bytes can be a schema id or data; choose with `dohle "
                                 "consume --schema-id-prefix yes` or `no`");
}

static void decode_chosen(struct decoding *d)
{
    enum serde_prefix prefix = d->choice->prefix;
    bool guessed = d->frame.place == SERDE_IN_PREFIX && prefix == SERDE_PREFIX_AUTO &&
                   d->choice->schema->format == &serde_avro;
    if ((guessed && d->frame.id.number > POSSIBLE_ID_MAX &&
         d->frame.id.number != d->choice->schema->id.number) ||
        (d->frame.place == SERDE_IN_PREFIX && prefix == SERDE_PREFIX_NO))
        d->frame = (struct serde_frame){.payload = d->record->bytes};
    if (d->frame.place == SERDE_UNFRAMED && prefix == SERDE_PREFIX_YES)
        serde_fail(&d->out->problem, "it does not begin with a schema id");
    else if (d->frame.place == SERDE_UNFRAMED)
        serde_decode_frame(d->serde, d->choice, &d->frame, d->json, d->out);
    else if (guessed)
        decode_either_way(d);
    else
        (void)decode_framed(d);
}

void serde_decode(struct serde *serde,
                  const struct serde_choice *choice,
                  const struct serde_record *record,
                  struct out *json,
                  struct serde_decoded *out)
{
    struct serde_frame frame;
    serde_begin(json, out);
    if (record->bytes.null) return;
    if (!serde_frame_of(record, &frame)) {
        if (choice->schema != NULL || serde_has_registry(serde))
            serde_fail(&out->problem, "its schema id header is invalid");
    } else if (choice->schema != NULL) {
        struct decoding d = {serde, choice, record, frame, json, .out = out};
        out_init(&d.other_json, json->mem);
        decode_chosen(&d);
        out_free(&d.other_json);
    } else if (!serde_has_registry(serde)) {
        if (frame.place == SERDE_IN_HEADER || frame.id.number <= POSSIBLE_ID_MAX)
            out->id = frame.id;
    } else if (frame.place != SERDE_UNFRAMED) {
        struct serde_choice named = {serde_schema_of(serde, record, &frame.id, &out->problem),
                                     .readable = choice->readable, .path = choice->path};
        out->id = frame.id;
        if (named.schema != NULL) serde_decode_frame(serde, &named, &frame, json, out);
        serde_schema_release(named.schema);
    }
}
