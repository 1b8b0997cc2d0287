/* schema_show.c - `dohle schema list` and `dohle schema show`. */
#include "cli/schema/schema.h"
#include "text/table.h"

/* ---- list ------------------------------------------------------------------------------------ */

static int list_subjects(struct schema_session *session)
{
    struct cli *cli = session->cli;
    const char *path = cli_has(cli, "deleted") ? "/subjects?deleted=true" : "/subjects";
    struct serde_response response = schema_call(session, (struct serde_request){.path = path});
    if (response.problem != NULL || !json_tree_is(response.json, JSON_TREE_ARRAY))
        return schema_fail(session, response);
    JSON_TREE_ELEMENTS (subject, response.json) {
        if (subject->kind != JSON_TREE_STRING) return schema_fail(session, response);
        struct view name = view_of(subject->text, subject->size);
        if (cli_has(cli, "json")) {
            JSON_LINE(&cli->out, JSON_STRING("subject", name));
            continue;
        }
        out_escaped(&cli->out, name);
        out_char(&cli->out, '\n');
    }
    if (response.json->size == 0 && !cli_has(cli, "json"))
        (void)fputs("no subjects\n", cli->errors);
    return CLI_OK;
}

static int list_versions(struct schema_session *session)
{
    static const struct table_column columns[] = {TABLE_RIGHT("version", 7), TABLE_RIGHT("id", 16),
                                                  TABLE_LEFT("format", 18), TABLE_LEFT("", 28)};
    struct cli *cli = session->cli;
    struct schema_versions versions;
    struct serde_response live = {0};
    bool with_deleted = cli_has(cli, "deleted");
    if (!schema_get_versions(session, with_deleted, &versions)) return CLI_FAILED;
    if (with_deleted && !schema_ask_live_versions(session, &live))
        return schema_fail(session, live);
    if (!cli_has(cli, "json")) TABLE_HEADINGS(&cli->out, columns);
    for (int32_t i = 0; i < versions.count; i++) {
        int32_t version = versions.items[i];
        const struct json_node *entry = schema_get_version(session, version, with_deleted);
        bool deleted = with_deleted && !schema_is_listed(live.json, version);
        if (entry == NULL) return CLI_FAILED;
        int32_t id = schema_number(json_tree_get(entry, "id"));
        if (cli_has(cli, "json"))
            JSON_LINE(&cli->out, JSON_TEXT("subject", session->subject),
                      JSON_INT("version", version), JSON_INT("id", id),
                      JSON_TEXT("format", schema_format(entry)),
                      JSON_IF(with_deleted, JSON_BOOL("deleted", deleted)));
        else
            TABLE_ROW(&cli->out, columns, TABLE_CELL("%d", version), TABLE_CELL("%d", id),
                      view_of_string(schema_format(entry)),
                      view_of_string(deleted ? "deleted" : ""));
    }
    return CLI_OK;
}

static int list(struct schema_session *session, void *context)
{
    return session->subject == NULL ? list_subjects(session) : list_versions(session);
}

static int run_list(struct cli *cli)
{
    return schema_run(cli, list, NULL);
}

/* ---- show ------------------------------------------------------------------------------------ */

struct selection {
    int32_t version;
    long long id; /* 0: by version. */
};

static void print_json(struct schema_session *session,
                       const struct json_node *entry,
                       struct selection found)
{
    static const char *const copied[] = {"guid", "references", "metadata", "ruleSet", "schema"};
    struct json_writer w = {.out = &session->cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL),
             JSON_IF(found.version > 0, JSON_TEXT("subject", session->subject)),
             JSON_IF(found.version > 0, JSON_INT("version", found.version)),
             JSON_INT("id", found.id), JSON_TEXT("format", schema_format(entry)));
    for (size_t i = 0; i < ARRAY_SIZE(copied); i++) {
        const struct json_node *value = json_tree_get(entry, copied[i]);
        if (value == NULL) continue;
        JSON_PUT(&w, JSON_RAW(copied[i], VIEW_EMPTY));
        schema_put_json(w.out, value);
    }
    json_writer_end_line(&w);
}

/* To standard error, so that the output can be saved as a schema file. */
static void print_heading(struct cli *cli, const struct json_node *entry, struct selection found)
{
    struct out text;
    out_init(&text, cli->mem);
    if (found.version > 0) out_format(&text, "version %d, ", found.version);
    out_format(&text, "id %lld, ", found.id);
    out_escaped(&text, view_of_string(schema_format(entry)));
    out_char(&text, '\n');
    schema_put_details(&text, entry);
    if (!text.failed) (void)fwrite(text.text, 1, text.size_bytes, cli->errors);
    out_free(&text);
}

static int show(struct schema_session *session, void *context)
{
    struct cli *cli = session->cli;
    struct selection found = *(struct selection *)context;
    const struct json_node *entry;
    char path[64];
    if (found.id == 0) {
        entry = schema_get_version(session, found.version, cli_has(cli, "deleted"));
        found = (struct selection){schema_number(json_tree_get(entry, "version")),
                                   schema_number(json_tree_get(entry, "id"))};
    } else {
        (void)snprintf(path, sizeof(path), "/schemas/ids/%lld%s", found.id,
                       session->subject != NULL ? "?subject=" : "");
        entry = schema_get(session,
                           session->subject != NULL ? schema_path(session, path, "%s", "") : path);
    }
    if (entry == NULL) return CLI_FAILED;
    if (cli_has(cli, "json")) {
        print_json(session, entry, found);
        return CLI_OK;
    }
    print_heading(cli, entry, found);
    schema_put_text(&cli->out, entry, session->arena);
    return CLI_OK;
}

static int run_show(struct cli *cli)
{
    struct selection selection = {.version = SCHEMA_LATEST};
    if (cli_integer(cli, "id", (struct cli_range){1, INT32_MAX}, &selection.id) != CLI_OK)
        return CLI_USAGE;
    if (selection.id == 0 && cli->word_count == 0) return cli_missing(cli);
    if (selection.id != 0 && cli->word_count > 1)
        return cli_fail(cli, CLI_USAGE, "--id cannot be used with a version");
    if (cli->word_count > 1 && !schema_parse_version(cli, cli->words[1], &selection.version))
        return CLI_USAGE;
    return schema_run(cli, show, &selection);
}

static const struct cli_option list_options[] = {
    CLI_FLAG("deleted", 0, "Include what was deleted, but not permanently."),
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_schema_list;
const struct cli_command command_schema_list = {
    .name = "schema list",
    .summary = "list the subjects, or the versions of one",
    .arguments = "[SUBJECT] [--deleted] [--json]",
    .options = list_options,
    .words_max = 1,
    .run = run_list,
    .examples = "dohle schema list\n"
                "# List the versions of one subject.\n"
                "dohle schema list orders-value",
};

static const struct cli_option show_options[] = {
    CLI_OPTION("id", 0, "N", "The schema with this id. A subject then only selects the context."),
    CLI_FLAG("deleted", 0, "Also find a version that was deleted, but not permanently."),
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_schema_show;
const struct cli_command command_schema_show = {
    .name = "schema show",
    .summary = "print a schema",
    .arguments = "SUBJECT [VERSION] [--deleted] [--json]\n--id N [--json]",
    .about =
        "Prints the latest version by default, with JSON indented. The version, id and references go to standard error, so the output is a schema file. --json has all of them, and the text exactly as it is stored.",
    .options = show_options,
    .words_max = 2,
    .run = run_show,
    .examples = "dohle schema show orders-value\n"
                "# Save version 1 as a file.\n"
                "dohle schema show orders-value 1 > order-v1.avsc",
};
