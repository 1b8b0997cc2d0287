/* shell.h - a simulated machine on which one `dohle` command at a time runs from its command line.
 */
#pragma once

#include "cli/cli.h"
#include "cli/system.h"
#include "client/transport.h"
#include "io/backend.h"
#include "sim/commands/fiber.h"

#define SHELL_LINE_BYTES  400U
#define SHELL_SOCKETS_MAX 128U
#define SHELL_KILLED      137 /* As an exit code. */

struct shell {
    struct drill *drill;
    struct sim_node *machine;
    struct fiber fiber;

    /* Of the running command, or else of the last one. */
    char line[SHELL_LINE_BYTES];
    const struct cli_command *command;
    int64_t pid;
    int stop_signal, exit_code;
    FILE *stream; /* Standard output and standard error, */
    char *output; /* and their text so far, with NUL after it. */
    size_t output_bytes, traced_bytes;
    uint32_t waits_to_fault; /* See storm_strike(). 0: no fault is planned. */

    /* What the command sees of the machine (shell_system.c). */
    struct io *io;
    struct cli_system system;
    struct client_transport transport;
    struct io_backend blocking_backend;
    struct shell_socket {
        struct io_stream *stream; /* NULL: unused. */
        int seen;                 /* All that it has reported, such as IO_WRITABLE. */
    } sockets[SHELL_SOCKETS_MAX];
};

void shell_init(struct shell *shell, struct drill *drill, const char *name);
void shell_free(struct shell *shell);

/* Starts a command such as "backup verify /archive". Single spaces separate its words. */
void shell_start(struct shell *shell, const char *line);

/* For the driver, in place of fiber_resume(). */
void shell_resume(struct shell *shell);

/* SIGKILL, and SIGTERM. Without a running command, they do nothing. */
void shell_kill(struct shell *shell);
void shell_terminate(struct shell *shell);

static inline bool shell_is_running(const struct shell *shell)
{
    return shell->fiber.state != FIBER_ENDED;
}

/* Sets `system` and what it points to. */
void shell_system_init(struct shell *shell);
