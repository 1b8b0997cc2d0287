/* schema_register.c - `dohle schema register` and `dohle schema check`, which send a schema file.
 */
#include <strings.h>

#include "cli/schema/schema.h"
#include "serde/schema.h"

#define FILE_BYTES (4u << 20)

struct candidate {
    struct out body;   /* Of the request, with NUL at its end. */
    int32_t version;   /* To check against; 0: those that the compatibility level names. */
    bool misread_avro; /* The file is sent as a JSON Schema, but looks like Avro. */
};

/* ---- the request ----------------------------------------------------------------------------- */

static const struct serde_format *choose_format(struct cli *cli)
{
    static const struct serde_format *const formats[] = {&serde_avro, &serde_protobuf,
                                                         &serde_json_schema};
    const char *name = cli_value(cli, "format"), *extension = strrchr(cli->words[1], '.');
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (name != NULL ? strcmp(name, formats[i]->name) == 0
                         : extension != NULL && strcasecmp(extension, formats[i]->extension) == 0)
            return formats[i];
    cli_fail(cli, CLI_USAGE, "give --format, or a file that ends in .avsc, .proto or .json");
    return NULL;
}

/* A subject in a context has colons of its own. */
static bool put_reference(struct cli *cli, struct json_writer *w, const char *text)
{
    const char *equals = strchr(text, '='), *colon = strrchr(text, ':');
    int32_t version = 0;
    if (equals == NULL || equals == text || colon == NULL || colon <= equals + 1) {
        cli_fail(cli, CLI_USAGE, "--reference takes NAME=SUBJECT:VERSION, not \"%s\"", text);
        return false;
    }
    if (!schema_parse_version(cli, colon + 1, &version)) return false;
    JSON_ELEMENT(w, JSON_STRING("name", view_of(text, (uint32_t)(equals - text))),
                 JSON_STRING("subject", view_of(equals + 1, (uint32_t)(colon - equals - 1))),
                 JSON_INT("version", version));
    return true;
}

/* No JSON Schema is an array or has one of these types. */
static bool looks_like_avro(struct cli *cli, struct view text)
{
    struct arena arena;
    struct serde_error error;
    arena_init(&arena, cli->mem, 0);
    const struct json_node *root = json_text_parse(text, JSON_TREE_RELAXED, &arena, &error);
    const struct json_node *type = json_tree_get(root, "type");
    bool avro = json_tree_is(root, JSON_TREE_ARRAY) || json_tree_spells(type, "record") ||
                json_tree_spells(type, "enum") || json_tree_spells(type, "fixed");
    arena_free(&arena);
    return avro;
}

static enum cli_exit put_file(struct cli *cli, struct json_writer *w, bool *like_avro)
{
    struct view text = cli_read_text(cli, cli->words[1], FILE_BYTES, &cli->lists);
    if (text.null) return CLI_FAILED;
    enum cli_exit code = CLI_OK;
    uint32_t blanks = 0;
    while (blanks < text.size && text.data[blanks] <= ' ')
        blanks++;
    /* A registry takes an empty schema for the latest one. */
    if (blanks == text.size || !out_is_utf8(text))
        code = (enum cli_exit)cli_fail(cli, CLI_FAILED, "\"%s\" is %s", cli->words[1],
                                       blanks == text.size ? "empty" : "not UTF-8");
    if (code == CLI_OK) JSON_PUT(w, JSON_STRING("schema", text));
    *like_avro = code == CLI_OK && looks_like_avro(cli, text);
    return code;
}

static enum cli_exit build_body(struct cli *cli, struct candidate *candidate)
{
    struct out *body = &candidate->body;
    const struct serde_format *format = choose_format(cli);
    struct json_writer w = {.out = body};
    const char *reference;
    if (format == NULL) return CLI_USAGE;
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("schemaType", format->registry_name),
             JSON_ARRAY("references"));
    for (int at = 0; (reference = cli_next(cli, "reference", &at)) != NULL;)
        if (!put_reference(cli, &w, reference)) return CLI_USAGE;
    JSON_PUT(&w, JSON_END);
    bool like_avro = false;
    enum cli_exit code = put_file(cli, &w, &like_avro);
    candidate->misread_avro = like_avro && format == &serde_json_schema;
    json_writer_end(&w);
    out_char(body, '\0');
    return body->failed ? (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory") : code;
}

