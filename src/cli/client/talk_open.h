/* talk_open.h - opens the admin client as a command's options say, and prints its messages to
 * `cli->errors`. */
#pragma once

#include "admin/offsets.h"
#include "cli/cli.h"
#include "cli/client/client_security.h"

#define TALK_OPTIONS                                                                               \
    CLIENT_CONFIG_OPTIONS,                                                                         \
        CLI_OPTION("timeout", 0, "SECONDS", "How long to wait for the cluster (default: 10)."),    \
        CLI_FLAG("json", 'j', "Print JSON.")

/* Connects. talk_close is needed in any case. */
MUST_USE enum cli_exit talk_open(struct cli *cli, struct talk *out);

/* The same, but --timeout and `latest_ms` (clock_now_ms()) bound all requests together, also those
 * that succeed. Any request may take half of the time that is left. */
MUST_USE enum cli_exit talk_open_bounded(struct cli *cli, struct talk *out, int64_t latest_ms);

/* The first half of talk_open; talk_connect is the second. */
MUST_USE enum cli_exit talk_configure(struct cli *cli, struct talk *out);

/* Connects, waiting for a broker that is starting, and returns the exit code of `run`. An unknown
 * -X property is a usage error. */
MUST_USE int talk_run(struct cli *cli, int (*run)(struct talk *talk, void *context), void *context);

/* Appends the partitions that the command's --partition options name, or else all. */
MUST_USE enum cli_exit offsets_add_chosen(struct talk *talk,
                                          struct offset_rows *rows,
                                          const char *topic);

/* The transport of the commands: the system's with cli_stop_signal, or the simulator's. */
const struct client_transport *talk_cli_transport(void);
