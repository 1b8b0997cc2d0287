/* segment_check_job.c - the reading part of segment_check.h. It changes no file, except that it
 * removes an invalid producer snapshot, as loading would. */
#include <errno.h>
#include <string.h>

#include "log/format/names.h"
#include "log/healing/segment_check.h"
#include "log/log_heal.h"
#include "log/partition/replay.h"

#define FILE_BYTES_MAX (512U * 1024U * 1024U)

/* A segment with more gaps than this is sparse, so they are not listed. */
#define HOLES_MAX 64U

/* The rest of a segment with so many ranges is examined once those are healed. */
#define RANGES_MAX 1024U

static struct disk_path path_of(const struct segment_check *check, const char *suffix)
{
    return disk_join(check->folder.text, names_segment_file(check->walk.base, suffix).text);
}

/* ---- the other files ------------------------------------------------------------------------- */

/* A file that is missing or unreadable leaves the index empty, and sets `*bad`. 0 or -errno. */
static int read_index(struct segment_check *check,
                      const char *suffix,
                      struct index *index,
                      bool *bad)
{
    int error = index_load(check->scan.io, check->scan.mem, path_of(check, suffix).text,
                           FILE_BYTES_MAX, index);
    if (io_is_shortage(error)) return error;
    bool optional = error == -ENOENT && index->width == INDEX_TXN_BYTES;
    *bad |= error < 0 && !optional;
    return 0;
}

static int check_txn_file(struct segment_check *check)
{
    struct index stored = index_new(INDEX_TXN_BYTES);
    int error = read_index(check, ".txnindex", &stored, &check->txns_bad);
    size_t size = (size_t)stored.count * INDEX_TXN_BYTES;
    check->txns_bad |= stored.count != check->txns.count ||
                       (size > 0 && memcmp(stored.entries, check->txns.entries, size) != 0);
    index_unload(check->scan.mem, &stored);
    return error;
}

static int check_snapshot(struct segment_check *check)
{
    struct disk_bytes bytes;
    struct disk_path path = path_of(check, ".snapshot");
    int error = disk_read_whole(check->scan.io, check->scan.mem, path.text, FILE_BYTES_MAX, &bytes);
    if (error < 0) return io_is_shortage(error) ? error : 0;
    bool valid = producers_snapshot_is_valid(view_of(bytes.data, bytes.size_bytes));
    disk_free(check->scan.mem, &bytes);
    if (!valid) (void)io_disk_unlink(check->scan.io, path.text);
    return 0;
}

static int begin(struct segment_check *check)
{
    int error = check->checks_snapshot ? check_snapshot(check) : 0;
    if (error < 0 || !check->sealed) return error;
    error = read_index(check, ".index", &check->offsets, &check->index_bad);
    if (error == 0) error = read_index(check, ".timeindex", &check->times, &check->index_bad);
    return error < 0 ? error : check_txn_file(check);
}

/* ---- batches --------------------------------------------------------------------------------- */

static int add(struct segment_check *check, struct log_loss range)
{
    range.state = LOG_LOSS_CERTAIN;
    range.segment = check->walk.base;
    return loss_list_add(check->scan.mem, &check->found, &range) ? 0 : -ENOMEM;
}

static int note_gap(struct segment_check *check, int64_t start, int64_t end, uint32_t at_bytes)
{
    if (end <= start || (check->walk.sparse && at_bytes < check->walk.size_bytes)) return 0;
    check->walk.sparse |= ++check->gap_count > HOLES_MAX;
    return add(check, (struct log_loss){.start = start,
                                        .end = end,
                                        .place = LOG_LOSS_HOLE,
                                        .at_bytes = at_bytes,
                                        .end_bytes = at_bytes});
}

/* Leader epochs never fall, so the previous batch has a wrong one if it is out of order with two
 * neighbours that are in order. */
static int note_epoch(struct segment_check *check, int32_t after)
{
    int32_t before = check->epoch_before;
    int32_t epoch = check->previous.epoch;
    check->epoch_before = epoch;
    if (check->trusts_epochs) return 0;
    if (before < 0 || before > after || epoch == -1 || (before <= epoch && epoch <= after))
        return 0;
    check->epoch_before = before;
    return add(check, check->previous);
}

