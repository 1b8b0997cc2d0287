/* produce_json.c - a JSON object as a record, for `dohle produce --format json`.
 *
 * An object is stored completely or rejected: unknown, repeated and trailing data are errors. */
#include "cli/records/decoded_hash.h"
#include "cli/records/produce.h"
#include "cli/timestamp.h"
#include "sys/clock.h"
#include "text/json.h"
#include "text/json_tree/json_number.h"
#include "text/json_tree/json_scan.h"

#include <inttypes.h>

/* What `consume` prints about the decoding of a key or value. */
enum note { SCHEMA_ID, SCHEMA_GUID, FORMAT, SCHEMA_NAME, ERROR, WARNING, DECODED_HASH, NOTE_COUNT };

/* A header has the fields up to KEY, a record those from VALUE on. */
enum field {
    NAME,
    NAME_BASE64,
    VALUE,
    VALUE_BASE64,
    KEY,
    KEY_BASE64,
    HEADERS,
    PARTITION,
    TIMESTAMP,
    TOPIC,
    OFFSET,
    KCAT_PAYLOAD,
    KCAT_TS,
    KCAT_TSTYPE,
    KCAT_BROKER,
    KEY_DECODED,
    VALUE_DECODED,
    KEY_NOTES, /* The first of each enum note. */
    VALUE_NOTES = KEY_NOTES + NOTE_COUNT,
    FIELD_COUNT = VALUE_NOTES + NOTE_COUNT
};

static const char *const field_names[FIELD_COUNT] = {"name",
                                                     "nameBase64",
                                                     "value",
                                                     "valueBase64",
                                                     "key",
                                                     "keyBase64",
                                                     "headers",
                                                     "partition",
                                                     "timestamp",
                                                     "topic",
                                                     "offset",
                                                     "payload",
                                                     "ts",
                                                     "tstype",
                                                     "broker",
                                                     "keyDecoded",
                                                     "valueDecoded",
                                                     "keySchemaId",
                                                     "keySchemaGuid",
                                                     "keyFormat",
                                                     "keySchemaName",
                                                     "keyError",
                                                     "keyWarning",
                                                     "keyDecodedHash",
                                                     "valueSchemaId",
                                                     "valueSchemaGuid",
                                                     "valueFormat",
                                                     "valueSchemaName",
                                                     "valueError",
                                                     "valueWarning",
                                                     "valueDecodedHash"};

struct fields {
    struct json_scan_value values[FIELD_COUNT];
    bool present[FIELD_COUNT];
};

struct json_record {
    struct produce *produce;
    struct json_scan scan;
    struct produce_record record;
    struct serde_original originals[2]; /* Of a value and a key that `consume` printed. */
    int32_t common_header_count;
    struct out quoted[2]; /* A value and a key that are strings for a schema. */
    const char *edited;   /* "key" or "value", if its decoded JSON is the error. */
    char message[160];
};

static bool fail_field(struct json_record *r, const char *name, const char *problem)
{
    (void)snprintf(r->message, sizeof(r->message), "field \"%.64s\" %s", name, problem);
    return json_scan_fail(&r->scan, r->message);
}

static bool read_headers(struct json_record *r);

static bool read_object(struct json_record *r, int first, int last, struct fields *out)
{
    struct json_scan_value name;
    if (!json_scan_take(&r->scan, '{')) return json_scan_fail(&r->scan, "expected a JSON object");
    for (size_t i = 0; json_scan_next(&r->scan, '}', i); i++) {
        if (!json_scan_name(&r->scan, &name)) return false;
        int field = first;
        while (field <= last &&
               !view_is(view_of(name.text, (uint32_t)name.size), field_names[field]))
            field++;
        if (field > last) return fail_field(r, name.text, "is unknown");
        if (out->present[field]) return fail_field(r, name.text, "is repeated");
        out->present[field] = true;
        bool valid =
            field == HEADERS ? read_headers(r) : json_scan_value(&r->scan, &out->values[field]);
        if (!valid) return false;
    }
    return r->scan.error == NULL;
}

/* A field or its base64 form, which follows it in the enum. Neither: `out` is unchanged. */
static bool take_bytes(struct json_record *r,
                       const struct fields *fields,
                       enum field field,
                       struct produce_bytes *out)
{
    const struct json_scan_value *text = &fields->values[field], *base64 = text + 1;
    if (fields->present[field]) *out = (struct produce_bytes){text->text, text->size};
    if (base64->text == NULL) return true;
    /* `consume` prints "name" beside "nameBase64", because readers rely on it. */
    if (text->text != NULL && field != NAME)
        return fail_field(r, field_names[field], "is also given in base64");
    int64_t size =
        base64->string ? json_base64(base64->text, base64->size, (uint8_t *)base64->text) : -1;
    if (size < 0) return fail_field(r, field_names[field + 1], "is not valid base64");
    *out = (struct produce_bytes){base64->text, (size_t)size};
    return true;
}

