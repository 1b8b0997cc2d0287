/* shell.c - see shell.h. */
#include "sim/commands/shell.h"

#include <stdlib.h>

#include "cli/stop.h"
#include "io/sim/sim_inside.h"
#include "sim/commands/drill.h"

#define WORDS_MAX 40

extern const struct cli_command command_backup_create, command_backup_list, command_backup_prune,
    command_backup_verify, command_restore, command_mirror_run, command_mirror_status,
    command_mirror_promote, command_mirror_demote, command_cluster_rebalance,
    command_cluster_decommission;

/* The commands that reach the system only through cli/system.h. */
static const struct cli_command *const commands[] = {&command_backup_create,
                                                     &command_backup_list,
                                                     &command_backup_prune,
                                                     &command_backup_verify,
                                                     &command_restore,
                                                     &command_mirror_run,
                                                     &command_mirror_status,
                                                     &command_mirror_promote,
                                                     &command_mirror_demote,
                                                     &command_cluster_rebalance,
                                                     &command_cluster_decommission};

void shell_init(struct shell *shell, struct drill *drill, const char *name)
{
    *shell = (struct shell){.drill = drill, .machine = sim_node_new(drill->sim, name)};
    /* All shells stand for one host, so they agree on the time. */
    sim_node_wall_jump(shell->machine,
                       sim_node_wall_ms(drill->client_machine) - sim_node_wall_ms(shell->machine));
    shell_system_init(shell);
}

void shell_free(struct shell *shell)
{
    fiber_end(&shell->fiber);
    if (shell->stream != NULL) (void)fclose(shell->stream);
    free(shell->output);
}

static void run(struct fiber *fiber)
{
    struct shell *shell = container_of(fiber, struct shell, fiber);
    char line[SHELL_LINE_BYTES];
    char *words[WORDS_MAX + 1];
    char *rest = NULL;
    int count = 0;
    memcpy(line, shell->line, sizeof(line));
    words[0] = strtok_r(line + strlen(shell->command->name), " ", &rest);
    while (words[count] != NULL) {
        assert(count < WORDS_MAX);
        words[++count] = strtok_r(NULL, " ", &rest);
    }
    struct cli cli = {.command = shell->command, .mem = io_mem(shell->io), .errors = shell->stream};
    out_init(&cli.out, cli.mem);
    arena_init(&cli.lists, cli.mem, 0);
    shell->exit_code = (int)cli_parse(&cli, count, words);
    if (shell->exit_code == CLI_OK) shell->exit_code = cli.command->run(&cli);
    if (cli_flush(&cli) != CLI_OK) shell->exit_code = CLI_FAILED;
    out_free(&cli.out);
    arena_free(&cli.lists);
    if (cli.mem->used_bytes != 0)
        DRILL_VIOLATION(shell->drill, "`%s` leaves %zu bytes allocated", cli.command->name,
                        (size_t)cli.mem->used_bytes);
}

void shell_start(struct shell *shell, const char *line)
{
    assert(!shell_is_running(shell));
    assert(strlen(line) < sizeof(shell->line));
    shell_free(shell);
    memmove(shell->line, line, strlen(line) + 1);
    shell->command = NULL;
    for (size_t i = 0; i < ARRAY_SIZE(commands); i++)
        if (strncmp(line, commands[i]->name, strlen(commands[i]->name)) == 0)
            shell->command = commands[i];
    assert(shell->command != NULL);
    shell->drill->last_command = shell->command;
    shell->stream = open_memstream(&shell->output, &shell->output_bytes);
    if (shell->stream == NULL || fflush(shell->stream) != 0) abort();
    shell->pid = (int64_t)++shell->drill->counts[DRILL_COMMANDS];
    shell->traced_bytes = 0;
    shell->stop_signal = 0;
    shell->waits_to_fault = 0;
    memset(shell->sockets, 0, sizeof(shell->sockets));
    shell->io = fiber_io_new(shell->machine);
    DRILL_TRACE(shell->drill, "%s $ dohle %s", sim_node_name(shell->machine), line);
    fiber_start(&shell->fiber, shell->io, run);
}

static void trace_output(struct shell *shell)
{
    if (fflush(shell->stream) != 0) abort();
    const char *line = shell->output + shell->traced_bytes;
    for (const char *end = NULL; (end = strchr(line, '\n')) != NULL; line = end + 1)
        DRILL_TRACE(shell->drill, "%s > %.*s", sim_node_name(shell->machine), (int)(end - line),
                    line);
    shell->traced_bytes = (size_t)(line - shell->output);
}

static void end_process(struct shell *shell)
{
    fiber_end(&shell->fiber);
    sim_node_crash(shell->machine, SIM_CRASH_KILL, 0);
    shell->io = NULL;
    DRILL_TRACE(shell->drill, "%s $ exit code %d", sim_node_name(shell->machine), shell->exit_code);
    io_wake(shell->drill->admin.io);
}

void shell_resume(struct shell *shell)
{
    cli_system = &shell->system;
    cli_stop_signal = shell->stop_signal;
    fiber_resume(&shell->fiber);
    cli_system = NULL;
    trace_output(shell);
    if (!shell_is_running(shell))
        end_process(shell);
    else if (shell->waits_to_fault > 0 && --shell->waits_to_fault == 0)
        storm_strike(shell);
}

void shell_kill(struct shell *shell)
{
    if (!shell_is_running(shell)) return;
    shell->exit_code = SHELL_KILLED;
    end_process(shell);
}

void shell_terminate(struct shell *shell)
{
    if (!shell_is_running(shell)) return;
    DRILL_TRACE(shell->drill, "%s $ SIGTERM", sim_node_name(shell->machine));
    shell->stop_signal = SIGTERM;
    io_wake(shell->fiber.awaited);
}
