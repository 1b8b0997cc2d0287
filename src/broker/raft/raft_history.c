/* raft_history.c - what this node knows to be committed, so that no leader can take it away.
 *
 * KRaft does not store the high watermark. Three things replace it at startup:
 *
 *   - A leader appends metadata records only after its epoch's first batch is committed.
 *   - The file dohle-committed names the last published batch. It is never synced, and counts only
 *     if the log has exactly that batch.
 *   - A snapshot has only committed records.
 *
 * The file dohle-broker-epoch shows that the metadata log is as old as the partitions beside it. A
 * broker removes it before it fetches metadata, and writes it again once it has registered. */
#include <errno.h>

#include "broker/raft/metadata_loss.h"
#include "broker/raft/raft_inside.h"
#include "core/raft/quorum_voters.h"
#include "gen/problems.h"
#include "gen/register_broker_record.h"
#include "gen/snapshot_header_record.h"
#include "gen/topic_record.h"
#include "log/format/disk.h"

#define COMMITTED_FILE    "dohle-committed"
#define COMMITTED_BYTES   20u /* Big-endian: base offset, leader epoch, base timestamp. */
#define BROKER_EPOCH_FILE "dohle-broker-epoch" /* A big-endian int64. */
#define RETRY_MS          10000
#define WRITE_INTERVAL_MS 200
#define ERROR_INTERVAL_MS 60000
#define CLOCK_SKEW_MS     600000
#define TAIL_IDS_MAX      256u

static struct quorum_batch batch_of(const struct batch_header *header)
{
    return (struct quorum_batch){.offset = header->base_offset,
                                 .end = header->base_offset + header->last_offset_delta + 1,
                                 .epoch = header->leader_epoch,
                                 .timestamp_ms = header->base_timestamp};
}

static void note_committed(struct raft_history *history, struct quorum_batch batch)
{
    if (batch.end > history->committed.end ||
        (batch.end == history->committed.end && !batch.from_snapshot))
        history->committed = batch;
}

/* A header with its own batch's timestamp has the time of the snapshot. That comes from the clock
 * of the node that wrote it, which may be behind the leader's. */
static int64_t timestamp_bound_ms(const struct batch_header *batch, int64_t header_ms)
{
    if (header_ms != batch->base_timestamp) return header_ms;
    return MIN(header_ms, INT64_MAX - CLOCK_SKEW_MS) + CLOCK_SKEW_MS;
}

void raft_history_snapshot_control(struct raft *raft,
                                   struct metadata_checkpoint id,
                                   const struct batch_header *batch,
                                   struct view key,
                                   struct view value)
{
    struct arena arena;
    struct snapshot_header_record header;
    struct reader in = reader_of(value);
    if (key.size < 4 || load_be16(key.data + 2) != QUORUM_SNAPSHOT_HEADER) return;
    arena_init(&arena, raft->node->mem, 0);
    if (wire_decode(&in, wire_form(&wire_snapshot_header_record, 0), &arena, &header) &&
        header.last_contained_log_timestamp > 0)
        note_committed(&raft->history,
                       (struct quorum_batch){.offset = id.end - 1,
                                             .end = id.end,
                                             .epoch = id.epoch,
                                             .from_snapshot = true,
                                             .timestamp_ms = timestamp_bound_ms(
                                                 batch, header.last_contained_log_timestamp)});
    arena_free(&arena);
}

struct snapshot_head {
    struct raft *raft;
    struct metadata_checkpoint id;
};

static bool read_first_record(void *context,
                              const struct batch_header *batch,
                              int64_t offset,
                              bool control,
                              struct view key,
                              struct view value)
{
    const struct snapshot_head *head = context;
    if (control) raft_history_snapshot_control(head->raft, head->id, batch, key, value);
    return false;
}

void raft_history_snapshot(struct raft *raft, struct metadata_checkpoint id, struct view bytes)
{
    struct snapshot_head head = {raft, id};
    (void)metadata_batches_read(raft->node->mem, bytes,
                                &(struct metadata_reader){read_first_record, &head});
}

/* ---- startup --------------------------------------------------------------------------------- */

/* The batch itself is a better identity than the snapshot's header. */
static void load_last_batch_of_snapshot(struct raft *raft)
{
    struct raft_batches *batches = NULL;
    int64_t end = raft->newest.end;
    if (end <= log_start(raft->log) || raft_batches_read(raft, end - 1, end, &batches) != LOG_OK)
        return;
    if (batches->offset_end == end)
        raft_history_published(raft, view_of(batches->buf->data, batches->buf->size_bytes));
    raft_batches_free(raft, batches);
}

