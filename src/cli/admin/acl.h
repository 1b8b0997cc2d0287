/* acl.h - what `dohle acl remove` shares with `dohle user delete --purge`. */
#pragma once

#include "admin/resources/removal.h"
#include "cli/cli.h"

/* clang-format off */
#define ACL_REMOVAL_OPTIONS \
    CLI_FLAG("dry-run", 'n', "Show what would be removed, and change nothing."), \
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."), \
    CLI_FLAG("force", 0, "Also remove the ACLs without which somebody gains access.")
/* clang-format on */

/* Shows the plan, asks for confirmation and executes it, as those options say. Returns an enum
 * cli_exit. */
int acl_run_removal(struct talk *talk, struct removal *plan);
