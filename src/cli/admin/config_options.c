/* config_options.c - see config_options.h. */
#include "cli/admin/config_options.h"

#include "text/view_text.h"

/* The existing change of this config, or a new one without a name. */
static configs_change *slot_for(struct config_options *options, struct view name)
{
    for (int32_t i = 0; i < options->count; i++)
        if (view_equal(options->items[i].name, name)) return &options->items[i];
    options->items[options->count] = (configs_change){0};
    return &options->items[options->count++];
}

enum cli_exit config_options_read(struct cli *cli, bool unset, struct config_options *out)
{
    const char *text;
    out->count = 0;
    CLI_LIST(cli, out->items, cli->given_count);
    for (int at = 0; (text = cli_next(cli, "config", &at)) != NULL;) {
        const char *equals = strchr(text, '=');
        if (equals == NULL || equals == text)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE, "--config takes NAME=VALUE, not \"%s\"",
                                           text);
        struct view name = view_of(text, (uint32_t)(equals - text));
        struct view value =
            config_input_value(out->scope, name, view_of_string(equals + 1), &cli->lists);
        if (value.null) return (enum cli_exit)cli_fail(cli, CLI_FAILED, "out of memory");
        *slot_for(out, name) =
            (configs_change){.name = name, .config_operation = CONFIGS_SET, .value = value};
    }
    for (int at = 0; unset && (text = cli_next(cli, "unset", &at)) != NULL;) {
        configs_change *change = slot_for(out, view_of_string(text));
        if (change->name.size > 0 && change->config_operation == CONFIGS_SET)
            return (enum cli_exit)cli_fail(cli, CLI_USAGE,
                                           "\"%s\" is given to both --config and --unset", text);
        *change = (configs_change){
            .name = view_of_string(text), .config_operation = CONFIGS_DELETE, .value = VIEW_NULL};
    }
    return CLI_OK;
}

void config_options_hint(struct cli *cli,
                         enum config_scope scope,
                         const configs_change *changes,
                         int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        struct view hint = config_input_hint(scope, changes[i].name, changes[i].value, &cli->lists);
        if (!hint.null) cli_hint(cli, "%.*s", (int)hint.size, (const char *)hint.data);
    }
}

void config_options_show_loss(struct cli *cli, const struct retention_loss *loss)
{
    if (loss->records != 0) {
        cli_warn(cli, "topic \"%.*s\": %.*s", VIEW_ARG(loss->topic), VIEW_ARG(loss->text));
    } else if (loss->text.size > 0 && !cli_has(cli, "json")) {
        out_format(&cli->out, "%.*s\n", VIEW_ARG(loss->text));
    }
}

int config_options_confirm_loss(struct cli *cli)
{
    return (int)cli_confirm(cli, "Make the change, and lose these records?");
}

static bool has_config(const struct configs *configs, struct view name)
{
    for (size_t i = 0; i < configs->count; i++)
        if (view_equal(configs->items[i].name, name)) return true;
    return false;
}

bool config_options_apply(struct talk *talk,
                          struct configs_resource resource,
                          struct config_options *options)
{
    struct cli *cli = talk->cli;
    const char *type = resource.type == CONFIGS_TOPIC ? "topic" : "group";
    struct configs known = {0};
    int32_t kept = 0;
    if (cli_has(cli, "unset") && !configs_describe(talk, resource, &known)) return false;
    for (int32_t i = 0; i < options->count; i++) {
        configs_change change = options->items[i];
        if (change.config_operation == CONFIGS_SET || has_config(&known, change.name))
            options->items[kept++] = change;
        else
            cli_warn(cli, "--unset has no effect: the %s has no config \"%.*s\"", type,
                     (int)change.name.size, (const char *)change.name.data);
    }
    options->count = kept;
    if (!configs_alter(talk, resource, options->items, kept)) {
        config_options_hint(cli, options->scope, options->items, kept);
        return false;
    }
    if (cli_has(cli, "json")) return true;
    out_format(&cli->out, "altered %s ", type);
    out_literal(&cli->out, view_of_string(resource.name));
    out_char(&cli->out, '\n');
    return true;
}