static int run_with_file(struct cli *cli,
                         int (*run)(struct schema_session *session, void *context),
                         int32_t version)
{
    struct candidate candidate = {.version = version};
    out_init(&candidate.body, cli->mem);
    int code = build_body(cli, &candidate);
    if (code == CLI_OK) code = schema_run(cli, run, &candidate);
    if (code == CLI_FAILED && candidate.misread_avro)
        cli_hint(cli,
                 "the file is taken for a JSON Schema but looks like Avro; give --format avro");
    out_free(&candidate.body);
    return code;
}

static struct serde_response post(struct schema_session *session,
                                  const char *path,
                                  const struct candidate *candidate)
{
    return schema_call(session, (struct serde_request){"POST", path, out_so_far(&candidate->body)});
}

static struct serde_response ask_verdict(struct schema_session *session,
                                         const struct candidate *candidate,
                                         int32_t version)
{
    char which[16] = "";
    if (version != 0)
        (void)snprintf(which, sizeof(which), version > 0 ? "/%d" : "/latest", version);
    return post(session,
                schema_path(session, "/compatibility/subjects/", "/versions%s?verbose=true%s",
                            which, cli_has(session->cli, "normalize") ? "&normalize=true" : ""),
                candidate);
}

/* ---- register -------------------------------------------------------------------------------- */

/* A check returns the reasons one by one, which the refusal has in a single sentence. */
static int fail_incompatible(struct schema_session *session,
                             const struct candidate *candidate,
                             struct serde_response refusal)
{
    struct cli *cli = session->cli;
    struct serde_response verdict = ask_verdict(session, candidate, 0);
    const struct json_node *messages = json_tree_get(verdict.json, "messages");
    if (json_tree_first(messages, JSON_TREE_ARRAY) == NULL) return schema_fail(session, refusal);
    cli_fail(cli, CLI_FAILED, "the schema is not compatible with the subject \"%s\"",
             session->subject);
    struct out text;
    out_init(&text, cli->mem);
    schema_put_reasons(&text, messages);
    if (!text.failed && text.size_bytes > 0)
        (void)fwrite(text.text, 1, text.size_bytes, cli->errors);
    out_free(&text);
    return CLI_FAILED;
}

static int register_schema(struct schema_session *session, void *candidate)
{
    struct cli *cli = session->cli;
    const char *query = cli_has(cli, "normalize") ? "?normalize=true" : "";
    /* The response to a registration does not tell whether the version is new. */
    struct serde_response before;
    bool known = schema_ask_live_versions(session, &before);
    if (before.status == 0) return schema_fail(session, before);
    struct serde_response response =
        post(session, schema_path(session, "/subjects/", "/versions%s", query), candidate);
    int32_t id = schema_number(json_tree_get(response.json, "id"));
    if (response.status == 409) return fail_incompatible(session, candidate, response);
    if (response.problem != NULL || id == 0) return schema_fail(session, response);
    /* Older registries return only the id. */
    if (json_tree_get(response.json, "version") == NULL)
        response = post(session, schema_path(session, "/subjects/", "%s", query), candidate);
    int32_t version = schema_number(json_tree_get(response.json, "version"));
    bool existed = version > 0 && schema_is_listed(before.json, version);
    int32_t latest = version;
    JSON_TREE_ELEMENTS (listed, before.json)
        latest = MAX(latest, schema_number(listed));
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_TEXT("subject", session->subject),
                  JSON_INT_OR_NULL("version", version > 0 ? version : -1), JSON_INT("id", id),
                  JSON_IF(known && version > 0, JSON_BOOL("created", !existed)));
        return CLI_OK;
    }
    out_text(&cli->out, existed ? "nothing registered: the schema is already " : "registered ");
    out_literal(&cli->out, view_of_string(session->subject));
    if (version > 0) out_format(&cli->out, " version %d", version);
    out_format(&cli->out, " with id %d", id);
    if (existed && latest > version) out_format(&cli->out, "; version %d stays the latest", latest);
    out_char(&cli->out, '\n');
    return CLI_OK;
}

