/* start_registry.h - the built-in schema registry of `dohle start`. */
#pragma once

#include "broker/settings/settings.h"
#include "cli/cli.h"
#include "registry/server.h"

/* Checks the registry's settings and binds its address, and stores the port and the security
 * listener that it chose. Call it before other threads read the settings. `*out` stays NULL if the
 * registry is off. Errors are logged. */
MUST_USE enum cli_exit start_registry_open(struct settings *settings, struct registry_server **out);

/* Once the node is ready. `server` may be NULL. False: the reason was logged. */
MUST_USE bool start_registry_serve(struct registry_server *server,
                                   struct process *node,
                                   const struct say *log);
