/* consume_print.c - a record as a line: its value, all of it, JSON, hex, or by a template. */
#include <inttypes.h>
#include <time.h>

#include "cli/records/consume.h"
#include "cli/records/decoded_hash.h"

static struct view bytes_of(const void *data, size_t size)
{
    if (data == NULL) return VIEW_NULL;
    return view_of(data, (uint32_t)size);
}

static struct view value_of(const rd_kafka_message_t *message)
{
    return bytes_of(message->payload, message->len);
}

static struct view key_of(const rd_kafka_message_t *message)
{
    return bytes_of(message->key, message->key_len);
}

/* One header of the record; false: no more. */
static bool header_at(const struct consume_printer *printer,
                      size_t index,
                      struct view *name,
                      struct view *value)
{
    if (index >= printer->header_count) return false;
    *name = printer->headers[index].key;
    *value = printer->headers[index].value;
    return true;
}

static int64_t time_of(const struct consume_printer *printer, const rd_kafka_message_t *message)
{
    rd_kafka_timestamp_type_t type;
    return printer->client->rd.message_timestamp(message, &type);
}

/* ---- all of it ------------------------------------------------------------------------------- */

static void put_time(struct out *out, int64_t time_ms)
{
    struct tm tm;
    time_t seconds = (time_t)(time_ms / 1000);
    if (time_ms < 0 || gmtime_r(&seconds, &tm) == NULL) {
        out_text(out, "no time");
        return;
    }
    out_format(out, "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", tm.tm_year + 1900, tm.tm_mon + 1,
               tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(time_ms % 1000));
}

static void put_literal(struct out *out, struct view bytes)
{
    if (bytes.null) {
        out_text(out, "null");
    } else {
        out_literal(out, bytes);
    }
}

/* Prints JSON, or hex with the reason. False: neither applies, and nothing was printed. */
static bool put_decoded(const struct consume_printer *printer, const struct consume_field *field)
{
    struct out *out = &printer->client->cli->out;
    const struct serde_decoded *decoded = &field->decoded;
    const char *problem = decoded->problem.text;
    char id[SERDE_ID_BYTES];
    if (!field->json.null) {
        out_view(out, field->json);
        return true;
    }
    if (*problem == '\0' && printer->schemas.serde != NULL) {
        if (serde_id_is_set(&decoded->id))
            problem = "no schema registry was given";
        else if (!out_is_utf8(field->bytes) || (field->bytes.size > 0 && field->bytes.data[0] == 0))
            problem = "no schema id";
    }
    if (*problem == '\0') return false;
    out_hex(out, field->bytes);
    out_text(out, " (");
    if (serde_id_is_set(&decoded->id))
        out_format(out, "schema id %s: ", serde_id_text(&decoded->id, id));
    out_escaped(out, view_of_string(problem));
    out_char(out, ')');
    return true;
}

static void put_field(const struct consume_printer *printer, const struct consume_field *field)
{
    if (!put_decoded(printer, field)) out_view(&printer->client->cli->out, field->bytes);
}

static void put_quoted_field(const struct consume_printer *printer,
                             const struct consume_field *field)
{
    struct out *out = &printer->client->cli->out;
    char id[SERDE_ID_BYTES];
    if (put_decoded(printer, field)) return;
    put_literal(out, field->bytes);
    if (serde_id_is_set(&field->decoded.id))
        out_format(out, " (schema id %s)", serde_id_text(&field->decoded.id, id));
}

/* words-0@12  2026-11-30T10:00:00.000Z  "key" = "value"  trace="1" */
static void put_full(struct consume_printer *printer, const rd_kafka_message_t *message)
{
    struct out *out = &printer->client->cli->out;
    struct view name, value;

    out_format(out, "%s-%d@%" PRId64 "  ", printer->topic, message->partition, message->offset);
    put_time(out, time_of(printer, message));
    out_text(out, "  ");
    put_quoted_field(printer, &printer->key);
    out_text(out, " = ");
    put_quoted_field(printer, &printer->value);
    for (size_t i = 0; header_at(printer, i, &name, &value); i++) {
        out_text(out, "  ");
        out_escaped(out, name);
        out_char(out, '=');
        put_literal(out, value);
    }
    out_char(out, '\n');
}

static void json_field(struct json_writer *writer,
                       const char *name,
                       const char *decoded_name,
                       const char *hash_name,
                       const struct consume_field *field)
{
    char hash[DECODED_HASH_BYTES];
    json_writer_bytes(writer, name, field->bytes);
    serde_write_members(writer, name, &field->decoded);
    if (field->json.null) return;
    JSON_PUT(writer, JSON_RAW(decoded_name, field->json),
             JSON_TEXT(hash_name, decoded_hash_of_json(writer->out->mem, field->json, hash)));
}