static const char *text_of(const struct json_scan_value *value)
{
    return value->string ? value->text : NULL;
}

static bool quote(struct json_record *r, enum field field, struct produce_bytes *text)
{
    struct out *quoted = &r->quoted[field == KEY];
    if (!out_is_utf8(produce_view(*text))) return fail_field(r, field_names[field], "is not UTF-8");
    out_quoted(quoted, produce_view(*text));
    *text = (struct produce_bytes){quoted->text, quoted->size_bytes};
    return !quoted->failed || json_scan_fail(&r->scan, "out of memory");
}

/* `decoded` is NULL if `consume` printed only the bytes and their schema id. */
static bool take_original(struct json_record *r,
                          enum field field,
                          struct produce_bytes bytes,
                          const struct json_scan_value *decoded,
                          const struct json_scan_value *notes)
{
    struct produce_bytes json = {0};
    if (decoded != NULL)
        json = decoded->text != NULL ? (struct produce_bytes){decoded->text, decoded->size}
                                     : (struct produce_bytes){"null", strlen("null")};
    if (decoded != NULL && decoded->string && !quote(r, field, &json)) return false;
    r->originals[field == KEY] = (struct serde_original){
        .record = {view_of_string(r->produce->topic), field == KEY, produce_view(bytes),
                   VIEW_EMPTY},
        .json = produce_view(json),
        .format = text_of(&notes[FORMAT]),
        .name = text_of(&notes[SCHEMA_NAME]),
        .has_id = notes[SCHEMA_ID].text != NULL || notes[SCHEMA_GUID].text != NULL,
        .incomplete = notes[WARNING].text != NULL,
    };
    *(field == KEY ? &r->record.key_encoded : &r->record.value_encoded) = true;
    return true;
}

/* Without a schema, only the bytes can be stored, and an edit of their JSON would be lost. */
static bool check_unedited(struct json_record *r,
                           enum field field,
                           const struct json_scan_value *decoded,
                           const char *printed_hash)
{
    char hash[DECODED_HASH_BYTES];
    struct view text =
        decoded->text != NULL ? view_of(decoded->text, (uint32_t)decoded->size) : VIEW("null");
    const char *own = decoded->string
                          ? decoded_hash_of_string(text, hash)
                          : decoded_hash_of_json(r->produce->client.cli->mem, text, hash);
    if (printed_hash != NULL && strcmp(printed_hash, own) == 0) return true;
    r->edited = field_names[field];
    return fail_field(r, field_names[field == KEY ? KEY_DECODED : VALUE_DECODED],
                      printed_hash != NULL
                          ? "was edited, so it needs a schema"
                          : "has no hash and may have been edited, so it needs a schema");
}

/* With a schema, the bytes are the JSON to encode, unless they are encoded already. A string that
 * holds an object or an array is JSON text, as `consume` prints it for a topic of JSON. */
static bool take_field(struct json_record *r,
                       const struct fields *fields,
                       enum field field,
                       struct produce_bytes *out)
{
    const struct schemas *schemas = &r->produce->schemas;
    bool has_schema = (field == KEY ? schemas->key : schemas->value).choice.schema != NULL;
    enum field decoded = field == KEY ? KEY_DECODED : VALUE_DECODED;
    const struct json_scan_value *value = &fields->values[field];
    const struct json_scan_value *notes = &fields->values[field == KEY ? KEY_NOTES : VALUE_NOTES];
    bool as_bytes = fields->present[field] || fields->present[field + 1];
    if (!has_schema && fields->present[decoded] && !as_bytes)
        return fail_field(r, field_names[decoded], "needs a schema");
    if (!take_bytes(r, fields, field, out)) return false;
    if (!has_schema)
        return !fields->present[decoded] ||
               check_unedited(r, field, &fields->values[decoded], text_of(&notes[DECODED_HASH]));
    struct produce_bytes bytes =
        value->string || value[1].string ? *out : (struct produce_bytes){0};
    if (fields->present[decoded])
        return take_original(r, field, bytes, &fields->values[decoded], notes);
    if (bytes.ptr != NULL && (notes[SCHEMA_ID].text != NULL || notes[SCHEMA_GUID].text != NULL))
        return take_original(r, field, bytes, NULL, notes);
    if (!value->string) return true;
    char first = value->text[strspn(value->text, " \t\r\n")];
    if (first == '{' || first == '[') return true;
    return (value->size == 0 && field == VALUE && r->produce->null_empty) || quote(r, field, out);
}

