/* restore.c - `dohle restore`: copies from an archive to a running cluster. See restore.h. */
#include "cli/backup/restore.h"

#include "cli/backup/cluster_destination.h"
#include "cli/backup/rename.h"
#include "cli/backup/selection.h"

static enum copy_result copy_records(void *context)
{
    struct restore *restore = context;
    struct cluster_destination to;
    restore->copier.destination = &to.base;
    enum copy_result result = cluster_destination_open(&restore->brokers, &restore->state, &to);
    if (result == COPY_OK) result = archive_source_copy(&restore->from, &restore->copier);
    if (result == COPY_OK) result = cluster_destination_finish(&to, restore->time_ms);
    cluster_destination_close(&to);
    restore->copier.destination = NULL;
    client_progress_end(&restore->copier.progress);
    return result;
}

static int check_and_restore(struct restore *restore)
{
    static enum copy_result (*const checks[])(void *) = {restore_check_access, restore_check_topics,
                                                         restore_check_groups};
    /* The ACLs come before the records that they protect. */
    static enum copy_result (*const steps[])(void *) = {restore_create_topics, restore_acls,
                                                        copy_records,          restore_groups,
                                                        restore_quotas,        restore_open_topics};
    struct cli *cli = restore->cli;
    long long point = restore->point->sequence;
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++)
        if (!brokers_retry(&restore->brokers, checks[i], restore)) return CLI_FAILED;
    restore_print_plan(restore);
    enum cli_exit code = cli_flush(cli);
    if (code != CLI_OK || cli_has(cli, "dry-run")) return code;
    code = cli_confirm(cli, "Restore this?");
    if (code != CLI_OK) return code;
    client_progress_begin(&restore->copier.progress);
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
        if (!brokers_retry(&restore->brokers, steps[i], restore))
            return cli_fail(
                cli, CLI_FAILED,
                "the restore is not complete, and its topics refuse producers; to resume it, repeat the command with %s",
                restore->option);
    out_format(&cli->out, "restored point %lld\n", point);
    return CLI_OK;
}

static int run_on(struct archive *archive)
{
    struct cli *cli = archive->cli;
    struct restore restore = {.cli = cli, .from.archive = archive};
    restore.from.state = &restore.state;
    arena_init(&restore.arena, cli->mem, 0);
    int code = copier_init(cli, &restore.copier);
    if (code == CLI_OK) code = restore_plan(&restore);
    if (code == CLI_OK) {
        code = brokers_open(cli, BROKERS_DESTINATION, archive->retry_ms, &restore.brokers);
        if (code == CLI_OK) code = check_and_restore(&restore);
        brokers_close(&restore.brokers);
    }
    arena_free(&restore.arena);
    return code;
}

static int run(struct cli *cli)
{
    return archive_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {
    CLI_OPTION("at", 0, "TIME", "Restore the records up to this time, such as -10m."),
    CLI_OPTION("point", 0, "N", "Use this restore point (default: the latest)."),
    SELECTION_OPTIONS,
    RENAME_OPTION,
    CLI_OPTION("replication-factor",
               0,
               "N",
               "For all restored topics (default: as in the source)."),
    CLI_OPTION("topic-config",
               0,
               "NAME=VALUE",
               "Set this config on all restored topics; may be repeated."),
    CLI_FLAG("dry-run", 0, "Only show the plan."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    COPIER_OPTIONS,
    ARCHIVE_OPTIONS,
    BROKERS_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_restore;
const struct cli_command command_restore = {
    .name = "restore",
    .summary = "restore a backup into a running cluster, with the same offsets",
    .arguments = "ARCHIVE [--topic NAME] [--at TIME | --point N]",
    .about =
        "Shows its plan, and then creates and fills the topics, and sets their groups' offsets. "
        "Without --topic, it also adds the ACLs and quotas. It never writes to an existing topic. "
        "If it is interrupted, the same command resumes it. See docs/backup.md.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "# Restore a deleted topic.\n"
                "dohle restore /srv/backup -b prod:9092 --topic orders\n"
                "# Restore the first restore point's copy beside the present topic.\n"
                "dohle restore /srv/backup -b prod:9092 --topic orders --point 1 \\\n"
                "    --rename orders=orders-old",
};
