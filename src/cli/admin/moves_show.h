/* moves_show.h - what `cluster rebalance` and `cluster decommission` share: their options for
 * copying, the printed plan, and the progress. */
#pragma once

#include "admin/moves/moves.h"
#include "cli/client/talk_open.h"
#include "text/json_writer.h"

#define MOVES_OPTIONS                                                                              \
    CLI_OPTION("throttle", 0, "MIB",                                                               \
               "MiB per second and broker for copying (default: 50; 0: no limit)."),               \
        CLI_OPTION("wait", 0, "SECONDS",                                                           \
                   "How long a move waits for a broker that is down (default: 60)."),              \
        CLI_OPTION("stall-timeout", 0, "SECONDS",                                                  \
                   "Cancel the moves after this long without progress (default: only warn).")

struct moves_command {
    struct talk talk;
    struct moves moves;
    char text[1000]; /* Of `moves.command`; the caller writes it. */
    talk_reporter print_message;
    bool terminal, line_open;
    int32_t shown_running, shown_done; /* -1: this run has shown nothing. */
    int64_t began_ms, shown_ms, first_bytes;
};

/* Reads the MOVES_OPTIONS and connects. `out` stays where it is, and needs talk_close() in any
 * case. */
MUST_USE enum cli_exit moves_command_open(struct cli *cli, struct moves_command *out);

/* From now on SIGINT, SIGTERM and SIGHUP interrupt the moves, and a second one ends the process. */
void moves_command_catch_signals(void);

/* The value of --by. */
enum balance_measure moves_command_measure(const struct cli *cli);

/* The moves, and each broker's totals before and after. */
void moves_show_plan(struct out *out, const struct layout *layout);
void moves_show_totals_json(struct json_writer *w, const struct balance_plan *plan);

/* Prints the result of --status, and returns the exit code. */
MUST_USE int moves_show_status(struct talk *talk);
