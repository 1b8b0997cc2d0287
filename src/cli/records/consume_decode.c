/* consume_decode.c - decodes keys and values for `dohle consume`, and reports what it could not. */
#include "cli/records/consume.h"
#include "serde/internal_topics.h"

static bool decode_field(struct consume_printer *printer,
                         const rd_kafka_message_t *message,
                         struct consume_field *field)
{
    struct schemas *schemas = &printer->schemas;
    struct cli *cli = printer->client->cli;
    bool is_key = field == &printer->key;
    struct schemas_field *own = is_key ? &schemas->key : &schemas->value;
    struct view topic = view_of_string(printer->topic);
    const struct serde_error *problem = &field->decoded.problem;
    struct serde_record record = {topic, is_key, field->bytes, VIEW_EMPTY};
    for (size_t i = 0; i < printer->header_count; i++)
        if (serde_is_schema_header(&record, printer->headers[i].key))
            record.header = printer->headers[i].value;
    /* Scripts read these formats, so they print bytes unless an option asks for decoding. */
    bool plain = printer->format == CONSUME_VALUE || printer->format == CONSUME_TEMPLATE;
    if (own->choice.schema == NULL && serde_is_internal_topic(topic) &&
        (!plain || schemas->serde != NULL || cli_has(cli, "decode")))
        serde_decode_internal(topic, printer->key.bytes, is_key ? NULL : &field->bytes,
                              &own->buffer, &field->decoded);
    else
        serde_decode(schemas->serde, &own->choice, &record, &own->buffer, &field->decoded);
    field->json = field->decoded.format != NULL ? out_so_far(&own->buffer) : VIEW_NULL;
    if (problem->text[0] == '\0') return true;

    char where[320];
    (void)snprintf(where, sizeof(where), "the %s of %s-%d@%lld", is_key ? "key" : "value",
                   printer->topic, message->partition, (long long)message->offset);
    if (field->decoded.format != NULL) {
        schemas_warn(schemas, cli, where, problem->text);
        return true;
    }
    /* A group must not commit past a record that a later run could decode. */
    bool fatal = problem->unavailable && cli_has(cli, "group");
    if (fatal || (problem->unavailable && !printer->schemas_unavailable))
        cli_fail(cli, CLI_FAILED, "could not decode %s: %s", where, problem->text);
    else if (printer->undecoded_count == 0)
        cli_warn(cli, "could not decode %s: %s", where, problem->text);
    printer->schemas_unavailable = printer->schemas_unavailable || problem->unavailable;
    printer->undecoded_count++;
    return !fatal;
}

static bool prints(const struct consume_printer *printer, const char *placeholder)
{
    if (printer->format == CONSUME_TEMPLATE) return strstr(printer->pattern, placeholder) != NULL;
    if (printer->format == CONSUME_VALUE) return strcmp(placeholder, "%v") == 0;
    return printer->format != CONSUME_HEX;
}

bool consume_decode(struct consume_printer *printer, const rd_kafka_message_t *message)
{
    if (prints(printer, "%k") && !decode_field(printer, message, &printer->key)) return false;
    if (!prints(printer, "%v")) return true;
    if (!decode_field(printer, message, &printer->value)) return false;
    if (printer->schemas.serde == NULL && printer->format == CONSUME_VALUE &&
        !serde_id_is_set(&printer->schema_id))
        printer->schema_id = printer->value.decoded.id;
    return true;
}

bool consume_decode_report(struct consume_printer *printer)
{
    struct cli *cli = printer->client->cli;
    char id[SERDE_ID_BYTES];
    schemas_report(&printer->schemas, cli);
    if (serde_id_is_set(&printer->schema_id))
        cli_hint(cli, "a value seems to have schema id %s; --schema-registry URL decodes it",
                 serde_id_text(&printer->schema_id, id));
    if (printer->undecoded_count > 1)
        cli_warn(cli, "%llu keys and values were not decoded",
                 (unsigned long long)printer->undecoded_count);
    return !printer->schemas_unavailable;
}
