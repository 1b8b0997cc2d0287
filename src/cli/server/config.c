/* config.c - `dohle config list` and `dohle config explain NAME`: every setting, from the table
 * that also checks it. */
#include "core/config.h"
#include "cli/cli.h"
#include "text/nearest.h"
#include "text/table.h"

#include <float.h>

enum { CONFIG_CELL_BYTES = 256 }; /* The longest default of a topic config is a Java class name. */

static const char *const type_names[] = {
    [CONFIG_BOOLEAN] = "boolean", [CONFIG_STRING] = "string", [CONFIG_INT] = "int",
    [CONFIG_SHORT] = "short",     [CONFIG_LONG] = "long",     [CONFIG_DOUBLE] = "double",
    [CONFIG_LIST] = "list",       [CONFIG_CLASS] = "class",   [CONFIG_PASSWORD] = "password",
};
static const char *const scope_names[] = {"broker", "topic", "group", "client-metrics"};
static const char *const honoured_names[] = {"no", "partly", "yes"};
static const char *const status_names[] = {"not implemented", "partly implemented", "implemented"};
static const char *const dynamic_names[] = {"read-only (requires a restart)", "per-broker",
                                            "cluster-wide"};

static int scope_of(const char *name)
{
    for (int i = 0; i < (int)ARRAY_SIZE(scope_names); i++)
        if (strcmp(scope_names[i], name) == 0) return i;
    return -1;
}

/* Without --scope each name is listed once, so that a script that looks for a name finds one row.
 */
static bool wanted(const struct cli *cli, const struct config_def *def)
{
    const char *scope = cli_value(cli, "scope");
    if (scope != NULL && scope_of(scope) != def->scope) return false;
    if (scope == NULL && def->scope != CONFIG_BROKER &&
        config_find(CONFIG_BROKER, config_name(def)) != NULL)
        return false;
    if (cli_has(cli, "own") && !def->own) return false;
    return cli->word_count == 0 || strstr(def->name, cli->words[0]) != NULL;
}

static const struct table_column columns[] = {TABLE_LEFT("NAME", 0), TABLE_LEFT("TYPE", 52),
                                              TABLE_LEFT("USED", 61), TABLE_LEFT("DEFAULT", 68)};

static void put_row(struct out *out, const struct config_def *def, bool name_scope)
{
    char standard[CONFIG_CELL_BYTES];
    const char *text = def->default_text == NULL ? "-" : def->default_text;
    if (name_scope && def->scope != CONFIG_BROKER) {
        (void)snprintf(standard, sizeof(standard), "%s (%s config)", text[0] == '\0' ? "-" : text,
                       scope_names[def->scope]);
        text = standard;
    }
    TABLE_ROW(out, columns, view_of_string(def->name), view_of_string(type_names[def->type]),
              view_of_string(honoured_names[def->honoured]), view_of_string(text));
}

static int run_list(struct cli *cli)
{
    uint32_t shown = 0;
    TABLE_HEADINGS(&cli->out, columns);
    for (int scope = 0; scope < (int)ARRAY_SIZE(scope_names); scope++) {
        uint32_t count;
        const struct config_def *defs = config_all((enum config_scope)scope, &count);
        for (uint32_t i = 0; i < count; i++) {
            if (!wanted(cli, &defs[i])) continue;
            put_row(&cli->out, &defs[i], !cli_has(cli, "scope"));
            shown++;
        }
    }
    if (shown == 0 && cli->word_count == 0)
        return cli_fail(cli, CLI_FAILED, "Dohle has no settings of its own in this scope");
    if (shown == 0)
        return cli_fail(cli, CLI_FAILED, "no setting has \"%s\" in its name", cli->words[0]);
    return CLI_OK;
}

static void put_values(struct out *out, const struct config_def *def)
{
    if (def->values != NULL) {
        out_text(out, "  values    ");
        for (uint32_t i = 0; def->values[i] != NULL; i++)
            out_format(out, "%s%s", i == 0 ? "" : ", ", def->values[i]);
        out_char(out, '\n');
        return;
    }
    bool from = def->min > -DBL_MAX, to = def->max < DBL_MAX;
    if (!from && !to) return;
    out_text(out, "  range     ");
    if (from) out_format(out, to ? "from %.15g " : "at least %.15g ", def->min);
    if (to) out_format(out, from ? "to %.15g " : "at most %.15g ", def->max);
    if (def->not_zero) out_text(out, "(except 0)");
    out_trim(out);
    out_char(out, '\n');
}

