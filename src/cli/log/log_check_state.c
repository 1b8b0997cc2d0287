/* log_check_state.c - what a partition's batches say as a whole, and whether the files beside them
 * agree: leader epochs, producer snapshots, transaction indexes.
 *
 * The batches are replayed through the server's own rules (log/partition/producers.h,
 * log/partition/epochs.h), as loading does. A snapshot may know more than the log (batches that
 * retention or compaction took), never something else about a batch that is there. */
#include "cli/log/log_check.h"
#include "log/format/index.h"
#include "log/partition/epochs.h"
#include "log/partition/producers.h"

#include <stdlib.h>
#include <unistd.h>

#define SNAPSHOT_HEAD_BYTES  10u
#define SNAPSHOT_ENTRY_BYTES 46u

struct check_replay {
    struct check_partition *part;
    struct producers producers;
    struct epochs epochs; /* As the file has them. */
    bool has_epochs;
    int32_t epoch_said;     /* A wrong epoch is said once. */
    uint32_t next_snapshot; /* Index of the next one to compare. */
    struct dump_file txns;  /* The segment's .txnindex; empty if there is none. */
    uint32_t txn_at;
    int64_t removed_end; /* Below it, batches were deleted, compacted or lost; 0: none. */
    int64_t end;         /* After the last batch that was replayed. */
    enum { REPLAY_NOT_BEGUN, REPLAY_RUNNING, REPLAY_STOPPED } state;
};

static bool is_recovered(const struct check_replay *replay, int64_t offset)
{
    const struct log_evidence *seen = &replay->part->preview.seen;
    return log_plan_recovers(seen) && offset >= seen->recovery_point;
}

/* The active segment's transaction index is written only with a producer snapshot, so after a crash
 * it can also lack entries below the recovery point. */
static bool is_indexed_by_recovery(const struct check_replay *replay, int64_t offset)
{
    const struct log_evidence *seen = &replay->part->preview.seen;
    return is_recovered(replay, offset) ||
           (log_plan_recovers(seen) && seen->recovered_base >= 0 && offset >= seen->replayed_from);
}

static bool open_named(struct check_replay *replay,
                       struct dump_file *file,
                       char *path,
                       const char *name)
{
    *file = (struct dump_file){0};
    int used = snprintf(path, CHECK_PATH_BYTES, "%s/%s", replay->part->path, name);
    if (used < 0 || used >= CHECK_PATH_BYTES || access(path, F_OK) != 0) return false;
    return dump_file_open(replay->part->dump, path, file);
}

/* A file with unreadable bytes has been reported, and is compared with nothing. */
static bool is_readable(const struct dump_file *file)
{
    return dump_file_is_readable(file, 0, file->bytes.size);
}

static bool open_numbered(struct check_replay *replay,
                          struct dump_file *file,
                          char *path,
                          int64_t number,
                          const char *suffix)
{
    char name[64];
    (void)snprintf(name, sizeof(name), "%020lld.%s", (long long)number, suffix);
    return open_named(replay, file, path, name);
}

/* ---- producer snapshots -------------------------------------------------------------------------
 */

/* One entry of a snapshot against what the batches below it say. */
static void compare_producer(struct check_replay *replay, const uint8_t *entry, int64_t number)
{
    struct check_partition *part = replay->part;
    int64_t id = (int64_t)load_be64(entry);
    int16_t epoch = (int16_t)load_be16(entry + 8);
    int32_t sequence = (int32_t)load_be32(entry + 10);
    int64_t offset = (int64_t)load_be64(entry + 14);
    int64_t txn = (int64_t)load_be64(entry + 38);
    const struct producer *known = producers_find(&replay->producers, id);
    if (known == NULL || known->epoch < 0) return;
    int64_t known_last =
        known->batch_count == 0 ? -1 : known->batches[known->batch_count - 1].offset_last;
    bool later_removed = known_last + 1 < replay->removed_end;
    if (known->epoch != epoch && !(epoch > known->epoch && later_removed))
        check_problem(part, "snapshot %lld: producer %lld has epoch %d, but %d in the log",
                      (long long)number, (long long)id, epoch, known->epoch);
    if (known->batch_count > 0 && known->epoch == epoch) {
        const struct producer_batch *last = &known->batches[known->batch_count - 1];
        bool same = last->sequence_last == sequence && last->offset_last == offset;
        if (!same && !(offset > known_last && offset < replay->removed_end))
            check_problem(part,
                          "snapshot %lld: producer %lld ends with sequence %d at offset %lld, "
                          "but with %d at %lld in the log",
                          (long long)number, (long long)id, sequence, (long long)offset,
                          last->sequence_last, (long long)last->offset_last);
    }
    bool first_removed = txn >= 0 && txn < replay->removed_end &&
                         (known->txn_offset_first < 0 || known->txn_offset_first > txn);
    if (known->txn_offset_first != txn && !first_removed &&
        (txn >= part->preview.plan.local_start || txn == -1))
        check_problem(part,
                      "snapshot %lld: producer %lld has a transaction from %lld, but from %lld "
                      "in the log (-1: none)",
                      (long long)number, (long long)id, (long long)txn,
                      (long long)known->txn_offset_first);
}

