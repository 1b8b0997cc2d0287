/* check.c - `dohle check SUITE HOST:PORT`: give a running server a suite of rows. */
#include "check/check.h"

#include <stdio.h>

#include "check/peer.h"
#include "cli/client/client_security.h"
#include "sys/host_port.h"

#define HOST_BYTES 256

/* "host:port", "[::1]:port"; CLI_USAGE: it is neither. `host` holds HOST_BYTES. */
static enum cli_exit split(struct cli *cli, const char *text, char *host, const char **port)
{
    struct host_port parts = host_port_split(view_of_string(text));
    if (parts.host.size == 0 || parts.host.size >= HOST_BYTES || parts.port.size == 0)
        return (enum cli_exit)cli_fail(cli, CLI_USAGE, "invalid address \"%s\": expected HOST:PORT",
                                       text);
    (void)snprintf(host, HOST_BYTES, "%.*s", (int)parts.host.size, (const char *)parts.host.data);
    *port = (const char *)parts.port.data;
    return CLI_OK;
}

/* With TLS or SASL, tries one connection, so that a wrong setting is reported once. */
static enum cli_exit set_security(struct cli *cli,
                                  struct arena *arena,
                                  struct client_security *security,
                                  struct check_target *target)
{
    struct client_config config;
    struct dial dial;
    enum cli_exit code = client_config_read_properties(cli, arena, &config);
    if (code == CLI_OK) code = client_config_check(cli, &config, false);
    if (code == CLI_OK) code = client_security_open(cli, &config, arena, security);
    if (code != CLI_OK || (security->tls == NULL && security->login == NULL)) return code;
    target->security = security;
    const char *error = peer_connect(target, &dial);
    dial_close(&dial);
    if (error == NULL) return CLI_OK;
    return (enum cli_exit)cli_fail(cli, CLI_FAILED, "could not connect to %s:%s: %s", target->host,
                                   target->port, error);
}

static int run_suite(struct cli *cli,
                     const struct check_suite *suite,
                     const struct check_wish *wish)
{
    char host[HOST_BYTES];
    struct check_target target = {.host = host, .mem = cli->mem};
    struct check_report report;

    enum cli_exit code = split(cli, cli->words[0], host, &target.port);
    struct client_security security = {0};
    struct arena arena;
    arena_init(&arena, cli->mem, 0);
    if (code == CLI_OK) code = set_security(cli, &arena, &security, &target);
    bool ran = code == CLI_OK && check_suite_run(suite, &target, wish, cli->mem, &report);
    client_security_close(&security);
    arena_free(&arena);
    if (code != CLI_OK) return (int)code;
    if (!ran) code = (enum cli_exit)cli_fail(cli, CLI_FAILED, "%s", report.trouble);
    if (ran && cli_has(cli, "json")) check_report_json(&cli->out, &report);
    if (ran && !cli_has(cli, "json")) check_report_text(&cli->out, &report);
    if (ran && report.failed > 0) code = CLI_FAILED;
    if (ran && report.count == 0)
        code = (enum cli_exit)cli_fail(cli, CLI_USAGE, "no case id contains this text");
    check_report_free(&report, cli->mem);
    return (int)code;
}

static int run_liveness(struct cli *cli)
{
    struct check_wish wish = {
        .only = cli_value(cli, "only"),
        .restart = cli_value(cli, "restart"),
        .lengthy = cli_has(cli, "long"),
    };
    return run_suite(cli, &check_liveness, &wish);
}

static int run_broker_liveness(struct cli *cli)
{
    struct check_wish wish = {.only = cli_value(cli, "only")};
    return run_suite(cli, &check_broker_liveness, &wish);
}

static const struct cli_option options[] = {
    CLI_FLAG("json", 0, "Print one line of JSON instead of the table."),
    CLI_OPTION("only", 0, "TEXT", "Run only the cases whose id contains TEXT."),
    CLIENT_PROPERTY_OPTIONS,
    CLI_OPTIONS_END,
};

static const struct cli_option liveness_options[] = {
    CLI_FLAG("json", 0, "Print one line of JSON instead of the table."),
    CLI_FLAG("long", 0, "Include cases that take more than two minutes."),
    CLI_OPTION("only", 0, "TEXT", "Run only the cases whose id contains TEXT."),
    CLI_OPTION("restart",
               0,
               "COMMAND",
               "Shell command that restarts the server; enables the restart cases."),
    CLIENT_PROPERTY_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_check_liveness;
const struct cli_command command_check_liveness = {
    .name = "check liveness",
    .summary = "test group heartbeats, session timeouts and rebalances",
    .arguments = "HOST:PORT [--json] [--long] [--only TEXT] [--restart COMMAND]",
    .about =
        "Runs conformance cases against any Kafka-compatible server: Heartbeat in every "
        "version and group state, session and rebalance timeouts, JoinGroup, SyncGroup, "
        "LeaveGroup, static membership, and share, streams and consumer groups (KIP-848) with and without classic "
        "members.\n\n"
        "The expected results are those of Apache Kafka 4.4 with default configs; cases for "
        "group size limits, ACLs and multiple brokers need a server configured for them. Cases "
        "run concurrently, each in its own group named dohle-check*. They leave empty groups, "
        "which the server expires. The --restart command, such as 'systemctl restart kafka', "
        "runs once after all other cases and must shut the server down cleanly.\n\n"
        "The exit code is 1 if a case failed. A case that cannot run on this server is skipped "
        "with a reason.",
    .options = liveness_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_liveness,
    .examples = "dohle check liveness localhost:9092",
};

extern const struct cli_command command_check_broker_liveness;
const struct cli_command command_check_broker_liveness = {
    .name = "check broker-liveness",
    .summary = "test a controller's broker registration, heartbeats and fencing",
    .arguments = "HOST:PORT [--json] [--only TEXT]",
    .about =
        "Connects simulated brokers to a KRaft controller listener. They register, send "
        "heartbeats, time out, shut down, restart, and report offline and cordoned log "
        "directories. This covers the state transitions and errors of BrokerHeartbeat in every "
        "version, sessions and registration.\n\n"
        "The expected results are those of Apache Kafka 4.4 with default configs. Cases run "
        "concurrently, with broker ids from 1000000000 and topics named dohle-check*. Both are "
        "removed at the end, but clients see them meanwhile: do not run this on a shared "
        "cluster.\n\n"
        "The exit code is 1 if a case failed. A case that cannot run on this controller is "
        "skipped with a reason.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run_broker_liveness,
    .examples = "dohle check broker-liveness localhost:9093",
};
