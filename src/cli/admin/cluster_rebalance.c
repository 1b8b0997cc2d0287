/* cluster_rebalance.c - `dohle cluster rebalance`: turns the options into a plan, and runs it. */
#include <errno.h>

#include "admin/moves/plan_file.h"
#include "admin/moves/throttles.h"
#include "admin/tasks/cluster_state.h"
#include "admin/tasks/configs.h"
#include "cli/admin/moves_show.h"
#include "core/config.h"

#define PLAN_FILE_BYTES (256u * 1024u * 1024u)
#define TO_MAX          1024
#define LOWER           "lower-replication-factor"

struct rebalance {
    struct moves_command command;
    struct cli *cli;
    struct layout layout;
    long long raise_to, lower_to, sample_s; /* A factor is 0 without its option. */
    int32_t to[TO_MAX], to_count;
    struct view file; /* The text of --apply. */
    int32_t missing;  /* Entries of the file whose partition does not exist. */
};

/* The options that decide what moves. */
static const char *const planning[] = {
    "by", "topic", "partition", "to", "drain", "replication-factor", LOWER, "apply", NULL};

/* ---- options --------------------------------------------------------------------------------- */

static bool parse_id(struct view text, int32_t *out)
{
    int64_t number;
    bool valid = config_parse_int64(text, &number) && number >= 0 && number <= INT32_MAX;
    *out = valid ? (int32_t)number : -1;
    return valid;
}

static int count_given(const struct cli *cli, const char *option)
{
    int count = 0;
    for (int at = 0; cli_next(cli, option, &at) != NULL;)
        count++;
    return count;
}

static int refuse_with(struct cli *cli, const char *option, const char *const *others)
{
    for (; cli_has(cli, option) && *others != NULL; others++)
        if (strcmp(*others, option) != 0 && cli_has(cli, *others))
            return cli_fail(cli, CLI_USAGE, "--%s cannot be combined with --%s", option, *others);
    return CLI_OK;
}

static int read_to(struct rebalance *r)
{
    struct view rest = config_list(view_of_string(cli_value(r->cli, "to"))), item;
    bool valid = true;
    while (valid && config_list_next(&rest, &item)) {
        int32_t id;
        valid = parse_id(item, &id) && r->to_count < (int32_t)ARRAY_SIZE(r->to) &&
                !balance_contains(r->to, r->to_count, id);
        if (valid) r->to[r->to_count++] = id;
    }
    if (!valid || r->to_count == 0)
        return cli_fail(r->cli, CLI_USAGE,
                        "--to takes distinct broker ids, such as 2,3,1, not \"%s\"",
                        cli_value(r->cli, "to"));
    return cli_has(r->cli, "partition")
               ? CLI_OK
               : cli_fail(r->cli, CLI_USAGE, "--to needs --topic and --partition");
}

static int read_options(struct rebalance *r)
{
    struct cli *cli = r->cli;
    const struct cli_range factors = {1, INT16_MAX};
    static const char *const acting[] = {"cancel", "throttle",      "dry-run", "save",
                                         "wait",   "stall-timeout", NULL};
    if (cli_has(cli, "remove-throttles") && !cli_has(cli, "cancel"))
        return cli_fail(cli, CLI_USAGE, "--remove-throttles needs --cancel");
    if (refuse_with(cli, "status", planning) != CLI_OK ||
        refuse_with(cli, "status", acting) != CLI_OK ||
        refuse_with(cli, "cancel", planning) != CLI_OK ||
        refuse_with(cli, "apply", planning) != CLI_OK ||
        refuse_with(cli, "cancel", acting) != CLI_OK ||
        refuse_with(cli, "to", (const char *[]){"by", "drain", "replication-factor", NULL}) !=
            CLI_OK ||
        refuse_with(cli, LOWER, (const char *[]){"replication-factor", NULL}) != CLI_OK ||
        cli_integer(cli, "replication-factor", factors, &r->raise_to) != CLI_OK ||
        cli_integer(cli, LOWER, factors, &r->lower_to) != CLI_OK ||
        cli_integer(cli, "sample", (struct cli_range){1, 60}, &r->sample_s) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(cli, "sample") && moves_command_measure(cli) != BALANCE_LOAD)
        return cli_fail(cli, CLI_USAGE, "--sample needs --by load");
    if (cli_has(cli, "partition") && count_given(cli, "topic") != 1)
        return cli_fail(cli, CLI_USAGE, "--partition needs one --topic");
    if (r->lower_to > 0 && !cli_has(cli, "topic"))
        return cli_fail(cli, CLI_USAGE, "--" LOWER " deletes replicas, so it needs --topic");
    return cli_has(cli, "to") ? read_to(r) : CLI_OK;
}

