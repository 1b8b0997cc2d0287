/* remote_copies.c - see remote_copies.h. */
#include "broker/follower/remote_copies.h"

#include "broker/broker.h"
#include "broker/tier/tier.h"
#include "broker/tier/tier_read.h"
#include "broker/tier_options.h"
#include "core/tier/remote_index.h"
#include "log/log_remote.h"

#define PIECE_BYTES (1024U * 1024U)

static int read_index(struct replica *replica,
                      const struct remote_segment *copy,
                      enum tier_index index)
{
    struct tier_bytes file = {0};
    int result = tier_read_index(replica, copy, index, &file);
    if (result == LOG_OK) buf_release(file.buf);
    return result;
}

static int read_piece(struct remote_copies *check,
                      struct replica *replica,
                      const struct remote_segment *copy)
{
    if (!uuid_equal(check->reading, copy->id)) tier_read_forget(replica, copy);
    check->reading = copy->id;
    int result =
        read_index(replica, copy, copy->txn_index_empty ? TIER_INDEX_EPOCHS : TIER_INDEX_TXN);
    if (result != LOG_OK) return result;
    struct log_read read = {check->checked_end, copy->offset_end, PIECE_BYTES, true};
    if (!replica->node->options.tier->verifies_contents)
        read.offset = MAX(read.offset, MIN(log_verified_end(replica->log), copy->offset_end - 1));
    struct tier_batches piece = {0};
    result = tier_read_segment(replica, copy, &read, &piece);
    if (result != LOG_OK) return result;
    buf_release(piece.data.buf);
    assert(piece.offset_next > check->checked_end);
    check->checked_end = piece.offset_next;
    return LOG_OK;
}

int remote_copies_check(struct remote_copies *check,
                        struct replica *replica,
                        int64_t first,
                        const struct remote_segment *last)
{
    if (log_size_bytes(replica->log) == 0) return LOG_OK;
    check->checked_end = MAX(check->checked_end, MAX(first, log_local_start(replica->log)));
    /* Without the right store or key, every copy would seem to be lost. */
    int result = read_index(replica, last, TIER_INDEX_EPOCHS);
    if (result != LOG_OK) return result;
    int64_t end = MIN(last->offset_end, log_end_assigned(replica->log));
    while (result == LOG_OK && check->checked_end < end) {
        struct tier_found found;
        if (tier_find_epoch(replica, REMOTE_ANY_EPOCH, check->checked_end, &found) != TIER_FOUND)
            return LOG_NOT_FOUND;
        result = read_piece(check, replica, found.segment);
    }
    return result == LOG_E_DAMAGED || result == LOG_E_REMOTE ? LOG_NOT_FOUND : result;
}