static int run_register(struct cli *cli)
{
    return run_with_file(cli, register_schema, 0);
}

/* ---- check ----------------------------------------------------------------------------------- */

static int print_verdict(struct schema_session *session,
                         bool compatible,
                         const struct json_node *messages)
{
    struct out *out = &session->cli->out;
    struct json_writer w = {.out = out};
    if (cli_has(session->cli, "json")) {
        JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("subject", session->subject),
                 JSON_BOOL("compatible", compatible), JSON_ARRAY("messages"));
        JSON_TREE_ELEMENTS (message, messages)
            if (message->kind == JSON_TREE_STRING)
                JSON_PUT(&w, JSON_STRING(NULL, json_tree_view(message)));
        json_writer_end_line(&w);
    } else {
        out_text(out, compatible ? "compatible\n" : "not compatible\n");
        schema_put_reasons(out, messages);
    }
    return compatible ? CLI_OK : CLI_FAILED;
}

static int check(struct schema_session *session, void *context)
{
    const struct candidate *candidate = context;
    struct serde_response versions;
    bool known = schema_ask_live_versions(session, &versions);
    bool is_new = versions.error_code == SCHEMA_E_NO_SUBJECT;
    if (!known || (is_new && candidate->version > 0)) return schema_fail(session, versions);
    /* A misspelled subject would pass unnoticed. */
    if (is_new)
        cli_warn(
            session->cli,
            "the subject \"%s\" has no version to compare with; `dohle schema list` lists the subjects",
            session->subject);
    struct serde_response response = ask_verdict(session, candidate, candidate->version);
    if (is_new && response.status == 404) return print_verdict(session, true, NULL);
    const struct json_node *verdict = json_tree_get(response.json, "is_compatible");
    if (response.problem == NULL && json_tree_is(verdict, JSON_TREE_BOOLEAN))
        return print_verdict(session, json_tree_is_true(verdict),
                             json_tree_get(response.json, "messages"));
    schema_fail(session, response);
    if (candidate->version == 0 && (response.status == 404 || response.status == 405))
        cli_hint(session->cli, "this registry may need --version, such as --version latest");
    return CLI_FAILED;
}

static int run_check(struct cli *cli)
{
    int32_t version = 0;
    if (!schema_parse_version(cli, cli_value(cli, "version"), &version)) return CLI_USAGE;
    return run_with_file(cli, check, version);
}

/* clang-format off */
#define FILE_OPTIONS \
    CLI_CHOICE("format", 0, "FORMAT", "avro|protobuf|json", \
               "Default: by the file's ending, .avsc, .proto or .json (JSON Schema)."), \
    CLI_OPTION("reference", 'r', "NAME=SUBJECT:VERSION", \
               "A type, import or $ref that another subject defines; may be repeated."), \
    CLI_FLAG("normalize", 0, "Let the registry normalize the schema first.")
/* clang-format on */

static const struct cli_option register_options[] = {FILE_OPTIONS, SCHEMA_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_schema_register;
const struct cli_command command_schema_register = {
    .name = "schema register",
    .summary = "add a schema file to a subject as its next version",
    .arguments = "SUBJECT FILE [--format FORMAT] [--reference NAME=SUBJECT:VERSION]...",
    .about =
        "FILE may be - for standard input. A schema that the subject has already keeps its version and id. Serializers use the subjects TOPIC-key and TOPIC-value.",
    .options = register_options,
    .words_min = 2,
    .words_max = 2,
    .run = run_register,
    .examples = "dohle schema register orders-value order.avsc",
};

static const struct cli_option check_options[] = {
    CLI_OPTION("version", 0, "VERSION", "Compare only with this version, a number or latest."),
    FILE_OPTIONS,
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_schema_check;
const struct cli_command command_schema_check = {
    .name = "schema check",
    .summary = "test whether a schema file is compatible with a subject",
    .arguments = "SUBJECT FILE [--version VERSION] [--json]",
    .about =
        "Applies the subject's compatibility level and registers nothing. If the schema is not compatible, it prints the reasons and exits with 1.",
    .options = check_options,
    .words_min = 2,
    .words_max = 2,
    .run = run_check,
    .examples = "dohle schema check orders-value order.avsc",
};
