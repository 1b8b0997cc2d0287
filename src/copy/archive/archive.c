/* archive.c - decodes and checks an archive's objects. See archive.h. */
#include "copy/archive/archive.h"

#include <stdio.h>
#include <zstd.h>

#include "copy/archive/document.h"
#include "record/crc.h"

#define CACHE_BYTES (16U << 20) /* For manifests, which a restore reads several times. */
/* A block with content takes at least four bytes. */
#define RATIO_MAX (ZSTD_BLOCKSIZE_MAX / 4ULL)

struct view archive_compress(struct view text, struct view base, struct arena *arena)
{
    size_t room = ZSTD_compressBound(text.size);
    void *frame = arena_take(arena, room);
    ZSTD_CCtx *context = ZSTD_createCCtx();
    if (frame == NULL || context == NULL) backup_out_of_memory();
    (void)ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1);
    if (base.size > 0) {
        (void)ZSTD_CCtx_setParameter(context, ZSTD_c_enableLongDistanceMatching, 1);
        (void)ZSTD_CCtx_refPrefix(context, base.data, base.size);
    }
    size_t size = ZSTD_compress2(context, frame, room, text.data, text.size);
    (void)ZSTD_freeCCtx(context);
    if (ZSTD_isError(size)) backup_out_of_memory();
    return view_of(frame, (uint32_t)size);
}

/* Replaces the frame in `bytes` by its text, in the arena. */
static enum archive_result decompress(struct archive *archive,
                                      struct view name,
                                      struct view base,
                                      struct arena *arena,
                                      struct view *bytes)
{
    unsigned long long size = ZSTD_getFrameContentSize(bytes->data, bytes->size);
    if (size > MIN(INT32_MAX / 2, bytes->size * RATIO_MAX))
        return archive_store_damaged(&archive->store, name, "is no valid zstd frame");
    void *text = backup_get(arena, size);
    ZSTD_DCtx *context = ZSTD_createDCtx();
    if (context == NULL || ZSTD_isError(ZSTD_DCtx_refPrefix(context, base.data, base.size)))
        backup_out_of_memory();
    size_t decompressed = ZSTD_decompressDCtx(context, text, size, bytes->data, bytes->size);
    (void)ZSTD_freeDCtx(context);
    if (decompressed != size)
        return archive_store_damaged(&archive->store, name, "fails its checksum");
    *bytes = view_of(text, (uint32_t)size);
    return ARCHIVE_OK;
}

static enum archive_result read_text(struct archive *archive,
                                     struct view name,
                                     struct view base,
                                     struct arena *arena,
                                     struct view *out)
{
    enum archive_result result =
        archive_store_read(&archive->store, (struct archive_range){.name = name}, out);
    return result == ARCHIVE_OK ? decompress(archive, name, base, arena, out) : result;
}

static enum archive_result parsed(struct archive *archive,
                                  struct view name,
                                  enum document_result result)
{
    if (result == DOCUMENT_OK) return ARCHIVE_OK;
    if (result == DOCUMENT_INVALID)
        return archive_store_damaged(&archive->store, name, "has invalid content");
    (void)copy_fail(archive->job,
                    "%.*s has a format version above %d; use a later release of Dohle",
                    VIEW_ARG(name), DOCUMENT_VERSION);
    return ARCHIVE_FAILED;
}

static struct archive_range manifest_range(const struct archive_entry *entry)
{
    return (struct archive_range){entry->name, .object_bytes = entry->size_bytes};
}

bool archive_prefetch_manifest(struct archive *archive, const struct archive_entry *entry)
{
    return entry->is_lost || entry->cached->size > 0 ||
           archive_store_prefetch(&archive->store, manifest_range(entry));
}

enum archive_result archive_read_manifest(struct archive *archive,
                                          const struct archive_entry *entry,
                                          struct arena *arena,
                                          struct backup_manifest *out)
{
    struct arena scratch;
    struct view bytes = *entry->cached;
    if (entry->is_lost)
        return archive_store_damaged(&archive->store, entry->name,
                                     "is missing, although a backup has confirmed it");
    if (bytes.size == 0) {
        enum archive_result read =
            archive_store_read(&archive->store, manifest_range(entry), &bytes);
        if (read != ARCHIVE_OK) return read;
        archive->cached_bytes += bytes.size;
        if (archive->cached_bytes <= CACHE_BYTES)
            *entry->cached = backup_copy(&archive->index, bytes);
    }
    arena_init(&scratch, arena->mem, 0);
    enum archive_result result = decompress(archive, entry->name, VIEW_EMPTY, &scratch, &bytes);
    if (result == ARCHIVE_OK)
        result = parsed(archive, entry->name, document_read_manifest(bytes, arena, out));
    if (result == ARCHIVE_OK && !view_equal(out->name, entry->name))
        result = archive_store_damaged(&archive->store, entry->name,
                                       "has the content of another manifest");
    if (result == ARCHIVE_DAMAGED) *entry->cached = VIEW_EMPTY; /* The next read may succeed. */
    arena_free(&scratch);
    return result;
}

