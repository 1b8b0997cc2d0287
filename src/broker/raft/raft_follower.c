/* raft_follower.c - a follower's or observer's log: appending the leader's batches, truncating what
 * diverges, and installing the leader's snapshot.
 *
 * A snapshot is durable before the log is discarded, so that startup can finish the job. */
#include <errno.h>

#include "broker/raft/batch_epochs.h"
#include "broker/raft/raft_inside.h"
#include "gen/problems.h"

/* Invalid data is dropped and fetched again. */
static void update_failed(struct raft *raft, const char *action, int result)
{
    struct raft_event storage;
    quorum_update_failed(raft->quorum, raft_event(raft, &storage));
    if (result != -EBADMSG && result != LOG_E_INVALID)
        raft_retry_or_fail(raft, action, result);
    else if (raft_may_warn(raft))
        say(raft->node->say, SAY_WARN, SAY_IN_CONTROLLER,
            "could not %s: node %d sent corrupt data; retrying. If that repeats, the metadata log of that node is damaged" SEE_METADATA_LOG_DAMAGED,
            action, quorum_leader(raft->quorum));
}

/* ---- appending ------------------------------------------------------------------------------- */

/* The size of the next batches that are published together: all committed ones, or else one. 0 if
 * there is no complete batch; -EBADMSG if the first is corrupt or does not continue the log. The
 * batches before a corrupt one are kept, so that the leader verifies it at the next fetch. */
static int64_t next_run(struct raft *raft, struct view bytes)
{
    struct raft_event storage;
    const struct quorum_log *log = raft_event(raft, &storage)->log;
    int64_t end = log->end, size = 0;
    int32_t epoch = log->last_epoch;
    /* No run reaches from what a bypass has published into what it has not. */
    int64_t published =
        raft->bypass.next != NULL ? raft->bypass.next->offset_end : raft->node->image_offset;
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        /* A later epoch: the leader's file was truncated and rewritten while it was being sent. */
        if (header.magic != 2 || header.base_offset != end || header.last_offset_delta < 0 ||
            header.leader_epoch < epoch || header.leader_epoch > quorum_epoch(raft->quorum) ||
            !batch_crc_valid(&header, batch))
            return size > 0 ? size : -EBADMSG;
        end += (int64_t)header.last_offset_delta + 1;
        epoch = header.leader_epoch;
        if (size > 0 &&
            (end > quorum_high_watermark(raft->quorum) || header.base_offset == published ||
             size + batch.size > METADATA_BATCH_BYTES_MAX))
            break;
        size += batch.size;
    }
    return size;
}

static void append_fetched(struct raft *raft, struct view bytes)
{
    struct raft_event storage;
    struct log_append in = {
        .leader_epoch = quorum_epoch(raft->quorum),
        .wall_ms = io_wall_ms(raft->node->io),
        .origin = LOG_FOLLOWER,
        .last_room = true, /* The records may delete topics. */
    };
    int result = LOG_OK;
    for (uint32_t at = 0; result == LOG_OK && at < bytes.size;) {
        int64_t size = next_run(raft, view_of(bytes.data + at, bytes.size - at));
        if (size == 0 && at > 0) break; /* Kafka cuts the last batch at the fetch size. */
        result = size <= 0 ? -EBADMSG
                           : raft_batches_append(raft, view_of(bytes.data + at, (uint32_t)size), in,
                                                 true);
        at += (uint32_t)size;
    }
    quorum_appended(raft->quorum, raft_event(raft, &storage));
    if (result != LOG_OK) update_failed(raft, "append to the metadata log", result);
}

/* ---- truncating and restarting --------------------------------------------------------------- */

static void begin_rewrite(struct raft *raft, enum raft_rewrite_state state)
{
    struct raft_event storage;
    assert(raft->rewrite.state == REWRITE_NONE);
    raft->rewrite.before = *raft_event(raft, &storage)->log;
    raft->rewrite.state = state;
    raft->rewrite.restarts = false;
}

static void drop_unpublished(struct raft *raft, int64_t offset)
{
    list_foreach (link, &raft->unpublished) {
        struct raft_batches *batches = container_of(link, struct raft_batches, link);
        if (batches->offset_end > offset) raft_batches_free(raft, batches);
    }
}