static void put_json(struct consume_printer *printer, const rd_kafka_message_t *message)
{
    struct json_writer writer = {.out = &printer->client->cli->out};
    struct view name, value;
    JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_TEXT("topic", printer->topic),
             JSON_INT("partition", message->partition), JSON_INT("offset", message->offset),
             JSON_INT("timestamp", time_of(printer, message)));
    json_field(&writer, "key", "keyDecoded", "keyDecodedHash", &printer->key);
    json_field(&writer, "value", "valueDecoded", "valueDecodedHash", &printer->value);
    if (printer->header_count > 0) JSON_PUT(&writer, JSON_ARRAY("headers"));
    for (size_t i = 0; header_at(printer, i, &name, &value); i++) {
        JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_STRING("name", name),
                 JSON_IF(!out_is_utf8(name), JSON_BASE64("nameBase64", name)));
        json_writer_bytes(&writer, "value", value);
        JSON_PUT(&writer, JSON_END);
    }
    json_writer_end_line(&writer);
}

/* ---- by a template --------------------------------------------------------------------------- */

bool consume_template_check(struct cli *cli, const char *pattern)
{
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at != '%') continue;
        at++;
        if (*at != '\0' && strchr("tpoTkvsKVSh%", *at) != NULL) continue;
        cli_fail(cli, CLI_USAGE,
                 "--print supports %%t %%p %%o %%T %%k %%v %%K %%V %%h %%%%, not %%%c",
                 *at == '\0' ? ' ' : *at);
        return false;
    }
    return true;
}

static void put_headers(struct consume_printer *printer)
{
    struct out *out = &printer->client->cli->out;
    struct view name, value;
    for (size_t i = 0; header_at(printer, i, &name, &value); i++) {
        if (i > 0) out_char(out, ',');
        out_view(out, name);
        out_char(out, '=');
        if (!value.null) out_view(out, value);
    }
}

static void put_part(struct consume_printer *printer, const rd_kafka_message_t *message, char part)
{
    struct out *out = &printer->client->cli->out;
    switch (part) {
    case 't': out_text(out, printer->topic); break;
    case 'p': out_format(out, "%d", message->partition); break;
    case 'o': out_format(out, "%" PRId64, message->offset); break;
    case 'T': out_format(out, "%" PRId64, time_of(printer, message)); break;
    case 'k': put_field(printer, &printer->key); break;
    case 's': /* As in kcat. */
    case 'v': put_field(printer, &printer->value); break;
    case 'K': out_format(out, "%zd", message->key == NULL ? -1 : (ssize_t)message->key_len); break;
    case 'S':
    case 'V': out_format(out, "%zd", message->payload == NULL ? -1 : (ssize_t)message->len); break;
    case 'h': put_headers(printer); break;
    default: out_char(out, part); break;
    }
}

static void put_template(struct consume_printer *printer, const rd_kafka_message_t *message)
{
    struct out *out = &printer->client->cli->out;
    for (const char *at = printer->pattern; *at != '\0'; at++) {
        if (*at == '%') {
            put_part(printer, message, *++at);
        } else if (*at == '\\' && at[1] != '\0') {
            static const char letters[] = "nrt0", bytes[] = "\n\r\t\0";
            const char *letter = strchr(letters, *++at);
            out_char(out, letter != NULL ? bytes[letter - letters] : *at);
        } else {
            out_char(out, *at);
        }
    }
}

bool consume_print(struct consume_printer *printer, const rd_kafka_message_t *message)
{
    struct out *out = &printer->client->cli->out;
    printer->topic = printer->client->rd.topic_name(message->rkt);
    printer->key.bytes = key_of(message);
    printer->value.bytes = value_of(message);
    if (printer->print != NULL) return printer->print(printer->context, printer, message);
    bool with_headers =
        printer->schemas.serde != NULL || printer->automatic || printer->format == CONSUME_FULL ||
        printer->format == CONSUME_JSON ||
        (printer->format == CONSUME_TEMPLATE && strstr(printer->pattern, "%h") != NULL);
    if (with_headers && !consume_headers_load(printer, message)) return false;
    if (!consume_decode(printer, message)) return false;
    switch (printer->format) {
    case CONSUME_VALUE:
        put_field(printer, &printer->value);
        out_char(out, '\n');
        break;
    case CONSUME_HEX:
        if (message->payload != NULL) out_hex(out, value_of(message));
        out_char(out, '\n');
        break;
    case CONSUME_FULL: put_full(printer, message); break;
    case CONSUME_JSON: put_json(printer, message); break;
    case CONSUME_TEMPLATE: put_template(printer, message); break;
    }
    return true;
}
