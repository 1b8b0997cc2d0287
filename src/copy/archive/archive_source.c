/* archive_source.c - see archive_source.h. A damaged manifest matters only if it leaves a hole. */
#include "copy/archive/archive_source.h"

#include "copy/archive/chain.h"
#include "copy/archive/scan.h"

struct reader {
    struct archive_scan scan;
    struct archive_source *from;
    struct copier *copier;
    enum copy_result result; /* Of the last chunk that was passed on. */
};

bool archive_source_select(struct archive_source *from)
{
    struct chain chain = {from->archive, from->state, .sequence = from->point->sequence};
    return chain_find(&chain, &from->archive->job->arena, &from->manifests);
}

static void hint_at_verify(struct archive *archive)
{
    copy_hint(archive->job, "`dohle backup verify %s` names the restore points that are affected",
              archive->location);
    copy_hint(
        archive->job,
        "put the object back if you have a copy; otherwise `dohle restore` with --accept-loss restores what is intact, and lists the rest");
}

/* False: the loss is not accepted, which was reported. */
static bool skip_hole(struct archive_source *from, struct backup_missing hole)
{
    struct backup_chunk lost = {hole.topic, hole.partition, .start = hole.start, .end = hole.end,
                                .records = -1};
    if (from->accepts_loss != NULL && from->accepts_loss(from, &lost)) return true;
    (void)copy_fail(from->archive->job,
                    "the archive is damaged: no manifest has offsets %lld to %lld of %.*s-%d",
                    (long long)hole.start, (long long)hole.end - 1, VIEW_ARG(hole.topic),
                    (int)hole.partition);
    hint_at_verify(from->archive);
    return false;
}

static bool select_chunks(struct archive_scan *scan,
                          const struct archive_entry *entry,
                          struct backup_manifest *manifest)
{
    struct archive_source *from = container_of(scan, struct reader, scan)->from;
    backup_foreach (object, manifest->objects) {
        uint32_t kept = 0;
        backup_foreach (chunk, object->chunks) {
            struct backup_partition *partition = backup_chunk_owner(from->state, chunk);
            if (partition == NULL || chunk->start >= partition->end) continue;
            struct backup_missing hole = {chunk->topic, chunk->partition,
                                          partition->archive.covered, chunk->start};
            if (hole.end > partition->gap.start && hole.end <= partition->gap.end)
                hole.end = partition->gap.start;
            if (hole.start < hole.end && !skip_hole(from, hole)) return false;
            partition->archive.covered = chunk->end;
            if (from->wants != NULL ? !from->wants(from, chunk)
                                    : chunk->end <= partition->destination.position)
                continue;
            from->size_bytes += (uint64_t)chunk->size;
            object->chunks.items[kept++] = *chunk;
        }
        object->chunks.count = kept;
    }
    return true;
}

/* One bad transfer proves no loss. False: the store has failed. */
static bool confirm_damage(struct archive *archive, struct backup_object object)
{
    bool is_damaged = false;
    bool was_hidden = archive->store.hides_damage;
    backup_foreach (chunk, object.chunks)
        is_damaged |= chunk->batches.null;
    if (!is_damaged) return true;
    archive->store.hides_damage = true;
    enum archive_result result = archive_read_chunks(archive, &object);
    archive->store.hides_damage = was_hidden;
    return result != ARCHIVE_FAILED;
}

static bool pass_chunks(struct archive_scan *scan, const struct backup_object *object)
{
    struct reader *reader = container_of(scan, struct reader, scan);
    struct archive_source *from = reader->from;
    if (from->accepts_loss != NULL && !confirm_damage(scan->archive, *object)) return false;
    backup_foreach (chunk, object->chunks) {
        if (chunk->batches.null) {
            if (from->accepts_loss != NULL && from->accepts_loss(from, chunk)) continue;
            hint_at_verify(scan->archive);
            return false;
        }
        reader->result = copier_pass(reader->copier, chunk, chunk->batches);
        if (reader->result != COPY_OK) return false;
    }
    return true;
}

enum copy_result archive_source_copy(struct archive_source *from, struct copier *copier)
{
    struct reader reader = {.from = from, .copier = copier};
    uint64_t offsets = 0;
    reader.scan = (struct archive_scan){from->archive, select_chunks,
                                        .take_object = copier == NULL ? NULL : pass_chunks};
    from->size_bytes = 0;
    backup_foreach (topic, from->state->topics)
        backup_foreach (partition, topic->partitions) {
            partition->archive.covered = partition->start;
            offsets += partition->end - MAX(partition->start, partition->destination.position);
        }
    if (copier != NULL) copier->offsets_total = copier->offsets_done + offsets;
    if (!archive_scan_run(&reader.scan, &from->manifests))
        return reader.result == COPY_RETRY ? COPY_RETRY : COPY_FAILED;
    backup_foreach (topic, from->state->topics)
        backup_foreach (partition, topic->partitions) {
            struct backup_missing hole = {topic->name, backup_index(topic, partition),
                                          partition->archive.covered, partition->end};
            if (hole.start < hole.end && !skip_hole(from, hole)) return COPY_FAILED;
        }
    return COPY_OK;
}
