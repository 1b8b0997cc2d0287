/* archive_destination.c - see archive_destination.h. */
#include "copy/archive/archive_destination.h"

#include <stdio.h>

#include "base/map.h"
#include "copy/archive/document.h"
#include "copy/archive/expiry.h"
#include "record/crc.h"

#define OBJECT_BYTES      (8U << 20)
#define BUFFERED_BYTES    (12U << 20) /* In the buffers that are not being written to. */
#define SMALL_STATE_BYTES 16384       /* Of JSON. A smaller state is always stored whole. */
#define CHECKPOINT_MS     30000
#define CHECKPOINT_CHUNKS 20000     /* Bounds the memory for a manifest. */
#define LOST_GENERATIONS  (1 << 22) /* More than damaged states can have given out. */

/* ---- data objects ---------------------------------------------------------------------------- */

static bool put_data(struct archive_destination *to, struct archive_buffer *buffer)
{
    char name[ARCHIVE_NAME_BYTES];
    if (buffer->object.chunks.count == 0) return true;
    (void)snprintf(name, sizeof(name), "data/%012lld-%016llx-%06u", (long long)to->sequence + 1,
                   to->id, to->manifest.objects.count);
    buffer->object.name = backup_copy(&to->arena, view_of_string(name));
    *BACKUP_ADD(&to->arena, to->manifest.objects) = buffer->object;
    buffer->object = (struct backup_object){0};
    return buffer->data.size_bytes == 0 ||
           archive_store_upload(&to->archive->store, view_of_string(name), &buffer->data);
}

static struct archive_buffer *buffer_for(struct archive_destination *to,
                                         const struct backup_topic *topic)
{
    uint64_t retention = backup_has_policy(topic, "compact") + 2U * backup_is_purged(topic);
    if (backup_has_policy(topic, "delete"))
        retention = map_hash(map_hash(retention, backup_config(topic, "retention.ms")),
                             backup_config(topic, "retention.bytes"));
    backup_foreach (buffer, to->buffers)
        if ((*buffer)->retention == retention) return *buffer;
    struct archive_buffer *added = backup_get(to->state_arena, sizeof(*added));
    added->retention = retention;
    sink_init(&added->data, to->arena.mem, INT32_MAX);
    *BACKUP_ADD(to->state_arena, to->buffers) = added;
    return added;
}

static bool make_room(struct archive_destination *to,
                      struct archive_buffer *buffer,
                      uint32_t size_bytes)
{
    struct archive_buffer *largest = NULL;
    uint64_t other_bytes = 0;
    backup_foreach (other, to->buffers) {
        if (*other == buffer) continue;
        other_bytes += (*other)->data.capacity_bytes;
        if (largest == NULL || (*other)->data.capacity_bytes > largest->data.capacity_bytes)
            largest = *other;
    }
    if (other_bytes > BUFFERED_BYTES) {
        if (!put_data(to, largest)) return false;
        sink_free(&largest->data);
    }
    return buffer->data.size_bytes + size_bytes <= OBJECT_BYTES || put_data(to, buffer);
}

/* ---- states and manifests -------------------------------------------------------------------- */

/* The difference to the base, or else the whole state, which becomes the base. Differences grow, so
 * the base is replaced when their sum is about its own size. */
static struct view compress_state(struct archive_destination *to, struct view text)
{
    struct view whole = archive_compress(text, VIEW_EMPTY, &to->arena);
    struct view name = view_of_string(to->base_name);
    struct view base;
    if (text.size >= SMALL_STATE_BYTES && name.size > 0 &&
        archive_read_base(to->archive, name, &base) == ARCHIVE_OK) {
        struct view difference = archive_compress(text, base, &to->arena);
        int64_t age = to->sequence + 1 - archive_sequence(name);
        if (difference.size < 2 * (int64_t)whole.size / MAX(age, 4)) return difference;
    }
    memcpy(to->base_name, to->state_name, sizeof(to->base_name));
    return whole;
}

