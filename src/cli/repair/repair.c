/* repair.c - the arguments of `dohle repair`. */
#include "cli/repair/repair.h"

#include <string.h>

#include "core/config.h"

/* By enum repair_choice, from its second value on. */
static const char *const choice_options[] = {
    "accept-loss", "put-back",     "refetch",      "delete-set-aside",   "scrub",
    "keep-copy",   "force-replay", "restore-meta", "set-metadata-aside", "copy-metadata-from",
    NULL,
};

void repair_keep_set_aside(struct repair_run *run,
                           int32_t broker,
                           const struct survey_set_aside *entry,
                           const char *who)
{
    findings_problem(run, "%.*s/%.*s was not deleted, because %s may need it.",
                     (int)entry->directory.size, (const char *)entry->directory.data,
                     (int)entry->name.size, (const char *)entry->name.data, who);
    repair_list_deletion(run, broker, entry);
}

static int read_selection(struct repair_run *run)
{
    struct cli *cli = run->cli;
    long long broker = -1;
    int64_t index = -1;
    if (cli_integer(cli, "broker", (struct cli_range){0, INT32_MAX}, &broker) != CLI_OK)
        return CLI_USAGE;
    if (cli->word_count == 2 && (!config_parse_int64(view_of_string(cli->words[1]), &index) ||
                                 index < 0 || index > INT32_MAX))
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not a partition number", cli->words[1]);
    run->topic = cli->word_count > 0 ? view_of_string(cli->words[0]) : VIEW_NULL;
    run->partition = (int32_t)index;
    run->broker = (int32_t)broker;
    run->name = cli_value(cli, "name");
    return CLI_OK;
}

/* These return why the options do not go together, or NULL. */
static const char *place_conflict_of(const struct repair_run *run, bool stopped)
{
    bool of_node = run->choice >= CHOICE_FORCE_REPLAY;
    bool named = stopped && run->choice == CHOICE_PUT_BACK;
    if (stopped && (run->broker >= 0 || run->choice == CHOICE_REFETCH))
        return "--broker and --refetch are for a running cluster; omit --data and --node-config";
    if (stopped && run->choice == CHOICE_SCRUB)
        return "--scrub is for a running cluster; on a stopped node, run `dohle log check DIR`";
    if (!stopped && (of_node || run->choice == CHOICE_KEEP_COPY || cli_has(run->cli, "cluster-id")))
        return "this is for a stopped node; give --node-config FILE or --data DIR";
    if (view_is(view_of_string(cli_value(run->cli, "cluster-id")), "ID"))
        return "replace ID with cluster.id from the meta.properties of another node";
    if (run->name != NULL && run->choice != CHOICE_LIST && run->choice != CHOICE_DELETE && !named)
        return "--name goes with --delete-set-aside, and with --put-back on a stopped node";
    if (named && run->name == NULL)
        return "on a stopped node, --put-back needs --name; `dohle repair` lists the names";
    return NULL;
}

static const char *selection_conflict_of(const struct repair_run *run, bool stopped)
{
    bool selected = !run->topic.null || run->broker >= 0 || run->name != NULL;
    bool of_node = run->choice >= CHOICE_FORCE_REPLAY;
    bool of_journals = stopped && run->choice == CHOICE_ACCEPT_LOSS;
    if (of_node || of_journals)
        return selected
                   ? "on a stopped node, this is done for whole log directories; for one partition, start the node and omit --data and --node-config"
                   : NULL;
    if (run->choice == CHOICE_REFETCH)
        return run->topic.null || run->broker < 0 ? "--refetch needs TOPIC and --broker" : NULL;
    if (selected && cli_has(run->cli, "all")) return "--all excludes TOPIC, --broker and --name";
    if (run->choice != CHOICE_LIST && run->choice != CHOICE_SCRUB && !selected &&
        !cli_has(run->cli, "all"))
        return "say what this is for: TOPIC [PARTITION], --broker ID or --all";
    return NULL;
}

