/* archive.c - see archive.h. */
#include "copy/archive/archive.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zstd.h>

#include "copy/archive/document.h"
#include "copy/archive/encryption.h"
#include "record/crc.h"
#include "security/sasl/text.h"

#define SEQUENCE_DIGITS  12
#define ID_DIGITS        16
#define TIME_DIGITS_MAX  15
#define FIRST_READ_BYTES 65536
#define PREFIX_BYTES_MAX 512
#define LIST_NEXT_PAGE   (-1)
#define DIGITS           "0123456789"

/* ---- objects --------------------------------------------------------------------------------- */

static const char *key_of(const struct archive *archive,
                          struct view name,
                          char key[IO_OBJECT_KEY_BYTES])
{
    (void)snprintf(key, IO_OBJECT_KEY_BYTES, "%s%.*s", archive->prefix, BACKUP_TEXT(name));
    return key;
}

static void on_done(struct io_object_op *op)
{
    struct archive *archive = container_of(op, struct archive, op);
    struct archive_listing *listing = archive->listing;
    for (int64_t i = 0; listing != NULL && i < op->result; i++) {
        const char *key = op->entries[i].key;
        struct archive_object *object = BACKUP_ADD(listing->arena, listing->objects);
        object->name = backup_copy(listing->arena,
                                   view_of_string(key + strnlen(key, strlen(archive->prefix))));
        object->size_bytes = op->entries[i].size_bytes;
    }
}

static enum archive_result damaged(struct archive *archive, struct view name, const char *why)
{
    (void)copy_fail(archive->job, "the archive is damaged: %.*s %s", BACKUP_TEXT(name), why);
    return ARCHIVE_DAMAGED;
}

static enum archive_result finish(struct archive *archive, const char *verb, struct view name)
{
    while (archive->op.in_flight)
        io_turn(archive->io, INT64_MAX);
    if (archive->op.result >= 0) return ARCHIVE_OK;
    if (archive->op.result == -ENOENT) return damaged(archive, name, "is missing");
    (void)copy_fail(archive->job, "could not %s %.*s in %s: %s", verb, BACKUP_TEXT(name),
                    archive->location, archive->op.error);
    return ARCHIVE_FAILED;
}

/* The store's timeouts count from the last event-loop iteration, which may be long ago. */
static struct io_object_store *store_now(struct archive *archive)
{
    io_turn(archive->io, 0);
    return archive->store;
}

/* Appends one page of the objects after the last one in `out`, or from this sequence number on. */
static bool list_page(struct archive *archive,
                      const char *directory,
                      int64_t from,
                      struct archive_listing *out)
{
    char prefix[IO_OBJECT_KEY_BYTES];
    char after[IO_OBJECT_KEY_BYTES];
    if (from == LIST_NEXT_PAGE)
        (void)key_of(archive, out->objects.items[out->objects.count - 1].name, after);
    else
        (void)snprintf(after, sizeof(after), "%s%s%012lld", archive->prefix, directory,
                       (long long)from);
    archive->listing = out;
    io_object_list(store_now(archive), &archive->op,
                   key_of(archive, view_of_string(directory), prefix), after);
    bool listed = finish(archive, "list", view_of_string(directory)) == ARCHIVE_OK;
    archive->listing = NULL;
    return listed;
}

bool archive_list(struct archive *archive,
                  const char *directory,
                  int64_t from,
                  struct archive_listing *out)
{
    uint32_t before = out->objects.count;
    do {
        if (!list_page(archive, directory, out->objects.count > before ? LIST_NEXT_PAGE : from,
                       out))
            return false;
    } while (archive->op.more);
    return true;
}

bool archive_put(struct archive *archive, struct view name, struct view bytes)
{
    char key[IO_OBJECT_KEY_BYTES];
    struct arena arena;
    bool written = false;
    arena_init(&arena, archive->job->mem, 0);
    if (archive->encryption != NULL)
        bytes = encryption_encrypt(archive->encryption, name, bytes, &arena);
    if (bytes.null) {
        (void)copy_fail(archive->job, "could not encrypt %.*s", BACKUP_TEXT(name));
    } else {
        io_object_put(store_now(archive), &archive->op, key_of(archive, name, key), bytes.data,
                      bytes.size);
        written = finish(archive, "write", name) == ARCHIVE_OK;
    }
    arena_free(&arena);
    return written;
}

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

