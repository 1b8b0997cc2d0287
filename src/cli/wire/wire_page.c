/* wire_page.c - `dohle wire page`: the reference page of one API or record in one version. */
#include "cli/wire/wire.h"
#include "text/page_html.h"

#include <string.h>

static int run(struct cli *cli)
{
    struct page_subject subject;
    struct wire_choice choice;
    const char *format = cli_value(cli, "format");
    bool html = format != NULL && strcmp(format, "html") == 0;
    int16_t version;
    struct arena arena;
    struct page page;

    enum cli_exit code = wire_choose(cli, cli->words[0], &choice);
    if (code != CLI_OK) return (int)code;
    subject = (struct page_subject){choice.api, choice.messages[0]};
    if (subject.api != NULL) subject.message = subject.api->request; /* A response has no page. */
    code = wire_choose_version(cli, subject.message, &version);
    if (code != CLI_OK) return (int)code;
    arena_init(&arena, cli->mem, 0);
    if (!page_build(&page, &subject, version, &arena)) {
        arena_free(&arena);
        return cli_fail(cli, CLI_FAILED, "out of memory");
    }
    struct tree_style style = {.color = cli->color, .about_max = TREE_ABOUT_MAX};
    if (html) {
        page_html(&cli->out, &page, true);
    } else {
        page_text(&cli->out, &page, &style);
    }
    arena_free(&arena);
    return CLI_OK;
}

static const struct cli_option options[] = {
    CLI_OPTION("version", 'V', "N", "Version of the messages; the newest if not given."),
    CLI_CHOICE("format", 'f', "FORMAT", "text|html", "Output format (default: text)."),
    CLI_OPTIONS_END,
};

const struct cli_command command_wire_page = {
    .name = "wire page",
    .summary = "print the reference page of an API or record type",
    .arguments = "API|RECORD [--version N] [--format text|html]",
    .about = "Shows the API or record type as of one version, without later additions. `dohle wire "
             "site` writes all pages.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle wire page Fetch --version 12",
};