/* An unchanged state is not written again. */
static bool put_state(struct archive_destination *to, const struct backup_state *state)
{
    struct out previous = to->state_text;
    out_init(&to->state_text, previous.mem);
    document_write_state(&to->state_text, state);
    struct view text = out_so_far(&to->state_text);
    bool unchanged = view_equal(text, out_so_far(&previous));
    out_free(&previous);
    if (unchanged) return true;
    (void)snprintf(to->state_name, sizeof(to->state_name), "states/%012lld-%016llx",
                   (long long)to->sequence + 1, to->id);
    to->state_crc = crc_32c(text.data, text.size);
    return archive_store_put(&to->archive->store, view_of_string(to->state_name),
                             compress_state(to, text));
}

static bool is_only_writer(struct archive_destination *to)
{
    struct archive *archive = to->archive;
    if (!archive_refresh(archive)) return false;
    if (view_is(archive->latest == NULL ? VIEW_EMPTY : archive->latest->name, to->parent))
        return true;
    if (archive->latest != NULL && archive->latest->is_lost) {
        (void)archive_store_damaged(&archive->store, archive->latest->name, "is missing");
        return false;
    }
    to->superseded = true;
    (void)copy_fail(
        archive->job,
        "another backup is writing to %s; the archive is intact, but run only one at a time",
        archive->location);
    return false;
}

/* Keeps a manifest that arrives later from replacing the one just written. Only the first of a
 * sequence number can have been alone, so no two are confirmed. */
static bool confirm_manifest(struct archive_destination *to)
{
    struct archive *archive = to->archive;
    char name[ARCHIVE_NAME_BYTES];
    if (!is_only_writer(to)) return false;
    if (archive->is_contested) {
        (void)copy_fail(
            archive->job,
            "another backup is writing to %s, or its last write was delayed; the archive is intact, so repeat this command",
            archive->location);
        return false;
    }
    return archive_store_put(&archive->store,
                             archive_confirmation_name(archive->latest->name, name), VIEW("\n")) &&
           archive_store_flush(&archive->store);
}

/* Writes all that the next manifest names, and completes that except for its name. */
static bool put_content(struct archive_destination *to)
{
    struct backup_manifest *manifest = &to->manifest;
    struct backup_state state = *to->state;
    if (to->kept != NULL) backup_merge(&state, to->kept, &to->arena);
    backup_foreach (buffer, to->buffers)
        if (!put_data(to, *buffer)) return false;
    if (!put_state(to, &state)) return false;
    manifest->parent = view_of_string(to->parent);
    manifest->state = view_of_string(to->state_name);
    manifest->state_base =
        view_of_string(view_is(manifest->state, to->base_name) ? "" : to->base_name);
    manifest->state_crc = to->state_crc;
    manifest->review_manifest = to->review_manifest;
    manifest->held_bytes = to->held_bytes;
    manifest->pruned = to->archive->pruned;
    manifest->selection = state.selection;
    backup_foreach (departed, state.departed)
        if (departed->next_point > to->sequence)
            *BACKUP_ADD(&to->arena, manifest->departed) = *departed;
    manifest->point_ms = to->point_ms;
    backup_foreach (topic, state.topics)
        if (topic->kept_ms > 0) manifest->point_ms = MIN(manifest->point_ms, topic->kept_ms);
    return archive_store_flush(&to->archive->store);
}

static bool put_manifest(struct archive_destination *to, const char *kind, int64_t time_ms)
{
    struct archive_store *store = &to->archive->store;
    char name[ARCHIVE_NAME_BYTES];
    struct out text;
    if (!put_content(to) || !is_only_writer(to)) return false;
    (void)snprintf(name, sizeof(name), "manifests/%012lld-%016llx-%lld.%s",
                   (long long)++to->sequence, to->id, (long long)time_ms, kind);
    to->manifest.name = view_of_string(name);
    out_init(&text, to->arena.mem);
    document_write_manifest(&text, &to->manifest);
    bool started = archive_store_put(store, to->manifest.name,
                                     archive_compress(out_so_far(&text), VIEW_EMPTY, &to->arena));
    out_free(&text);
    memcpy(to->parent, name, sizeof(name));
    to->manifest = (struct backup_manifest){0};
    to->chunk_count = 0;
    to->checkpoint_ms = copy_now_ms(to->archive->job) + CHECKPOINT_MS;
    arena_reset(&to->arena);
    if (!started || !archive_store_flush(store) || !confirm_manifest(to)) return false;
    archive_update_shortcut(to->archive);
    return true;
}