bool archive_delete(struct archive *archive, struct view name)
{
    char key[IO_OBJECT_KEY_BYTES];
    io_object_delete(store_now(archive), &archive->op, key_of(archive, name, key));
    return finish(archive, "delete", name) == ARCHIVE_OK;
}

static enum archive_result get(struct archive *archive,
                               struct view name,
                               int64_t position,
                               uint8_t *out,
                               size_t size)
{
    char key[IO_OBJECT_KEY_BYTES];
    io_object_get(store_now(archive), &archive->op, key_of(archive, name, key), (uint64_t)position,
                  out, size);
    return finish(archive, "read", name);
}

/* The content of a whole object, in the arena. */
static enum archive_result get_whole(struct archive *archive,
                                     struct view name,
                                     struct arena *arena,
                                     uint8_t **out,
                                     uint32_t *size_bytes)
{
    *out = backup_get(arena, FIRST_READ_BYTES);
    enum archive_result result = get(archive, name, 0, *out, FIRST_READ_BYTES);
    size_t whole = MIN(archive->op.object_bytes, (uint64_t)INT32_MAX);
    if (result == ARCHIVE_OK && whole > FIRST_READ_BYTES) {
        *out = backup_get(arena, whole);
        result = get(archive, name, 0, *out, whole);
    }
    if (result != ARCHIVE_OK) return result;
    *size_bytes = (uint32_t)archive->op.result;
    if (archive->encryption == NULL) {
        if (!encryption_has_header(view_of(*out, *size_bytes))) return ARCHIVE_OK;
        (void)copy_fail(archive->job, "%s is encrypted; give its key with --key-file FILE",
                        archive->location);
        return ARCHIVE_FAILED;
    }
    enum encryption_result decrypted =
        encryption_decrypt(archive->encryption, name, arena, out, size_bytes);
    if (decrypted == ENCRYPTION_OK) return ARCHIVE_OK;
    if (decrypted == ENCRYPTION_DAMAGED) return damaged(archive, name, "fails authentication");
    (void)copy_fail(
        archive->job,
        "%.*s was not encrypted with this --key-file, or is damaged; another key needs a new archive",
        BACKUP_TEXT(name));
    return ARCHIVE_FAILED;
}

enum archive_result archive_read_text(struct archive *archive,
                                      struct view name,
                                      struct view base,
                                      struct arena *arena,
                                      struct view *out)
{
    uint8_t *frame = NULL;
    uint32_t frame_bytes = 0;
    enum archive_result result = get_whole(archive, name, arena, &frame, &frame_bytes);
    if (result != ARCHIVE_OK) return result;
    unsigned long long size = ZSTD_getFrameContentSize(frame, frame_bytes);
    if (size > INT32_MAX / 2) return damaged(archive, name, "is no valid zstd frame");
    void *text = backup_get(arena, size);
    ZSTD_DCtx *context = ZSTD_createDCtx();
    if (context == NULL || ZSTD_isError(ZSTD_DCtx_refPrefix(context, base.data, base.size)))
        backup_out_of_memory();
    size_t decompressed = ZSTD_decompressDCtx(context, text, size, frame, frame_bytes);
    (void)ZSTD_freeDCtx(context);
    if (decompressed != size) return damaged(archive, name, "fails its checksum");
    *out = view_of(text, (uint32_t)size);
    return ARCHIVE_OK;
}

static enum archive_result parsed(struct archive *archive,
                                  struct view name,
                                  enum document_result result)
{
    if (result == DOCUMENT_OK) return ARCHIVE_OK;
    if (result == DOCUMENT_INVALID) return damaged(archive, name, "has invalid content");
    (void)copy_fail(archive->job,
                    "%.*s has a format version above %d; use a later release of Dohle",
                    BACKUP_TEXT(name), DOCUMENT_VERSION);
    return ARCHIVE_FAILED;
}