/* The same text means the same command, whatever its connection and throttle are. */
static void describe_command(struct rebalance *r)
{
    char *text = r->command.text;
    size_t size = sizeof(r->command.text);
    (void)snprintf(text, size, "cluster rebalance");
    for (const char *const *option = planning; *option != NULL; option++) {
        const char *value;
        for (int at = 0; (value = cli_next(r->cli, *option, &at)) != NULL;)
            (void)snprintf(text + strlen(text), size - strlen(text), " --%s %s", *option, value);
    }
    for (size_t end = strlen(text); text[end - 1] == ' '; end--)
        text[end - 1] = '\0';
}

/* ---- the plan -------------------------------------------------------------------------------- */

static int mark_drained(struct rebalance *r)
{
    const char *value;
    for (int at = 0; (value = cli_next(r->cli, "drain", &at)) != NULL;) {
        int32_t id;
        struct balance_broker *broker =
            parse_id(view_of_string(value), &id) ? layout_broker(&r->layout, id) : NULL;
        if (broker == NULL)
            return cli_fail(
                r->cli, CLI_FAILED,
                "--drain %s: no broker with this id is available or has a replica; see `dohle cluster brokers`",
                value);
        broker->state = BALANCE_DRAINED;
    }
    return CLI_OK;
}

static int select_partition(struct rebalance *r, struct balance_partition *p)
{
    p->target_count = r->lower_to > 0 ? MIN(p->current_count, (int32_t)r->lower_to)
                                      : MAX(p->current_count, (int32_t)r->raise_to);
    if (r->to_count == 0) return CLI_OK;
    if (r->lower_to > 0 ? r->to_count != r->lower_to : r->to_count < p->current_count)
        return cli_fail(
            r->cli, CLI_FAILED,
            "partition %d has %d replicas, and --to names %d; name them all, or add --" LOWER " %d",
            p->index, p->current_count, r->to_count, r->to_count);
    p->wanted = r->to;
    p->target_count = r->to_count;
    return CLI_OK;
}

static int select_topic(struct rebalance *r, const char *name)
{
    struct view topic = view_of_string(name);
    struct balance_partition *p = layout_partition(&r->layout, topic, 0);
    int code = CLI_OK;
    if (p == NULL)
        return cli_fail(r->cli, CLI_FAILED, "--topic %s: no such topic; see `dohle topic list`",
                        name);
    for (int32_t i = 1; code == CLI_OK && p != NULL && !cli_has(r->cli, "partition"); i++) {
        code = select_partition(r, p);
        p = layout_partition(&r->layout, topic, i);
    }
    const char *value;
    for (int at = 0; code == CLI_OK && (value = cli_next(r->cli, "partition", &at)) != NULL;) {
        int32_t index;
        p = parse_id(view_of_string(value), &index) ? layout_partition(&r->layout, topic, index)
                                                    : NULL;
        code = p != NULL ? select_partition(r, p)
                         : cli_fail(r->cli, CLI_FAILED,
                                    "--partition %s: \"%s\" has no such partition", value, name);
    }
    return code;
}

static int select_from_file(struct rebalance *r, const char *path)
{
    r->missing = plan_file_read(&r->command.talk, &r->layout, path, r->file);
    return r->missing < 0 ? CLI_FAILED : CLI_OK;
}

