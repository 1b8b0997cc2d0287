/* log_replay.c - `dohle log replay`: replays the journals of a stopped node's log directories. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/log/log_journals.h"
#include "io/posix/posix.h"
#include "log/format/clean_shutdown.h"
#include "log/journal/journal_replay.h"
#include "sys/say.h"

static bool has_file(const char *directory, const char *name)
{
    return access(disk_join(directory, name).text, F_OK) == 0;
}

static int replay_one(struct cli *cli, struct io *io, const char *directory, uint32_t index)
{
    struct journal_replay replay = {.directory = directory,
                                    .index = index,
                                    .clean = has_file(directory, LOG_MARK_NAME),
                                    .accept_loss = cli_has(cli, "accept-loss"),
                                    .force = cli_has(cli, "force")};
    int error = journal_replay_run(io, &replay);
    if (error < 0)
        return cli_fail(cli, CLI_FAILED, "could not replay the journal: \"%s\": %s",
                        replay.path.text, say_errno(error));
    if (journal_is_refused(&replay))
        return cli_fail(cli, CLI_FAILED, "%s", journal_describe_state(&replay).text);
    out_format(&cli->out, "%s\n", journal_describe_result(&replay).text);
    return CLI_OK;
}

static int replay_locked(struct cli *cli, struct io *io, const char *directory)
{
    struct journal_set set;
    int error = journal_set_list(io, directory, &set);
    if (error < 0)
        return cli_fail(cli, CLI_FAILED, "could not list \"%s\": %s", directory, say_errno(error));
    int code = CLI_OK;
    bool found = false;
    for (uint32_t i = 0; i < JOURNAL_INDEXES_MAX; i++) {
        if (!journal_set_has(&set, i)) continue;
        found = true;
        if (replay_one(cli, io, directory, i) != CLI_OK) code = CLI_FAILED;
    }
    if (!found) out_format(&cli->out, "\"%s\" has no journal\n", directory);
    return code;
}

static int replay_directory(struct cli *cli, struct io *io, const char *directory)
{
    if (!journals_path_fits(directory))
        return cli_fail(cli, CLI_FAILED, "the path \"%s\" is too long", directory);
    if (!has_file(directory, "meta.properties"))
        return cli_fail(cli, CLI_FAILED,
                        "could not find \"%s/meta.properties\": %s; give an entry of log.dirs",
                        directory, strerror(errno));
    struct disk_path path = disk_join(directory, ".lock");
    bool existed = has_file(directory, ".lock");
    struct io_file *lock = NULL;
    int error = io_disk_lock(io, path.text, &lock);
    if (error == -EWOULDBLOCK)
        return cli_fail(cli, CLI_FAILED, "\"%s\" is in use by another process; stop the node first",
                        directory);
    if (error < 0)
        return cli_fail(cli, CLI_FAILED, "could not lock \"%s\": %s", path.text, say_errno(error));
    int code = replay_locked(cli, io, directory);
    /* Under sudo, the node's user could not open a new lock file. */
    if (!existed) (void)!io_disk_unlink(io, path.text);
    io_disk_close(io, lock);
    return code;
}

static int run(struct cli *cli)
{
    struct io *io = posix_new(cli->mem);
    if (io == NULL) return cli_fail(cli, CLI_FAILED, "could not set up I/O: %s", strerror(errno));
    int code = CLI_OK;
    for (int i = 0; i < cli->word_count; i++)
        if (replay_directory(cli, io, cli->words[i]) != CLI_OK) code = CLI_FAILED;
    io_free(io);
    return code;
}

static const struct cli_option options[] = {
    CLI_FLAG("accept-loss", 0, "Replay what can be replayed safely, and give up the rest."),
    CLI_FLAG(
        "force",
        0,
        "Replay a journal whose guard is gone. This corrupts segments if Apache Kafka or an earlier release has run since the crash."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_log_replay;
const struct cli_command command_log_replay = {
    .name = "log replay",
    .group = CLI_CHECK,
    .summary = "write the journal of a crashed node into its segments",
    .arguments = "DIR... [--accept-loss] [--force]",
    .about =
        "DIR is an entry of log.dirs of a stopped node. With a journal (dohle.journal.enable), a "
        "power failure can leave acknowledged records only in the journal. This command writes "
        "them into their segments, syncs those and removes the journal. Apache Kafka or an "
        "earlier release can then use the directory. Dohle does the same when it starts.\n\n"
        "After an interruption, run the command again.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .destructive = true,
};