/* ---- the destination ------------------------------------------------------------------------- */

/* Appends the chunk, which is in the manifest `sequence`, to the partition's chain. */
static void link_chunk(struct backup_partition *partition,
                       struct backup_chunk *chunk,
                       int64_t sequence)
{
    struct backup_chain *chain = &partition->chain;
    if (chain->links == 0) chain->start = chunk->start;
    if (partition->last_manifest != sequence) {
        if (chain->links++ % ARCHIVE_READ_AHEAD == 0) chain->anchor = partition->last_manifest;
        chunk->anchor_manifest = chain->anchor;
    }
    chain->size_bytes += chunk->size;
    chunk->previous_manifest = partition->last_manifest;
    partition->last_manifest = sequence;
}

static enum copy_result write_chunk(struct copier_destination *base,
                                    const struct backup_chunk *chunk,
                                    struct view batches)
{
    struct archive_destination *to = container_of(base, struct archive_destination, base);
    const struct copy_job *job = to->archive->job;
    const struct backup_topic *topic = backup_find_topic(to->state, chunk->topic);
    struct backup_partition *partition = &topic->partitions.items[chunk->partition];
    /* It keeps its buffer even if its configs change, so that its chunks stay in order. */
    if (partition->archive.buffer == NULL) partition->archive.buffer = buffer_for(to, topic);
    struct archive_buffer *buffer = partition->archive.buffer;
    to->failed = to->failed || !make_room(to, buffer, batches.size);
    if (to->failed) return COPY_FAILED;
    struct backup_chunk *stored = BACKUP_ADD(&to->arena, buffer->object.chunks);
    *stored = *chunk;
    stored->topic = backup_copy(&to->arena, chunk->topic);
    stored->position = buffer->data.size_bytes;
    stored->size = batches.size;
    stored->crc = crc_32c(batches.data, batches.size);
    link_chunk(partition, stored, to->sequence + 1);
    to->held_bytes += batches.size;
    sink_put(&buffer->data, batches.data, batches.size);
    if (buffer->data.fault != SINK_OK) backup_out_of_memory();
    if (++to->chunk_count >= CHECKPOINT_CHUNKS || copy_now_ms(job) >= to->checkpoint_ms)
        to->failed = !put_manifest(to, "checkpoint", copy_wall_ms(job));
    return to->failed ? COPY_FAILED : COPY_OK;
}

static void skip(struct copier_destination *base, const struct backup_missing *missing)
{
    struct archive_destination *to = container_of(base, struct archive_destination, base);
    struct backup_missing *stored = BACKUP_ADD(&to->arena, to->manifest.missing);
    *stored = *missing;
    stored->topic = backup_copy(&to->arena, missing->topic);
}

/* Only an intact state shows that the archive belongs to the cluster. */
static bool replace_lost_state(struct archive_destination *to)
{
    struct archive *archive = to->archive;
    const struct archive_entry *point = NULL;
    enum archive_result result =
        archive_read_intact_point(archive, to->state_arena, &point, to->state);
    if (result == ARCHIVE_FAILED) return false;
    if (result == ARCHIVE_DAMAGED ||
        to->state->next_generation > INT32_MAX - 2 * LOST_GENERATIONS) {
        copy_hint(archive->job, "run `dohle backup create` with a new directory or prefix");
        return false;
    }
    copy_warn(archive->job, "copying all records again, because the latest backup is damaged");
    /* The random part keeps the numbers apart if this run's state is lost too. */
    to->state->next_generation += LOST_GENERATIONS / 2 + (int64_t)(to->id % LOST_GENERATIONS);
    to->state->topics.count = 0;
    to->lost_state = true;
    return true;
}

/* Without the mark, the manifests that a prune has kept for their chunks look like restore points.
 */