enum archive_result archive_read_manifest(struct archive *archive,
                                          struct view name,
                                          struct arena *arena,
                                          struct backup_manifest *out)
{
    struct arena scratch;
    struct view text;
    arena_init(&scratch, arena->mem, 0);
    enum archive_result result = archive_read_text(archive, name, VIEW_EMPTY, &scratch, &text);
    if (result == ARCHIVE_OK)
        result = parsed(archive, name, document_read_manifest(text, arena, out));
    if (result == ARCHIVE_OK && !view_equal(out->name, name))
        result = damaged(archive, name, "has the content of another manifest");
    arena_free(&scratch);
    return result;
}

enum archive_result archive_read_state(struct archive *archive,
                                       const struct backup_manifest *manifest,
                                       struct arena *arena,
                                       struct backup_state *out)
{
    struct arena scratch;
    struct view text;
    arena_init(&scratch, arena->mem, 0);
    struct view base = VIEW_EMPTY;
    enum archive_result result = ARCHIVE_OK;
    if (manifest->state_base.size > 0)
        result = archive_read_text(archive, manifest->state_base, VIEW_EMPTY, &scratch, &base);
    if (result == ARCHIVE_OK)
        result = archive_read_text(archive, manifest->state, base, &scratch, &text);
    if (result == ARCHIVE_OK && crc_32c(text.data, text.size) != manifest->state_crc)
        result = damaged(archive, manifest->state, "fails its checksum");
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
    enum archive_result result = archive_read_manifest(archive, point->name, arena, &manifest);
    return result == ARCHIVE_OK ? archive_read_state(archive, &manifest, arena, out) : result;
}

enum archive_result archive_read_chunks(struct archive *archive,
                                        const struct backup_object *object,
                                        struct arena *arena,
                                        uint8_t **out)
{
    int64_t from = INT64_MAX;
    int64_t to = 0;
    backup_foreach (chunk, object->chunks) {
        from = MIN(from, chunk->position);
        to = chunk->position + chunk->size;
    }
    enum archive_result result = ARCHIVE_OK;
    uint32_t end = 0; /* Of the bytes that were read. */
    if (archive->encryption != NULL && from < to) {
        result = get_whole(archive, object->name, arena, out, &end);
    } else {
        *out = backup_get(arena, (size_t)to);
        if (from >= to) return ARCHIVE_OK;
        result = get(archive, object->name, from, *out + from, (size_t)(to - from));
        end = (uint32_t)(from + archive->op.result);
    }
    if (result != ARCHIVE_OK) return result;
    if (end < to) return damaged(archive, object->name, "is truncated");
    backup_foreach (chunk, object->chunks) {
        char why[400];
        if (crc_32c(*out + chunk->position, (size_t)chunk->size) == chunk->crc) continue;
        (void)snprintf(why, sizeof(why), "fails its checksum for offsets %lld to %lld of %.*s-%d",
                       (long long)chunk->start, (long long)chunk->end - 1,
                       BACKUP_TEXT(chunk->topic), (int)chunk->partition);
        result = damaged(archive, object->name, why);
    }
    return result;
}

/* ---- the list of manifests ------------------------------------------------------------------- */

int64_t archive_sequence(struct view name)
{
    const char *slash = strchr((const char *)name.data, '/');
    if (slash == NULL || strspn(slash + 1, DIGITS) != SEQUENCE_DIGITS ||
        slash[SEQUENCE_DIGITS + 1] != '-' ||
        strspn(slash + SEQUENCE_DIGITS + 2, DIGITS "abcdef") != ID_DIGITS)
        return -1;
    return strtoll(slash + 1, NULL, 10);
}

/* What follows "DIRECTORY/SEQUENCE-ID" in a valid name. */
static const char *suffix_of(struct view name)
{
    return strchr((const char *)name.data, '-') + 1 + ID_DIGITS;
}

