/* session.c - the connections to both clusters. See mirror.h. */
#include "cli/backup/restore.h"
#include "cli/mirror/mirror.h"

/* A command line for the source alone, so that it never gets the destination's credentials. */
static int parse_source(const struct cli *cli, struct cli *out)
{
    static const char *const options[][2] = {
        {"from",        "--bootstrap"    },
        {"from-config", "--client-config"},
        {"timeout",     "--timeout"      }
    };
    char *arguments[2 * ARRAY_SIZE(options) + 1] = {0};
    int count = 0;
    for (size_t i = 0; i < ARRAY_SIZE(options); i++) {
        const char *pair[] = {options[i][1], cli_value(cli, options[i][0])};
        if (pair[1] == NULL) continue;
        memcpy(&arguments[count], pair, sizeof(pair));
        count += 2;
    }
    *out = (struct cli){.command = cli->command, .mem = cli->mem, .errors = cli->errors};
    out_init(&out->out, cli->mem);
    return cli_parse(out, count, arguments);
}

static int run_with_source(struct mirror *mirror, int (*run)(struct mirror *mirror))
{
    struct cli source;
    int code = parse_source(mirror->cli, &source);
    if (code == CLI_OK) {
        code = brokers_open(&source, BROKERS_SOURCE, mirror->to.retry_ms, &mirror->from);
        mirror->from.cli = mirror->from.talk.cli = mirror->cli;
        if (code == CLI_OK) code = run(mirror);
        brokers_close(&mirror->from);
    }
    out_free(&source.out);
    arena_free(&source.lists);
    return code;
}

int mirror_session(struct cli *cli, int (*run)(struct mirror *mirror))
{
    struct mirror mirror = {.cli = cli};
    int64_t retry_ms = 0;
    if (cli_has(cli, "from-config") && !cli_has(cli, "from"))
        return cli_fail(cli, CLI_USAGE, "--from-config needs --from");
    if (copier_retry_ms(cli, &retry_ms) != CLI_OK || rename_check(cli) != CLI_OK) return CLI_USAGE;
    arena_init(&mirror.arena, cli->mem, 0);
    arena_init(&mirror.previous_arena, cli->mem, 0);
    arena_init(&mirror.groups_arena, cli->mem, 0);
    int code = brokers_open(cli, BROKERS_DESTINATION, retry_ms, &mirror.to);
    if (code == CLI_OK) code = cli_has(cli, "from") ? run_with_source(&mirror, run) : run(&mirror);
    brokers_close(&mirror.to);
    arena_free(&mirror.arena);
    arena_free(&mirror.previous_arena);
    arena_free(&mirror.groups_arena);
    return code;
}

int mirror_prepare_copy(struct mirror *mirror)
{
    if (mirror_check_access_options(mirror->cli) != CLI_OK ||
        copier_init(mirror->cli, &mirror->copier) != CLI_OK ||
        restore_configure_topic(mirror->cli, &mirror->arena, &(struct backup_topic){0}) != CLI_OK)
        return CLI_USAGE;
    return brokers_retry(&mirror->to, restore_check_administrator, &mirror->to) ? CLI_OK
                                                                                : CLI_FAILED;
}

enum copy_result mirror_of_source(struct mirror *mirror, enum copy_result result)
{
    return result == COPY_RETRY
               ? brokers_later(&mirror->to, "source cluster: %s", mirror->from.problem)
               : result;
}

enum copy_result mirror_renew_source(struct mirror *mirror)
{
    return mirror_of_source(mirror, brokers_renew(&mirror->from) ? COPY_OK : COPY_RETRY);
}
