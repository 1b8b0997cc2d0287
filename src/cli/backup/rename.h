/* rename.h - the names of topics in the destination. The first --rename that matches applies. */
#pragma once

#include "cli/backup/model.h"
#include "cli/cli.h"

#define RENAME_OPTION                                                                              \
    CLI_OPTION("rename", 0, "OLD=NEW",                                                             \
               "Rename a topic, or a prefix with OLD*=NEW*; may be repeated.")

/* Checks the form of each option. The other functions need that. */
MUST_USE enum cli_exit rename_check(struct cli *cli);

/* Sets each topic's `target`, in the arena. CLI_USAGE: a name is invalid or taken, as printed. */
MUST_USE enum cli_exit rename_apply(struct cli *cli,
                                    struct arena *arena,
                                    struct backup_state *state);

/* The first option that applies to no topic of the state, or NULL. */
const char *rename_unmatched(const struct cli *cli, const struct backup_state *state);

/* The name of the selected topic that would get the name `target`, or the null view. It is either
 * `target` itself or in the arena. */
struct view rename_source(const struct cli *cli, struct view target, struct arena *arena);
