/* storage.h - checkers for what the log's background jobs do to a replica. Like those of inspect.h,
 * they read memory and disks directly.
 *
 * - An in-sync replica of a compacted topic serves the committed value of every key (contents.h).
 *   This is checked when it joins the ISR, after each compaction or move, and in audits.
 * - A replica's last stable offset is held back only by a transaction that is open.
 * - The keyed topic's start offset moves only as far as DeleteRecords or retention allows.
 * - In the end no move is unfinished, and the metadata has each replica's real directory. */
#pragma once

#include "broker/replica/replica.h"
#include "sim/cluster/world.h"

/* The file of the segment at this base offset, also while a move has renamed the log's directory.
 * Empty if there is none. Borrowed until the disk changes. */
struct view storage_peek_segment(struct sim_node *machine, const struct log *log, int64_t base);

/* The replica's log is ready, and has been compared with the ledger up to its high watermark. */
void storage_inspect(struct world *world,
                     const struct server *server,
                     struct world_partition *partition,
                     const struct replica *replica);

/* Why a running server's replicas have not settled yet, as a literal; NULL if they have. */
const char *storage_problem(const struct server *server);
