/* mirror_demote.c - `dohle mirror demote`. */
#include "cli/mirror/mirror_command.h"
#include "copy/mirror/demote.h"
#include "copy/mirror/own_state.h"
#include "copy/mirror/standby/remedies.h"
#include "text/view_text.h"

#define SAVING_OPTIONS                                                                             \
    ARCHIVE_STORE_OPTIONS, COPIER_OPTIONS, SELECTION_GROUP_OPTIONS,                                \
        CLI_CHOICE("skip", 0, "WHAT", "groups", "Leave these out of the archive.")

static void print_own_state(struct out *out, const struct mirror_topic *topic)
{
    for (struct view list = own_state_list(topic->source); list.size > 0;) {
        struct view name = view_until(&list, ',');
        if (view_is(name, OWN_STATE_RECORDS))
            out_text(out, "  it keeps the records that the source deletes\n");
        else if (view_is(name, OWN_STATE_GROUPS))
            out_text(out, "  it has offsets of groups that the source lacks\n");
        else
            out_format(out, "  it keeps its own %.*s\n", VIEW_ARG(name));
    }
}

static void print_missing_start(struct out *out, const struct mirror_topic *topic)
{
    for (uint32_t i = 0; i < topic->source->partitions.count; i++) {
        if (topic->local->partitions.items[i].start <= topic->source->partitions.items[i].start)
            continue;
        out_text(out, "  it does not get back the older records that it has deleted\n");
        return;
    }
}

/* The mirror copies it whole, so it starts where its source does. */
static void print_recreation(struct out *out, const struct mirror_topic *topic)
{
    out_text(out, "  it is saved whole, and recreated\n");
    backup_foreach (source, topic->source->partitions) {
        int32_t index = backup_index(topic->source, source);
        const struct backup_partition *local = &topic->local->partitions.items[index];
        int64_t end = MIN(source->start, local->end);
        if (local->start < end)
            out_format(
                out,
                "  partition %d: only the archive will have offsets %lld to %lld, which the source has deleted\n",
                index, (long long)local->start, (long long)end - 1);
    }
}

static void print_topic(struct out *out, const struct mirror_topic *topic)
{
    out_escaped(out, topic->name);
    out_text(out, topic->state == MIRROR_FOLLOWING ? ": the source continues its records\n"
                                                   : ": diverged\n");
    for (uint32_t i = 0; i < topic->local->partitions.count; i++) {
        const struct backup_partition *local = &topic->local->partitions.items[i];
        int64_t first = MAX(local->start, demote_first_diverged(topic, i));
        if (topic->partitions[i].lacks_comparison)
            out_format(out,
                       "  partition %u: a batch cannot be compared, so it counts as diverged\n", i);
        if (topic->partitions[i].lacks_tombstones)
            out_format(
                out,
                "  partition %u: the source may have dropped tombstones since, so it counts as diverged\n",
                i);
        if (i >= topic->source->partitions.count)
            out_format(out, "  partition %u: the source does not have it\n", i);
        else if (first < local->end)
            out_format(out, "  partition %u: the source may lack offsets %lld to %lld\n", i,
                       (long long)first, (long long)local->end - 1);
    }
    if (topic->state == MIRROR_DEMOTING && topic->removal == REMOVAL_RECREATE)
        print_recreation(out, topic);
    if (topic->state == MIRROR_DEMOTING && topic->removal == REMOVAL_ORDERED)
        out_text(out,
                 "  only the archive of an earlier demotion has its diverged records; keep that\n");
    if (topic->removal != REMOVAL_RECREATE || topic->state != MIRROR_DEMOTING)
        print_missing_start(out, topic);
    print_own_state(out, topic);
}

/* `archive` is that of --set-aside, or NULL. */
static int plan_and_demote(struct cli *cli, struct mirror *mirror, struct archive *archive)
{
    uint32_t diverged = 0;
    if (demote_plan(mirror) != JOB_OK) return CLI_FAILED;
    backup_foreach (topic, mirror->topics) {
        print_topic(&cli->out, topic);
        diverged += topic->state == MIRROR_DEMOTING;
    }
    if (cli_flush(cli) != CLI_OK || demote_check(mirror) != JOB_OK) return CLI_FAILED;
    if (diverged > 0 && archive == NULL)
        return cli_fail(
            cli, CLI_FAILED,
            "nothing was demoted; repeat the command with --set-aside ARCHIVE to save the diverged records, or use --exclude-topic");
    int code = cli_confirm(
        cli, diverged == 0
                 ? "Make these topics read-only?"
                 : "Make these topics read-only, and move their diverged records to the archive?");
    if (code == CLI_OK) code = demote_execute(mirror, diverged > 0 ? archive : NULL);
    if (code == CLI_OK) out_format(&cli->out, "demoted: topics %u\n", mirror->topics.count);
    if (code == CLI_OK) out_format(&cli->out, "to mirror back, run `%s`\n", remedies_run(mirror));
    return code;
}

static int run_on(struct cli *cli, struct mirror *mirror)
{
    struct archive archive;
    if (!cli_has(cli, "set-aside")) return plan_and_demote(cli, mirror, NULL);
    if (copy_command_start_io(mirror->job) != CLI_OK) return CLI_FAILED;
    int code = archive_open(mirror->job, cli_value(cli, "set-aside"), ARCHIVE_CREATE, &archive);
    if (code == CLI_OK) code = plan_and_demote(cli, mirror, &archive);
    archive_close(&archive);
    return code;
}

static int run(struct cli *cli)
{
    static const struct cli_option saving[] = {SAVING_OPTIONS};
    if (!cli_has(cli, "from")) return cli_fail(cli, CLI_USAGE, "--from HOST:PORT is required");
    for (size_t i = 0; i < ARRAY_SIZE(saving); i++)
        if (cli_has(cli, saving[i].name) && !cli_has(cli, "set-aside"))
            return cli_fail(cli, CLI_USAGE, "--%s needs --set-aside", saving[i].name);
    return mirror_command_run(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    CLI_FLAG("force", 0, "Even if this cluster was promoted last, or has newer records."),
    CLI_OPTION("set-aside", 0, "ARCHIVE", "Save diverged records to this directory or S3 prefix."),
    SAVING_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_demote;
const struct cli_command command_mirror_demote = {
    .name = "mirror demote",
    .summary = "turn topics into mirrors of their promoted copies",
    .arguments = "--from HOST:PORT [--topic NAME]",
    .about =
        "Makes the topics read-only, so that `dohle mirror run` copies only what they lack. A "
        "topic with records that the source does not have needs --set-aside. Those records are "
        "saved and verified, and then removed. Without --force, it refuses the cluster that was "
        "promoted last, and removes no record that is newer than the promotion.",
    .options = options,
    .run = run,
    .destructive = true,
    .examples = "# After a failover, prepare the old source to mirror the standby cluster.\n"
                "dohle mirror demote --from standby:9092 -b prod:9092",
};
