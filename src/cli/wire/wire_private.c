/* wire_private.c - `dohle wire private`: the layouts of Dohle's own tagged fields. */
#include "cli/wire/wire.h"
#include "wire/private_table.h"

enum { INDENT = 2, TYPE_COLUMN = 26, ABOUT_COLUMN = 46, LINE_COLUMNS = 100 };

static void print_fields(struct out *out, const struct wire_private *layout, size_t indent)
{
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct wire_private_field *field = &wire_private_fields[layout->fields + i];
        bool is_marker = field->encoding == WIRE_PRIVATE_PRESENT;
        if ((is_marker && field->argument > 0) || (field->flags & WIRE_PRIVATE_OPTIONAL))
            out_format(out, "%*s(may end here)\n", (int)indent, "");
        if (is_marker) continue;
        out_format(out, "%*s%s", (int)indent, "", &wire_private_texts[field->name]);
        out_column(out, TYPE_COLUMN);
        out_text(out, &wire_private_texts[field->type]);
        out_column(out, ABOUT_COLUMN);
        out_wrapped(out, &wire_private_texts[field->about], ABOUT_COLUMN, LINE_COLUMNS);
        out_char(out, '\n');
        if (field->encoding >= WIRE_PRIVATE_STRUCT)
            print_fields(out, wire_private_layouts[field->argument], indent + INDENT);
    }
}

static void print_value(struct out *out, const struct wire_private_place *place)
{
    const struct wire_private *layout = wire_private_layouts[place->layout];
    const char *permissions = &wire_private_texts[place->permissions];
    out_format(out, "%u %s in %s\n  ", layout->tag, &wire_private_texts[layout->name],
               &wire_private_texts[place->name]);
    out_wrapped(out, &wire_private_texts[layout->about], INDENT, LINE_COLUMNS);
    out_char(out, '\n');
    if (permissions[0] != '\0') out_format(out, "  Permissions: %s\n", permissions);
    print_fields(out, layout, INDENT);
}

static bool is_chosen(const struct wire_choice *choice, const struct wire_private_place *place)
{
    const char *name = &wire_private_texts[place->name];
    for (int i = 0; i < choice->count; i++)
        if (view_is(view_of(name, (uint32_t)strcspn(name, ".")), choice->messages[i]->name))
            return true;
    return choice->count == 0;
}

static int run(struct cli *cli)
{
    struct wire_choice choice = {0};
    enum cli_exit code = cli->word_count > 0 ? wire_choose(cli, cli->words[0], &choice) : CLI_OK;
    uint32_t count = 0;
    if (code != CLI_OK) return (int)code;
    for (uint32_t i = 0; i < wire_private_place_count; i++) {
        if (!is_chosen(&choice, &wire_private_places[i])) continue;
        if (count++ > 0) out_char(&cli->out, '\n');
        print_value(&cli->out, &wire_private_places[i]);
    }
    if (count == 0) out_format(&cli->out, "%s has no private fields.\n", cli->words[0]);
    return CLI_OK;
}

static const struct cli_option options[] = {CLI_OPTIONS_END};

const struct cli_command command_wire_private = {
    .name = "wire private",
    .summary = "show the tagged fields that Dohle adds to Kafka's messages",
    .arguments = "[MESSAGE]",
    .about = "Shows the tag and layout of each field, and the permissions that a request with it "
             "needs. MESSAGE selects one API, message or record type.",
    .options = options,
    .words_max = 1,
    .run = run,
    .examples = "dohle wire private DescribeLogDirs",
};
