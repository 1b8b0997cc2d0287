/* schema_diff.c - `dohle schema diff`. */
#include "cli/schema/line_diff.h"
#include "cli/schema/schema.h"

struct side {
    int32_t version; /* 0: the one before the latest. */
    struct view text;
};

static bool load(struct schema_session *session, struct side *side)
{
    const struct json_node *entry =
        schema_get_version(session, side->version, cli_has(session->cli, "deleted"));
    if (entry == NULL) return false;
    struct out text;
    out_init(&text, session->cli->mem);
    schema_put_text(&text, entry, session->arena);
    out_text(&text, "format ");
    out_escaped(&text, view_of_string(schema_format(entry)));
    out_char(&text, '\n');
    schema_put_details(&text, entry);
    side->version = schema_number(json_tree_get(entry, "version"));
    side->text = text.failed ? VIEW_NULL : arena_copy(session->arena, out_so_far(&text));
    out_free(&text);
    if (side->text.null) cli_fail(session->cli, CLI_FAILED, "out of memory");
    return !side->text.null;
}

static bool choose_last_two(struct schema_session *session, struct side sides[2])
{
    struct schema_versions versions;
    if (!schema_get_versions(session, cli_has(session->cli, "deleted"), &versions)) return false;
    if (versions.count == 1) {
        cli_fail(session->cli, CLI_FAILED, "the subject \"%s\" has only one version",
                 session->subject);
        return false;
    }
    sides[0].version = versions.items[versions.count - 2];
    sides[1].version = versions.items[versions.count - 1];
    return true;
}

static void print_json(struct schema_session *session,
                       const struct side sides[2],
                       const struct line_diff *diff)
{
    struct json_writer w = {.out = &session->cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("subject", session->subject),
             JSON_INT("from", sides[0].version), JSON_INT("to", sides[1].version),
             JSON_ARRAY("changes"));
    for (const struct line_diff_row *row = diff->rows; row < diff->rows + diff->count; row++)
        if (row->sign != ' ')
            JSON_ELEMENT(&w, JSON_TEXT("change", row->sign == '+' ? "added" : "removed"),
                         JSON_INT("line", 1 + (row->sign == '+' ? row->to : row->from)),
                         JSON_STRING("text", row->text));
    json_writer_end_line(&w);
}

static int compare(struct schema_session *session, void *context)
{
    struct cli *cli = session->cli;
    struct side *sides = context;
    struct line_diff diff;
    if ((sides[0].version == 0 && !choose_last_two(session, sides)) || !load(session, &sides[0]) ||
        !load(session, &sides[1]))
        return CLI_FAILED;
    if (!line_diff_compute(sides[0].text, sides[1].text, session->arena, &diff))
        return cli_fail(cli, CLI_FAILED, "out of memory");
    if (cli_has(cli, "json")) {
        print_json(session, sides, &diff);
        return CLI_OK;
    }
    if (diff.change_count == 0) (void)fputs("no differences\n", cli->errors);
    for (int i = 0; diff.change_count > 0 && i < 2; i++) {
        out_text(&cli->out, i == 0 ? "--- " : "+++ ");
        out_escaped(&cli->out, view_of_string(session->subject));
        out_format(&cli->out, " version %d\n", sides[i].version);
    }
    line_diff_print(&cli->out, &diff);
    return CLI_OK;
}

static int run(struct cli *cli)
{
    struct side sides[2] = {[1].version = SCHEMA_LATEST};
    for (int i = 1; i < cli->word_count; i++)
        if (!schema_parse_version(cli, cli->words[i], &sides[i - 1].version)) return CLI_USAGE;
    return schema_run(cli, compare, sides);
}

static const struct cli_option options[] = {
    CLI_FLAG("deleted", 0, "Include versions that were deleted, but not permanently."),
    SCHEMA_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_schema_diff;
const struct cli_command command_schema_diff = {
    .name = "schema diff",
    .summary = "show what changed between two versions of a subject",
    .arguments = "SUBJECT [FROM] [TO] [--deleted] [--json]",
    .about =
        "Prints a unified diff of the schemas as `dohle schema show` prints them, each followed by its format, references, metadata and rules. TO is the latest version by default, and FROM the one before. Differences do not change the exit code.",
    .options = options,
    .words_min = 1,
    .words_max = 3,
    .run = run,
    .examples = "dohle schema diff orders-value 1 2",
};