/* Deserializers prefer a schema id in a header to that in the bytes. */
static void drop_schema_headers(struct json_record *r, const struct serde_record *record)
{
    struct produce *produce = r->produce;
    int32_t count = r->common_header_count;
    for (int32_t i = count; i < produce->header_count; i++)
        if (!serde_is_schema_header(record, produce->headers[i].key))
            produce->headers[count++] = produce->headers[i];
    produce->header_count = count;
}

/* Encodes a field that take_original() has described. Errors are printed. */
static bool copy_field(struct json_record *r, bool is_key)
{
    struct produce *produce = r->produce;
    struct schemas_field *field = is_key ? &produce->schemas.key : &produce->schemas.value;
    struct serde_original *original = &r->originals[is_key];
    struct serde_error error = {0};
    if (!(is_key ? r->record.key_encoded : r->record.value_encoded)) {
        if (field->choice.schema != NULL && (is_key ? r->record.key : r->record.value).ptr != NULL)
            drop_schema_headers(r, &(struct serde_record){.is_key = is_key});
        return true;
    }
    for (int32_t i = r->common_header_count; i < produce->header_count; i++)
        if (serde_is_schema_header(&original->record, produce->headers[i].key))
            original->record.header = produce->headers[i].value;
    enum serde_copied copied =
        serde_copy(produce->schemas.serde, &field->choice, original, &field->buffer, &error);
    if (copied == SERDE_COPY_ENCODED) drop_schema_headers(r, &original->record);
    return produce_take_encoded(produce, field, copied != SERDE_COPY_FAILED, &error,
                                is_key ? &r->record.key : &r->record.value);
}

/* Moves a field that another tool names differently. */
static bool take_alias(struct json_record *r,
                       struct fields *fields,
                       enum field alias,
                       enum field field)
{
    if (!fields->present[alias]) return true;
    if (fields->present[field]) {
        (void)snprintf(r->message, sizeof(r->message),
                       "give only one of the fields \"%s\" and \"%s\"", field_names[field],
                       field_names[alias]);
        return json_scan_fail(&r->scan, r->message);
    }
    fields->present[field] = true;
    fields->values[field] = fields->values[alias];
    return true;
}

/* `close` ends the headers: '}' for "name": "value", and ']' for objects or kcat's "name", "value".
 */
static bool read_header(struct json_record *r, char close, struct fields *out)
{
    struct json_scan *scan = &r->scan;
    if (close == '}') {
        if (!json_scan_name(scan, &out->values[NAME])) return false;
    } else if (scan->at[strspn(scan->at, " \t\r\n")] != '"') {
        return read_object(r, NAME, KEY, out) && take_alias(r, out, KEY, NAME);
    } else if (!json_scan_value(scan, &out->values[NAME]) || !json_scan_take(scan, ',')) {
        return fail_field(r, "headers", "has a name without a value");
    }
    out->present[NAME] = out->present[VALUE] = true;
    return json_scan_value(scan, &out->values[VALUE]);
}

static bool read_headers(struct json_record *r)
{
    struct json_scan_value other;
    char close = json_scan_take(&r->scan, '{') ? '}' : ']';
    if (close == ']' && !json_scan_take(&r->scan, '['))
        return json_scan_value(&r->scan, &other) &&
               (other.text == NULL || fail_field(r, "headers", "must be an array or an object"));
    for (size_t i = 0; json_scan_next(&r->scan, close, i); i++) {
        struct fields fields = {0};
        struct produce_bytes name = {0}, value = {0};
        if (!read_header(r, close, &fields) || !take_bytes(r, &fields, NAME, &name) ||
            !take_bytes(r, &fields, VALUE, &value))
            return false;
        if (name.ptr == NULL) return fail_field(r, "name", "is missing in a header");
        if (!produce_add_header(r->produce,
                                (struct record_header){produce_view(name), produce_view(value)}))
            return json_scan_fail(&r->scan, "out of memory");
    }
    return r->scan.error == NULL;
}

/* Without "payload", these names are more likely an application's own, whose data would be lost. */
static bool take_kcat_fields(struct json_record *r, struct fields *fields)
{
    for (int field = KCAT_TS; field <= KCAT_BROKER; field++)
        if (fields->present[field] && !fields->present[KCAT_PAYLOAD])
            return fail_field(r, field_names[field], "is valid only with kcat's \"payload\"");
    return take_alias(r, fields, KCAT_PAYLOAD, VALUE) && take_alias(r, fields, KCAT_TS, TIMESTAMP);
}

