/* journal_directory.h - examines or replays all journals of a log directory, as a start and
 * `dohle log replay` do. Calls block. */
#pragma once

#include "log/journal/journal_replay.h"

struct journals_request {
    const char *const *directories; /* All of the node's that are known. */
    uint32_t directory_count;
    bool examine_only; /* Otherwise the caller holds the locks of all the directories. */
    bool accept_loss;  /* See struct journal_replay. */
    bool force;
    bool (*has_other_copy)(void *context, struct view topic, int32_t partition);
    void *copy_context;
    /* Called for each journal, with the result of examining or replaying it: 0 or -errno. `replay`
     * is valid for the call. False: stop. */
    bool (*report)(void *context, const struct journal_replay *replay, int error);
    void (*note_incomplete)(void *context, const struct journal_entry *name);
    void *context;
};

/* Handle the journals in `directories[which]`. 0, or -errno if it cannot be listed. */
MUST_USE int journals_replay(struct io *io, const struct journals_request *request, uint32_t which);
