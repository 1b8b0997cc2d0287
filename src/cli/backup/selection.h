/* selection.h - the options that choose what is backed up or restored. */
#pragma once

#include "cli/backup/model.h"
#include "cli/cli.h"

/* clang-format off */
#define SELECTION_TOPIC_OPTIONS \
    CLI_OPTION("topic", 't', "NAME", "Only this topic, or PREFIX*; may be repeated."), \
    CLI_OPTION("exclude-topic", 0, "NAME", "Not this topic, or PREFIX*; may be repeated.")
#define SELECTION_GROUP_OPTIONS \
    CLI_OPTION("group", 'g', "NAME", "Only this group, or PREFIX*; may be repeated."), \
    CLI_OPTION("exclude-group", 0, "NAME", "Not this group, or PREFIX*; may be repeated.")
#define SELECTION_OPTIONS \
    SELECTION_TOPIC_OPTIONS, SELECTION_GROUP_OPTIONS, \
    CLI_CHOICE("skip", 0, "WHAT", "groups|acls|quotas", "Leave these out; may be repeated.")
/* clang-format on */

#define SELECTION_NEVER_COPIED                                                                     \
    "passwords, delegation tokens, transactional ids, and the configs of brokers, groups and client metrics"

/* Whether any value of the option is this name, or a PREFIX* of it. */
bool selection_matches(const struct cli *cli, const char *option, struct view name);

bool selection_has_topic(const struct cli *cli, struct view name);
bool selection_has_group(const struct cli *cli, struct view id);
bool selection_skips(const struct cli *cli, const char *what);

/* Removes the topics that are not selected. */
void selection_apply(const struct cli *cli, struct backup_state *state);

/* The first --topic or --group that matches nothing in the state, or NULL. */
const char *selection_unmatched_topic(const struct cli *cli, const struct backup_state *state);
const char *selection_unmatched_group(const struct cli *cli, const struct backup_state *state);

/* Whether the topic holds a cluster's own state, and so is never copied. */
bool selection_is_internal(struct view topic);