/* `dohle start` replaces the listed default of dohle.shards. */
static const char *default_text(const struct config_def *def)
{
    if (strcmp(def->name, "dohle.shards") == 0) return "depends on the CPUs and the memory";
    return def->default_text == NULL      ? "none"
           : def->default_text[0] == '\0' ? "empty"
                                          : def->default_text;
}

static void put_page(struct out *out, const struct config_def *def)
{
    out_format(out, "%s (%s setting)\n\n  ", def->name, scope_names[def->scope]);
    out_wrapped(out, def->meaning, 2, 80);
    out_format(out, "\n\n  type      %s\n  default   %s\n", type_names[def->type],
               default_text(def));
    put_values(out, def);
    if (def->scope == CONFIG_BROKER)
        out_format(out, "  update    %s\n", dynamic_names[def->dynamic]);
    out_format(out, "  status    %s\n", status_names[def->honoured]);
    if (def->honoured == CONFIG_IGNORED)
        out_format(out, "  if set    %s\n",
                   def->refused                         ? "refused"
                   : def->needs != CONFIG_NEEDS_NOTHING ? "ignored, with a warning"
                                                        : "ignored");
    if (def->own) out_text(out, "  from      Dohle; not an Apache Kafka setting\n");
    if (def->synonyms != NULL) {
        out_text(out, "  default   comes from the broker's ");
        for (uint32_t i = 0; def->synonyms[i] != NULL; i++)
            out_format(out, "%s%s", i == 0 ? "" : ", ", def->synonyms[i]);
        out_char(out, '\n');
    }
}

static int run_explain(struct cli *cli)
{
    struct view name = view_of_string(cli->words[0]);
    struct nearest nearest = nearest_to(name);
    uint32_t found = 0;
    for (int scope = 0; scope < (int)ARRAY_SIZE(scope_names); scope++) {
        uint32_t count;
        const struct config_def *defs = config_all((enum config_scope)scope, &count);
        for (uint32_t i = 0; i < count; i++) {
            nearest_offer(&nearest, defs[i].name);
            if (!view_is(name, defs[i].name)) continue;
            if (found++ > 0) out_char(&cli->out, '\n');
            put_page(&cli->out, &defs[i]);
        }
    }
    if (found > 0) return CLI_OK;
    cli_fail(cli, CLI_FAILED, "unknown setting %s", cli->words[0]);
    if (nearest.best != NULL) cli_hint(cli, "did you mean %s?", nearest.best);
    return CLI_FAILED;
}

static const struct cli_option list_options[] = {
    CLI_CHOICE("scope",
               0,
               "SCOPE",
               "broker|topic|group|client-metrics",
               "Only the settings of this resource type."),
    CLI_FLAG("own", 0, "Only Dohle-specific settings."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_config_list;
const struct cli_command command_config_list = {
    .name = "config list",
    .summary = "list settings with their type, default and whether they are implemented",
    .arguments = "[PART] [--scope SCOPE] [--own]",
    .about =
        "Lists the broker settings, and then the configs of topics, groups and client metrics. With PART, only names that contain PART are listed. A topic config with the same name as a broker setting is listed only with --scope topic. USED shows whether Dohle implements the setting. An unimplemented setting is logged and ignored, or refused if ignoring it is unsafe.",
    .options = list_options,
    .words_max = 1,
    .run = run_list,
    .examples = "# Find the topic configs for retention.\n"
                "dohle config list retention --scope topic",
};

extern const struct cli_command command_config_explain;
const struct cli_command command_config_explain = {
    .name = "config explain",
    .summary = "describe one setting",
    .arguments = "NAME",
    .words_min = 1,
    .words_max = 1,
    .run = run_explain,
    .examples = "dohle config explain min.insync.replicas",
};
