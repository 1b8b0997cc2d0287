/* backup_verify.c - `dohle backup verify`. */
#include "cli/backup/copy_command.h"
#include "copy/archive/verify.h"

static int run_on(struct cli *cli, struct archive *archive)
{
    struct verify_totals totals;
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    if (verify_archive(archive, &totals) != JOB_OK) return CLI_FAILED;
    out_format(&cli->out, "the archive is intact: restore points %u, records %s (%s)\n",
               totals.point_count, client_count_text(totals.records, records),
               client_bytes_text(totals.bytes, bytes));
    return CLI_OK;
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
        "Reads the whole archive, and names each damaged or missing object. It needs no cluster.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle backup verify /srv/backup",
};