/* The sequence number is -1 if that is no manifest's name. */
static struct archive_entry entry_of(struct view name)
{
    const struct archive_entry invalid = {.sequence = -1};
    int64_t sequence = archive_sequence(name);
    const char *suffix = sequence < 0 ? "" : suffix_of(name);
    if (suffix[0] != '-') return invalid;
    size_t digits = strspn(suffix + 1, DIGITS);
    bool is_point = strcmp(suffix + 1 + digits, ".point") == 0;
    if (digits > TIME_DIGITS_MAX || (!is_point && strcmp(suffix + 1 + digits, ".checkpoint") != 0))
        return invalid;
    return (struct archive_entry){name, sequence, strtoll(suffix + 1, NULL, 10), is_point, false};
}

static void add_entry(struct archive *archive, struct view name)
{
    struct archive_entry entry = entry_of(name);
    if (entry.sequence < 0) return;
    entry.name = backup_copy(&archive->entries_arena, name);
    entry.is_point = entry.is_point && entry.sequence >= archive->pruned;
    *BACKUP_ADD(&archive->entries_arena, archive->entries) = entry;
}

/* Raises `*found` to the sequence number of one of the last manifests, with O(log n) requests. */
static bool seek_latest(struct archive *archive, struct arena *scratch, int64_t *found)
{
    int64_t limit = INT64_MAX; /* No manifest was seen from here on. */
    int64_t from = 0;
    do {
        struct archive_listing page = {.arena = scratch};
        arena_reset(scratch);
        if (!list_page(archive, "manifests/", from, &page)) return false;
        backup_foreach (object, page.objects)
            *found = MAX(*found, entry_of(object->name).sequence);
        if (*found < from)
            limit = from;
        else if (!archive->op.more)
            break;
        from = *found + MIN(*found, (limit - *found) / 2);
    } while (from > *found);
    return true;
}

/* Of several manifests with one number, keeps the parent of the next manifest, or else the last. */
static bool drop_superseded(struct archive *archive, struct arena *scratch)
{
    struct archive_entry *items = archive->entries.items;
    for (uint32_t next = archive->entries.count; next > 1; next--) {
        if (items[next - 2].sequence != items[next - 1].sequence) continue;
        struct backup_manifest child = {0};
        arena_reset(scratch);
        if (next < archive->entries.count &&
            archive_read_manifest(archive, items[next].name, scratch, &child) != ARCHIVE_OK)
            return false;
        uint32_t dropped = view_equal(child.parent, items[next - 2].name) ? next - 1 : next - 2;
        memmove(&items[dropped], &items[dropped + 1],
                (--archive->entries.count - dropped) * sizeof(*items));
    }
    return true;
}

bool archive_refresh(struct archive *archive)
{
    struct arena scratch;
    struct archive_listing marks = {.arena = &scratch};
    struct archive_listing manifests = {.arena = &scratch};
    uint32_t known = archive->entries.count;
    int64_t from = known == 0 ? 0 : archive->entries.items[known - 1].sequence;
    arena_init(&scratch, archive->job->mem, 0);
    bool listed =
        (known > 0 || archive->mode != ARCHIVE_APPEND || seek_latest(archive, &scratch, &from)) &&
        archive_list(archive, "manifests/", from, &manifests) &&
        archive_list(archive, "pruned/", archive->pruned, &marks);
    if (listed && known > 0 && manifests.objects.count == 0) {
        (void)damaged(archive, archive->entries.items[known - 1].name, "is missing");
        listed = false;
    }
    if (listed) {
        archive->entries.count -= known > 0; /* It was listed again. */
        if (archive->mode == ARCHIVE_APPEND) {
            memset(&archive->entries, 0, sizeof(archive->entries));
            arena_reset(&archive->entries_arena);
        }
        backup_foreach (mark, marks.objects)
            if (archive_sequence(mark->name) > archive->pruned && suffix_of(mark->name)[0] == '\0')
                archive->pruned = archive_sequence(mark->name);
        backup_foreach (manifest, manifests.objects)
            add_entry(archive, manifest->name);
        listed = drop_superseded(archive, &scratch);
    }
    arena_free(&scratch);
    return listed;
}

const struct archive_entry *archive_point_at(const struct archive *archive, int64_t time_ms)
{
    const struct archive_entry *found = NULL;
    backup_foreach (entry, archive->entries)
        if (entry->is_point && entry->time_ms <= time_ms) found = entry;
    return found;
}