enum archive_result archive_read_base(struct archive *archive, struct view name, struct view *out)
{
    if (archive->base_name.size == 0 || !view_equal(name, archive->base_name)) {
        archive->base_name = VIEW_EMPTY;
        arena_reset(&archive->base);
        enum archive_result result =
            read_text(archive, name, VIEW_EMPTY, &archive->base, &archive->base_text);
        if (result != ARCHIVE_OK) return result;
        archive->base_name = backup_copy(&archive->base, name);
    }
    *out = archive->base_text;
    return ARCHIVE_OK;
}

enum archive_result archive_read_state(struct archive *archive,
                                       const struct backup_manifest *manifest,
                                       struct arena *arena,
                                       struct backup_state *out)
{
    struct arena scratch;
    struct view text = VIEW_EMPTY;
    bool has_base = manifest->state_base.size > 0;
    arena_init(&scratch, arena->mem, 0);
    enum archive_result result =
        archive_read_base(archive, has_base ? manifest->state_base : manifest->state, &text);
    if (result == ARCHIVE_OK && has_base)
        result = read_text(archive, manifest->state, text, &scratch, &text);
    if (result == ARCHIVE_OK && crc_32c(text.data, text.size) != manifest->state_crc)
        result = archive_store_damaged(&archive->store, manifest->state, "fails its checksum");
    if (result == ARCHIVE_OK)
        result = parsed(archive, manifest->state, document_read_state(text, arena, out));
    arena_free(&scratch);
    return result;
}

enum archive_result archive_read_point(struct archive *archive,
                                       const struct archive_entry *point,
                                       struct arena *arena,
                                       struct backup_state *out)
{
    struct backup_manifest manifest;
    struct arena scratch;
    arena_init(&scratch, arena->mem, 0);
    enum archive_result result = archive_read_manifest(archive, point, &scratch, &manifest);
    if (result == ARCHIVE_OK) result = archive_read_state(archive, &manifest, arena, out);
    arena_free(&scratch);
    return result;
}

enum archive_result archive_read_intact_point(struct archive *archive,
                                              struct arena *arena,
                                              const struct archive_entry **point,
                                              struct backup_state *out)
{
    enum archive_result result = ARCHIVE_DAMAGED;
    int64_t sequence = INT64_MAX;
    archive->store.hides_damage = true;
    while (result == ARCHIVE_DAMAGED &&
           (*point = archive_point_before(archive, sequence)) != NULL) {
        result = archive_read_point(archive, *point, arena, out);
        sequence = (*point)->sequence;
    }
    archive->store.hides_damage = false;
    return archive->lookup_failed ? ARCHIVE_FAILED : result;
}

/* Its size is 0 if the chunks have no bytes. */
static struct archive_range chunks_range(const struct backup_object *object)
{
    struct archive_range range = {object->name, .object_bytes = object->size_bytes};
    if (object->chunks.count == 0) return range;
    const struct backup_chunk *last = &object->chunks.items[object->chunks.count - 1];
    range.position = object->chunks.items[0].position;
    range.size_bytes = last->position + last->size - range.position;
    return range;
}

bool archive_prefetch_chunks(struct archive *archive, const struct backup_object *object)
{
    struct archive_range range = chunks_range(object);
    return range.size_bytes == 0 || archive_store_prefetch(&archive->store, range);
}

enum archive_result archive_read_chunks(struct archive *archive, struct backup_object *object)
{
    struct archive_range range = chunks_range(object);
    struct view bytes = VIEW("");
    enum archive_result result =
        range.size_bytes == 0 ? ARCHIVE_OK : archive_store_read(&archive->store, range, &bytes);
    if (result != ARCHIVE_OK)
        bytes = VIEW("");
    else if (bytes.size < range.size_bytes)
        result = archive_store_damaged(&archive->store, object->name, "is truncated");
    backup_foreach (chunk, object->chunks) {
        char why[400];
        int64_t at_bytes = chunk->size == 0 ? 0 : chunk->position - range.position;
        chunk->batches = VIEW_NULL;
        if (at_bytes + chunk->size > bytes.size) continue;
        if (crc_32c(bytes.data + at_bytes, (size_t)chunk->size) == chunk->crc) {
            chunk->batches = view_of(bytes.data + at_bytes, (uint32_t)chunk->size);
            continue;
        }
        (void)snprintf(why, sizeof(why), "fails its checksum for offsets %lld to %lld of %.*s-%d",
                       (long long)chunk->start, (long long)chunk->end - 1, VIEW_ARG(chunk->topic),
                       (int)chunk->partition);
        result = archive_store_damaged(&archive->store, object->name, why);
    }
    return result;
}

int archive_open(struct copy_job *job,
                 const char *location,
                 enum archive_mode mode,
                 struct archive *out)
{
    *out = (struct archive){.job = job, .location = location};
    arena_init(&out->index, job->mem, 0);
    arena_init(&out->base, job->mem, 0);
    int code = archive_store_open(job, location, mode, &out->store);
    if (code != JOB_OK) return code;
    if (!archive_refresh(out)) return JOB_FAILED;
    if (mode == ARCHIVE_CREATE || archive_point_before(out, INT64_MAX) != NULL) return JOB_OK;
    if (out->lookup_failed) return JOB_FAILED;
    return copy_fail(job, "%s has no restore point; `dohle backup create` adds one", location);
}

void archive_close(struct archive *archive)
{
    archive_store_close(&archive->store);
    arena_free(&archive->index);
    arena_free(&archive->base);
}