void raft_history_load(struct raft *raft, bool log_reaches_snapshot)
{
    struct node *node = raft->node;
    struct disk_bytes bytes;
    if (log_reaches_snapshot) load_last_batch_of_snapshot(raft);
    raft->history.stored.offset = -1;
    /* A control batch that continues the snapshot's epoch is a voter change, not its start. */
    raft->history.scanned_epoch = raft->newest.epoch;
    if (disk_read_whole(node->io, node->mem, disk_join(raft->dir, COMMITTED_FILE).text,
                        COMMITTED_BYTES, &bytes) != 0)
        return;
    if (bytes.size_bytes == COMMITTED_BYTES)
        raft->history.stored =
            (struct quorum_batch){.offset = (int64_t)load_be64(bytes.data),
                                  .epoch = (int32_t)load_be32(bytes.data + 8),
                                  .timestamp_ms = (int64_t)load_be64(bytes.data + 12)};
    disk_free(node->mem, &bytes);
}

static bool is_stored(const struct raft_history *history, struct quorum_batch batch)
{
    return batch.offset == history->stored.offset && batch.epoch == history->stored.epoch &&
           batch.timestamp_ms == history->stored.timestamp_ms;
}

void raft_history_scan(struct raft *raft, struct view batches)
{
    struct raft_history *history = &raft->history;
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    for (struct view bytes; batch_next(&scan, &header, &bytes);) {
        struct quorum_batch batch = batch_of(&header);
        bool control = (header.attributes & BATCH_CONTROL) != 0;
        if (control && batch.epoch > history->scanned_epoch) history->epoch_start = batch;
        history->scanned_epoch = batch.epoch;
        if (!control && batch.epoch == history->epoch_start.epoch)
            note_committed(history, history->epoch_start);
        if (is_stored(history, batch)) note_committed(history, batch);
    }
}

int raft_history_take_broker_epoch(struct raft *raft)
{
    struct node *node = raft->node;
    struct disk_path path = disk_join(raft->dir, BROKER_EPOCH_FILE);
    struct disk_bytes bytes;
    node->process->disk_broker_epoch = raft->history.broker_epoch = -1;
    if (node->options.controller_only) return 0;
    int result = disk_read_whole(node->io, node->mem, path.text, sizeof(int64_t), &bytes);
    if (result == 0 && bytes.size_bytes == sizeof(int64_t))
        node->process->disk_broker_epoch = (int64_t)load_be64(bytes.data);
    if (result == 0) disk_free(node->mem, &bytes);
    result = result == -ENOENT ? 0 : disk_unlink_if_there(node->io, path.text);
    /* Also if the file is gone: the process that removed it may have been killed at this point. */
    return result != 0 || quorum_sole_voter(raft->quorum) ? result
                                                          : io_disk_sync_dir(node->io, raft->dir);
}

/* ---- running --------------------------------------------------------------------------------- */

void raft_history_published(struct raft *raft, struct view batches)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    for (struct view bytes; batch_next(&scan, &header, &bytes);)
        note_committed(&raft->history, batch_of(&header));
}

static int64_t synced_end_run(struct io *io, void *argument)
{
    struct raft *raft = argument;
    raft->history.file = METADATA_SYNCED_FILE;
    return metadata_loss_write_synced_end(io, raft->dir, raft->history.synced_end);
}

static int64_t write_run(struct io *io, void *argument)
{
    struct raft *raft = argument;
    raft->history.file = COMMITTED_FILE;
    uint8_t bytes[COMMITTED_BYTES];
    struct io_file *file = NULL;
    store_be64(bytes, (uint64_t)raft->history.stored.offset);
    store_be32(bytes + 8, (uint32_t)raft->history.stored.epoch);
    store_be64(bytes + 12, (uint64_t)raft->history.stored.timestamp_ms);
    int64_t result = io_disk_open(io, disk_join(raft->dir, COMMITTED_FILE).text,
                                  IO_OPEN_WRITE | IO_OPEN_CREATE, &file);
    if (result != 0) return result;
    result = io_disk_write(io, file, bytes, sizeof(bytes), 0);
    io_disk_close(io, file);
    if (result < 0 || raft->history.synced_end == 0) return result;
    return synced_end_run(io, raft);
}

/* After a failure, the next committed batch tries again. */
static void write_done(struct io_op *op)
{
    struct raft *raft = container_of(op, struct raft, history.op);
    raft->history.writing = false;
    raft_report_write(raft, raft->history.file, (int)op->result);
    process_wake_metadata(raft->node->process);
}

