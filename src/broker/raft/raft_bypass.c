/* raft_bypass.c - keeps the metadata current while the local log cannot be written.
 *
 * A broker with old metadata would go on leading partitions that have moved, and send clients to
 * it. So committed batches and snapshots are published from memory. The log is not changed: once
 * it works again it fetches them as usual, and raft_publish() skips them. */
#include <errno.h>

#include "broker/raft/batch_epochs.h"
#include "broker/raft/raft_inside.h"

/* Copy the leading batches that are committed and continue the image. 1, 0 if none, or -errno. */
static int take_batches(struct raft *raft, const struct quorum_update *update)
{
    struct batch_scan scan =
        batch_scan_of(batch_epochs_confirmed(update->bytes, quorum_epoch(raft->quorum)));
    struct batch_header header;
    struct view batch;
    int64_t end = raft->node->image_offset;
    uint32_t size = 0;
    while (batch_next(&scan, &header, &batch) && header.magic == 2 && header.base_offset == end &&
           header.last_offset_delta >= 0 && batch_last_offset(&header) < update->offset &&
           header.leader_epoch <= quorum_epoch(raft->quorum) && batch_crc_valid(&header, batch)) {
        end = batch_last_offset(&header) + 1;
        size += batch.size;
    }
    if (size == 0) return update->offset > end ? -EBADMSG : 0;
    struct raft_batches *batches = raft_batches_new(raft, size);
    if (batches == NULL) return -ENOMEM;
    memcpy(batches->buf->data, update->bytes.data, size);
    batches->offset = raft->node->image_offset;
    batches->offset_end = end;
    raft->bypass.next = batches;
    return 1;
}

static int take_snapshot(struct raft *raft, const struct quorum_update *update)
{
    if (update->snapshot.end <= raft->node->image_offset) return -ESTALE;
    int result = raft_download(raft, update, &raft->bypass.download);
    if (result <= 0) return result;
    raft_snapshot_give_up(raft); /* A frozen image cannot be replaced. */
    raft->bypass.next = raft->bypass.download;
    raft->bypass.download = NULL;
    return 1;
}

void raft_bypass(struct raft *raft, const struct quorum_update *update)
{
    const struct node *node = raft->node;
    struct raft_event storage;
    int result = -EAGAIN; /* What is being published comes first. */
    if (raft->bypass.next == NULL && node->image_offset >= raft->committed)
        result = update->kind == QUORUM_UPDATE_SNAPSHOT ? take_snapshot(raft, update)
                                                        : take_batches(raft, update);
    if (result < 0) quorum_update_failed(raft->quorum, raft_event(raft, &storage));
    if (result <= 0 || raft->bypass.active || !raft_may_warn(raft)) return;
    raft->bypass.active = true;
    say(node->say, SAY_WARN, SAY_IN_CONTROLLER,
        "the metadata log in \"%s\" cannot keep up; applying metadata from offset %lld without storing it",
        raft->dir, (long long)node->image_offset);
}

void raft_bypass_turn(struct raft *raft)
{
    if (!raft->bypass.active || raft->node->image_offset > raft->committed) return;
    raft->bypass.active = false;
    say(raft->node->say, SAY_INFO, SAY_IN_CONTROLLER, "the metadata log in \"%s\" has caught up",
        raft->dir);
}