static void log_changed(struct log_task *task)
{
    struct raft *raft = container_of(task, struct raft, rewrite.task);
    bool again = task->result != LOG_OK && raft->rewrite.restarts;
    raft->rewrite.state = again ? REWRITE_STORED : REWRITE_REOPENING;
    if (task->result != LOG_OK) {
        raft->rewrite.retry_ms = io_now_ms(raft->node->io) + RAFT_RETRY_MS;
        raft_retry_or_fail(raft, "truncate the metadata log", task->result);
    }
    process_wake_metadata(raft->node->process);
}

static void truncate_log(struct raft *raft, int64_t offset)
{
    assert(offset >= raft->committed);
    say(raft->node->say, SAY_INFO, SAY_IN_CONTROLLER,
        "truncating the metadata log from offset %lld to %lld: those records were never committed",
        (long long)log_end_assigned(raft->log), (long long)offset);
    begin_rewrite(raft, REWRITE_DIVERGED);
    raft->rewrite.truncate_offset = offset;
    process_wake_metadata(raft->node->process);
}

void raft_restart_log(struct raft *raft)
{
    begin_rewrite(raft, REWRITE_STORED);
    process_wake_metadata(raft->node->process);
}

/* ---- the leader's snapshot ------------------------------------------------------------------- */

static struct view snapshot_bytes(const struct raft *raft)
{
    const struct buf *buf = raft->rewrite.snapshot->buf;
    return view_of(buf->data, buf->size_bytes);
}

static void drop_download(struct raft *raft)
{
    if (raft->rewrite.snapshot != NULL) raft_batches_free(raft, raft->rewrite.snapshot);
    raft->rewrite.snapshot = NULL;
}

/* Whole batches with valid checksums, the last of them the footer. */
static bool snapshot_is_intact(struct view bytes)
{
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    struct view batch;
    bool ends_with_footer = false;
    while (batch_next(&scan, &header, &batch)) {
        if (header.magic != 2 || !batch_crc_valid(&header, batch)) return false;
        ends_with_footer = (header.attributes & BATCH_CONTROL) != 0 && batch.data != bytes.data;
    }
    return ends_with_footer && scan.at == bytes.size;
}

int raft_download(struct raft *raft,
                  const struct quorum_update *update,
                  struct raft_batches **snapshot)
{
    if (update->snapshot_bytes > METADATA_CHECKPOINT_BYTES_MAX) return -EFBIG;
    if (update->offset == 0) {
        if (*snapshot != NULL) raft_batches_free(raft, *snapshot);
        *snapshot = raft_batches_new(raft, (uint32_t)update->snapshot_bytes);
        if (*snapshot == NULL) return -ENOMEM;
        (*snapshot)->snapshot = true;
        (*snapshot)->offset_end = update->snapshot.end;
        (*snapshot)->last_epoch = update->snapshot.epoch;
    }
    struct buf *buf = (*snapshot)->buf;
    assert(update->offset + update->bytes.size <= buf->size_bytes);
    memcpy(buf->data + update->offset, update->bytes.data, update->bytes.size);
    if (update->offset + update->bytes.size < update->snapshot_bytes) return 0;
    struct view bytes = view_of(buf->data, buf->size_bytes);
    return snapshot_is_intact(bytes) ? raft_history_check_snapshot(raft, bytes) : -EBADMSG;
}

static int download(struct raft *raft, const struct quorum_update *update)
{
    struct raft_rewrite *rewrite = &raft->rewrite;
    int result = raft_download(raft, update, &rewrite->snapshot);
    if (result <= 0) return result;
    rewrite->id = (struct metadata_checkpoint){update->snapshot.end, update->snapshot.epoch};
    begin_rewrite(raft, REWRITE_DOWNLOADED);
    raft_snapshot_give_up(raft);
    return 0;
}

static int64_t store_run(struct io *io, void *argument)
{
    const struct raft *raft = argument;
    struct metadata_part part = {.dir = raft->dir, .id = raft->rewrite.id};
    int result = metadata_part_write(io, &part, snapshot_bytes(raft));
    if (result == 0) result = metadata_part_finish(io, &part);
    metadata_part_drop(io, &part);
    return result == 0 ? metadata_checkpoint_clean(io, raft->dir, part.id) : result;
}