static int64_t broker_epoch_run(struct io *io, void *argument)
{
    struct raft *raft = argument;
    raft->history.file = BROKER_EPOCH_FILE;
    uint8_t bytes[sizeof(int64_t)];
    store_be64(bytes, (uint64_t)raft->history.broker_epoch);
    int result = disk_write_synced(io, disk_join(raft->dir, BROKER_EPOCH_FILE).text,
                                   view_of(bytes, sizeof(bytes)));
    return result != 0 ? result : io_disk_sync_dir(io, raft->dir);
}

static void broker_epoch_done(struct io_op *op)
{
    struct raft *raft = container_of(op, struct raft, history.op);
    if (op->result != 0) {
        raft->history.broker_epoch = -1;
        raft->history.broker_epoch_ms = io_now_ms(raft->node->io) + RETRY_MS;
    }
    write_done(op);
}

/* The only broker has no other replica to be compared with. */
static void store_broker_epoch(struct raft *raft, int64_t now_ms)
{
    struct raft_history *history = &raft->history;
    const struct node *node = raft->node;
    if (history->writing || node->options.controller_only ||
        node->broker_epoch <= history->broker_epoch || now_ms < history->broker_epoch_ms ||
        image_count(node->image, IMAGE_BROKER) < 2)
        return;
    history->broker_epoch = node->broker_epoch;
    history->writing = true;
    history->op.done = broker_epoch_done;
    log_job(raft->log, &history->op, broker_epoch_run, raft);
}

/* A sole voter's whole log is committed, so it needs no dohle-committed. It writes after each sync,
 * because no other voter makes up for a loss that it overlooks. */
static void store_sole_voter_end(struct raft *raft)
{
    struct raft_history *history = &raft->history;
    int64_t synced_end = MIN(history->committed.end, log_end_durable(raft->log));
    if (history->writing || synced_end <= history->synced_end) return;
    history->synced_end = synced_end;
    history->writing = true;
    history->op.done = write_done;
    log_job(raft->log, &history->op, synced_end_run, raft);
}

static void report_refusal(struct raft *raft, int64_t now_ms)
{
    struct quorum_refusal refusal = quorum_refusal(raft->quorum);
    if (refusal.leader_id < 0 || now_ms < raft->history.error_ms) return;
    raft->history.error_ms = now_ms + ERROR_INTERVAL_MS;
    say(raft->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
        "refusing to follow node %d, the leader of epoch %d: it lacks metadata that this node has committed (below offset %lld). One of the two was formatted again, restored from an older copy or made the only voter, and it may be this node. This node's data is unchanged. Change neither directory yet" SEE_QUORUM_DIVERGED,
        refusal.leader_id, refusal.epoch, (long long)raft->committed);
}

static void report_other_quorum(struct raft *raft, int64_t now_ms)
{
    int32_t sender = quorum_take_other_quorum(raft->quorum);
    if (sender < 0 || now_ms < raft->history.error_ms) return;
    raft->history.error_ms = now_ms + ERROR_INTERVAL_MS;
    say(raft->node->say, SAY_ERROR, SAY_IN_CONTROLLER,
        "node %d leads another quorum with this cluster id, which counts this node as a voter. If this node was formatted after losing its disk, or made the only voter by mistake, stop it" SEE_QUORUM_DIVERGED,
        sender);
}

int64_t raft_history_turn(struct raft *raft)
{
    struct raft_history *history = &raft->history;
    int64_t now_ms = io_now_ms(raft->node->io);
    report_refusal(raft, now_ms);
    report_other_quorum(raft, now_ms);
    store_broker_epoch(raft, now_ms);
    if (quorum_sole_voter(raft->quorum)) {
        store_sole_voter_end(raft);
        return INT64_MAX;
    }
    /* A bypass publishes batches that the log lacks. */
    if (history->writing || history->committed.end == 0 || history->committed.from_snapshot ||
        history->committed.end > raft->committed)
        return INT64_MAX;
    int64_t synced_end =
        raft->listener == NULL ? 0 : MIN(history->committed.end, log_end_durable(raft->log));
    if (is_stored(history, history->committed) && synced_end <= history->synced_end)
        return INT64_MAX;
    if (now_ms < history->write_ms) return history->write_ms;
    history->write_ms = now_ms + WRITE_INTERVAL_MS;
    history->stored = history->committed;
    history->synced_end = MAX(history->synced_end, synced_end);
    history->writing = true;
    history->op.done = write_done;
    log_job(raft->log, &history->op, write_run, raft);
    return INT64_MAX;
}