const struct archive_entry *archive_point(const struct archive *archive, int64_t sequence)
{
    backup_foreach (entry, archive->entries)
        if (entry->is_point && entry->sequence == sequence) return entry;
    return NULL;
}

/* ---- opening --------------------------------------------------------------------------------- */

/* These two return NULL, or why the command line is invalid. */
static const char *configure_s3(struct archive *archive, struct view path)
{
    struct copy_job *job = archive->job;
    struct view bucket = backup_copy(&archive->arena, sasl_until(&path, '/'));
    const char *slash = path.size == 0 || path.data[path.size - 1] == '/' ? "" : "/";
    if (bucket.size == 0 || path.size > PREFIX_BYTES_MAX)
        return "expected s3://BUCKET or s3://BUCKET/PREFIX";
    if (path.size > 0)
        archive->prefix =
            sasl_string(sasl_format(&archive->arena, "%.*s%s", BACKUP_TEXT(path), slash));
    archive->config.backend = IO_OBJECT_S3;
    archive->config.s3 = (struct io_s3_config){
        .bucket = sasl_string(bucket),
        .endpoint = job->options.s3_endpoint,
        .ca_file = job->options.s3_ca_file,
        .instance_metadata = job->options.s3_instance_metadata,
        .retry_ms = (uint32_t)job->options.retry_ms,
    };
    const char *error = io_object_key_error(archive->prefix, true);
    if (error != NULL || archive->config.s3.endpoint == NULL) return error;
    return io_object_endpoint_error(archive->config.s3.endpoint);
}

static const char *configure(struct archive *archive)
{
    struct copy_job *job = archive->job;
    struct view path = view_of_string(archive->location);
    char directory[PATH_MAX];
    if (sasl_skip(&path, "s3://")) return configure_s3(archive, path);
    (void)sasl_skip(&path, "file://");
    if (path.size == 0 || strstr(sasl_string(path), "://") != NULL)
        return "expected a directory or s3://BUCKET/PREFIX";
    if (job->options.s3_endpoint != NULL || job->options.s3_ca_file != NULL ||
        job->options.s3_instance_metadata)
        return "the --s3 options need s3://BUCKET/PREFIX";
    if (path.data[0] != '/') {
        if (getcwd(directory, sizeof(directory)) == NULL)
            return "the working directory is not accessible";
        path = sasl_format(&archive->arena, "%s/%s", directory, sasl_string(path));
    }
    archive->config.backend = IO_OBJECT_FOLDER;
    archive->config.root = sasl_string(path);
    return NULL;
}

static int open_store(struct archive *archive)
{
    struct copy_job *job = archive->job;
    const char *error = configure(archive);
    if (error != NULL)
        return copy_invalid(job, "invalid archive \"%s\": %s", archive->location, error);
    const char *key_file = job->options.key_file;
    if (key_file != NULL) error = encryption_open(key_file, &archive->arena, &archive->encryption);
    if (error != NULL) return copy_fail(job, "could not use the key in %s: %s", key_file, error);
    archive->config.create_root = archive->mode != ARCHIVE_EXISTING;
    archive->io = job->io;
    if (io_object_open(archive->io, &archive->config, &archive->store, archive->op.error) != 0)
        return copy_fail(job, "could not open %s: %s", archive->location, archive->op.error);
    if (!archive_refresh(archive)) return JOB_FAILED;
    if (archive->mode != ARCHIVE_EXISTING || archive_point_at(archive, INT64_MAX) != NULL)
        return JOB_OK;
    return copy_fail(job, "%s has no restore point; `dohle backup create` adds one",
                     archive->location);
}

int archive_open(struct copy_job *job,
                 const char *location,
                 enum archive_mode mode,
                 struct archive *out)
{
    *out = (struct archive){
        .job = job, .location = location, .mode = mode, .prefix = "", .op.done = on_done};
    arena_init(&out->arena, job->mem, 0);
    arena_init(&out->entries_arena, job->mem, 0);
    return open_store(out);
}

void archive_close(struct archive *archive)
{
    io_object_close(archive->store);
    encryption_close(archive->encryption);
    arena_free(&archive->arena);
    arena_free(&archive->entries_arena);
}
