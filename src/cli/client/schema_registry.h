/* schema_registry.h - the schema registry of a command: its URL, login and TLS. */
#pragma once

#include "cli/client/registry_locate.h"
#include "serde/serde.h"

#define SCHEMA_REGISTRY_OPTION                                                                     \
    CLI_OPTION(                                                                                    \
        "schema-registry", 0, "URL",                                                               \
        "The schema registry, if it is not the cluster's built-in one. Its login and TLS are schema.registry.* and basic.auth.* properties of -F or -X.")

#define SCHEMA_REGISTRY_START_HINT "`dohle start --registry` turns on the built-in schema registry"

/* Whether the options or properties have a URL. */
bool schema_registry_is_named(struct talk *talk);

/* A serde with that registry, or without one. `talk` need not be connected. The caller frees the
 * result. NULL: a usage error was printed. */
MUST_USE struct serde *schema_registry_open(struct talk *talk);

struct schema_registry_found {
    enum registry_state state;
    struct serde *serde; /* With REGISTRY_FOUND, else NULL. The caller frees it. */
    const char *problem; /* With REGISTRY_UNKNOWN and REGISTRY_UNUSABLE; in the talk's arena. */
};

/* Opens the built-in registry of the cluster that `talk` is connected to, with the login and TLS of
 * the brokers' connections. Prints nothing. */
MUST_USE struct schema_registry_found schema_registry_find(struct talk *talk,
                                                           enum registry_search search);