/* ---- the leader's snapshot ------------------------------------------------------------------- */

/* The random ids that this node knows: those of its image, and the first of the records beyond. */
struct comparison {
    const struct image *image;
    struct arena arena;
    bool collecting; /* The records are this node's own. */
    struct uuid tail[TAIL_IDS_MAX];
    uint32_t tail_count;
    bool has_topics;
    bool topics_only;
    bool related;
};

static void compare_id(struct comparison *c, struct uuid id)
{
    for (uint32_t i = 0; !c->collecting && i < c->tail_count; i++)
        c->related = c->related || uuid_equal(c->tail[i], id);
    if (c->collecting && c->tail_count < TAIL_IDS_MAX) c->tail[c->tail_count++] = id;
}

static void compare_topic(struct comparison *c, const struct topic_record *record)
{
    c->has_topics = c->has_topics || c->collecting;
    if (!c->collecting && image_topic_by_id(c->image, record->topic_id) != NULL) c->related = true;
    compare_id(c, record->topic_id);
}

static void compare_broker(struct comparison *c, const struct register_broker_record *record)
{
    const struct image_node *known =
        c->collecting ? NULL : image_broker(c->image, record->broker_id);
    /* Before metadata.version 3.7-IV2, nothing in a registration outlasts a restart. */
    if (record->log_dirs.count <= 0 || (known != NULL && known->directory_count == 0))
        c->related = true;
    for (int32_t k = 0; k < record->log_dirs.count; k++) {
        compare_id(c, record->log_dirs.items[k]);
        for (uint32_t i = 0; known != NULL && i < known->directory_count; i++)
            c->related = c->related || uuid_equal(known->directories[i], record->log_dirs.items[k]);
    }
}

static bool compare_record(void *context,
                           const struct batch_header *batch,
                           int64_t offset,
                           bool control,
                           struct view key,
                           struct view value)
{
    struct comparison *c = context;
    struct step_record record;
    if (control) return true;
    arena_reset(&c->arena);
    if (!step_decode(value, &c->arena, &record)) return false;
    if (record.value.message == &wire_topic_record) compare_topic(c, record.value.value);
    if (record.value.message == &wire_register_broker_record && !c->topics_only)
        compare_broker(c, record.value.value);
    return !c->related;
}

static int compare_batches(struct raft *raft, struct comparison *c, struct view batches)
{
    int result = metadata_batches_read(raft->node->mem, batches,
                                       &(struct metadata_reader){compare_record, c});
    if (c->arena.failed) return -ENOMEM;
    return c->related ? LOG_OK : result;
}

/* In a directory that Kafka has written, most of the last epoch is not known to be committed. */
static int collect_tail(struct raft *raft, struct comparison *c)
{
    int result = LOG_OK;
    for (int64_t offset = raft->committed;
         result == LOG_OK && !c->related && offset < log_end_durable(raft->log);) {
        struct raft_batches *batches = NULL;
        result = raft_batches_read(raft, offset, log_end_durable(raft->log), &batches);
        if (result != LOG_OK) break;
        result = compare_batches(raft, c, view_of(batches->buf->data, batches->buf->size_bytes));
        offset = batches->offset_end;
        raft_batches_free(raft, batches);
    }
    /* The snapshot replaces this log, so damage in it must not keep the node from catching up. */
    bool damaged = result == -EBADMSG || result == LOG_E_DAMAGED || disk_is_unreadable(result);
    return damaged ? LOG_OK : result;
}

int raft_history_check_snapshot(struct raft *raft, struct view snapshot)
{
    struct node *node = raft->node;
    if (node->image_offset < raft->committed) return 0;
    struct comparison c = {
        .image = node->image,
        .collecting = true,
        .has_topics = image_count(node->image, IMAGE_TOPIC) > 0,
        /* A format can reuse a directory id, so that is no proof for a leader that was refused. */
        .topics_only = quorum_refusal(raft->quorum).leader_id == quorum_followed(raft->quorum),
    };
    arena_init(&c.arena, node->mem, 0);
    int result = raft->rewrite.state == REWRITE_NONE ? collect_tail(raft, &c) : LOG_OK;
    c.collecting = false;
    if (result == LOG_OK && c.has_topics) result = compare_batches(raft, &c, snapshot);
    arena_free(&c.arena);
    if (result != LOG_OK) return MIN(result, 0);
    if (c.related || !c.has_topics) return 1;
    struct raft_event storage;
    quorum_refuse_leader(raft->quorum, raft_event(raft, &storage));
    return 0;
}