static bool parse_integer(const struct json_scan_value *value,
                          int64_t min,
                          int64_t max,
                          int64_t *out)
{
    struct json_number number;
    uint64_t magnitude;
    if (value->string || !json_number_parse(value->text, value->size, &number) ||
        !json_number_magnitude(&number, &magnitude) ||
        magnitude > (uint64_t)INT64_MAX + number.negative ||
        json_number_is_doubtful(&number, magnitude))
        return false;
    *out = (int64_t)(number.negative ? 0 - magnitude : magnitude);
    return *out >= min && *out <= max;
}

static bool take_timestamp(struct json_record *r, const struct json_scan_value *value)
{
    struct produce *produce = r->produce;
    int64_t *ms = &r->record.timestamp_ms;
    if (value->text == NULL) return true;
    bool valid = value->string
                     ? timestamp_parse_instant(value->text, clock_wall_ms(), ms) && *ms >= 0
                     : parse_integer(value, INT64_MIN, INT64_MAX, ms);
    if (!valid || (value->string && strlen(value->text) != value->size))
        return fail_field(r, "timestamp",
                          "must be epoch milliseconds or an ISO 8601 time since 1970");
    r->record.has_timestamp = true;
    if (!produce->warned_unit)
        produce->warned_unit = timestamp_warn_about_unit(produce->client.cli, *ms);
    return true;
}

static bool read_record(struct json_record *r)
{
    struct fields fields = {0};
    int64_t partition = r->produce->partition;
    if (!read_object(r, VALUE, FIELD_COUNT - 1, &fields) || !take_kcat_fields(r, &fields))
        return false;
    r->scan.at += strspn(r->scan.at, " \t\r");
    if (r->scan.at != r->scan.end)
        return json_scan_fail(&r->scan, "unexpected text after the JSON object");
    if (partition == RD_KAFKA_PARTITION_UA && fields.values[PARTITION].text != NULL &&
        !parse_integer(&fields.values[PARTITION], -1, INT32_MAX, &partition))
        return fail_field(r, "partition", "must be an integer from 0 to 2147483647");
    r->record.partition = (int32_t)partition;
    const struct json_scan_value *topic = &fields.values[TOPIC];
    if (r->produce->source.size == 0 && topic->text != NULL && fields.values[OFFSET].text != NULL)
        r->produce->source = arena_copy(
            &r->produce->client.arena, view_of(topic->text, (uint32_t)MIN(topic->size, UINT8_MAX)));
    return take_field(r, &fields, KEY, &r->record.key) &&
           take_field(r, &fields, VALUE, &r->record.value) &&
           take_timestamp(r, &fields.values[TIMESTAMP]);
}

/* Decoding overwrites the text, so only a record of one line has a known column. */
static void report_error(const struct json_record *r,
                         const char *text,
                         struct produce_position start)
{
    struct cli *cli = r->produce->client.cli;
    if (start.line == r->produce->line_number)
        cli_fail(cli, CLI_FAILED, "line %" PRIu64 ": %s (column %" PRIu64 ")", start.line,
                 r->scan.error, start.column + (uint64_t)(r->scan.at - text));
    else
        cli_fail(cli, CLI_FAILED, "lines %" PRIu64 " to %" PRIu64 ": %s", start.line,
                 r->produce->line_number, r->scan.error);
    if (r->edited != NULL) {
        cli_hint(
            cli,
            "to encode that JSON, add --%s-schema SCHEMA; to store the original bytes, remove the field with `jq -c 'del(.%sDecoded)'`",
            r->edited, r->edited);
        return;
    }
    cli_hint(
        cli,
        "each record is one object with key, value, headers [{name, value}], partition and timestamp; %s",
        r->produce->splitter.state == PRODUCE_JSON_TOP
            ? "to store each line as the value, use --format lines"
            : "to store each element as the value, run `jq -c '.[]' FILE | dohle produce TOPIC`");
}

bool produce_json(struct produce *produce, struct produce_bytes text, struct produce_position start)
{
    struct json_record r = {
        .produce = produce, .scan.at = text.ptr, .scan.end = text.ptr + text.size};
    struct cli *cli = produce->client.cli;
    r.record = (struct produce_record){.key = produce->key};
    r.common_header_count = produce->header_count;
    if (strspn(text.ptr, " \t\r") == text.size) return true;
    out_init(&r.quoted[0], cli->mem);
    out_init(&r.quoted[1], cli->mem);
    bool valid = read_record(&r);
    if (!valid) report_error(&r, text.ptr, start);
    valid =
        valid && copy_field(&r, true) && copy_field(&r, false) && produce_send(produce, &r.record);
    out_free(&r.quoted[0]);
    out_free(&r.quoted[1]);
    produce->header_count = r.common_header_count;
    return valid;
}