static int run_repair(struct cli *cli)
{
    static const char *const places[] = {"bootstrap", "client-config", "node-config", "data"};
    struct findings_printer printer = {0};
    struct repair_run run = {
        .cli = cli, .sink = &printer.sink, .node_config = cli_value(cli, "node-config")};
    const char *given = NULL;
    if (read_selection(&run) != CLI_OK || cli_only_one(cli, choice_options, &given) != CLI_OK)
        return CLI_USAGE;
    for (int i = 0; choice_options[i] != NULL; i++)
        if (cli_has(cli, choice_options[i])) run.choice = (enum repair_choice)(i + 1);
    if (run.choice != CHOICE_LIST) run.option = choice_options[run.choice - 1];
    bool stopped = cli_has(cli, "data") || cli_has(cli, "node-config");
    const char *conflict = place_conflict_of(&run, stopped) ?: selection_conflict_of(&run, stopped);
    if (conflict != NULL) return cli_fail(cli, CLI_USAGE, "%s", conflict);
    for (size_t i = 0; i < ARRAY_SIZE(places); i++)
        repair_add_option(run.where, sizeof(run.where),
                          (struct repair_option){places[i], cli_value(cli, places[i])});
    run.is_stopped = stopped;
    return stopped ? repair_node(&run) : repair_cluster(&run);
}

static const struct cli_option options[] = {
    CLI_FLAG(
        "accept-loss",
        0,
        "Let the best copy of an offline partition lead, or go on without the damaged ranges of TOPIC that no copy has. This also ends the report of lost records. On a stopped node, give up what its journals cannot replay, and the lost end of the only voter's metadata log."),
    CLI_FLAG(
        "put-back",
        0,
        "Use a set-aside partition directory again, where the replica has none. On a stopped node, also replay a set-aside journal."),
    CLI_FLAG("refetch", 0, "Set the replica on --broker aside, and fetch it from another one."),
    CLI_FLAG("delete-set-aside", 0, "Delete set-aside records for good."),
    CLI_FLAG(
        "scrub",
        0,
        "Have the brokers read all records now, and wait until they have healed what they can. Then list what is left."),
    CLI_OPTION(
        "keep-copy",
        0,
        "DIR",
        "On a stopped node, use the copy in this log directory of a partition that is in several. The other copies are set aside."),
    CLI_FLAG("force-replay", 0, "On a stopped node, replay journals that may be stale."),
    CLI_FLAG("restore-meta", 0, "On a stopped node, write a lost meta.properties again."),
    CLI_FLAG(
        "set-metadata-aside",
        0,
        "On a stopped node, set the metadata log aside. The node then takes the quorum's. The only voter begins an empty one."),
    CLI_OPTION("copy-metadata-from",
               0,
               "DIR",
               "On a stopped node, replace the metadata log with that of another stopped node."),
    CLI_OPTION("broker", 0, "ID", "Only what this broker has a replica of, or has set aside."),
    CLI_OPTION("name", 0, "NAME", "Only the set-aside records of this name."),
    CLI_FLAG("all", 0, "Carry out the choice wherever it applies."),
    CLI_OPTION("node-config",
               0,
               "FILE",
               "Look at the stopped node that has this server.properties."),
    CLI_OPTION("data", 'd', "DIR", "Look at the stopped node that has this data directory."),
    CLI_OPTION("cluster-id",
               0,
               "ID",
               "For --restore-meta, if no directory of the node has the id."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_repair;
const struct cli_command command_repair = {
    .name = "repair",
    .summary = "list and repair problems of a cluster or a stopped node",
    .arguments = "[TOPIC [PARTITION]] [--broker ID] [--all] [CHOICE] [-b HOST:PORT]\n"
                 "--node-config FILE | --data DIR [CHOICE]",
    .about =
        "Lists the problems of a running cluster's disks, replicas, quorum and tiered storage. With "
        "--node-config or --data, it says why a stopped node does not start. "
        "For each, it says what happened, which offsets each choice keeps and loses, and the command. "
        "It also lists set-aside records. The exit code is 1 if there is a problem.\n\n"
        "It changes nothing unless you give a choice, which is one of the first ten options. A choice "
        "can be repeated.\n\n"
        "Each problem has a name, which `dohle help NAME` explains. Old records are read only "
        "with --scrub.",
    .options = options,
    .words_max = 2,
    .run = run_repair,
    .destructive = true,
    .examples = "# List a running cluster's problems, and the commands that repair them.\n"
                "dohle repair\n"
                "# Bring an offline partition back, although records may be lost.\n"
                "dohle repair orders 0 --accept-loss\n"
                "# Find out why a node does not start.\n"
                "dohle repair --node-config server.properties",
};
