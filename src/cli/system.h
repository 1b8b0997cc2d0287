/* system.h - lets the simulator take the place of the operating system for whole commands. */
#pragma once

#include "base/mem.h"
#include "base/view.h"

struct client_transport;
struct io;

struct cli_system {
    const struct client_transport *transport;
    void *context;
    struct io *(*new_io)(void *context);
    void (*print)(void *context, struct view text); /* Standard output. */
};

/* NULL in the program. The simulator sets it while a command runs. */
extern const struct cli_system *cli_system;

/* An event loop for a command, which the caller frees with io_free(). NULL: it cannot start. */
struct io *cli_new_io(struct mem *mem);
