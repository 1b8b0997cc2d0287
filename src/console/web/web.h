/* web.h - the server side of the web console: a Kafka client that acts for a browser. */
#pragma once

#include "broker/settings/settings.h"
#include "console/console.h"

/* Handles the `task` call. It is passed in because the commands' code is in a higher layer. */
struct web_call;
typedef bool (*web_task_handler)(struct web_call *call);

/* Fills the web console's part of `options`, unless it is disabled. Borrows `settings`. False: an
 * error was logged. Call web_free() on `options->app.context` in either case. */
MUST_USE bool web_configure(struct settings *settings,
                            web_task_handler task,
                            struct console_options *options);

/* Does the configuration enable ACLs, or a listener that requires SASL or a client certificate? */
bool web_node_is_secured(struct settings *settings);

/* After console_stop(). Accepts NULL. */
struct web;
void web_free(struct web *web);