static bool contradicts(const struct epochs *epochs, int64_t offset, int32_t epoch)
{
    int32_t known = epochs_at(epochs, offset);
    return known >= 0 && epoch >= 0 && known != epoch;
}

/* No checksum covers either side. One batch may be wrong itself, but two that agree are not. */
static void compare_epochs(struct segment_check *check, const struct batch_header *header)
{
    const struct log_loss *previous = &check->previous;
    int32_t epoch = header->leader_epoch;
    if (header->magic < 2 || check->trusts_epochs || check->batch_count < 2 ||
        previous->epoch != epoch)
        return;
    if (check->epochs_bad.end == 0 && contradicts(&check->epochs, previous->start, epoch) &&
        contradicts(&check->epochs, header->base_offset, epoch)) {
        check->epochs_bad.start = previous->start;
        check->epochs_bad.end = previous->end;
        check->epochs_bad.epoch = epoch;
    }
    if (check->epochs_bad.end == previous->end) check->epochs_bad.end = check->walk.next;
}

/* Followers take their epochs from the batches, and would diverge from this log for ever. So one
 * batch counts too, if its epoch is in order with those that the log has around it. */
static void note_lone_epoch(struct segment_check *check)
{
    const struct log_loss *batch = &check->previous;
    if (check->lone_epoch.end == 0 && batch->epoch >= 0 &&
        batch->epoch >= epochs_at(&check->epochs, batch->start - 1) &&
        batch->epoch <= epochs_at(&check->epochs, batch->end))
        check->lone_epoch = (struct epoch_finding){batch->start, batch->end, batch->epoch};
}

/* A time entry that matches no batch stops its index, so that entries are left at the end. */
static void compare_indexes(struct segment_check *check,
                            const struct batch_header *header,
                            uint32_t at_bytes)
{
    int64_t relative = batch_last_offset(header) - check->walk.base;
    check->max_timestamp_ms = MAX(check->max_timestamp_ms, header->max_timestamp);
    if (check->next_offset_entry < check->offsets.count) {
        struct index_offset entry = index_get_offset(&check->offsets, check->next_offset_entry);
        check->reached_entries += entry.at_bytes == at_bytes;
        if (entry.relative <= relative) {
            check->next_offset_entry++;
            check->index_bad |= check->reached_entries != check->next_offset_entry ||
                                !batch_walk_matches_entry(header, check->walk.base + entry.relative,
                                                          entry.at_bytes == at_bytes);
        }
    }
    if (check->next_time_entry < check->times.count) {
        struct index_time entry = index_get_time(&check->times, check->next_time_entry);
        check->next_time_entry +=
            entry.relative <= relative && entry.timestamp_ms == check->max_timestamp_ms &&
            entry.relative + check->walk.base >= (header->magic < 2 ? 0 : header->base_offset);
    }
}

static int note_marker(struct segment_check *check)
{
    struct batch_header header = check->scan.header;
    struct producer_marker marker;
    if ((header.attributes & BATCH_CONTROL) == 0 || header.producer_id < 0) return 0;
    struct view batch = scan_batch(&check->scan);
    if (batch.null) return (int)check->scan.error;
    check->abort_count += producers_marker(&header, batch, &marker) && !marker.commit;
    return 0;
}

/* `expected` is the offset after the batch or the damaged range before it. */
static int note_batch(struct segment_check *check, int64_t expected)
{
    const struct batch_header *header = &check->scan.header;
    uint32_t at_bytes = check->walk.at_bytes - batch_size(header);
    /* Only compaction removes records from a batch. The old formats do not show a gap. */
    check->walk.sparse |= header->magic < 2 || (header->record_count <= header->last_offset_delta &&
                                                !log_heal_is_filler(header));
    int error = note_gap(check, expected, batch_walk_first(header), at_bytes);
    if (error == 0 && check->batch_count++ > 0) error = note_epoch(check, header->leader_epoch);
    compare_epochs(check, header);
    check->previous = (struct log_loss){
        .start = batch_walk_first(header),
        .end = check->walk.next,
        .place = LOG_LOSS_HEADER,
        .epoch = header->leader_epoch,
        .at_bytes = at_bytes,
        .end_bytes = at_bytes,
    };
    int32_t known = epochs_at(&check->epochs, check->walk.next - 1);
    bool differs = header->magic >= 2 && header->leader_epoch != -1 && known >= 0 &&
                   known != header->leader_epoch;
    check->epochs_differ |= differs;
    if (error == 0 && differs && check->trusts_epochs) error = add(check, check->previous);
    if (differs && !check->trusts_epochs) note_lone_epoch(check);
    compare_indexes(check, header, at_bytes);
    if (error == 0 && check->collects_producers && (header->attributes & BATCH_TRANSACTIONAL) == 0)
        error = replay_batch(&check->scan, &check->producers, NULL);
    return error < 0 ? error : note_marker(check);
}

