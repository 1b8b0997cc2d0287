/* node.h - one process's Kafka node: its data directory, its control part, its broker part.
 *
 * node_open() formats or opens the data directory, loads the metadata log, registers the broker
 * part with the control part in the same process and listens; node_run() serves until node_stop().
 * Errors are told through `say` in words; the result only says whether it worked. */
#pragma once

#include "broker/options.h"
#include "broker/process.h"

/* The served APIs, by key. */
extern const struct api api_table[API_KEY_END];

/* Lock the log directories and begin the startup, which proceeds in node_turn_shard() until the
 * state is PROCESS_SERVING or, after a failure, PROCESS_STOPPED. NULL without memory. */
MUST_USE struct process *node_start(const struct node_options *options);

/* The program's version, which clients may then ask for. Call it after a node_start() without an
 * error, before the first turn. The text is static. */
void node_set_version(struct process *process, const char *version);

/* Begin a clean shutdown from any state; it proceeds in node_turn_shard() until PROCESS_STOPPED,
 * when node_close() no longer waits. No shard may be running on another thread. */
void node_shutdown(struct process *process);

/* 0, or the negative errno of a failure that ended the node. The cause has been logged. */
int node_error(const struct process *process);

/* Open everything and listen. 0 and the node, or a negative errno after saying what is wrong. */
MUST_USE int node_open(const struct node_options *options, struct process **out);

/* Serve until node_stop(): each shard on a thread of its own, the first on the caller's. */
void node_run(struct process *process);
void node_run_shard(struct process *process, uint32_t index);

/* End node_run() after the controlled shutdown. Any thread, async-signal-safe. */
void node_stop(struct process *process);

/* One turn of one shard, or of all, for who drives the node itself (the simulator, tests). */
uint32_t node_turn_shard(struct process *process, uint32_t index, int64_t until_ms);
uint32_t node_turn(struct process *process, int64_t until_ms);

/* Clean stop, when no shard's thread runs any more: drain, sync, checkpoints, clean marks. Returns
 * node_error(), which includes the failure of a log directory during the stop. */
int node_finish(struct process *process);

/* node_finish(), then free everything. Returns NULL. */
struct process *node_close(struct process *process);

/* Where the first broker listener (the first one, without a broker part) really listens.
 * Returns its number of sockets. A second one is on the same port of ::1. */
uint32_t node_address(const struct process *process, struct io_address *out);

/* Is the broker part registered, unfenced and its logs recovered? What is missing otherwise, in
 * words, or NULL. */
const char *node_not_ready(const struct process *process);

/* Run the startup of one shard until the metadata log is loaded, and close the node again. It opens
 * no listener, key store or tiered store, but it writes to the log directories like any startup.
 * 0, or -errno after logging the reason. Blocks. */
MUST_USE int node_check_startup(const struct node_options *options);
