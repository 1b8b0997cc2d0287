/* config_variables.h - config provider variables in dynamic broker configs.
 *
 * The metadata keeps the variable, and each node resolves it when it uses the config. Variables
 * are accepted only where no response shows the result: in key stores and JAAS credentials. */
#pragma once

#include "base/arena.h"

struct node;

/* Replaces `*value`, if it has variables, with text in the arena. Returns NULL, or an error without
 * resolved text, which may be in the arena. Reads local files. Any shard. */
MUST_USE const char *config_variables_resolve(const struct node *node,
                                              struct arena *arena,
                                              struct view name,
                                              struct view *value);

#define CONFIG_VARIABLES_UNSUPPORTED                                                               \
    "config provider variables in dynamic configs are resolved only for keystores, truststores and sasl.jaas.config"
