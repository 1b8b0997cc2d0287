/* load.h - libraries that only one command needs, loaded when it runs (decisions.md, 6). */
#pragma once

#include "cli/cli.h"
#include "sys/library.h"

/* library_load_any() for a command. A failure is printed with the package to install. */
MUST_USE enum cli_exit load_library(struct cli *cli,
                                    const char *const *names,
                                    const char *package,
                                    const struct library_symbol *symbols,
                                    size_t count,
                                    void *functions);