static void compare_snapshot(struct check_replay *replay, int64_t number)
{
    char path[CHECK_PATH_BYTES];
    struct dump_file file;
    if (!open_numbered(replay, &file, path, number, "snapshot")) return;
    struct view bytes = is_readable(&file) ? file.bytes : VIEW_EMPTY;
    uint32_t count = bytes.size < SNAPSHOT_HEAD_BYTES
                         ? 0
                         : (bytes.size - SNAPSHOT_HEAD_BYTES) / SNAPSHOT_ENTRY_BYTES;
    for (uint32_t i = 0; i < count; i++)
        compare_producer(
            replay, bytes.data + SNAPSHOT_HEAD_BYTES + (size_t)i * SNAPSHOT_ENTRY_BYTES, number);
    dump_file_close(&file);
}

/* All snapshots that are to hold what lies below `offset`. */
static void compare_snapshots_up_to(struct check_replay *replay, int64_t offset)
{
    struct check_partition *part = replay->part;
    while (replay->next_snapshot < part->snapshot_count &&
           part->snapshots[replay->next_snapshot] <= offset)
        compare_snapshot(replay, part->snapshots[replay->next_snapshot++]);
}

/* ---- one batch
 * ----------------------------------------------------------------------------------- */

/* An index entry outlives the records of its transaction. Pass over such entries below `offset`. */
static void skip_removed_transactions(struct check_replay *replay, int64_t offset)
{
    struct view bytes = replay->txns.bytes;
    for (; replay->txn_at + INDEX_TXN_BYTES <= bytes.size; replay->txn_at += INDEX_TXN_BYTES) {
        const uint8_t *entry = bytes.data + replay->txn_at;
        if ((int64_t)load_be64(entry + 10) >= replay->removed_end ||
            (int64_t)load_be64(entry + 18) >= offset)
            return;
    }
}

/* The next entry of the transaction index must be this transaction. */
static void compare_aborted(struct check_replay *replay,
                            int64_t producer_id,
                            const struct producer_ended *txn)
{
    struct view bytes = replay->txns.bytes;
    if (!is_readable(&replay->txns)) return;
    skip_removed_transactions(replay, txn->offset_last);
    if (bytes.size < replay->txn_at + INDEX_TXN_BYTES) {
        if (is_indexed_by_recovery(replay, txn->offset_last)) return;
        check_problem(replay->part,
                      "the transaction of producer %lld aborted at offset %lld is not in the "
                      "transaction index",
                      (long long)producer_id, (long long)txn->offset_last);
        return;
    }
    const uint8_t *entry = bytes.data + replay->txn_at;
    replay->txn_at += INDEX_TXN_BYTES;
    bool same = (int64_t)load_be64(entry + 2) == producer_id &&
                (int64_t)load_be64(entry + 10) <= txn->offset_first &&
                (int64_t)load_be64(entry + 18) == txn->offset_last;
    if (!same)
        check_problem(replay->part,
                      "the transaction index has producer %lld, offsets %lld to %lld; the batches "
                      "have producer %lld, %lld to %lld",
                      (long long)load_be64(entry + 2), (long long)load_be64(entry + 10),
                      (long long)load_be64(entry + 18), (long long)producer_id,
                      (long long)txn->offset_first, (long long)txn->offset_last);
}

static void replay_producer(struct check_replay *replay,
                            const struct batch_header *header,
                            struct view batch)
{
    struct producer_marker marker = {0};
    struct producer_ended ended = {0};
    if (header->magic < 2 || header->producer_id < 0) return;
    bool control = (header->attributes & BATCH_CONTROL) != 0;
    if (control && !producers_marker(header, batch, &marker)) {
        check_problem(replay->part, "the marker at offset %lld cannot be read",
                      (long long)header->base_offset);
        return;
    }
    if (!producers_reserve(&replay->producers, header->producer_id)) return;
    producers_apply(&replay->producers, header, &marker, &ended);
    if (ended.ended && ended.aborted) compare_aborted(replay, header->producer_id, &ended);
}

static void replay_epoch(struct check_replay *replay, const struct batch_header *header)
{
    if (!replay->has_epochs || header->magic < 2 || header->leader_epoch < 0) return;
    if (batch_last_offset(header) < replay->part->preview.plan.local_start)
        return; /* No epoch is kept of these. */
    int32_t epoch = epochs_at(&replay->epochs,
                              MAX(header->base_offset, replay->part->preview.plan.local_start));
    if (epoch == header->leader_epoch || header->leader_epoch == replay->epoch_said) return;
    /* Loading adds the epochs below the file's first entry. The metadata log starts at a snapshot,
     * and a crash can come after retention has shortened the file, but before it deletes. */
    if (epoch < 0 && epochs_latest(&replay->epochs) >= header->leader_epoch &&
        (strcmp(replay->part->topic, "__cluster_metadata") == 0 ||
         log_plan_recovers(&replay->part->preview.seen)))
        return;
    /* What the file lacks is found in the batches when they are recovered. */
    bool newer = header->leader_epoch > epochs_latest(&replay->epochs);
    if (newer && is_recovered(replay, header->base_offset)) return;
    replay->epoch_said = header->leader_epoch;
    check_problem(replay->part,
                  "the batch at offset %lld has leader epoch %d, but the checkpoint has %d",
                  (long long)header->base_offset, header->leader_epoch, epoch);
}

