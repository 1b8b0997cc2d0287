/* verify.c - see verify.h. */
#include "copy/archive/verify.h"

#include <stdio.h>

#include "base/map.h"
#include "copy/archive/chain.h"
#include "copy/archive/scan.h"

struct generation {
    struct map_node node;
    int64_t number;
    struct archive_span run;      /* The offsets of the latest intact chunks without a gap. */
    struct archive_span verified; /* The run with which a restore point was last complete. */
};

struct verify {
    struct archive_scan scan;
    struct arena arena, state_arena;
    int64_t first;                     /* Manifests below this sequence number count as pruned. */
    const struct backup_state *oldest; /* After a prune: it says which earlier chunks remain. */
    struct backup_state state;         /* The last that was read; empty if that is damaged. */
    struct view state_name, parent;
    int64_t state_crc;
    struct map generations;
    struct copy_progress progress;
    enum archive_result worst;
    uint32_t point_count, broken_count;
    int64_t latest_intact;
};

static bool succeeded(struct verify *verify, enum archive_result result)
{
    verify->worst = MAX(verify->worst, result);
    return result == ARCHIVE_OK;
}

static struct generation *generation_of(struct verify *verify, int64_t number)
{
    struct map_node *node = map_find(&verify->generations, view_of(&number, sizeof(number)));
    if (node != NULL) return container_of(node, struct generation, node);
    struct generation *added = backup_get(&verify->arena, sizeof(*added));
    added->number = number;
    added->node.key = view_of(&added->number, sizeof(added->number));
    if (!map_insert(&verify->generations, &added->node)) backup_out_of_memory();
    return added;
}

static bool select_chunks(struct archive_scan *scan,
                          const struct archive_entry *entry,
                          struct backup_manifest *manifest)
{
    struct verify *verify = container_of(scan, struct verify, scan);
    if (entry->sequence > verify->first && archive_sequence(manifest->state) == entry->sequence)
        (void)archive_store_prefetch(&scan->archive->store,
                                     (struct archive_range){.name = manifest->state});
    if (entry->sequence >= verify->first || verify->oldest == NULL) return true;
    backup_foreach (object, manifest->objects) {
        uint32_t kept = 0;
        backup_foreach (chunk, object->chunks)
            if (backup_chunk_owner(verify->oldest, chunk) != NULL)
                object->chunks.items[kept++] = *chunk;
        object->chunks.count = kept;
    }
    return true;
}

static bool take_object(struct archive_scan *scan, const struct backup_object *object)
{
    struct verify *verify = container_of(scan, struct verify, scan);
    backup_foreach (chunk, object->chunks) {
        if (!succeeded(verify, chunk->batches.null ? ARCHIVE_DAMAGED : ARCHIVE_OK)) continue;
        struct archive_span *run = &generation_of(verify, chunk->generation)->run;
        if (run->end != chunk->start) run->start = chunk->start;
        run->end = chunk->end;
        verify->progress.records += (uint64_t)chunk->records;
        verify->progress.bytes += (uint64_t)chunk->size;
    }
    copy_show_progress(scan->archive->job, &verify->progress);
    return true;
}

static bool covers(struct archive_span run, const struct backup_partition *partition)
{
    return run.start <= partition->start && run.end >= partition->end;
}

/* A topic that is kept from an earlier point may have later chunks, which it does not need. */
static bool is_intact(struct verify *verify, const struct backup_partition *partition)
{
    if (partition->start == partition->end) return true;
    struct generation *generation = generation_of(verify, partition->generation);
    if (covers(generation->run, partition)) generation->verified = generation->run;
    return covers(generation->verified, partition);
}

static bool is_complete(struct verify *verify, int64_t point)
{
    bool complete = true;
    backup_foreach (topic, verify->state.topics)
        backup_foreach (partition, topic->partitions) {
            if (is_intact(verify, partition) || !complete) continue;
            (void)copy_fail(verify->scan.archive->job,
                            "restore point %lld needs a damaged or missing object for %.*s-%d",
                            (long long)point, VIEW_ARG(topic->name),
                            backup_index(topic, partition));
            complete = succeeded(verify, ARCHIVE_DAMAGED);
        }
    return complete;
}

static bool read_state(struct verify *verify, const struct backup_manifest *manifest)
{
    if (verify->state_name.size > 0 && view_equal(manifest->state, verify->state_name) &&
        manifest->state_crc == verify->state_crc)
        return true;
    arena_reset(&verify->state_arena);
    bool intact = succeeded(verify, archive_read_state(verify->scan.archive, manifest,
                                                       &verify->state_arena, &verify->state));
    if (!intact) verify->state = (struct backup_state){0};
    verify->state_name = intact ? backup_copy(&verify->state_arena, manifest->state) : VIEW_EMPTY;
    verify->state_crc = manifest->state_crc;
    return intact;
}

/* A manifest has only part of the name of a parent that was lost, which may have been put back. */
static bool is_parent(struct view name, const struct backup_manifest *child)
{
    return view_equal(child->parent, name) || archive_is_same_write(child->parent, name);
}

