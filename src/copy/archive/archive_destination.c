/* archive_destination.c - see archive_destination.h. */
#include "copy/archive/archive_destination.h"

#include <stdio.h>

#include "copy/archive/document.h"
#include "core/config.h"
#include "record/crc.h"

#define OBJECT_BYTES      (8U << 20)
#define SMALL_STATE_BYTES 16384 /* Of JSON. A smaller state is always stored whole. */
#define CHECKPOINT_MS     30000
#define CHECKPOINT_CHUNKS 20000 /* Bounds the memory for a manifest. */

static bool put_data(struct archive_destination *to, struct archive_buffer *buffer)
{
    char name[ARCHIVE_NAME_BYTES];
    if (buffer->object.chunks.count == 0) return true;
    (void)snprintf(name, sizeof(name), "data/%012lld-%016llx-%06u", (long long)to->sequence + 1,
                   to->id, to->manifest.objects.count);
    buffer->object.name = backup_copy(&to->arena, view_of_string(name));
    if (buffer->data.size_bytes > 0 &&
        !archive_put(to->archive, buffer->object.name, sink_view(&buffer->data)))
        return false;
    *BACKUP_ADD(&to->arena, to->manifest.objects) = buffer->object;
    buffer->object = (struct backup_object){0};
    sink_reset(&buffer->data);
    return true;
}

/* The difference to the base, or else the whole state, which becomes the base. Differences grow, so
 * the base is replaced when their sum is about its own size. */
static struct view compress_state(struct archive_destination *to, struct view text)
{
    struct view whole = archive_compress(text, VIEW_EMPTY, &to->arena);
    struct view name = view_of_string(to->base_name);
    struct view base;
    if (text.size >= SMALL_STATE_BYTES && name.size > 0 &&
        archive_read_text(to->archive, name, VIEW_EMPTY, &to->arena, &base) == ARCHIVE_OK) {
        struct view difference = archive_compress(text, base, &to->arena);
        int64_t age = to->sequence + 1 - archive_sequence(name);
        if (difference.size < 2 * (int64_t)whole.size / MAX(age, 4)) return difference;
    }
    memcpy(to->base_name, to->state_name, sizeof(to->base_name));
    return whole;
}

/* An unchanged state is not written again. */
static bool put_state(struct archive_destination *to)
{
    struct out previous = to->state_text;
    out_init(&to->state_text, previous.mem);
    document_write_state(&to->state_text, to->state);
    struct view text = out_so_far(&to->state_text);
    bool unchanged = view_equal(text, out_so_far(&previous));
    out_free(&previous);
    if (unchanged) return true;
    (void)snprintf(to->state_name, sizeof(to->state_name), "states/%012lld-%016llx",
                   (long long)to->sequence + 1, to->id);
    to->state_crc = crc_32c(text.data, text.size);
    return archive_put(to->archive, view_of_string(to->state_name), compress_state(to, text));
}

static bool is_only_writer(struct archive_destination *to)
{
    struct archive *archive = to->archive;
    if (!archive_refresh(archive)) return false;
    uint32_t count = archive->entries.count;
    if (view_is(count == 0 ? VIEW_EMPTY : archive->entries.items[count - 1].name, to->parent))
        return true;
    to->superseded = true;
    (void)copy_fail(
        archive->job,
        "another backup is writing to %s; the archive is intact, but run only one at a time",
        archive->location);
    return false;
}

static bool put_manifest(struct archive_destination *to, const char *kind, int64_t time_ms)
{
    char name[ARCHIVE_NAME_BYTES];
    struct out text;
    if (!put_data(to, &to->expiring) || !put_data(to, &to->lasting) || !put_state(to) ||
        !is_only_writer(to))
        return false;
    (void)snprintf(name, sizeof(name), "manifests/%012lld-%016llx-%lld.%s",
                   (long long)++to->sequence, to->id, (long long)time_ms, kind);
    struct backup_manifest manifest = to->manifest;
    manifest.name = view_of_string(name);
    manifest.parent = view_of_string(to->parent);
    manifest.state = view_of_string(to->state_name);
    manifest.state_base =
        view_of_string(view_is(manifest.state, to->base_name) ? "" : to->base_name);
    manifest.state_crc = to->state_crc;
    manifest.point_ms = to->point_ms;
    out_init(&text, to->arena.mem);
    document_write_manifest(&text, &manifest);
    bool written = archive_put(to->archive, manifest.name,
                               archive_compress(out_so_far(&text), VIEW_EMPTY, &to->arena));
    out_free(&text);
    memcpy(to->parent, name, sizeof(name));
    to->manifest = (struct backup_manifest){0};
    to->chunk_count = 0;
    to->checkpoint_ms = copy_now_ms(to->archive->job) + CHECKPOINT_MS;
    arena_reset(&to->arena);
    return written && is_only_writer(to);
}

