/* config_options.h - the --config and --unset options of the commands that change configs. */
#pragma once

#include "admin/tasks/config_input.h"
#include "admin/tasks/retention_loss.h"
#include "cli/client/talk_open.h"

struct config_options {
    enum config_scope scope; /* Set by the caller. */
    configs_change *items;   /* They last as long as the command. */
    int32_t count;
};

/* Reads every --config NAME=VALUE and, with `unset`, every --unset NAME. Errors are printed. */
MUST_USE enum cli_exit config_options_read(struct cli *cli, bool unset, struct config_options *out);

/* After a refusal: prints what the user may have meant. */
void config_options_hint(struct cli *cli,
                         enum config_scope scope,
                         const configs_change *changes,
                         int32_t count);

/* Shows how a topic's retention changes: as a warning if that deletes records, and else as output
 * for people. */
void config_options_show_loss(struct cli *cli, const struct retention_loss *loss);

/* After such a warning. Returns an enum cli_exit. */
MUST_USE int config_options_confirm_loss(struct cli *cli);

/* Applies them and prints the result. Unsetting an unknown config is a warning. */
MUST_USE bool config_options_apply(struct talk *talk,
                                   struct configs_resource resource,
                                   struct config_options *options);
