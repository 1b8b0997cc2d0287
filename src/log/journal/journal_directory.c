/* journal_directory.c - see journal_directory.h. */
#include "log/journal/journal_directory.h"

static struct journal_replay replay_of(const struct journals_request *request,
                                       uint32_t which,
                                       uint32_t index)
{
    return (struct journal_replay){.directory = request->directories[which],
                                   .index = index,
                                   .others = request->directories,
                                   .other_count = request->directory_count,
                                   .accept_loss = request->accept_loss,
                                   .force = request->force,
                                   .has_other_copy = request->has_other_copy,
                                   .copy_context = request->copy_context};
}

/* What the segments of one journal prove about the directory holds for the others too. An error is
 * reported when that journal's turn comes. */
static bool any_is_stale(struct io *io,
                         const struct journals_request *request,
                         uint32_t which,
                         const struct journal_set *set)
{
    for (uint32_t i = 0; i < JOURNAL_INDEXES_MAX && !request->force; i++) {
        if (!journal_set_has(set, i) ||
            journal_guard_check(io, request->directories[which], i) == JOURNAL_GUARD_INTACT)
            continue;
        struct journal_replay replay = replay_of(request, which, i);
        if (journal_examine(io, &replay) == 0 && replay.state == JOURNAL_STALE) return true;
    }
    return false;
}

int journals_replay(struct io *io, const struct journals_request *request, uint32_t which)
{
    assert(which < request->directory_count);
    struct journal_set set;
    int error = journal_set_list(io, request->directories[which], &set);
    if (error < 0) return error;
    bool superseded = any_is_stale(io, request, which, &set);
    for (uint32_t i = 0; i < JOURNAL_INDEXES_MAX; i++) {
        if (!journal_set_has(&set, i)) continue;
        struct journal_replay replay = replay_of(request, which, i);
        replay.superseded = superseded;
        replay.note_incomplete = request->note_incomplete;
        replay.context = request->context;
        error =
            request->examine_only ? journal_examine(io, &replay) : journal_replay_run(io, &replay);
        if (!request->report(request->context, &replay, error)) break;
    }
    return 0;
}