static bool expires(const struct backup_topic *topic)
{
    return config_list_has(backup_config(topic, "cleanup.policy"), VIEW("delete")) &&
           !(view_is(backup_config(topic, "retention.ms"), "-1") &&
             view_is(backup_config(topic, "retention.bytes"), "-1"));
}

static enum copy_result write_chunk(struct copier_destination *base,
                                    const struct backup_chunk *chunk,
                                    struct view batches)
{
    struct archive_destination *to = container_of(base, struct archive_destination, base);
    const struct backup_topic *topic = backup_find_topic(to->state, chunk->topic);
    struct backup_partition *partition = &topic->partitions.items[chunk->partition];
    /* It keeps its buffer even if its configs change, so that its chunks stay in order. */
    if (partition->archive.buffer == NULL)
        partition->archive.buffer = expires(topic) ? &to->expiring : &to->lasting;
    struct archive_buffer *buffer = partition->archive.buffer;
    struct backup_chunk *stored = BACKUP_ADD(&to->arena, buffer->object.chunks);
    *stored = *chunk;
    stored->previous_manifest = partition->last_manifest;
    partition->last_manifest = to->sequence + 1;
    stored->topic = backup_copy(&to->arena, chunk->topic);
    stored->position = buffer->data.size_bytes;
    stored->size = batches.size;
    stored->crc = crc_32c(batches.data, batches.size);
    if (batches.size > 0) sink_put(&buffer->data, batches.data, batches.size);
    if (buffer->data.fault != SINK_OK) backup_out_of_memory();
    if (++to->chunk_count >= CHECKPOINT_CHUNKS ||
        copy_now_ms(to->archive->job) >= to->checkpoint_ms)
        to->failed = !put_manifest(to, "checkpoint", copy_wall_ms(to->archive->job));
    else if (buffer->data.size_bytes >= OBJECT_BYTES)
        to->failed = !put_data(to, buffer);
    return to->failed ? COPY_FAILED : COPY_OK;
}

static void skip(struct copier_destination *base, const struct backup_missing *missing)
{
    struct archive_destination *to = container_of(base, struct archive_destination, base);
    struct backup_missing *stored = BACKUP_ADD(&to->arena, to->manifest.missing);
    *stored = *missing;
    stored->topic = backup_copy(&to->arena, missing->topic);
}

bool archive_destination_open(struct archive *archive,
                              struct arena *arena,
                              struct backup_state *state,
                              struct archive_destination *out)
{
    *state = (struct backup_state){0};
    *out = (struct archive_destination){.archive = archive,
                                        .state = state,
                                        .id = io_random(archive->io, IO_RANDOM_IDS),
                                        .checkpoint_ms = copy_now_ms(archive->job) + CHECKPOINT_MS};
    out->base = (struct copier_destination){write_chunk, skip};
    arena_init(&out->arena, arena->mem, 0);
    sink_init(&out->expiring.data, arena->mem, INT32_MAX);
    sink_init(&out->lasting.data, arena->mem, INT32_MAX);
    out_init(&out->state_text, arena->mem);
    if (!archive_refresh(archive)) return false;
    if (archive->entries.count == 0) return true;

    const struct archive_entry *latest = &archive->entries.items[archive->entries.count - 1];
    struct backup_manifest manifest;
    enum archive_result result =
        archive_read_manifest(archive, latest->name, &out->arena, &manifest);
    if (result == ARCHIVE_OK) result = archive_read_state(archive, &manifest, arena, state);
    if (result == ARCHIVE_DAMAGED)
        copy_hint(archive->job, "run `dohle backup create` with a new directory or prefix");
    if (result != ARCHIVE_OK) return false;
    out->sequence = latest->sequence;
    out->point_ms = manifest.point_ms;
    out->state_crc = manifest.state_crc;
    (void)snprintf(out->parent, sizeof(out->parent), "%.*s", BACKUP_TEXT(latest->name));
    (void)snprintf(out->state_name, sizeof(out->state_name), "%.*s", BACKUP_TEXT(manifest.state));
    struct view base = manifest.state_base.size > 0 ? manifest.state_base : manifest.state;
    (void)snprintf(out->base_name, sizeof(out->base_name), "%.*s", BACKUP_TEXT(base));
    document_write_state(&out->state_text, state);
    arena_reset(&out->arena);
    return true;
}

void archive_destination_start_over(struct archive_destination *to)
{
    to->state->topics.count = 0;
    to->base_name[0] = '\0';
    out_free(&to->state_text);
    out_init(&to->state_text, to->arena.mem);
}

bool archive_destination_add_point(struct archive_destination *to, int64_t time_ms)
{
    to->point_ms = time_ms;
    to->failed = !put_manifest(to, "point", time_ms);
    return !to->failed;
}

void archive_destination_close(struct archive_destination *to)
{
    if (!to->failed && to->chunk_count > 0)
        (void)put_manifest(to, "checkpoint", copy_wall_ms(to->archive->job));
    arena_free(&to->arena);
    sink_free(&to->expiring.data);
    sink_free(&to->lasting.data);
    out_free(&to->state_text);
}
