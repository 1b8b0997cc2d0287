/* quota.c - `dohle quota set`, `list` and `delete`. */
#include "admin/resources/names.h"
#include "admin/resources/quota_text.h"
#include "cli/client/talk_open.h"
#include "text/json_writer.h"

struct quota_options {
    struct quotas_entity entity;
    quotas_change *changes;
    int32_t count;
};

static enum cli_exit read_entity(struct cli *cli, bool required, struct quotas_entity *out)
{
    /* The option with a name, the flag for the default, and the entity type. */
    static const char *const types[QUOTAS_TYPES_MAX][3] = {
        {"user",   "user-defaults",   "user"     },
        {"client", "client-defaults", "client-id"},
        {"ip",     "ip-defaults",     "ip"       },
    };
    for (size_t i = 0; i < QUOTAS_TYPES_MAX; i++) {
        const char *given;
        int at = 0;
        if (cli_only_one(cli, (const char *const[]){types[i][0], types[i][1], NULL}, &given) !=
            CLI_OK)
            return CLI_USAGE;
        if (given == NULL) continue;
        out->parts[out->count].entity_type = view_of_string(types[i][2]);
        out->parts[out->count++].entity_name = view_of_string(cli_next(cli, types[i][0], &at));
        if (cli_next(cli, types[i][0], &at) != NULL)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--%s can be given only once",
                                           types[i][0]);
    }
    if (out->count > 0 || !required) return CLI_OK;
    return (enum cli_exit)cli_fail(
        cli, CLI_USAGE, "specify --user, --client, --ip or one of their -defaults flags");
}

static int list(struct talk *talk, void *filter)
{
    struct cli *cli = talk->cli;
    struct quotas quotas;
    if (!quotas_describe(talk, filter, false, &quotas)) return CLI_FAILED;
    for (size_t i = 0; i < quotas.count; i++) {
        struct json_writer writer = {.out = &cli->out};
        if (!cli_has(cli, "json")) {
            quota_text_put(&cli->out, &quotas.items[i]);
            continue;
        }
        JSON_PUT(&writer, JSON_OBJECT(NULL));
        quota_text_put_json(&writer, &quotas.items[i]);
        json_writer_end_line(&writer);
    }
    if (quotas.count == 0 && !cli_has(cli, "json")) (void)fputs("no quotas\n", cli->errors);
    return CLI_OK;
}

static int run_list(struct cli *cli)
{
    struct quotas_entity filter = {0};
    return read_entity(cli, false, &filter) == CLI_OK ? talk_run(cli, list, &filter) : CLI_USAGE;
}

/* Without names, all of the entity's quotas are deleted. */
static bool remove_all(struct talk *talk, struct quota_options *options)
{
    struct quotas quotas;
    if (!quotas_describe(talk, &options->entity, true, &quotas)) return false;
    int32_t count = quotas.count == 1 ? MAX(quotas.items->values.count, 0) : 0;
    CLI_LIST(talk->cli, options->changes, count);
    for (int32_t i = 0; i < count; i++)
        options->changes[options->count++] =
            (quotas_change){.key = quotas.items->values.items[i].key, .remove = true};
    if (options->count == 0) (void)cli_fail(talk->cli, CLI_FAILED, "this entity has no quotas");
    return options->count > 0;
}

static int alter(struct talk *talk, void *context)
{
    struct quota_options *options = context;
    struct cli *cli = talk->cli;
    if (options->count > 0 && !options->changes->remove)
        (void)names_warn_about_entity(talk, &options->entity);
    if ((options->count == 0 && !remove_all(talk, options)) ||
        !quotas_alter(talk, options->entity, options->changes, options->count))
        return CLI_FAILED;
    for (int32_t i = 0; i < options->count; i++) {
        const char *done = options->changes[i].remove ? "deleted" : "set";
        if (cli_has(cli, "json")) {
            JSON_LINE(&cli->out, JSON_TEXT("done", done),
                      JSON_STRING("quota", options->changes[i].key));
            continue;
        }
        out_format(&cli->out, "%s ", done);
        out_escaped(&cli->out, options->changes[i].key);
        out_char(&cli->out, '\n');
    }
    return CLI_OK;
}

static int run_set(struct cli *cli)
{
    struct quota_options options = {0};
    CLI_LIST(cli, options.changes, cli->word_count);
    if (read_entity(cli, true, &options.entity) != CLI_OK) return CLI_USAGE;
    for (int i = 0; i < cli->word_count; i++) {
        const char *word = cli->words[i], *equals = strchr(word, '=');
        double value;
        if (equals == NULL || !quotas_parse_value(equals + 1, &value))
            return cli_fail(cli, CLI_USAGE,
                            "expected NAME=NUMBER, such as producer_byte_rate=1048576, not \"%s\"",
                            word);
        options.changes[options.count++] =
            (quotas_change){.key = view_of(word, (uint32_t)(equals - word)), .value = value};
    }
    return talk_run(cli, alter, &options);
}

static int run_delete(struct cli *cli)
{
    struct quota_options options = {0};
    CLI_LIST(cli, options.changes, cli->word_count);
    if (read_entity(cli, true, &options.entity) != CLI_OK) return CLI_USAGE;
    for (int i = 0; i < cli->word_count; i++)
        options.changes[options.count++] =
            (quotas_change){.key = view_of_string(cli->words[i]), .remove = true};
    return talk_run(cli, alter, &options);
}

static const struct cli_option options[] = {
    CLI_OPTION("user", 0, "NAME", "This user."),
    CLI_FLAG("user-defaults", 0, "The default for all users."),
    CLI_OPTION("client", 0, "ID", "This client id."),
    CLI_FLAG("client-defaults", 0, "The default for all client ids."),
    CLI_OPTION("ip", 0, "ADDRESS", "This IP address."),
    CLI_FLAG("ip-defaults", 0, "The default for all IP addresses."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_quota_set;
const struct cli_command command_quota_set = {
    .name = "quota set",
    .summary = "set quotas for a user, a client id or an IP address",
    .arguments = "NAME=NUMBER... [--user NAME] [--client ID] [--ip ADDRESS]",
    .about =
        "Users and client ids, alone or combined, have producer_byte_rate, consumer_byte_rate, "
        "request_percentage and controller_mutation_rate. IP addresses have connection_creation_rate. "
        "Each broker applies a quota by itself.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_set,
    .examples = "# Let alice produce 1 MiB per second to each broker.\n"
                "dohle quota set --user alice producer_byte_rate=1048576",
};

extern const struct cli_command command_quota_list;
const struct cli_command command_quota_list = {
    .name = "quota list",
    .summary = "list client quotas",
    .arguments = "[--user NAME] [--client ID] [--ip ADDRESS] [--json]",
    .about = "--json prints one line per entity; a null name is the default.",
    .options = options,
    .run = run_list,
    .examples = "dohle quota list --user alice",
};

extern const struct cli_command command_quota_delete;
const struct cli_command command_quota_delete = {
    .name = "quota delete",
    .destructive = true,
    .summary = "remove some or all quotas of an entity",
    .arguments = "[NAME...] [--user NAME] [--client ID] [--ip ADDRESS]",
    .options = options,
    .words_max = CLI_WORDS_MAX,
    .run = run_delete,
    .examples = "dohle quota delete --user alice producer_byte_rate",
};
