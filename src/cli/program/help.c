/* help.c - the one screen of commands, and the page of each. See cli.h. */
#include "cli/cli.h"

#include <ctype.h>
#include <string.h>

enum {
    SUMMARY_COLUMN = 16,
    OPTION_COLUMN = 29,
    USAGE_COLUMN = 11,
    GAP_COLUMNS = 2, /* The least space between a name and its description. */
    SCREEN_COLUMNS = 80,
};

/* Is `command` of the family with this name? */
static bool in_family(const struct cli_command *command, const struct cli_family *family)
{
    size_t size = strlen(family->name);
    return strncmp(command->name, family->name, size) == 0 && command->name[size] == ' ';
}

/* Ends a row whose name begins at byte `row_start` of `out`. If the name leaves no gap before
 * `column`, the description starts on the next line. */
static void describe(struct out *out, size_t row_start, const char *text, size_t column)
{
    if (out->size_bytes - row_start + GAP_COLUMNS > column) out_char(out, '\n');
    out_column(out, column);
    out_wrapped(out, text, column, SCREEN_COLUMNS);
    out_char(out, '\n');
}

static void screen_row(struct out *out, const char *name)
{
    size_t start = out->size_bytes;
    const char *summary = NULL;

    out_format(out, "  %s", name);
    for (int i = 0; i < cli_command_count; i++)
        if (strcmp(cli_commands[i]->name, name) == 0) summary = cli_commands[i]->summary;
    for (int i = 0; i < cli_family_count; i++) {
        if (strcmp(cli_families[i].name, name) != 0) continue;
        out_text(out, " ...");
        summary = cli_families[i].summary;
    }
    assert(summary != NULL);
    describe(out, start, summary, SUMMARY_COLUMN);
}

void cli_screen(struct out *out)
{
    out_text(out,
             "dohle: a Kafka-compatible server with client, admin and diagnostic commands\n\n"
             "usage: dohle COMMAND [OPTIONS]\n\n"
             "To try it, run `dohle start`. Then write and read a record in another terminal:\n"
             "  echo hello | dohle produce greetings --create\n"
             "  dohle consume greetings\n");
    for (int i = 0; i < cli_group_count; i++) {
        const struct cli_group *group = &cli_groups[i];
        out_format(out, "\n%s:\n", group->heading);
        for (size_t j = 0; j < ARRAY_SIZE(group->names) && group->names[j] != NULL; j++)
            screen_row(out, group->names[j]);
    }
    out_text(out,
             "\nRun `dohle help COMMAND` for options and examples, such as `dohle help start`.\n"
             "See also `dohle help problems` and `dohle version`.\n");
}

void cli_family_help(struct out *out, const struct cli_family *family)
{
    size_t longest = 0;

    out_format(out, "dohle %s: ", family->name);
    out_wrapped(out, family->summary, 4, SCREEN_COLUMNS);
    out_text(out, "\n\n");
    for (int i = 0; i < cli_command_count; i++)
        if (in_family(cli_commands[i], family))
            longest = MAX(longest, strlen(cli_commands[i]->name));
    for (int i = 0; i < cli_command_count; i++) {
        if (!in_family(cli_commands[i], family)) continue;
        size_t start = out->size_bytes;
        out_format(out, "  %s", cli_commands[i]->name);
        describe(out, start, cli_commands[i]->summary, strlen("  ") + longest + GAP_COLUMNS);
    }
    out_format(out, "\nRun `dohle help %s COMMAND` for options and examples.\n", family->name);
}

static void choices_help(struct out *out, const char *choices)
{
    struct out text;

    out_init(&text, out->mem);
    out_text(&text, "One of: ");
    for (const char *at = choices; *at != '\0'; at++)
        if (*at == '|') {
            out_text(&text, ", ");
        } else {
            out_char(&text, *at);
        }
    out_char(&text, '.');
    out_char(&text, '\0');
    if (text.failed) {
        out->failed = true;
    } else {
        describe(out, out->size_bytes, text.text, OPTION_COLUMN);
    }
    out_free(&text);
}

static void option_help(struct out *out, const struct cli_option *option)
{
    size_t start = out->size_bytes;

    if (option->letter != 0) {
        out_format(out, "  -%c, --%s", option->letter, option->name);
    } else {
        out_format(out, "      --%s", option->name);
    }
    if (option->value != NULL) out_format(out, " %s", option->value);
    describe(out, start, option->about, OPTION_COLUMN);
    if (option->choices != NULL) choices_help(out, option->choices);
}

static void paragraphs(struct out *out, const char *text)
{
    while (*text != '\0') {
        const char *end = strstr(text, "\n\n");
        size_t size = end == NULL ? strlen(text) : (size_t)(end - text);
        char paragraph[2048];
        assert(size < sizeof(paragraph));
        memcpy(paragraph, text, size);
        paragraph[size] = '\0';
        out_char(out, '\n');
        out_wrapped(out, paragraph, 0, SCREEN_COLUMNS);
        out_char(out, '\n');
        text += size + (end == NULL ? 0 : 2);
    }
}

/* The length of the first part of a usage line that is not wrapped: a word, an option with its
 * value, or all that is in brackets. */
static size_t usage_part(const char *text)
{
    size_t size = 0;

    for (int depth = 0; text[size] != '\0' && text[size] != '\n'; size++) {
        depth += (text[size] == '[') - (text[size] == ']');
        if (text[size] != ' ' || depth > 0) continue;
        if (text[0] != '-' || !isupper((unsigned char)text[size + 1])) break;
    }
    return size;
}

/* One line for each way to call it; they are parted by line ends in `arguments`. */
static void usage(struct out *out, const struct cli_command *command)
{
    const char *text = command->arguments;

    do {
        size_t line_start = out->size_bytes;
        out_format(out, "%s dohle %s",
                   text == command->arguments ? "usage:" : "   or:", command->name);
        while (*text != '\0' && *text != '\n') {
            size_t size = usage_part(text);
            if (out->size_bytes - line_start + 1 + size > SCREEN_COLUMNS) {
                out_char(out, '\n');
                line_start = out->size_bytes;
                out_column(out, USAGE_COLUMN);
            } else {
                out_char(out, ' ');
            }
            out_bytes(out, text, size);
            text += size + (text[size] == ' ');
        }
        out_char(out, '\n');
        text += *text == '\n';
    } while (*text != '\0');
}

/* The lines are not wrapped, so that they can be pasted into a shell. */
static void examples(struct out *out, const char *text)
{
    out_text(out, "\nExamples:\n");
    while (*text != '\0') {
        size_t size = strcspn(text, "\n");
        out_format(out, "  %.*s\n", (int)size, text);
        text += size + (text[size] == '\n');
        if (*text == '#') out_char(out, '\n');
    }
}

void cli_command_help(struct out *out, const struct cli_command *command)
{
    out_format(out, "dohle %s: ", command->name);
    out_wrapped(out, command->summary, 4, SCREEN_COLUMNS);
    out_text(out, "\n\n");
    usage(out, command);
    if (command->options != NULL) {
        out_char(out, '\n');
        for (const struct cli_option *option = command->options; option->name != NULL; option++)
            option_help(out, option);
    }
    if (command->about != NULL) paragraphs(out, command->about);
    examples(out, command->examples);
}