static int select_partitions(struct rebalance *r)
{
    struct balance_plan *plan = &r->layout.plan;
    const char *name;
    int code = CLI_OK;
    if (cli_has(r->cli, "apply")) return select_from_file(r, cli_value(r->cli, "apply"));
    for (int at = 0; code == CLI_OK && (name = cli_next(r->cli, "topic", &at)) != NULL;)
        code = select_topic(r, name);
    for (int32_t i = 0; code == CLI_OK && !cli_has(r->cli, "topic") && i < plan->partition_count;
         i++)
        code = select_partition(r, &plan->partitions[i]);
    return code;
}

static int check_factor(struct rebalance *r)
{
    int32_t open = 0;
    for (int32_t i = 0; i < r->layout.plan.broker_count; i++)
        open += r->layout.plan.brokers[i].state == BALANCE_OPEN;
    if (r->raise_to <= open || r->layout.plan.partition_count == 0) return CLI_OK;
    return cli_fail(
        r->cli, CLI_FAILED,
        "replication factor %lld is larger than the number of available brokers (%d); add a broker first",
        r->raise_to, open);
}

static void warn_about_lowering(struct rebalance *r, const struct balance_partition *p)
{
    char name[256];
    (void)snprintf(name, sizeof(name), "%.*s", (int)p->topic.size, (const char *)p->topic.data);
    if (r->lower_to == 0)
        cli_warn(r->cli, "the plan lowers the replication factor of \"%s\" to %d", name,
                 p->target_count);
    long long min_isr = configs_try_topic_number(&r->command.talk, name, "min.insync.replicas");
    if (min_isr > p->target_count)
        cli_warn(r->cli,
                 "\"%s\" has min.insync.replicas=%lld, but will have a replication factor of %d",
                 name, min_isr, p->target_count);
}

static void warn_about_plan(struct rebalance *r)
{
    const struct balance_plan *plan = &r->layout.plan;
    struct view warned = VIEW_EMPTY;
    int32_t larger = 0;
    for (const struct balance_partition *p = plan->partitions;
         p < plan->partitions + plan->partition_count; p++) {
        larger += r->raise_to > 0 && p->target_count > r->raise_to;
        if (p->target == NULL || p->target_count >= p->current_count ||
            view_equal(p->topic, warned))
            continue;
        warn_about_lowering(r, p);
        warned = p->topic;
    }
    if (larger > 0)
        cli_warn(
            r->cli,
            "--replication-factor only adds replicas, so %d partition%s more than %lld; --" LOWER
            " removes replicas",
            larger, larger == 1 ? " keeps" : "s keep", r->raise_to);
    for (const struct balance_broker *b = plan->brokers; b < plan->brokers + plan->broker_count;
         b++)
        if (b->state == BALANCE_CORDONED)
            cli_warn(
                r->cli,
                "broker %d is cordoned and gets no replicas; `dohle cluster decommission %d --cancel` lifts that",
                b->id, b->id);
}

static int make_plan(struct rebalance *r)
{
    struct talk *talk = &r->command.talk;
    if (!layout_read(talk, &r->layout) || mark_drained(r) != CLI_OK ||
        select_partitions(r) != CLI_OK || check_factor(r) != CLI_OK)
        return CLI_FAILED;
    r->layout.plan.measure = moves_command_measure(r->cli);
    if (r->layout.plan.measure == BALANCE_LOAD &&
        !layout_measure_load(talk, &r->layout, r->sample_s * 1000))
        return CLI_FAILED;
    if (!layout_compute(talk, &r->layout)) return CLI_FAILED;
    if (!cli_has(r->cli, "topic") && !layout_find_hidden(talk, &r->layout)) return CLI_FAILED;
    warn_about_plan(r);
    return CLI_OK;
}

/* ---- the command ----------------------------------------------------------------------------- */

static void put_json(struct out *out, const struct balance_plan *plan, bool totals)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL));
    plan_file_put(&w, plan);
    if (totals) moves_show_totals_json(&w, plan);
    json_writer_end_line(&w);
}

