/* journal_open.h - creates a log directory's journal, and removes it at a clean shutdown.
 *
 * The journal is created at startup, or when small appends have become frequent
 * (logs_options.journal_syncs_per_s). In the second case a job writes only the start of its ring,
 * while segments are still synced directly, and the ring grows as it is used. That is attempted
 * once per run. A journal that was removed or replaced is created again in the same way. Thread:
 * the shard's. */
#pragma once

#include "log/directory/journal_commit.h"

struct journal_creator {
    struct journal_committer *committer; /* Its file and buffers are set up here. */

    enum io_filesystem filesystem;
    int64_t window_started_ms; /* Monotonic: since when the syncs are counted. */
    uint64_t window_syncs;     /* Their total at that time. */

    /* The creation. Its job uses these and the committer. */
    struct io_op op;
    bool cancelled;
    bool replacing; /* It follows a journal that was displaced. */
};

/* At startup, after the replay and the ballast: create the journal or begin to watch the load, as
 * the options ask. Both structs are zeroed and live as long as the directory. 0, also if the disk
 * has no room for a journal, or -errno. Blocks. */
MUST_USE int log_journal_open(struct log_directory *directory,
                              struct journal_creator *creator,
                              struct journal_committer *committer);

/* Call in every turn while log_directory.journal_creator is set. */
void log_journal_watch(struct log_directory *directory, int64_t now_ms);

/* Call in every turn while the directory has a journal, after log_journal_turn(). Once a displaced
 * one is empty, this closes it and starts to create another. */
void log_journal_replace_displaced(struct log_directory *directory,
                                   struct journal_creator *creator);

/* At a clean shutdown: remove the directory's journal if it is empty. Blocks. */
void log_journal_close(struct log_directory *directory);

/* Free the directory's journal without writing. Its segments must be freed already. */
void log_journal_free(struct log_directory *directory);
