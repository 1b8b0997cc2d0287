/* script_options.c - reads a command line as Kafka's scripts do: one or two dashes, NAME=VALUE,
 * and any unique beginning of a name. See script.h. */
#include "cli/scripts/script.h"
#include "sys/file.h"

#define PROPERTIES_FILE_BYTES (1024U * 1024U)
#define HELP_COLUMN           44

static const struct script_option general_options[] = {
    {"help,h",  SCRIPT_FLAG, NULL, NULL},
    {"version", SCRIPT_FLAG, NULL, NULL},
    {NULL,      SCRIPT_FLAG, NULL, NULL},
};

static const struct script_option connection_options[] = {
    {"bootstrap-server,broker-list", SCRIPT_VALUE,   NULL, "--bootstrap="    },
    {"command-config",               SCRIPT_VALUE,   NULL, "--client-config="},
    {"bootstrap-controller",         SCRIPT_REFUSED, NULL,
     "give a broker's address with --bootstrap-server"                       },
    {"zookeeper",                    SCRIPT_VALUE,   NULL, NULL              },
    {NULL,                           SCRIPT_FLAG,    NULL, NULL              },
};

/* Walks the script's own options, and then those that it shares. Begin with NULL. */
static const struct script_option *next_option(const struct script *script,
                                               const struct script_option *option)
{
    option = option == NULL ? script->command->options : option + 1;
    if (option->names != NULL) return option;
    if (option == &general_options[ARRAY_SIZE(general_options) - 1]) return NULL;
    bool connection_ends = option == &connection_options[ARRAY_SIZE(connection_options) - 1];
    return connection_ends || script->command->own_options_only ? general_options
                                                                : connection_options;
}

static const char *first_name(struct script *script, const struct script_option *option)
{
    return script_format(script, "%.*s", (int)strcspn(option->names, ","), option->names);
}

static bool is_word(const struct script *script, const struct script_option *option)
{
    return script->command->subcommands && option->kind == SCRIPT_ACTION;
}

/* ---- parsing --------------------------------------------------------------------------------- */

/* The option's name that begins with `prefix`. The null view: none. */
static struct view complete(const struct script_option *option, const char *prefix)
{
    struct view rest = config_list(view_of_string(option->names)), name;
    while (config_list_next(&rest, &name)) {
        struct view end = name;
        if (view_skip(&end, prefix)) return name;
    }
    return VIEW_NULL;
}

/* Sets `*spelling` to the full name. A refused option makes no abbreviation ambiguous. NULL: none,
 * or several. */
static const struct script_option *find(struct script *script,
                                        const char *name,
                                        const char **spelling)
{
    const struct script_option *option = NULL, *found = NULL, *refused = NULL;
    int count = 0;
    *spelling = name;
    while ((option = next_option(script, option)) != NULL) {
        if (config_list_has(view_of_string(option->names), view_of_string(name))) return option;
        if (*name == '\0' || is_word(script, option) || complete(option, name).null) continue;
        *(option->kind == SCRIPT_REFUSED ? &refused : &found) = option;
        count += option->kind != SCRIPT_REFUSED;
    }
    if (count != 1) return count == 0 ? refused : NULL;
    *spelling = script_string(script, complete(found, name));
    return found;
}

static int refuse(struct script *script, const char *text, const struct script_option *option)
{
    (void)cli_fail(script->cli, CLI_USAGE, "%.*s is not supported", (int)strcspn(text, "="), text);
    if (option != NULL && option->kind == SCRIPT_REFUSED)
        cli_hint(script->cli, "%s", option->passed_as);
    else
        cli_hint(script->cli,
                 "--help lists what this script supports; for more, see `dohle help %s`",
                 script->command->instead);
    return CLI_USAGE;
}

static const struct script_given *earlier(const struct script *script,
                                          const struct script_option *option)
{
    for (int i = 0; i < script->given_count; i++)
        if (script->given[i].option == option) return &script->given[i];
    return NULL;
}

static int add(struct script *script,
               const struct script_option *option,
               const char *spelling,
               const char *value)
{
    const char *name = first_name(script, option);
    const struct script_given *before = earlier(script, option);
    if (option->kind == SCRIPT_ACTION) {
        if (*script->action != '\0' && !script_does(script, name))
            return cli_fail(script->cli, CLI_USAGE, "give only one action, not %s and %s",
                            script->action, name);
        script->action = name;
    }
    if (before != NULL && option->kind == SCRIPT_FIRST) {
        cli_warn(script->cli, "--%s is given more than once; only the first value is used", name);
        return CLI_OK;
    }
    script->given[script->given_count++] = (struct script_given){option, name, value, spelling};
    if (option->passed_as != NULL) script_pass(script, "%s%s", option->passed_as, value);
    return CLI_OK;
}

