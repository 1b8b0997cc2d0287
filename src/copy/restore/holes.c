/* holes.c - see holes.h. */
#include "copy/restore/holes.h"

#include "base/sort.h"
#include "log/partition/producers.h"

void holes_add(struct holes *holes, struct arena *arena, struct hole hole)
{
    if (hole.start >= hole.end) return;
    struct hole *last = holes->ranges.count > holes->passed_count
                            ? &holes->ranges.items[holes->ranges.count - 1]
                            : NULL;
    assert(last == NULL || last->end <= hole.start);
    if (last != NULL && last->end == hole.start) {
        last->end = hole.end;
        last->may_have_markers |= hole.may_have_markers;
    } else {
        *BACKUP_ADD(arena, holes->ranges) = hole;
    }
}

static void pass_holes(struct holes *holes, struct arena *arena)
{
    while (holes->passed_count < holes->ranges.count) {
        struct hole hole = holes->ranges.items[holes->passed_count++];
        if (!hole.may_have_markers) continue;
        for (int64_t offset = hole.start; offset < hole.end && holes->open.count > 0; offset++) {
            struct hole_transaction ended = holes->open.items[--holes->open.count];
            ended.state = HOLE_NEW_MARKER;
            ended.marker = (struct backup_marker){offset, ended.producer_id, ended.epoch};
            *BACKUP_ADD(arena, holes->doubtful) = ended;
        }
        backup_foreach (open, holes->open)
            open->state = HOLE_UNMARKED;
    }
}

static void note_records(struct hole_transaction *open, const struct batch_header *header)
{
    open->is_merged |= header->producer_epoch != open->epoch;
    open->epoch = header->producer_epoch;
    open->end = batch_last_offset(header) + 1;
    open->time_ms = header->max_timestamp;
}

bool holes_note(struct holes *holes,
                struct arena *arena,
                const struct backup_partition *partition,
                struct view batch,
                struct hole_commit *out)
{
    struct batch_header header;
    struct producer_marker marker;
    struct hole_transaction *open = NULL;
    pass_holes(holes, arena);
    if (batch_header_load(batch, &header) != RECORD_OK || header.producer_id < 0 ||
        (header.attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == 0)
        return false;
    backup_foreach (each, holes->open)
        if (each->producer_id == header.producer_id) open = each;
    if ((header.attributes & BATCH_CONTROL) == 0) {
        if (open == NULL) {
            open = BACKUP_ADD(arena, holes->open);
            *open = (struct hole_transaction){header.producer_id, header.producer_epoch,
                                              .start = MAX(header.base_offset, partition->start)};
        }
        note_records(open, &header);
        return false;
    }
    if (!producers_marker(&header, batch, &marker) || !marker.is_marker) return false;
    backup_foreach (revoked, partition->revoked)
        if (revoked->offset == header.base_offset) marker.commit = false;
    *out = (struct hole_commit){header.producer_id, header.producer_epoch,
                                open != NULL && open->state == HOLE_OPEN &&
                                    header.producer_epoch == open->epoch + 1};
    if (open == NULL) return marker.commit;
    if (open->state == HOLE_UNMARKED) {
        open->state = HOLE_LATER_MARKER;
        open->marker =
            (struct backup_marker){header.base_offset, header.producer_id, header.producer_epoch};
        open->is_merged |= !marker.commit;
        *BACKUP_ADD(arena, holes->doubtful) = *open;
    }
    *open = holes->open.items[--holes->open.count];
    return marker.commit;
}

void holes_finish(struct holes *holes, struct arena *arena)
{
    pass_holes(holes, arena);
    backup_foreach (open, holes->open)
        if (open->state == HOLE_UNMARKED) *BACKUP_ADD(arena, holes->doubtful) = *open;
    holes->open.count = 0;
}

/* A commit marker with the next epoch could also come from a restarted producer with an older
 * transaction version. Version 2 in this transaction or in an adjacent one rules that out. */
void holes_weigh(struct hole_transaction *transaction, struct hole_commit commit)
{
    int64_t distance = commit.epoch - transaction->epoch;
    if (commit.producer_id != transaction->producer_id) return;
    transaction->has_commit |= distance == 1;
    transaction->has_version_2 |= commit.has_version_2 && distance >= 0 && distance <= 2;
}

bool holes_commits(const struct hole_transaction *transaction)
{
    return transaction->has_commit && transaction->has_version_2 && !transaction->is_merged;
}

static int compare_markers(const void *first, const void *second)
{
    const struct backup_marker *a = first;
    const struct backup_marker *b = second;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

void holes_decide(const struct holes *holes,
                  struct arena *arena,
                  struct backup_partition *partition)
{
    backup_foreach (each, holes->doubtful) {
        struct backup_transaction *last = NULL;
        if (each->state == HOLE_LATER_MARKER && !holes_commits(each))
            *BACKUP_ADD(arena, partition->revoked) = each->marker;
        if (each->state != HOLE_UNMARKED) continue;
        backup_foreach (open, partition->open)
            if (open->producer_id == each->producer_id) last = open;
        if (last == NULL) last = BACKUP_ADD(arena, partition->open);
        *last = (struct backup_transaction){each->producer_id, each->epoch, holes_commits(each)};
    }
    sort_items(partition->revoked.items, partition->revoked.count, sizeof(struct backup_marker),
               compare_markers);
}

bool holes_contain(const struct holes *holes, int64_t offset)
{
    backup_foreach (hole, holes->ranges)
        if (offset < hole->end) return offset >= hole->start;
    return false;
}
