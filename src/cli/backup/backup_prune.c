/* backup_prune.c - `dohle backup prune`. */
#include "cli/backup/copy_command.h"
#include "cli/timestamp.h"
#include "copy/archive/prune.h"

static int confirm_and_delete(struct cli *cli, struct prune *prune)
{
    char time[BACKUP_TIME_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    out_format(
        &cli->out,
        "oldest restore point to keep: %lld at %s\nto delete: restore points %u, objects %u (%s)\nto keep: restore points %u\n",
        (long long)prune->oldest->sequence, backup_time_text(prune->oldest->time_ms, time),
        prune->point_count, prune->unneeded.count, client_bytes_text(prune->size_bytes, bytes),
        prune->kept_count);
    if (cli_has(cli, "dry-run") || prune->point_count + prune->unneeded.count == 0) return CLI_OK;
    int code = cli_confirm(cli, "Delete them?");
    if (code == CLI_OK)
        code = prune_execute(prune, cli_has(cli, "no-verify") ? PRUNE_NO_VERIFY : PRUNE_VERIFY);
    if (code == CLI_OK) out_text(&cli->out, "deleted\n");
    return code;
}

static int run_on(struct cli *cli, struct archive *archive)
{
    struct prune prune;
    int64_t now_ms = copy_wall_ms(archive->job);
    int64_t time_ms = 0;
    if (!timestamp_parse_instant(cli_value(cli, "before"), now_ms, &time_ms) || time_ms > now_ms)
        return cli_fail(cli, CLI_USAGE,
                        "--before must be a time in the past, such as -30d or 2026-11-30");
    char age[TIMESTAMP_WORDS_BYTES];
    char time[BACKUP_TIME_BYTES];
    out_format(&cli->out, "--before %s is %s ago: %s\n", cli_value(cli, "before"),
               timestamp_duration_words(now_ms - time_ms, age),
               backup_time_text(MAX(time_ms, 0), time));
    int code = prune_plan(archive, time_ms, &prune);
    if (code == CLI_OK) code = confirm_and_delete(cli, &prune);
    prune_free(&prune);
    return code;
}

static int run(struct cli *cli)
{
    if (!cli_has(cli, "before")) return cli_fail(cli, CLI_USAGE, "--before TIME is required");
    return copy_command_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {
    CLI_OPTION("before", 0, "TIME", "The earliest time to keep restorable, such as -30d or -6mo."),
    CLI_FLAG("dry-run", 0, "Only show what would be deleted."),
    CLI_FLAG("no-verify", 0, "Do not read and check the records that stay."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    ARCHIVE_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_backup_prune;
const struct cli_command command_backup_prune = {
    .name = "backup prune",
    .summary = "delete an archive's old restore points",
    .arguments = "ARCHIVE --before TIME",
    .about =
        "Keeps the latest restore point at or before TIME, all later ones, and every record that "
        "they need. It deletes nothing if any of that is damaged. A backup may run at the same time.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .destructive = true,
    .examples = "# Keep the last 30 days restorable.\n"
                "dohle backup prune /srv/backup --before -30d",
};