static int save_plan(struct rebalance *r, const char *path)
{
    struct out text = {.mem = r->cli->mem};
    put_json(&text, &r->layout.plan, false);
    errno = ENOMEM;
    FILE *file = text.failed ? NULL : fopen(path, "we");
    bool written = file != NULL && fwrite(text.text, 1, text.size_bytes, file) == text.size_bytes;
    if (file != NULL) written &= fclose(file) == 0;
    int code = written
                   ? CLI_OK
                   : cli_fail(r->cli, CLI_FAILED, "could not write %s: %s", path, strerror(errno));
    out_free(&text);
    return code;
}

static int report_hidden(struct rebalance *r)
{
    const struct balance_plan *plan = &r->layout.plan;
    int code = CLI_OK;
    for (const struct balance_broker *b = plan->brokers; b < plan->brokers + plan->broker_count;
         b++)
        if (b->may_have_hidden)
            code = cli_fail(
                r->cli, CLI_FAILED,
                "broker %d %s replicas of topics that this user may not describe; run `dohle cluster rebalance --drain %d` as a user who may, or name your topics with --topic",
                b->id, b->listed ? "keeps" : "may keep", b->id);
    return code;
}

static int plan_and_run(struct rebalance *r, bool read_only)
{
    struct cli *cli = r->cli;
    if (make_plan(r) != CLI_OK) return CLI_FAILED;
    if (cli_has(cli, "json"))
        put_json(&cli->out, &r->layout.plan, cli_has(cli, "by"));
    else
        moves_show_plan(&cli->out, &r->layout);
    if (cli_has(cli, "save") && save_plan(r, cli_value(cli, "save")) != CLI_OK) return CLI_FAILED;
    if (cli_flush(cli) != CLI_OK) return CLI_FAILED;
    enum moves_result result =
        read_only ? MOVES_DONE : moves_run(&r->command.moves, &r->layout.plan, false);
    int32_t left = r->missing + layout_report_problems(&r->command.talk, &r->layout);
    int hidden = report_hidden(r);
    if (result == MOVES_PARTLY)
        return cli_fail(cli, CLI_FAILED,
                        "some moves have failed; run the command again to plan them anew");
    if (left > 0) return cli_fail(cli, CLI_FAILED, "partitions that the plan leaves out: %d", left);
    if (hidden != CLI_OK) return hidden;
    if (result == MOVES_DONE && !read_only && cli_has(cli, "drain"))
        cli_hint(
            cli,
            "new topics can still be placed on a drained broker; `dohle cluster decommission %s` removes it for good",
            cli_value(cli, "drain"));
    return result == MOVES_DONE ? CLI_OK : CLI_FAILED;
}

static void warn_about_fenced(struct talk *talk)
{
    const struct describe_cluster_response *cluster = cluster_state_brokers(talk);
    for (int32_t i = 0; cluster != NULL && i < cluster->brokers.count; i++)
        if (cluster->brokers.items[i].is_fenced)
            cli_warn(talk->cli, "broker %d is fenced and keeps its throttle, if it has one",
                     cluster->brokers.items[i].broker_id);
}

static int cancel(struct rebalance *r)
{
    struct moves *moves = &r->command.moves;
    bool cancelled = moves_cancel(moves, -1) == 0;
    bool removes = cli_has(r->cli, "remove-throttles");
    if (!moves_end(moves, cancelled) || !cancelled ||
        (removes && !throttles_remove_all(moves->talk)))
        return CLI_FAILED;
    /* Nothing tells the throttles of another tool from the operator's. */
    if (!removes && !moves->found_command)
        cli_hint(
            r->cli,
            "no throttle was changed; `dohle cluster rebalance --status` lists them, and `dohle cluster rebalance --cancel --remove-throttles` removes all");
    warn_about_fenced(moves->talk);
    if (cli_has(r->cli, "json"))
        out_text(&r->cli->out, "{\"cancelled\":true}\n");
    else
        out_format(&r->cli->out, "cancelled all reassignments%s\n",
                   removes                ? " and removed all replication throttles"
                   : moves->found_command ? " and restored the previous replication throttles"
                                          : "");
    return CLI_OK;
}