/* ---- all segments
 * -------------------------------------------------------------------------------- */

static void load_epochs(struct check_replay *replay)
{
    char path[CHECK_PATH_BYTES];
    struct dump_file file;
    if (!open_named(replay, &file, path, "leader-epoch-checkpoint")) return;
    replay->has_epochs = is_readable(&file) && epochs_read(replay->part->dump->cli->mem,
                                                           &replay->epochs, file.bytes) == LOG_OK;
    dump_file_close(&file);
}

/* Entries behind the end are what an election left that wrote nothing: one at the end is usual. */
static void check_epochs_end(struct check_replay *replay)
{
    for (uint32_t i = 0; replay->has_epochs && i < replay->epochs.count; i++) {
        const struct epoch_entry *entry = &replay->epochs.entries[i];
        if (entry->start > replay->end)
            check_problem(replay->part,
                          "leader epoch %d begins at %lld, beyond the log end offset %lld",
                          entry->epoch, (long long)entry->start, (long long)replay->end);
    }
}

static void replay_batches(struct check_replay *replay, struct view batches)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        if (header.magic == 2 && header.base_offset > replay->end)
            replay->removed_end = header.base_offset;
        compare_snapshots_up_to(replay, header.base_offset);
        replay_epoch(replay, &header);
        replay_producer(replay, &header, batch);
        replay->end = batch_last_offset(&header) + 1;
        /* Such a batch stands for offsets whose loss was accepted, or for a compacted marker. */
        if (header.magic == 2 && header.record_count == 0 &&
            (header.producer_id < 0 || (header.attributes & BATCH_CONTROL) != 0))
            replay->removed_end = replay->end;
    }
}

static void note_gap(const struct check_partition *part, struct offset_span gap)
{
    struct dump *dump = part->dump;
    dump->problem_line = true;
    dump_line(dump, "note", "NOTE");
    dump_text(dump, "path", part->path);
    dump_number(dump, "firstOffset", gap.start);
    dump_number(dump, "lastOffset", gap.end - 1);
    dump_text(
        dump, "text",
        "no segment has these offsets; unless the topic was once compacted, a segment is missing");
    dump_end(dump);
    dump->problem_line = false;
}

static void replay_segment(struct log_preview *preview, const struct log_preview_segment *segment)
{
    struct check_partition *part = container_of(preview, struct check_partition, preview);
    struct check_replay *replay = part->replay;
    char path[CHECK_PATH_BYTES];
    char txn_path[CHECK_PATH_BYTES];
    struct dump_file file;
    if (segment->gap.start < segment->gap.end) note_gap(part, segment->gap);
    if (replay->state == REPLAY_STOPPED) return;
    replay->state = REPLAY_STOPPED;
    if (!open_numbered(replay, &file, path, segment->base, "log")) return;
    if (segment->whole) replay->state = REPLAY_RUNNING;
    if (segment->base > replay->end) replay->removed_end = replay->end = segment->base;
    replay->txn_at = 0;
    bool indexed = open_numbered(replay, &replay->txns, txn_path, segment->base, "txnindex");
    replay_batches(replay, view_of(file.bytes.data, MIN(file.bytes.size, segment->intact_bytes)));
    skip_removed_transactions(replay, replay->end);
    if (segment->whole && is_readable(&replay->txns) && replay->txn_at < replay->txns.bytes.size)
        check_problem(
            part, "the transaction index of segment %lld has transactions that are not in the log",
            (long long)segment->base);
    if (indexed) dump_file_close(&replay->txns);
    dump_file_close(&file);
}

int check_state(struct check_partition *part, struct logs *logs)
{
    struct mem *mem = part->dump->cli->mem;
    struct check_replay replay = {.part = part, .epoch_said = -1};
    producers_init(&replay.producers, mem, 1);
    load_epochs(&replay);
    part->replay = &replay;
    part->preview.segment_checked = replay_segment;
    int error = log_preview_run(logs, &part->preview);
    part->replay = NULL;
    if (error == 0 && replay.state == REPLAY_RUNNING) {
        compare_snapshots_up_to(&replay, replay.end);
        check_epochs_end(&replay);
        for (uint32_t i = replay.next_snapshot; i < part->snapshot_count; i++)
            check_problem(part, "snapshot %lld is beyond the log end offset %lld",
                          (long long)part->snapshots[i], (long long)replay.end);
    }
    producers_free(&replay.producers);
    epochs_free(mem, &replay.epochs);
    return error;
}
