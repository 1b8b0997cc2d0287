/* schema_settings.c - `dohle schema level` and `dohle schema mode`. */
#include "cli/schema/schema.h"
#include "text/view_text.h"

struct setting {
    const char *name;           /* Of the command, and of its JSON member. */
    const char *route;          /* For the default context. */
    const char *prefix;         /* Before a subject. */
    const char *written, *read; /* The registry's JSON member. */
};

static const char *path_of(struct schema_session *session,
                           const struct setting *setting,
                           const char *query)
{
    if (session->subject != NULL) return schema_path(session, setting->prefix, "%s", query);
    return serde_registry_path(session->arena, setting->route, "", query);
}

/* Without force, entering IMPORT would delete the soft-deleted versions permanently. */
static struct serde_response change(struct schema_session *session, const struct setting *setting)
{
    const char *value = cli_value(session->cli, "to");
    struct serde_request request = {
        "PUT", path_of(session, setting, strcmp(value, "IMPORT") == 0 ? "?force=true" : ""),
        VIEW_NULL};
    struct out body;
    out_init(&body, session->cli->mem);
    JSON_LINE(&body, JSON_TEXT(setting->written, value));
    request.body = view_copy(session->arena, out_so_far(&body));
    if (body.failed || session->arena->failed) request.path = NULL;
    out_free(&body);
    return schema_call(session, request);
}

static int show_or_set(struct schema_session *session, void *context)
{
    const struct setting *setting = context;
    struct cli *cli = session->cli;
    bool sets = cli_has(cli, "to");
    struct serde_response response =
        sets
            ? change(session, setting)
            : schema_call(session, (struct serde_request){
                                       .path = path_of(session, setting, "?defaultToGlobal=true")});
    const char *value = json_tree_text(response.json, sets ? setting->written : setting->read);
    if (response.problem != NULL || value == NULL) return schema_fail(session, response);
    if (cli_has(cli, "json")) {
        JSON_LINE(&cli->out, JSON_NULLABLE("subject", view_of_string(session->subject)),
                  JSON_TEXT(setting->name, value));
    } else {
        out_escaped(&cli->out, view_of_string(value));
        out_char(&cli->out, '\n');
    }
    return CLI_OK;
}

static int run_level(struct cli *cli)
{
    struct setting level = {"level", "/config", "/config/", "compatibility", "compatibilityLevel"};
    return schema_run(cli, show_or_set, &level);
}

static int run_mode(struct cli *cli)
{
    struct setting mode = {"mode", "/mode", "/mode/", "mode", "mode"};
    return schema_run(cli, show_or_set, &mode);
}

static const struct cli_option level_options[] = {
    CLI_CHOICE("to",
               0,
               "LEVEL",
               "NONE|BACKWARD|BACKWARD_TRANSITIVE|FORWARD|FORWARD_TRANSITIVE|FULL|FULL_TRANSITIVE",
               "The new compatibility level."),
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

static const struct cli_option mode_options[] = {
    CLI_CHOICE("to", 0, "MODE", "READWRITE|READONLY|READONLY_OVERRIDE|IMPORT", "The new mode."),
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_schema_level;
const struct cli_command command_schema_level = {
    .name = "schema level",
    .summary = "show or set a compatibility level",
    .arguments = "[SUBJECT] [--to LEVEL]",
    .about = "Prints the level that applies to the subject. Without a subject, it is the level of "
             "the default context. A context is named like :.lab:.",
    .options = level_options,
    .words_max = 1,
    .run = run_level,
    .examples = "# Require new versions to be backward and forward compatible.\n"
                "dohle schema level orders-value --to FULL",
};

extern const struct cli_command command_schema_mode;
const struct cli_command command_schema_mode = {
    .name = "schema mode",
    .summary = "show or set whether schemas can be changed",
    .arguments = "[SUBJECT] [--to MODE]",
    .about =
        "Prints the mode that applies to the subject. Without a subject, it is the mode of the "
        "default context. A context is named like :.lab:, and :.__GLOBAL: stands for all. "
        "IMPORT keeps the schemas that exist.",
    .options = mode_options,
    .words_max = 1,
    .run = run_mode,
    .examples = "# Refuse changes to a subject.\n"
                "dohle schema mode orders-value --to READONLY",
};