static void store_done(struct io_op *op)
{
    struct raft *raft = container_of(op, struct raft, rewrite.op);
    raft->rewrite.state = op->result == 0 ? REWRITE_STORED : REWRITE_DOWNLOADED;
    if (op->result == 0) {
        raft->newest = raft->rewrite.id;
    } else {
        raft->rewrite.retry_ms = io_now_ms(raft->node->io) + raft->config.fetch_timeout_ms / 4;
        raft_retry_or_fail(raft, "store the leader's snapshot", (int)op->result);
    }
    process_wake_metadata(raft->node->process);
}

static int install_snapshot(struct raft *raft)
{
    struct raft_batches *snapshot = raft->rewrite.snapshot;
    quorum_truncated(raft->quorum, 0);
    int result = raft_read_control(raft, snapshot_bytes(raft), raft->newest.end - 1);
    if (result != 0) return result;
    drop_unpublished(raft, 0);
    snapshot->offset = raft->node->image_offset;
    list_append(&raft->unpublished, &snapshot->link);
    raft->rewrite.snapshot = NULL;
    raft->snapshot_bytes = 0;
    quorum_committed(raft->quorum, raft->newest.end);
    say(raft->node->say, SAY_INFO, SAY_IN_CONTROLLER,
        "fetched the metadata snapshot at offset %lld (%u bytes)", (long long)raft->newest.end,
        snapshot->buf->size_bytes);
    return 0;
}

/* ---- entry points ---------------------------------------------------------------------------- */

static void finish_rewrite(struct raft *raft)
{
    int result = log_open(raft->log);
    if (result == LOG_OK && raft->rewrite.snapshot != NULL) result = install_snapshot(raft);
    if (result != LOG_OK) {
        raft->rewrite.retry_ms = io_now_ms(raft->node->io) + RAFT_RETRY_MS;
        raft_retry_or_fail(raft, "reopen the metadata log", result);
        return;
    }
    drop_unpublished(raft, log_end_assigned(raft->log));
    quorum_truncated(raft->quorum, log_end_assigned(raft->log));
    log_set_high_watermark(raft->log, raft->committed);
    log_preallocation_forget(&raft->preallocation);
    raft->rewrite.state = REWRITE_NONE;
}

int64_t raft_rewrite_turn(struct raft *raft)
{
    struct raft_rewrite *rewrite = &raft->rewrite;
    if (rewrite->retry_ms > io_now_ms(raft->node->io)) return rewrite->retry_ms;
    if (rewrite->state == REWRITE_DIVERGED &&
        raft_acknowledge_lower(raft, rewrite->truncate_offset)) {
        rewrite->state = REWRITE_RUNNING;
        rewrite->task.done = log_changed;
        log_truncate(raft->log, rewrite->truncate_offset, &rewrite->task);
    } else if (rewrite->state == REWRITE_DOWNLOADED && raft->snapshot == NULL &&
               raft_acknowledge_lower(raft, rewrite->id.end)) {
        rewrite->state = REWRITE_RUNNING;
        rewrite->op.done = store_done;
        log_job(raft->log, &rewrite->op, store_run, raft);
    } else if (rewrite->state == REWRITE_STORED) {
        raft->oldest = raft->newest;
        rewrite->state = REWRITE_RUNNING;
        rewrite->restarts = true;
        rewrite->task.done = log_changed;
        log_restart(raft->log, raft->newest.end, &rewrite->task);
    } else if (rewrite->state == REWRITE_REOPENING) {
        finish_rewrite(raft);
    }
    return rewrite->retry_ms > io_now_ms(raft->node->io) ? rewrite->retry_ms : INT64_MAX;
}

void raft_follow(struct raft *raft, const struct quorum_update *update)
{
    if (update->kind == QUORUM_UPDATE_NONE) return;
    assert(!raft->election_reported);
    if (update->bypass) {
        raft_bypass(raft, update);
        return;
    }
    assert(raft->rewrite.state == REWRITE_NONE);
    if (raft->bypass.download != NULL) raft_batches_free(raft, raft->bypass.download);
    raft->bypass.download = NULL;
    if (update->kind == QUORUM_UPDATE_SNAPSHOT) {
        int result = download(raft, update);
        if (result != 0) update_failed(raft, "fetch the leader's snapshot", result);
        return;
    }
    drop_download(raft);
    if (update->kind == QUORUM_UPDATE_APPEND)
        append_fetched(raft, batch_epochs_confirmed(update->bytes, quorum_epoch(raft->quorum)));
    else
        truncate_log(raft, update->offset);
}
