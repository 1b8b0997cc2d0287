/* remote_copies.c - see remote_copies.h. */
#include "broker/follower/remote_copies.h"

#include "broker/broker.h"
#include "broker/tier/tier.h"
#include "broker/tier/tier_read.h"
#include "broker/tier_options.h"
#include "core/tier/remote_index.h"
#include "log/log_remote.h"

#define PIECE_BYTES (1024U * 1024U)

static int read_piece(struct remote_copies *check,
                      struct replica *replica,
                      const struct remote_segment *copy)
{
    if (!uuid_equal(check->reading, copy->id)) tier_read_forget(replica, copy);
    check->reading = copy->id;
    bool whole = replica->node->options.tier->verifies_contents;
    struct log_read read = {whole ? check->checked_end : copy->offset_end - 1, copy->offset_end,
                            PIECE_BYTES, true};
    struct tier_batches piece = {0};
    int result = tier_read_segment(replica, copy, &read, &piece);
    if (result == LOG_E_DAMAGED || result == LOG_E_REMOTE) return LOG_NOT_FOUND;
    if (result != LOG_OK) return result;
    buf_release(piece.data.buf);
    assert(piece.offset_next > check->checked_end);
    check->checked_end = piece.offset_next;
    return LOG_OK;
}

int remote_copies_check(struct remote_copies *check,
                        struct replica *replica,
                        int64_t first,
                        int64_t end)
{
    if (log_size_bytes(replica->log) == 0) return LOG_OK;
    check->checked_end = MAX(check->checked_end, MAX(first, log_local_start(replica->log)));
    int result = LOG_OK;
    while (result == LOG_OK && check->checked_end < MIN(end, log_end_assigned(replica->log))) {
        struct tier_found found;
        if (tier_find_epoch(replica, REMOTE_ANY_EPOCH, check->checked_end, &found) != TIER_FOUND)
            return LOG_NOT_FOUND;
        result = read_piece(check, replica, found.segment);
    }
    return result;
}
