/* backup_verify.c - `dohle backup verify`. */
#include "cli/backup/copy_command.h"
#include "copy/archive/verify.h"
#include "copy/backup/omissions.h"

/* Only the latest point counts, because nothing can complete an earlier one. */
static int check_latest(struct cli *cli, struct archive *archive)
{
    const struct archive_entry *point = archive_point_at(archive, INT64_MAX);
    struct backup_state state;
    if (cli_flush(cli) != CLI_OK || point == NULL ||
        archive_read_point(archive, point, &cli->lists, &state) != ARCHIVE_OK)
        return CLI_FAILED;
    if (omissions_check(archive->job, &state)) return CLI_OK;
    return cli_fail(cli, CLI_FAILED, "the latest restore point, %lld, is incomplete",
                    (long long)point->sequence);
}

static int run_on(struct cli *cli, struct archive *archive)
{
    struct verify_totals totals;
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    if (verify_archive(archive, &totals) != JOB_OK) return CLI_FAILED;
    out_format(&cli->out, "the archive is intact: restore points %u, records %s (%s)\n",
               totals.point_count, client_count_text(totals.records, records),
               client_bytes_text(totals.bytes, bytes));
    return check_latest(cli, archive);
}

static int run(struct cli *cli)
{
    return copy_command_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {ARCHIVE_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_backup_verify;
const struct cli_command command_backup_verify = {
    .name = "backup verify",
    .summary = "check every checksum and restore point of an archive",
    .arguments = "ARCHIVE",
    .about =
        "Reads the whole archive, and names each damaged or missing object. It also fails if the latest restore point lacks a topic that its backup selected. It needs no cluster.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle backup verify /srv/backup",
};
