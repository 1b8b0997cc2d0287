/* schema_registry.h - the schema registry of a command: its URL, login and TLS. */
#pragma once

#include "cli/client/talk.h"
#include "serde/serde.h"

#define SCHEMA_REGISTRY_OPTION                                                                     \
    CLI_OPTION(                                                                                    \
        "schema-registry", 0, "URL",                                                               \
        "The schema registry. Its login and TLS are schema.registry.* and basic.auth.* properties of -F or -X.")

/* A serde with the registry that the options or properties name, or without one. `talk` need not be
 * connected. The caller frees the result. NULL: a usage error was printed. */
MUST_USE struct serde *schema_registry_open(struct talk *talk);
