/* talk_open.c - see talk_open.h. */
#include "cli/client/talk_open.h"

#include "cli/stop.h"
#include "cli/system.h"

#define TIMEOUT_DEFAULT_S 10

_Static_assert((int)TALK_FAILED == CLI_FAILED && (int)TALK_INVALID == CLI_USAGE,
               "the admin client's results are exit codes");

static void print_message(struct talk *talk, enum talk_message kind, const char *text)
{
    switch (kind) {
    case TALK_ERROR: (void)cli_fail(talk->cli, CLI_FAILED, "%s", text); break;
    case TALK_HINT: cli_hint(talk->cli, "%s", text); break;
    case TALK_WARNING: cli_warn(talk->cli, "%s", text); break;
    case TALK_DEBUG: (void)fprintf(talk->cli->errors, "debug: %s\n", text); break;
    }
}

static bool is_stopping(void *unused)
{
    return cli_stop_signal != 0;
}

const struct client_transport *talk_cli_transport(void)
{
    static struct client_transport own;
    if (cli_system != NULL) return cli_system->transport;
    own = client_transport_system;
    own.is_stopping = is_stopping;
    return &own;
}

enum cli_exit talk_configure(struct cli *cli, struct talk *out)
{
    long long seconds = TIMEOUT_DEFAULT_S;
    enum cli_exit code = cli_integer(cli, "timeout", (struct cli_range){1, 3600}, &seconds);
    talk_init(out, cli->mem, print_message, (int)seconds * 1000);
    out->cli = cli;
    out->transport = talk_cli_transport();
    if (code == CLI_OK) code = client_config_read(cli, &out->arena, &out->config);
    if (code != CLI_OK) return code;
    if (!talk_has_address(out))
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "invalid address \"%s\": expected HOST:PORT",
                                       out->config.bootstrap);
    return client_security_open(cli, &out->config, &out->arena, &out->security);
}

enum cli_exit talk_open_bounded(struct cli *cli, struct talk *out, int64_t latest_ms)
{
    enum cli_exit code = talk_configure(cli, out);
    out->deadline_ms = MIN(latest_ms, talk_now_ms(out) + out->timeout_ms);
    if (code == CLI_OK) code = client_config_check(cli, &out->config, false);
    return code == CLI_OK ? (enum cli_exit)talk_connect(out, false) : code;
}

enum cli_exit talk_open(struct cli *cli, struct talk *out)
{
    return talk_open_bounded(cli, out, 0);
}

int talk_run(struct cli *cli, int (*run)(struct talk *talk, void *context), void *context)
{
    struct talk talk;
    int code = talk_configure(cli, &talk);
    if (code == CLI_OK) code = client_config_check(cli, &talk.config, true);
    if (code == CLI_OK) code = talk_connect(&talk, true);
    if (code == CLI_OK) code = run(&talk, context);
    talk_close(&talk);
    return code;
}