static int rebalance(struct rebalance *r)
{
    bool read_only = cli_has(r->cli, "dry-run") || cli_has(r->cli, "save");
    describe_command(r);
    /* Before the lock is taken, because a pipe can block. */
    if (cli_has(r->cli, "apply")) {
        r->file =
            cli_read_text(r->cli, cli_value(r->cli, "apply"), PLAN_FILE_BYTES, &r->cli->lists);
        if (r->file.null || !talk_renew(&r->command.talk)) return CLI_FAILED;
    }
    if (moves_command_measure(r->cli) == BALANCE_LOAD)
        r->command.moves.lock.pause_ms = r->sample_s * 1000;
    if (!read_only) moves_command_catch_signals();
    int code = moves_begin(&r->command.moves, read_only) ? plan_and_run(r, read_only) : CLI_FAILED;
    return moves_end(&r->command.moves, !read_only) ? code : CLI_FAILED;
}

static int run(struct cli *cli)
{
    struct rebalance r = {.cli = cli, .sample_s = 10, .file = VIEW_NULL};
    if (read_options(&r) != CLI_OK) return CLI_USAGE;
    int code = moves_command_open(cli, &r.command);
    if (code == CLI_OK && cli_has(cli, "status"))
        code = moves_show_status(&r.command.talk);
    else if (code == CLI_OK)
        code = cli_has(cli, "cancel") ? cancel(&r) : rebalance(&r);
    layout_free(&r.layout);
    talk_close(&r.command.talk);
    return code;
}

static const struct cli_option options[] = {
    CLI_CHOICE("by",
               0,
               "MEASURE",
               "count|size|load",
               "Even out the number of replicas (default), the disks, or the leaders' traffic."),
    CLI_OPTION("sample",
               0,
               "SECONDS",
               "With --by load: how long to measure the traffic (default: 10)."),
    CLI_OPTION("replication-factor",
               'r',
               "N",
               "Add replicas to partitions that have fewer than N; never removes one."),
    CLI_OPTION(LOWER,
               0,
               "N",
               "With --topic: remove replicas from partitions that have more than N."),
    CLI_OPTION("drain", 0, "BROKER", "Move all replicas off this broker; may be repeated."),
    CLI_OPTION("topic",
               't',
               "TOPIC",
               "Only this topic; may be repeated (default: all, including internal topics)."),
    CLI_OPTION("partition", 'p', "N", "Only this partition of the topic; may be repeated."),
    CLI_OPTION("to",
               0,
               "BROKER,...",
               "With --partition: its new replicas, the preferred leader first."),
    CLI_FLAG("dry-run", 0, "Print the plan and change nothing."),
    CLI_OPTION("save",
               0,
               "FILE",
               "Like --dry-run, and write the plan in the JSON of kafka-reassign-partitions."),
    CLI_OPTION("apply", 0, "FILE", "Carry out a plan in that JSON; - is standard input."),
    MOVES_OPTIONS,
    CLI_FLAG(
        "cancel",
        0,
        "Cancel all reassignments, and restore the throttles that an interrupted run has replaced."),
    CLI_FLAG("remove-throttles", 0, "With --cancel: remove all throttles, including your own."),
    CLI_FLAG("status", 0, "Show the running command, the moves, the cordons and the throttles."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_cluster_rebalance;
const struct cli_command command_cluster_rebalance = {
    .name = "cluster rebalance",
    .summary = "spread replicas and leaders over brokers and racks",
    .arguments =
        "[-b HOST:PORT] [--by count|size|load] [--replication-factor N] [--drain BROKER]... [--dry-run]\n"
        "--topic TOPIC --partition N --to BROKER,...\n"
        "--apply FILE\n"
        "--status | --cancel",
    .about =
        "Prints a plan, executes it and waits. Partitions that cannot move are listed, and the exit code is then 1. "
        "Ctrl-C cancels the unfinished moves. If the command is killed, run it again to continue. "
        "The throttle configs of the brokers and of the moved topics are replaced while it runs and restored afterwards.",
    .options = options,
    .run = run,
    .destructive = true,
    .examples = "# Show the moves that would even out the disks.\n"
                "dohle cluster rebalance --by size --dry-run\n"
                "# Spread the replicas after adding a broker.\n"
                "dohle cluster rebalance",
};
