/* consume_decode.c - decodes keys and values for `dohle consume`, and reports what it could not. */
#include "cli/records/consume.h"
#include "serde/internal_topics.h"

/* Big-endian numbers look like schema ids, and each new one costs a request. */
#define MISSED_IDS_MAX 100

/* The ids of a user who names another registry are not those of the cluster's. */
static const struct schema_registry_found *built_in(struct consume_printer *printer)
{
    struct talk *talk = &printer->client->talk;
    struct schema_registry_found *found = &printer->schemas.built_in;
    if (found->state == REGISTRY_NOT_SOUGHT && !schema_registry_is_named(talk))
        *found = schema_registry_find(talk, REGISTRY_ASK_ONE);
    return found;
}

static void warn_once(struct consume_printer *printer, const char *problem)
{
    if (!printer->automatic_warned)
        cli_warn(printer->client->cli, "records are printed without decoding: %s", problem);
    printer->automatic_warned = true;
}

/* With the cluster's registry, which no option has asked for. `problem` may be empty. */
static void decode_automatically(struct consume_printer *printer,
                                 const struct serde_choice *choice,
                                 const struct serde_record *record,
                                 struct consume_field *field,
                                 struct serde_error *problem)
{
    const struct schema_registry_found *found = built_in(printer);
    struct schemas_field *own = record->is_key ? &printer->schemas.key : &printer->schemas.value;
    struct serde_decoded decoded;
    problem->unavailable = found->state == REGISTRY_UNUSABLE;
    problem->text[0] = '\0';
    if (problem->unavailable)
        (void)snprintf(problem->text, sizeof(problem->text), "%s", found->problem);
    if (found->serde == NULL || field->missed_count == MISSED_IDS_MAX) return;
    serde_decode(found->serde, choice, record, &own->buffer, &decoded);
    if (decoded.format != NULL) {
        field->decoded = decoded;
        field->missed_count = 0;
        return;
    }
    *problem = decoded.problem;
    bool same = decoded.id.number == field->missed_id.number &&
                uuid_equal(decoded.id.guid, field->missed_id.guid);
    field->missed_count += decoded.problem.missing && !same;
    field->missed_id = decoded.id;
}

#define WHERE_BYTES 320

static const char *where_of(const struct consume_record *record, const char *part, char *out)
{
    (void)snprintf(out, WHERE_BYTES, "%s%s-%d@%lld", part, (const char *)record->topic.data,
                   record->partition, (long long)record->data->offset);
    return out;
}

/* False: the command must end, because a group must not commit past a record that a later run could
 * decode. */
static bool report(struct consume_printer *printer,
                   const char *where,
                   const struct serde_error *problem)
{
    struct cli *cli = printer->client->cli;
    bool fatal = problem->unavailable && cli_has(cli, "group");
    if (fatal || (problem->unavailable && !printer->schemas_unavailable))
        cli_fail(cli, CLI_FAILED, "could not decode %s: %s", where, problem->text);
    else if (printer->undecoded_count == 0)
        cli_warn(cli, "could not decode %s: %s", where, problem->text);
    printer->schemas_unavailable = printer->schemas_unavailable || problem->unavailable;
    printer->undecoded_count++;
    return !fatal;
}

static bool decode_field(struct consume_printer *printer,
                         const struct consume_record *source,
                         struct consume_field *field)
{
    struct schemas *schemas = &printer->schemas;
    struct cli *cli = printer->client->cli;
    bool is_key = field == &printer->key;
    struct schemas_field *own = is_key ? &schemas->key : &schemas->value;
    const struct serde_error *problem = &field->decoded.problem;
    struct serde_record record = {source->topic, is_key, field->bytes,
                                  record_filter_schema_header(source->data, is_key)};
    /* Scripts read these formats, so they print bytes unless an option asks for decoding. */
    bool plain = printer->format == CONSUME_VALUE || printer->format == CONSUME_TEMPLATE;
    if (own->choice.schema == NULL && serde_is_internal_topic(source->topic) &&
        (!plain || schemas->serde != NULL || cli_has(cli, "decode")))
        serde_decode_internal(source->topic, printer->key.bytes, is_key ? NULL : &field->bytes,
                              &own->buffer, &field->decoded);
    else
        serde_decode(schemas->serde, &own->choice, &record, &own->buffer, &field->decoded);
    if (printer->automatic && serde_id_is_set(&field->decoded.id)) {
        struct serde_error failure; /* It leaves the field and the exit code as they are. */
        decode_automatically(printer, &(struct serde_choice){0}, &record, field, &failure);
        if (failure.unavailable) warn_once(printer, failure.text);
    }
    field->json = field->decoded.format != NULL ? out_so_far(&own->buffer) : VIEW_NULL;
    if (problem->text[0] == '\0') return true;
    char where[WHERE_BYTES];
    where_of(source, is_key ? "the key of " : "the value of ", where);
    if (field->decoded.format == NULL) return report(printer, where, problem);
    schemas_warn(schemas, cli, where, problem->text);
    return true;
}