/* `*at` moves to the option's value, if that is a separate argument. */
static int take_option(struct script *script, char **argv, int *at)
{
    const char *text = argv[*at], *name = text + 1 + (text[1] == '-'), *next = argv[*at + 1];
    int size = (int)strcspn(name, "=");
    const char *spelling;
    const struct script_option *option =
        find(script, script_format(script, "%.*s", size, name), &spelling);
    if (option == NULL || option->kind == SCRIPT_REFUSED || is_word(script, option))
        return refuse(script, text, option);
    bool has_value = name[size] == '=';
    if (option->kind == SCRIPT_FLAG || option->kind == SCRIPT_ACTION) {
        if (has_value)
            cli_warn(script->cli, "--%.*s takes no value, so \"%s\" has no effect", size, name,
                     name + size);
        return add(script, option, spelling, "");
    }
    if (has_value) return add(script, option, spelling, name + size + 1);
    if (option->kind == SCRIPT_OPTIONAL && (next == NULL || *next == '-'))
        return add(script, option, spelling, "");
    if (next == NULL) return cli_fail(script->cli, CLI_USAGE, "%s requires a value", text);
    ++*at;
    return add(script, option, spelling, next);
}

static int take_word(struct script *script, const char *word)
{
    const struct script_command *command = script->command;
    if (command->subcommands && *script->action == '\0') {
        const char *spelling;
        const struct script_option *option = find(script, word, &spelling);
        return option != NULL && is_word(script, option) ? add(script, option, spelling, "")
                                                         : refuse(script, word, option);
    }
    if (script->word_count < command->words_max)
        script->words[script->word_count++] = word;
    else if (command->subcommands)
        return cli_fail(script->cli, CLI_USAGE, "unexpected argument \"%s\"", word);
    else /* It may be the second half of a password, so it is not printed. */
        cli_warn(script->cli, "an argument after %s belongs to no option and has no effect",
                 script->given_count > 0 ? script->given[script->given_count - 1].name
                                         : command->name);
    return CLI_OK;
}

/* Kafka's scripts refuse these. Those with subcommands use another parser, which does not. */
static int check_repetition(struct script *script, const struct script_given *given)
{
    const struct script_given *first = earlier(script, given->option);
    bool repeats_value =
        given->option->kind == SCRIPT_VALUE || given->option->kind == SCRIPT_OPTIONAL;
    if (first == given) return CLI_OK;
    if (script->command->subcommands) {
        if (repeats_value)
            cli_warn(script->cli, "--%s is given more than once; only the last value is used",
                     given->name);
        return CLI_OK;
    }
    if (strcmp(first->spelling, given->spelling) != 0)
        return cli_fail(script->cli, CLI_USAGE, "--%s and --%s cannot be used together; use --%s",
                        first->spelling, given->spelling, given->name);
    return repeats_value
               ? cli_fail(script->cli, CLI_USAGE, "--%s is given more than once; give it only once",
                          given->spelling)
               : CLI_OK;
}

static int check_action(struct script *script)
{
    const char *actions = "";
    for (const struct script_option *option = NULL; (option = next_option(script, option)) != NULL;)
        if (option->kind == SCRIPT_ACTION)
            actions = script_format(script, "%s%s%s%s", actions, *actions != '\0' ? ", " : "",
                                    is_word(script, option) ? "" : "--", option->names);
    if (*actions != '\0' && *script->action == '\0')
        return cli_fail(script->cli, CLI_USAGE, "give one of these actions: %s", actions);
    for (const struct script_given *given = script->given;
         given < script->given + script->given_count; given++)
        if (given->option->actions != NULL &&
            !config_list_has(view_of_string(given->option->actions),
                             view_of_string(script->action)))
            return cli_fail(script->cli, CLI_USAGE, "--%s cannot be used with %s%s", given->name,
                            script->command->subcommands ? "" : "--", script->action);
    for (int i = 0; i < script->given_count; i++)
        if (check_repetition(script, &script->given[i]) != CLI_OK) return CLI_USAGE;
    if (script->has_separator)
        return cli_fail(script->cli, CLI_USAGE,
                        "Kafka's script does not read the options after --; remove it to use them");
    return CLI_OK;
}

int script_parse(struct script *script, int argc, char **argv)
{
    script->action = "";
    SCRIPT_LIST(script, script->given, argc);
    SCRIPT_LIST(script, script->words, argc);
    for (int at = 0; at < argc; at++) {
        if (strcmp(argv[at], "--") == 0) {
            script->has_separator |= at + 1 < argc;
            continue;
        }
        int code =
            argv[at][0] == '-' ? take_option(script, argv, &at) : take_word(script, argv[at]);
        if (code != CLI_OK) return code;
    }
    return script_has(script, "help") || script_has(script, "version") ? CLI_OK
                                                                       : check_action(script);
}

