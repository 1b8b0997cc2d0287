/* cluster_decommission.c - `dohle cluster decommission`. */
#include "admin/moves/decommission.h"
#include "admin/moves/plan_file.h"
#include "cli/admin/moves_show.h"
#include "core/config.h"

static void print_step(struct decommission *d, enum decommission_step step)
{
    static const char *const texts[] = {[DECOMMISSION_CORDONED] = "is cordoned",
                                        [DECOMMISSION_DRAINED] = "has no replicas",
                                        [DECOMMISSION_VOTER_REMOVED] = "is no longer a voter",
                                        [DECOMMISSION_UNREGISTERED] =
                                            "is unregistered; stop it if it is running"};
    struct cli *cli = d->moves->talk->cli;
    if (cli_has(cli, "json")) return;
    out_format(&cli->out, "node %d %s\n", d->id, texts[step]);
    (void)cli_flush(cli); /* A closed output is no reason to stop halfway. */
}

static void put_plan_json(struct cli *cli, const struct decommission *d)
{
    struct json_writer w = {.out = &cli->out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("node", d->id), JSON_BOOL("voter", d->is_voter),
             JSON_INT("offline", d->offline));
    plan_file_put(&w, &d->layout.plan);
    moves_show_totals_json(&w, &d->layout.plan);
    json_writer_end_line(&w);
}

static bool plan_and_run(struct cli *cli, struct decommission *d)
{
    if (!decommission_check(d)) return false;
    if (cli_has(cli, "json")) {
        put_plan_json(cli, d);
    } else {
        moves_show_plan(&cli->out, &d->layout);
        if (d->is_voter) out_format(&cli->out, "\nvoter to remove: %d\n", d->id);
    }
    if (cli_flush(cli) != CLI_OK) return false;
    if (cli_has(cli, "dry-run")) return decommission_check_offline(d);
    bool done = decommission_run(d);
    if (done && d->is_voter)
        cli_hint(
            cli,
            "a controller that is still running registers again; after you have stopped it, run `dohle cluster remove-controller %d --unregister`",
            d->id);
    if (!done && d->is_running)
        cli_hint(
            cli,
            "to keep the broker, lift its cordon with `dohle cluster decommission %d --cancel`",
            d->id);
    return done;
}

static bool execute(struct cli *cli, struct decommission *d)
{
    if (cli_has(cli, "cancel")) {
        if (!decommission_cancel(d)) return false;
        if (cli_has(cli, "json"))
            out_text(&cli->out, "{\"cancelled\":true}\n");
        else
            out_format(&cli->out, "cancelled the decommissioning of broker %d%s\n", d->id,
                       d->is_running ? "; `dohle cluster rebalance` moves replicas back to it"
                                     : "");
        return true;
    }
    bool read_only = cli_has(cli, "dry-run");
    if (!read_only) moves_command_catch_signals();
    bool done = moves_begin(d->moves, read_only) && plan_and_run(cli, d);
    return moves_end(d->moves, !read_only) && done;
}

static int run(struct cli *cli)
{
    static const char *const others[] = {"by",       "accept-loss", "dry-run",
                                         "throttle", "wait",        "stall-timeout"};
    int64_t id;
    if (!config_parse_int64(view_of_string(cli->words[0]), &id) || id < 0 || id > INT32_MAX)
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not a node id", cli->words[0]);
    for (size_t i = 0; i < ARRAY_SIZE(others); i++)
        if (cli_has(cli, "cancel") && cli_has(cli, others[i]))
            return cli_fail(cli, CLI_USAGE, "--cancel cannot be combined with --%s", others[i]);
    struct moves_command command = {0};
    struct decommission d = {.moves = &command.moves,
                             .id = (int32_t)id,
                             .measure = moves_command_measure(cli),
                             .accept_loss = cli_has(cli, "accept-loss"),
                             .completed = print_step};
    (void)snprintf(command.text, sizeof(command.text), "cluster decommission %d", d.id);
    int code = moves_command_open(cli, &command);
    if (code == CLI_OK && !execute(cli, &d)) code = CLI_FAILED;
    layout_free(&d.layout);
    talk_close(&command.talk);
    return code;
}

static const struct cli_option options[] = {
    CLI_CHOICE("by",
               0,
               "MEASURE",
               "count|size",
               "Prefer the brokers with the fewest replicas (default), or the emptiest disks."),
    CLI_FLAG("dry-run", 0, "Check it, print the plan and change nothing."),
    CLI_FLAG("accept-loss",
             0,
             "Give up the records of offline partitions that only this broker may have."),
    MOVES_OPTIONS,
    CLI_FLAG("cancel", 0, "Cancel its moves and lift its cordon."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_decommission;
const struct cli_command command_cluster_decommission = {
    .name = "cluster decommission",
    .summary = "move everything off a node and remove it from the cluster",
    .arguments = "ID [-b HOST:PORT] [--dry-run | --cancel]",
    .about =
        "Cordons the broker, moves its replicas, removes it from the voters and unregisters it. The node may be running or dead; "
        "stop a running one afterwards. Nothing changes if its replicas do not fit elsewhere or the quorum needs it. "
        "After an interruption, run the command again to continue.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .destructive = true,
    .examples = "# Look at the plan, and then remove node 3.\n"
                "dohle cluster decommission 3 --dry-run\n"
                "dohle cluster decommission 3",
};