static bool check_manifest(struct archive_scan *scan,
                           const struct archive_entry *entry,
                           const struct backup_manifest *manifest)
{
    struct verify *verify = container_of(scan, struct verify, scan);
    if (manifest == NULL)
        (void)succeeded(verify, ARCHIVE_DAMAGED);
    else if (entry->sequence > verify->first && !is_parent(verify->parent, manifest))
        (void)succeeded(
            verify, archive_store_damaged(&scan->archive->store, manifest->parent, "is missing"));
    verify->parent = entry->name;
    if (entry->sequence < verify->first) return true;
    bool has_state = manifest != NULL && read_state(verify, manifest);
    if (entry->is_point) {
        bool restorable = has_state && is_complete(verify, entry->sequence);
        verify->point_count++;
        verify->broken_count += !restorable;
        if (restorable) verify->latest_intact = entry->sequence;
    }
    return verify->worst != ARCHIVE_FAILED;
}

/* The archive may be read-only, so a failure is only a warning. */
static void mark_damaged(struct verify *verify)
{
    struct archive *archive = verify->scan.archive;
    uint32_t count = 0;
    backup_foreach (topic, verify->state.topics)
        backup_foreach (partition, topic->partitions) {
            char name[ARCHIVE_NAME_BYTES];
            char error[IO_OBJECT_ERROR_BYTES];
            if (is_intact(verify, partition)) continue;
            (void)snprintf(name, sizeof(name), "damaged/%012lld-%016llx",
                           (long long)partition->generation,
                           (unsigned long long)io_random(archive->job->io, IO_RANDOM_IDS));
            if (archive_store_mark(&archive->store, view_of_string(name), error) != 0) {
                copy_warn(
                    archive->job,
                    "could not mark the damage for the next backup, so give that one --full: %s",
                    error);
                return;
            }
            count++;
        }
    if (count > 0)
        copy_hint(archive->job, "the next backup copies the damaged partitions (%u) again", count);
}

static void report_damage(struct verify *verify)
{
    struct copy_job *job = verify->scan.archive->job;
    (void)copy_fail(job, "the damage affects %u of %u restore points", verify->broken_count,
                    verify->point_count);
    if (verify->latest_intact > 0)
        copy_hint(job, "the latest intact restore point is %lld", (long long)verify->latest_intact);
    mark_damaged(verify);
    copy_hint(job,
              "`dohle backup create %s --full` adds a restore point that needs no earlier object",
              verify->scan.archive->location);
    copy_hint(
        job,
        "when you need no point before that one, `dohle backup prune %s --before now` deletes them all, and the damage too",
        verify->scan.archive->location);
}

static bool scan_archive(struct verify *verify)
{
    struct archive *archive = verify->scan.archive;
    struct backup_state *oldest = backup_get(&verify->arena, sizeof(*oldest));
    const struct archive_entry *first = archive_point(archive, verify->first);
    archive_entries entries = {0};
    int64_t rest = 0;
    if (first != NULL &&
        succeeded(verify, archive_read_point(archive, first, &verify->arena, oldest))) {
        struct chain chain = {archive, oldest, .sequence = first->sequence};
        if (!chain_find(&chain, &verify->arena, &entries)) return false;
        entries.count -= entries.count > 0 && entries.items[entries.count - 1] == first;
        verify->oldest = oldest;
        rest = first->sequence;
    }
    return verify->worst != ARCHIVE_FAILED &&
           archive_entries_from(archive, rest, &verify->arena, &entries) &&
           archive_scan_run(&verify->scan, &entries);
}

/* The objects that such a prune has deleted look like damage. Entries become invalid. */
static bool was_pruned_meanwhile(struct archive *archive, int64_t first)
{
    if (!archive_refresh(archive) || archive->pruned <= first) return false;
    copy_warn(
        archive->job,
        "a prune has deleted objects meanwhile, so ignore the errors above; checking again from restore point %lld",
        (long long)archive->pruned);
    return true;
}

enum check_result { CHECK_INTACT, CHECK_FAILED, CHECK_AGAIN };

static enum check_result check_once(struct archive *archive,
                                    int64_t first,
                                    struct verify_totals *out)
{
    struct copy_job *job = archive->job;
    struct verify verify = {.first = first, .parent = VIEW_EMPTY};
    verify.scan = (struct archive_scan){archive, select_chunks, take_object, check_manifest};
    arena_init(&verify.arena, job->mem, 0);
    arena_init(&verify.state_arena, job->mem, 0);
    map_init(&verify.generations, job->mem, io_random(job->io, IO_RANDOM_IDS));
    copy_begin_progress(job, &verify.progress);
    if (!scan_archive(&verify)) verify.worst = ARCHIVE_FAILED;
    copy_hide_progress(job);
    enum check_result result = verify.worst == ARCHIVE_OK ? CHECK_INTACT : CHECK_FAILED;
    if (verify.worst == ARCHIVE_DAMAGED) {
        if (was_pruned_meanwhile(archive, first))
            result = CHECK_AGAIN;
        else
            report_damage(&verify);
    }
    *out =
        (struct verify_totals){verify.point_count, verify.progress.records, verify.progress.bytes};
    map_free(&verify.generations);
    arena_free(&verify.arena);
    arena_free(&verify.state_arena);
    return result;
}

static bool check_archive(struct archive *archive, int64_t first, struct verify_totals *out)
{
    enum check_result result = check_once(archive, first, out);
    while (result == CHECK_AGAIN)
        result = check_once(archive, archive->pruned, out);
    return result == CHECK_INTACT;
}

bool verify_from(struct archive *archive, const struct archive_entry *oldest)
{
    struct verify_totals totals;
    return check_archive(archive, oldest->sequence, &totals);
}

int verify_archive(struct archive *archive, struct verify_totals *out)
{
    return check_archive(archive, archive->pruned, out) ? JOB_OK : JOB_FAILED;
}