static bool replace_lost_mark(struct archive *archive, int64_t pruned)
{
    char error[IO_OBJECT_ERROR_BYTES];
    archive->pruned = MAX(pruned, archive->pruned);
    if (archive->pruned <= archive->pruned_mark) return true;
    copy_warn(archive->job, "the mark of the last prune is missing, and is written again");
    expiry_hint(archive);
    if (archive_mark_pruned(archive, archive->pruned, error) == 0) return true;
    (void)copy_fail(archive->job, "could not write pruned/ in %s: %s", archive->location, error);
    return false;
}

/* An id begins with the time, so that of two unconfirmed manifests the later writer's counts. */
static uint64_t new_writer_id(const struct copy_job *job)
{
    return (uint64_t)copy_wall_ms(job) << (64 - ARCHIVE_ID_TIME_BITS) |
           io_random(job->io, IO_RANDOM_IDS) >> ARCHIVE_ID_TIME_BITS;
}

bool archive_destination_open(struct archive *archive,
                              struct arena *arena,
                              struct backup_state *state,
                              struct archive_destination *out)
{
    struct backup_manifest manifest;
    *state = (struct backup_state){0};
    *out = (struct archive_destination){.archive = archive,
                                        .state = state,
                                        .state_arena = arena,
                                        .id = new_writer_id(archive->job),
                                        .checkpoint_ms = copy_now_ms(archive->job) + CHECKPOINT_MS};
    out->base = (struct copier_destination){write_chunk, skip};
    arena_init(&out->arena, arena->mem, 0);
    out_init(&out->state_text, arena->mem);
    if (!archive_refresh(archive)) return false;
    const struct archive_entry *latest = archive->latest;
    /* A new manifest would count as pruned. */
    if ((latest == NULL ? 0 : latest->sequence) < archive->pruned) {
        (void)copy_fail(
            archive->job,
            "the archive is damaged: all restore points are missing, although a prune kept point %lld",
            (long long)archive->pruned);
        copy_hint(archive->job, "run `dohle backup create` with a new directory or prefix");
        return false;
    }
    if (latest == NULL) return true;

    out->sequence = latest->sequence;
    (void)snprintf(out->parent, sizeof(out->parent), "%.*s", VIEW_ARG(latest->name));
    enum archive_result result = archive_read_manifest(archive, latest, &out->arena, &manifest);
    if (result == ARCHIVE_OK) result = archive_read_state(archive, &manifest, arena, state);
    if (result != ARCHIVE_OK) return result == ARCHIVE_DAMAGED && replace_lost_state(out);
    out->point_ms = manifest.point_ms;
    out->state_crc = manifest.state_crc;
    out->review_manifest = manifest.review_manifest;
    out->held_bytes = manifest.held_bytes;
    (void)snprintf(out->state_name, sizeof(out->state_name), "%.*s", VIEW_ARG(manifest.state));
    struct view base = manifest.state_base.size > 0 ? manifest.state_base : manifest.state;
    (void)snprintf(out->base_name, sizeof(out->base_name), "%.*s", VIEW_ARG(base));
    (void)snprintf(out->oldest_data, sizeof(out->oldest_data), "%.*s",
                   VIEW_ARG(manifest.oldest_data));
    document_write_state(&out->state_text, state);
    arena_reset(&out->arena);
    return replace_lost_mark(archive, MIN(manifest.pruned, out->sequence));
}

void archive_destination_start_over(struct archive_destination *to)
{
    to->state->topics.count = 0;
    to->base_name[0] = '\0';
    to->oldest_data[0] = '\0';
    to->review_manifest = 0;
    out_free(&to->state_text);
    out_init(&to->state_text, to->arena.mem);
}

bool archive_destination_add_point(struct archive_destination *to, int64_t time_ms)
{
    to->point_ms = time_ms;
    to->manifest.oldest_data = view_of_string(to->oldest_data);
    to->failed = to->failed || !put_manifest(to, "point", time_ms);
    return !to->failed;
}

void archive_destination_close(struct archive_destination *to)
{
    if (!to->failed && to->chunk_count > 0)
        to->failed = !put_manifest(to, "checkpoint", copy_wall_ms(to->archive->job));
    to->failed |= !archive_store_flush(&to->archive->store);
    backup_foreach (buffer, to->buffers)
        sink_free(&(*buffer)->data);
    arena_free(&to->arena);
    out_free(&to->state_text);
}