/* Binary keys often look as if they had a schema id, and should not make every --grep fail. */
static bool may_be_binary(const struct consume_printer *printer, const struct serde_record *record)
{
    return record->is_key && record->header.size == 0 &&
           printer->schemas.key.choice.schema == NULL && !cli_has(printer->client->cli, "key");
}

/* It decodes whenever it can, so that the output's format does not change which records match. */
enum record_filter_decoding consume_decode_for_filter(void *context,
                                                      const struct record_filter_field *field,
                                                      struct view *json)
{
    struct consume_printer *printer = context;
    struct schemas *schemas = &printer->schemas;
    const struct serde_record *record = &field->record;
    struct schemas_field *own = record->is_key ? &schemas->key : &schemas->value;
    struct consume_field *searched =
        record->is_key ? &printer->searched_key : &printer->searched_value;
    struct serde_decoded *decoded = &searched->decoded;
    struct serde_choice choice = own->choice;
    choice.path = field->path;
    if (choice.schema == NULL && serde_is_internal_topic(record->topic))
        serde_decode_internal(record->topic, field->key, record->is_key ? NULL : &record->bytes,
                              &own->buffer, decoded);
    else if (choice.schema == NULL && choice.prefix == SERDE_PREFIX_NO && record->header.size == 0)
        return FILTER_PLAIN;
    else
        serde_decode(schemas->serde, &choice, record, &own->buffer, decoded);
    if (schemas->serde == NULL && serde_id_is_set(&decoded->id))
        decode_automatically(printer, &choice, record, searched, &decoded->problem);
    *json = out_so_far(&own->buffer);
    if (decoded->format != NULL) return FILTER_DECODED;
    if ((decoded->problem.text[0] == '\0' && !serde_id_is_set(&decoded->id)) ||
        (!decoded->problem.unavailable && may_be_binary(printer, record)))
        return FILTER_PLAIN;
    char id[SERDE_ID_BYTES];
    printer->search_problem = decoded->problem;
    if (decoded->problem.text[0] == '\0')
        (void)snprintf(printer->search_problem.text, SERDE_TEXT_BYTES,
                       "its %s seems to have schema id %s", record->is_key ? "key" : "value",
                       serde_id_text(&decoded->id, id));
    return FILTER_UNDECODABLE;
}

bool consume_decode_undecided(struct consume_printer *printer, const struct consume_record *record)
{
    static const struct serde_error too_large = {.text =
                                                     "its JSON is too large or too deeply nested"};
    char where[WHERE_BYTES];
    bool goes_on =
        report(printer, where_of(record, "", where),
               printer->search_problem.text[0] != '\0' ? &printer->search_problem : &too_large);
    printer->search_problem.text[0] = '\0';
    return goes_on;
}

static bool prints(const struct consume_printer *printer, const char *placeholder)
{
    if (printer->format == CONSUME_TEMPLATE) return strstr(printer->pattern, placeholder) != NULL;
    if (printer->format == CONSUME_VALUE) return strcmp(placeholder, "%v") == 0;
    return printer->format != CONSUME_HEX;
}

bool consume_decode(struct consume_printer *printer, const struct consume_record *record)
{
    if (prints(printer, "%k") && !decode_field(printer, record, &printer->key)) return false;
    if (!prints(printer, "%v") && !prints(printer, "%s")) return true;
    if (!decode_field(printer, record, &printer->value)) return false;
    if (printer->schemas.serde == NULL && printer->format == CONSUME_VALUE &&
        printer->value.json.null && !serde_id_is_set(&printer->schema_id))
        printer->schema_id = printer->value.decoded.id;
    return true;
}

/* A hint is not worth a connection to the registry. */
static bool has_built_in(struct consume_printer *printer)
{
    struct talk *talk = &printer->client->talk;
    enum registry_state state = printer->schemas.built_in.state;
    if (state == REGISTRY_NOT_SOUGHT && !schema_registry_is_named(talk))
        state = registry_locate(talk, REGISTRY_ASK_ONE).state;
    return state == REGISTRY_FOUND;
}

bool consume_decode_report(struct consume_printer *printer)
{
    struct cli *cli = printer->client->cli;
    char id[SERDE_ID_BYTES];
    schemas_report(&printer->schemas, cli);
    if (serde_id_is_set(&printer->schema_id))
        cli_hint(cli, "a value seems to have schema id %s; %s decodes it",
                 serde_id_text(&printer->schema_id, id),
                 has_built_in(printer) ? "--decode" : "--schema-registry URL");
    if (printer->undecoded_count > 1)
        cli_warn(cli, "%llu keys and values were not decoded",
                 (unsigned long long)printer->undecoded_count);
    return !printer->schemas_unavailable;
}
