/* log_replay.c - `dohle log replay`: replays the journals of a stopped node's log directories. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/log/log_journals.h"
#include "io/posix/posix.h"
#include "log/journal/journal_directory.h"
#include "log/journal/journal_messages.h"
#include "sys/say.h"

static bool has_file(const char *directory, const char *name)
{
    return access(disk_join(directory, name).text, F_OK) == 0;
}

struct replay_command {
    struct cli *cli;
    struct io *io;
    int code;
    bool found;                /* The current directory has a journal. */
    struct journals_node node; /* Of the current directory. */

    /* All are locked first, because a partition may have been moved from one to another. */
    uint32_t count;
    const char **directories;
    struct io_file **locks;
    bool *lock_existed;
};

static bool report(void *context, const struct journal_replay *replay, int error)
{
    struct replay_command *command = context;
    struct cli *cli = command->cli;
    command->found = true;
    if (error < 0)
        command->code = cli_fail(cli, CLI_FAILED, "could not replay the journal: \"%s\": %s",
                                 replay->path.text, say_errno(error));
    else if (journal_is_refused(replay))
        command->code =
            cli_fail(cli, CLI_FAILED, "%s", journals_node_describe(&command->node, replay).text);
    else
        out_format(&cli->out, "%s\n", journal_describe_result(replay).text);
    return true;
}

static void replay_directory(struct replay_command *command, uint32_t which)
{
    struct cli *cli = command->cli;
    const char *directory = command->directories[which];
    struct journals_request request = {.directories = command->directories,
                                       .directory_count = command->count,
                                       .accept_loss = cli_has(cli, "accept-loss"),
                                       .force = cli_has(cli, "force"),
                                       .has_other_copy = journals_node_has_other_copy,
                                       .copy_context = &command->node,
                                       .report = report,
                                       .context = command};
    command->found = false;
    journals_node_open(&command->node, command->io, directory,
                       (struct journals_paths){command->directories, command->count});
    int error = journals_replay(command->io, &request, which);
    journals_node_close(&command->node);
    if (error < 0)
        command->code =
            cli_fail(cli, CLI_FAILED, "could not list \"%s\": %s", directory, say_errno(error));
    else if (!command->found)
        out_format(&cli->out, "\"%s\" has no journal\n", directory);
}

static int lock_directory(struct replay_command *command, const char *directory)
{
    struct cli *cli = command->cli;
    for (uint32_t i = 0; i < command->count; i++)
        if (strcmp(command->directories[i], directory) == 0) return CLI_OK;
    if (!journals_path_fits(directory))
        return cli_fail(cli, CLI_FAILED, "the path \"%s\" is too long", directory);
    if (!has_file(directory, "meta.properties"))
        return cli_fail(cli, CLI_FAILED,
                        "could not find \"%s/meta.properties\": %s; give an entry of log.dirs",
                        directory, strerror(errno));
    struct disk_path path = disk_join(directory, ".lock");
    command->lock_existed[command->count] = has_file(directory, ".lock");
    int error = io_disk_lock(command->io, path.text, &command->locks[command->count]);
    if (error == -EWOULDBLOCK)
        return cli_fail(cli, CLI_FAILED, "\"%s\" is in use by another process; stop the node first",
                        directory);
    if (error < 0)
        return cli_fail(cli, CLI_FAILED, "could not lock \"%s\": %s", path.text, say_errno(error));
    command->directories[command->count++] = directory;
    return CLI_OK;
}

static void unlock_directory(struct replay_command *command, uint32_t which)
{
    /* Under sudo, the node's user could not open a new lock file. */
    if (!command->lock_existed[which])
        (void)io_disk_unlink(command->io, disk_join(command->directories[which], ".lock").text);
    io_disk_close(command->io, command->locks[which]);
}

static int run(struct cli *cli)
{
    struct replay_command command = {.cli = cli, .io = posix_new(cli->mem), .code = CLI_OK};
    if (command.io == NULL)
        return cli_fail(cli, CLI_FAILED, "could not set up I/O: %s", strerror(errno));
    CLI_LIST(cli, command.directories, cli->word_count);
    CLI_LIST(cli, command.lock_existed, cli->word_count);
    command.locks = cli_list(cli, cli->word_count, sizeof(struct io_file *));
    for (int i = 0; i < cli->word_count; i++)
        if (lock_directory(&command, cli->words[i]) != CLI_OK) command.code = CLI_FAILED;
    for (uint32_t i = 0; i < command.count; i++)
        replay_directory(&command, i);
    for (uint32_t i = 0; i < command.count; i++)
        unlock_directory(&command, i);
    io_free(command.io);
    return command.code;
}

static const struct cli_option options[] = {
    CLI_FLAG("accept-loss", 0, "Replay what can be replayed safely, and give up the rest."),
    CLI_FLAG(
        "force",
        0,
        "Replay a journal that may be stale, or that has another directory id. Entries must still fit their segments."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_log_replay;
const struct cli_command command_log_replay = {
    .name = "log replay",
    .summary = "write the journal of a crashed node into its segments",
    .arguments = "DIR... [--accept-loss] [--force]",
    .about =
        "DIR is an entry of log.dirs of a stopped node. With a journal (dohle.journal.enable), a "
        "power failure can leave acknowledged records only in the journal. This command writes "
        "them into their segments, syncs those and removes the journal. Apache Kafka or an "
        "earlier release can then use the directory. Dohle does the same when it starts.\n\n"
        "Nothing is written unless every entry continues the log that it was made for, or belongs to missing files that another in-sync replica has. With "
        "--accept-loss, the journal is kept as *.stray, and replicas that may lack records are "
        "fetched again from other brokers.\n\n"
        "After an interruption, run the command again.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .destructive = true,
    .examples = "dohle log replay /var/lib/dohle",
};
