/* consume_print.c - a record as a line: its value, all of it, JSON, hex, or by a template. */
#include <inttypes.h>
#include <time.h>

#include "cli/records/consume.h"
#include "cli/records/decoded_hash.h"
#include "text/out_integer.h"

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
static void put_full(struct consume_printer *printer, const struct consume_record *record)
{
    struct out *out = &printer->client->cli->out;
    struct record_header header;

    out_format(out, "%s-%d@%" PRId64 "  ", (const char *)record->topic.data, record->partition,
               record->data->offset);
    put_time(out, record->data->timestamp_ms);
    out_text(out, "  ");
    put_quoted_field(printer, &printer->key);
    out_text(out, " = ");
    put_quoted_field(printer, &printer->value);
    for (uint32_t at = 0; record_header_next(record->data, &at, &header);) {
        out_text(out, "  ");
        out_escaped(out, header.key);
        out_char(out, '=');
        put_literal(out, header.value);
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

static void put_json(struct consume_printer *printer, const struct consume_record *record)
{
    struct json_writer writer = {.out = &printer->client->cli->out};
    struct record_header header;
    JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_STRING("topic", record->topic),
             JSON_INT("partition", record->partition), JSON_INT("offset", record->data->offset),
             JSON_INT("timestamp", record->data->timestamp_ms));
    json_field(&writer, "key", "keyDecoded", "keyDecodedHash", &printer->key);
    json_field(&writer, "value", "valueDecoded", "valueDecodedHash", &printer->value);
    if (record->data->header_count > 0) JSON_PUT(&writer, JSON_ARRAY("headers"));
    for (uint32_t at = 0; record_header_next(record->data, &at, &header);) {
        JSON_PUT(&writer, JSON_OBJECT(NULL), JSON_STRING("name", header.key),
                 JSON_IF(!out_is_utf8(header.key), JSON_BASE64("nameBase64", header.key)));
        json_writer_bytes(&writer, "value", header.value);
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

static void put_headers(struct out *out, const struct record *record)
{
    struct record_header header;
    for (uint32_t at = 0, i = 0; record_header_next(record, &at, &header); i++) {
        if (i > 0) out_char(out, ',');
        out_view(out, header.key);
        out_char(out, '=');
        if (!header.value.null) out_view(out, header.value);
    }
}

static void put_size(struct out *out, struct view bytes)
{
    out_signed(out, bytes.null ? -1 : (int64_t)bytes.size);
}

static void put_part(struct consume_printer *printer,
                     const struct consume_record *record,
                     char part)
{
    struct out *out = &printer->client->cli->out;
    switch (part) {
    case 't': out_view(out, record->topic); break;
    case 'p': out_signed(out, record->partition); break;
    case 'o': out_signed(out, record->data->offset); break;
    case 'T': out_signed(out, record->data->timestamp_ms); break;
    case 'k': put_field(printer, &printer->key); break;
    case 's': /* As in kcat. */
    case 'v': put_field(printer, &printer->value); break;
    case 'K': put_size(out, record->data->key); break;
    case 'S':
    case 'V': put_size(out, record->data->value); break;
    case 'h': put_headers(out, record->data); break;
    default: out_char(out, part); break;
    }
}

static void put_template(struct consume_printer *printer, const struct consume_record *record)
{
    struct out *out = &printer->client->cli->out;
    for (const char *at = printer->pattern; *at != '\0'; at++) {
        if (*at == '%') {
            put_part(printer, record, *++at);
        } else if (*at == '\\' && at[1] != '\0') {
            static const char letters[] = "nrt0", bytes[] = "\n\r\t\0";
            const char *letter = strchr(letters, *++at);
            out_char(out, letter != NULL ? bytes[letter - letters] : *at);
        } else {
            out_char(out, *at);
        }
    }
}

bool consume_print(struct consume_printer *printer, const struct consume_record *record)
{
    struct out *out = &printer->client->cli->out;
    printer->key.bytes = record->data->key;
    printer->value.bytes = record->data->value;
    if (printer->print != NULL) return printer->print(printer->context, record);
    if (!consume_decode(printer, record)) return false;
    switch (printer->format) {
    case CONSUME_VALUE:
        put_field(printer, &printer->value);
        out_char(out, '\n');
        break;
    case CONSUME_HEX:
        if (!record->data->value.null) out_hex(out, record->data->value);
        out_char(out, '\n');
        break;
    case CONSUME_FULL: put_full(printer, record); break;
    case CONSUME_JSON: put_json(printer, record); break;
    case CONSUME_TEMPLATE: put_template(printer, record); break;
    }
    return true;
}

bool consume_print_ends_lines(const struct consume_printer *printer)
{
    if (printer->format != CONSUME_TEMPLATE) return true;
    size_t size = strlen(printer->pattern);
    return size >= 2 && strcmp(printer->pattern + size - 2, "\\n") == 0;
}

bool consume_print_needs_headers(const struct consume_printer *printer)
{
    if (printer->print != NULL) return printer->prints_headers;
    return printer->schemas.serde != NULL || printer->automatic ||
           printer->format == CONSUME_FULL || printer->format == CONSUME_JSON ||
           (printer->format == CONSUME_TEMPLATE && strstr(printer->pattern, "%h") != NULL);
}