static bool has_lost_its_end(const struct segment_check *check)
{
    const struct batch_walk *walk = &check->walk;
    int64_t last = walk->base + index_ends_beyond(index_ends_of(&check->offsets, &check->times),
                                                  walk->size_bytes, check->max_timestamp_ms);
    return last >= walk->next && last < walk->end;
}

static int finish(struct segment_check *check)
{
    const struct index *times = &check->times;
    int error = note_gap(check, check->walk.next, check->walk.end, check->walk.size_bytes);
    if (error == 0 && has_lost_its_end(check))
        error = add(check, (struct log_loss){.start = check->walk.next,
                                             .end = check->walk.end,
                                             .place = LOG_LOSS_CORRUPT,
                                             .at_bytes = check->walk.size_bytes,
                                             .end_bytes = check->walk.size_bytes});
    /* Loading may have skipped any batch but the log's last, and so the start of an epoch. */
    int64_t known_at = check->last ? check->walk.end - 1 : check->walk.end;
    if (error == 0 && check->batch_count > 1)
        error = note_epoch(check, epochs_at(&check->epochs, known_at));
    if (check->epochs_bad.end == 0 && loss_list_find(&check->found, LOG_LOSS_HEADER) == NULL)
        check->epochs_bad = check->lone_epoch;
    int64_t last_ms = times->count == 0 ? -1 : index_get_time(times, times->count - 1).timestamp_ms;
    check->index_bad |= check->sealed && (check->next_offset_entry < check->offsets.count ||
                                          check->next_time_entry < times->count ||
                                          last_ms != check->max_timestamp_ms);
    check->txns_bad |= check->abort_count > check->txns.count;
    return error;
}

static int note_damage(struct segment_check *check)
{
    return add(check, (struct log_loss){.start = check->walk.damage.start,
                                        .end = check->walk.damage.end,
                                        .place = LOG_LOSS_CORRUPT,
                                        .unreadable = check->walk.damage.unreadable,
                                        .batch = check->walk.damage.batch,
                                        .at_bytes = check->walk.damage.at_bytes,
                                        .end_bytes = check->walk.damage.end_bytes});
}

static int read_slice(struct segment_check *check, uint64_t until_bytes)
{
    struct batch_walk *walk = &check->walk;
    int error = 0;
    while (error == 0 && walk->at_bytes < until_bytes) {
        int64_t expected = walk->next;
        if (check->found.count >= RANGES_MAX) return LOG_OK;
        switch (batch_walk_next(walk)) {
        case BATCH_WALK_BATCH: error = note_batch(check, expected); break;
        case BATCH_WALK_DAMAGE: error = note_damage(check); break;
        case BATCH_WALK_SEARCH: break;
        case BATCH_WALK_END: return finish(check);
        case BATCH_WALK_FAILED: return (int)check->scan.error;
        }
    }
    return error < 0 ? error : LOG_LATER;
}

int64_t segment_check_run(struct io *io, void *argument)
{
    struct segment_check *check = argument;
    uint32_t from_bytes = check->walk.at_bytes;
    check->scan.io = io;
    if (check->file == NULL && check->walk.size_bytes > 0)
        return add(check, (struct log_loss){.start = check->walk.base,
                                            .end = check->walk.end,
                                            .place = LOG_LOSS_CORRUPT,
                                            .end_bytes = check->walk.size_bytes});
    int result = check->begun ? 0 : begin(check);
    check->begun = true;
    if (result == 0) result = read_slice(check, (uint64_t)from_bytes + check->slice_bytes);
    check->slice_bytes = check->walk.at_bytes - from_bytes;
    return result;
}
