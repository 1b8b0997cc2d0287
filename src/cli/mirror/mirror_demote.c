/* mirror_demote.c - `dohle mirror demote`: turns writable topics into mirrors, to mirror back.
 *
 * A record that arrives between the comparison and the demotion stops its partition at the mirror's
 * own comparison. */
#include "cli/backup/restore.h"
#include "cli/mirror/set_aside.h"
#include "sys/clock.h"

#define SAVING_OPTIONS                                                                             \
    ARCHIVE_STORE_OPTIONS, COPIER_OPTIONS, SELECTION_GROUP_OPTIONS,                                \
        CLI_CHOICE("skip", 0, "WHAT", "groups", "Leave these out of the archive.")

static bool source_continues(const struct mirror_topic *topic, uint32_t index)
{
    if (index >= topic->source->partitions.count) return false;
    const struct backup_partition *source = &topic->source->partitions.items[index];
    const struct backup_partition *local = &topic->local->partitions.items[index];
    return source->stop == BACKUP_RUNNING &&
           (topic->partitions[index].equal_ms >= 0 ||
            (local->start == local->end && local->end <= source->start));
}

static void classify(struct mirror_topic *topic)
{
    for (uint32_t i = 0; i < topic->local->partitions.count; i++)
        if (!source_continues(topic, i)) topic->state = MIRROR_DEMOTING;
    backup_foreach (partition, topic->source->partitions) {
        int64_t equal_ms = topic->partitions[backup_index(topic->source, partition)].equal_ms;
        partition->since_ms = equal_ms < 0 ? clock_wall_ms() : MIN(equal_ms, clock_wall_ms());
    }
}

static bool can_demote(const struct mirror_topic *topic)
{
    if (topic->state == MIRROR_DEMOTING) return topic->source != NULL;
    return topic->state == MIRROR_CONFLICT && backup_config(topic->local, RESTORE_CONFIG).size == 0;
}

/* Compares the writable topics as if they were mirrors, and forgets the others. */
static enum copy_result compare(void *context)
{
    struct mirror *mirror = context;
    enum copy_result result = mirror_survey(mirror);
    uint32_t kept = 0;
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics) {
        if (!can_demote(topic)) continue;
        topic->state = MIRROR_FOLLOWING;
        topic->source->partitions.count =
            MIN(topic->source->partitions.count, topic->local->partitions.count);
        memset(topic->partitions, 0, topic->local->partitions.count * sizeof(*topic->partitions));
        mirror->topics.items[kept++] = *topic;
    }
    mirror->topics.count = kept;
    mirror->previous = (struct backup_state){0};
    result = mirror_compare(mirror);
    if (result == COPY_OK && kept > 0) result = mirror_read_reverse_checkpoints(mirror);
    if (result == COPY_OK) result = mirror_find_common(mirror);
    if (result != COPY_OK) return result;
    backup_foreach (topic, mirror->topics)
        classify(topic);
    return COPY_OK;
}

static void print_topic(struct out *out, const struct mirror_topic *topic)
{
    out_escaped(out, topic->name);
    out_text(out, topic->state == MIRROR_FOLLOWING ? ": the source continues its records\n"
                                                   : ": diverged\n");
    for (uint32_t i = 0; i < topic->local->partitions.count; i++) {
        const struct backup_partition *local = &topic->local->partitions.items[i];
        int64_t first = MAX(local->start, topic->partitions[i].common_end);
        if (topic->partitions[i].lacks_comparison)
            out_format(out,
                       "  partition %u: a batch cannot be compared, so it counts as diverged\n", i);
        if (i >= topic->source->partitions.count)
            out_format(out, "  partition %u: the source does not have it\n", i);
        else if (!source_continues(topic, i) && first < local->end)
            out_format(out, "  partition %u: the source may lack offsets %lld to %lld\n", i,
                       (long long)first, (long long)local->end - 1);
    }
}

static enum copy_result demote(void *context)
{
    struct mirror *mirror = context;
    backup_foreach (topic, mirror->topics)
        for (uint32_t i = 0; i < topic->local->partitions.count; i++)
            topic->partitions[i].stored.end = -1; /* Replaces that of an earlier mirror. */
    enum copy_result result = mirror_write_checkpoints(mirror);
    backup_foreach (topic, mirror->topics) {
        struct backup_state one = {.topics.items = topic->local, .topics.count = 1};
        if (result == COPY_OK && topic->state == MIRROR_FOLLOWING)
            result = brokers_set_restore_id(&mirror->to, &one,
                                            backup_config(topic->source, RESTORE_CONFIG));
    }
    return result;
}

/* `archive` is that of --set-aside, or NULL. */
static int plan_and_demote(struct mirror *mirror, struct archive *archive)
{
    struct cli *cli = mirror->cli;
    uint32_t diverged = 0;
    if (!brokers_retry(&mirror->to, restore_check_administrator, &mirror->to) ||
        !brokers_retry(&mirror->to, compare, mirror))
        return CLI_FAILED;
    const char *unmatched = selection_unmatched_topic(cli, &mirror->source);
    if (unmatched != NULL)
        return cli_fail(cli, CLI_FAILED, "--topic %s matches no topic of the source", unmatched);
    if (mirror->topics.count == 0)
        return cli_fail(cli, CLI_FAILED,
                        "no topic is writable in both clusters; see `dohle mirror status`");
    backup_foreach (topic, mirror->topics) {
        print_topic(&cli->out, topic);
        diverged += topic->state == MIRROR_DEMOTING;
    }
    if (cli_flush(cli) != CLI_OK) return CLI_FAILED;
    if (diverged > 0 && archive == NULL)
        return cli_fail(
            cli, CLI_FAILED,
            "nothing was demoted; save the diverged topics with --set-aside ARCHIVE, or use --exclude-topic");
    int code = cli_confirm(
        cli, diverged == 0
                 ? "Make these topics read-only?"
                 : "Make these topics read-only, and move their diverged records to the archive?");
    if (code != CLI_OK) return code;
    if (!brokers_retry(&mirror->to, demote, mirror))
        return cli_fail(cli, CLI_FAILED,
                        "the demotion is not complete; the same command continues it");
    if (diverged > 0) code = set_aside_topics(mirror, archive);
    if (code == CLI_OK) out_format(&cli->out, "demoted: topics %u\n", mirror->topics.count);
    return code;
}

static int run_on(struct mirror *mirror)
{
    struct cli *cli = mirror->cli;
    struct archive archive;
    if (!cli_has(cli, "set-aside")) return plan_and_demote(mirror, NULL);
    if (copier_init(cli, &mirror->copier) != CLI_OK) return CLI_USAGE;
    int code = archive_open(cli, cli_value(cli, "set-aside"), ARCHIVE_CREATE, &archive);
    if (code == CLI_OK) code = plan_and_demote(mirror, &archive);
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
    return mirror_session(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    CLI_OPTION("set-aside", 0, "ARCHIVE", "Save diverged topics to this directory or S3 prefix."),
    SAVING_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_demote;
const struct cli_command command_mirror_demote = {
    .name = "mirror demote",
    .summary = "turn topics into mirrors of their promoted copies",
    .arguments = "--from HOST:PORT [--topic NAME]",
    .about = "Makes the topics read-only, so that `dohle mirror run` copies only what they lack. A "
             "topic with records that the source does not have needs --set-aside. It is saved and "
             "verified, and then recreated without those records.",
    .options = options,
    .run = run,
    .destructive = true,
    .examples = "# After a failover, prepare the old source to mirror the standby cluster.\n"
                "dohle mirror demote --from standby:9092 -b prod:9092",
};