void script_help(struct script *script)
{
    static const char *const values[] = {
        "", "", " VALUE", " VALUE", " VALUE (may be repeated)", " [VALUE]"};
    struct out *out = script->out;
    out_format(out, "%s: Dohle's version of Kafka's script. See also `dohle help %s`.\n\n",
               script->command->name, script->command->instead);
    for (const struct script_option *option = NULL;
         (option = next_option(script, option)) != NULL;) {
        struct view rest = config_list(view_of_string(option->names)), name;
        if (option->kind == SCRIPT_REFUSED) continue;
        for (const char *gap = "  "; config_list_next(&rest, &name); gap = ", ")
            out_format(out, "%s%s%.*s", gap,
                       is_word(script, option) ? ""
                       : name.size == 1        ? "-"
                                               : "--",
                       VIEW_ARG(name));
        out_format(out, "%s ", values[option->kind]);
        out_column(out, HELP_COLUMN);
        if (option->kind == SCRIPT_ACTION) out_text(out, "an action");
        if (option->actions != NULL) out_format(out, "with %s", option->actions);
        out_trim(out);
        out_char(out, '\n');
    }
}

/* ---- values ---------------------------------------------------------------------------------- */

const char *script_next(const struct script *script, const char *name, int *at)
{
    while (*at < script->given_count) {
        const struct script_given *given = &script->given[(*at)++];
        if (strcmp(given->name, name) == 0) return given->value;
    }
    return NULL;
}

const char *script_value(const struct script *script, const char *name)
{
    const char *last = NULL, *value;
    for (int at = 0; (value = script_next(script, name, &at)) != NULL;)
        last = value;
    return last;
}

bool script_has(const struct script *script, const char *name)
{
    return script_value(script, name) != NULL;
}

int script_count(const struct script *script, const char *name)
{
    int count = 0;
    for (int at = 0; script_next(script, name, &at) != NULL;)
        count++;
    return count;
}

bool script_does(const struct script *script, const char *action)
{
    return strcmp(script->action, action) == 0;
}

bool script_integer(struct script *script, const char *name, struct cli_range range, int64_t *out)
{
    const char *text = script_value(script, name);
    if (text == NULL ||
        (strchr(text, ' ') == NULL && config_parse_int64(view_of_string(text), out) &&
         *out >= range.min && *out <= range.max))
        return true;
    (void)cli_fail(script->cli, CLI_USAGE, "--%s takes a number from %lld to %lld, not \"%s\"",
                   name, range.min, range.max, text);
    return false;
}

bool script_requires(struct script *script, const char *name)
{
    if (script_has(script, name)) return true;
    (void)cli_fail(script->cli, CLI_USAGE, "--%s is required", name);
    return false;
}

bool script_excludes(struct script *script, const char *one, const char *other)
{
    if (!script_has(script, one) || !script_has(script, other)) return true;
    (void)cli_fail(script->cli, CLI_USAGE,
                   "--%s and --%s cannot be used together; remove one of them", one, other);
    return false;
}

/* ---- properties ------------------------------------------------------------------------------ */

static bool read_properties(struct script *script, const char *path, struct properties *out)
{
    struct view text;
    uint32_t line = 0;
    int result = file_read_text(path, PROPERTIES_FILE_BYTES, &script->arena, &text);
    if (result != 0)
        (void)cli_fail(script->cli, CLI_FAILED, "could not read \"%s\": %s", path,
                       file_error(result));
    else if (properties_parse(out, text, &script->arena, &line) != PROPERTIES_OK)
        (void)cli_fail(script->cli, CLI_FAILED, "%s:%u: invalid property", path, line);
    else
        return true;
    return false;
}

bool script_properties(struct script *script,
                       const char *file,
                       const char *pairs,
                       struct properties *out)
{
    const char *path = file != NULL ? script_value(script, file) : NULL, *text;
    if (path != NULL && !read_properties(script, path, out)) return false;
    for (int at = 0; pairs != NULL && (text = script_next(script, pairs, &at)) != NULL;) {
        struct view value = view_of_string(text), name = view_until(&value, '=');
        if (!value.null &&
            properties_set(out, config_trim(name), value, &script->arena) == PROPERTIES_OK)
            continue;
        (void)cli_fail(script->cli, CLI_USAGE, "--%s takes NAME=VALUE, not \"%s\"", pairs, text);
        return false;
    }
    return true;
}

struct view script_property(const struct properties *all, const char *name, const char *otherwise)
{
    const struct property *found = properties_find(all, view_of_string(name));
    return found != NULL ? found->value : view_of_string(otherwise);
}

bool script_property_is_true(const struct properties *all, const char *name, bool otherwise)
{
    return view_is_ignoring_case(
        config_trim(script_property(all, name, otherwise ? "true" : "false")), "true");
}

void script_warn_about_unknown(struct script *script,
                               const struct properties *all,
                               const char *known)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (!config_list_has(view_of_string(known), all->items[i].name))
            cli_warn(script->cli, "the property %.*s has no effect", VIEW_ARG(all->items[i].name));
}
