/* archive.c - a backup archive, as list, verify, restore and prune read it.
 *
 * After a byte of options, each object has a line with its name, its content, and SEPARATOR. So
 * that mutations get past the checksums, content that begins with "{" is compressed here, and CRCs
 * are recomputed.
 *
 * Checked beside the sanitizers: a document survives a round trip, a failure is reported, a
 * restored log has valid batches without a gap, and memory is limited and not kept. */
#include "copy/archive/archive.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "client/transport.h"
#include "copy/archive/archive_source.h"
#include "copy/archive/document.h"
#include "copy/archive/encryption.h"
#include "copy/archive/expiry.h"
#include "copy/archive/prune.h"
#include "copy/archive/verify.h"
#include "copy/rebuild.h"
#include "fuzz.h"
#include "io/backend.h"
#include "io/object_backend.h"
#include "record/batch.h"
#include "record/crc.h"
#include "sys/memory.h"

#define SEPARATOR    VIEW("\n==\n")
#define OBJECTS_MAX  32
#define PAGE_OBJECTS 3
#define MEMORY_BYTES (512U << 20)
/* A gap becomes empty batches, so the work of a restore follows the offsets, and not the input. */
#define APPENDS_MAX 4

enum { ACCEPT_LOSS = 1, KEEP_CRCS = 2, ENCRYPTED = 0xa4, ENCRYPTED_MASK = 0xfc };

static const char private_key[] = {
#embed "test/golden/tiered/encrypted/private.pem" suffix(, 0)
};
static const char public_key[] = {
#embed "test/golden/tiered/encrypted/public.pem" suffix(, 0)
};

struct object {
    struct view name, content; /* Writable copies. */
    struct view base;          /* Of a state. */
};

/* The archive is in memory, and drops writes. A request completes in the next iteration. */
static struct {
    struct io_object_store base;
    struct object objects[OBJECTS_MAX]; /* Sorted by name. */
    uint32_t count;
    struct list pending;
    struct arena arena;
} store;

static uint32_t error_count;

/* ---- the store ------------------------------------------------------------------------------- */

static struct object *find(struct view name)
{
    for (uint32_t i = 0; i < store.count; i++)
        if (view_equal(store.objects[i].name, name)) return &store.objects[i];
    return NULL;
}

static void list(struct io_object_op *op, const struct io_object_request *request)
{
    struct io_object_entry *entries = backup_get(&store.arena, PAGE_OBJECTS * sizeof(*entries));
    op->entries = entries;
    for (uint32_t i = 0; i < store.count && !op->more; i++) {
        const char *key = (const char *)store.objects[i].name.data;
        if (strncmp(key, request->key, strlen(request->key)) != 0) continue;
        if (strcmp(key, request->after) <= 0) continue;
        op->more = op->result == PAGE_OBJECTS;
        if (!op->more)
            entries[op->result++] = (struct io_object_entry){key, store.objects[i].content.size, 1};
    }
}

static void submit(struct io_object_store *base,
                   struct io_object_op *op,
                   const struct io_object_request *request)
{
    const struct object *object = find(view_of_string(request->key));
    list_append(&store.pending, &op->link);
    if (io_object_key_error(request->key, request->kind == IO_OBJECT_LIST) != NULL) {
        op->result = -EINVAL;
    } else if (request->kind == IO_OBJECT_LIST) {
        list(op, request);
    } else if (request->kind == IO_OBJECT_GET && object == NULL) {
        op->result = -ENOENT;
    } else if (request->kind == IO_OBJECT_GET) {
        uint64_t offset = MIN(request->offset, object->content.size);
        op->object_bytes = object->content.size;
        op->result = (int64_t)MIN(request->size, object->content.size - offset);
        memcpy(request->out, object->content.data + offset, (size_t)op->result);
    }
}

static uint32_t complete(struct io *io, int64_t until_ms)
{
    assert(until_ms == 0 || !list_empty(&store.pending));
    while (!list_empty(&store.pending)) {
        struct io_object_op *op = container_of(store.pending.next, struct io_object_op, link);
        list_remove(&op->link);
        op->in_flight = false;
        op->done(op);
    }
    return 0;
}

static void cancel(struct io_object_store *base, struct io_object_op *op)
{
}

static void close_store(struct io_object_store *base)
{
}

static int open_store(struct io *io,
                      const struct io_object_config *config,
                      struct io_object_store **out,
                      char error[IO_OBJECT_ERROR_BYTES])
{
    static const struct io_object_methods methods = {
        .submit = submit, .cancel = cancel, .close = close_store};
    store.base = (struct io_object_store){.methods = &methods, .io = io};
    list_init(&store.pending);
    *out = &store.base;
    return 0;
}

static uint64_t constant(struct io *io, enum io_random stream)
{
    return 1;
}

/* ---- from the input to objects --------------------------------------------------------------- */

static bool is_json(const struct object *object)
{
    return object->content.size > 0 && object->content.data[0] == '{';
}

static void set_batch_crcs(struct view batches)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        uint8_t *writable = NULL;
        memcpy(&writable, &batch.data, sizeof(writable));
        if (header.magic == 2) batch_header_store(&header, writable);
    }
}

static void set_crcs(struct backup_manifest *manifest)
{
    const struct object *state = find(manifest->state);
    if (state != NULL) manifest->state_crc = crc_32c(state->content.data, state->content.size);
    backup_foreach (object, manifest->objects) {
        const struct object *data = find(object->name);
        backup_foreach (chunk, object->chunks) {
            if (data == NULL || chunk->position + chunk->size > data->content.size) return;
            struct view batches =
                view_of(data->content.data + chunk->position, (uint32_t)chunk->size);
            set_batch_crcs(batches);
            chunk->crc = crc_32c(batches.data, batches.size);
        }
    }
}

/* The text of a valid document as it is written, in the store's arena; else the null view. */
static struct view rewrite(struct view text, struct backup_manifest *manifest)
{
    struct backup_state state;
    struct out out;
    out_init(&out, store.arena.mem);
    if (manifest != NULL && document_read_manifest(text, &store.arena, manifest) == DOCUMENT_OK)
        document_write_manifest(&out, manifest);
    if (manifest == NULL && document_read_state(text, &store.arena, &state) == DOCUMENT_OK)
        document_write_state(&out, &state);
    text = out.size_bytes > 0 ? backup_copy(&store.arena, out_so_far(&out)) : VIEW_NULL;
    out_free(&out);
    return text;
}

static void prepare_document(struct object *object, uint8_t options)
{
    struct backup_manifest manifest;
    struct out out;
    struct backup_manifest *kind = object->name.data[0] == 'm' ? &manifest : NULL;
    struct view written = rewrite(object->content, kind);
    if (written.null) return;
    assert(view_equal(rewrite(written, kind), written));
    if (kind == NULL) return;
    struct object *state = find(manifest.state);
    const struct object *base = find(manifest.state_base);
    if (state != NULL && base != NULL) state->base = base->content;
    if ((options & KEEP_CRCS) != 0) return;
    set_crcs(&manifest);
    out_init(&out, store.arena.mem);
    document_write_manifest(&out, &manifest);
    object->content = backup_copy(&store.arena, out_so_far(&out));
    out_free(&out);
}

static int compare_objects(const void *a, const void *b)
{
    return view_compare(((const struct object *)a)->name, ((const struct object *)b)->name);
}

static void fill_store(struct view rest, uint8_t options, struct encryption *encryption)
{
    for (store.count = 0; rest.size > 0 && store.count < OBJECTS_MAX;) {
        struct view content = fuzz_until(&rest, SEPARATOR);
        struct view line = backup_copy(&store.arena, fuzz_until(&content, VIEW("\n")));
        struct view name = view_of_string((const char *)line.data);
        if (io_object_key_error((const char *)name.data, false) == NULL && find(name) == NULL)
            store.objects[store.count++] =
                (struct object){name, backup_copy(&store.arena, content), VIEW_EMPTY};
    }
    qsort(store.objects, store.count, sizeof(*store.objects), compare_objects);
    for (uint32_t i = 0; i < store.count; i++)
        if (is_json(&store.objects[i])) prepare_document(&store.objects[i], options);
    for (struct object *object = store.objects; object < store.objects + store.count; object++) {
        if (is_json(object))
            object->content = archive_compress(object->content, object->base, &store.arena);
        if (encryption != NULL && object->content.size > 0 &&
            !encryption_has_header(object->content))
            object->content =
                encryption_encrypt(encryption, object->name, object->content, &store.arena);
    }
}

/* ---- reading --------------------------------------------------------------------------------- */

struct restore {
    struct copier_destination destination;
    struct backup_state state;
    struct sink log;
};

static void check_log(struct view batches, int64_t start, int64_t end)
{
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        assert(header.magic == 2 && header.base_offset == start);
        assert(batch_check(batch, BATCH_CHECK_CRC | BATCH_CHECK_COUNTS, &header) == RECORD_OK);
        start = batch_last_offset(&header) + 1;
    }
    assert(scan.at == batches.size && start == end);
}

/* The null view ends the partition. */
static bool append(struct restore *restore, struct backup_partition *partition, struct view batches)
{
    enum rebuild_result result = REBUILD_MORE;
    for (int i = 0; i < APPENDS_MAX && result == REBUILD_MORE; i++) {
        int64_t start = partition->destination.position;
        sink_reset(&restore->log);
        result = batches.null ? rebuild_end(partition, 1, &restore->log)
                              : rebuild_batches(partition, batches, &restore->log);
        check_log(sink_view(&restore->log), start, partition->destination.position);
        assert(result != REBUILD_MORE || partition->destination.position > start);
    }
    return result == REBUILD_DONE;
}

static enum copy_result write_chunk(struct copier_destination *destination,
                                    const struct backup_chunk *chunk,
                                    struct view batches)
{
    struct restore *restore = container_of(destination, struct restore, destination);
    struct backup_partition *partition = backup_chunk_owner(&restore->state, chunk);
    struct backup_partition other = *partition;
    uint8_t *copy = memcpy(backup_get(&store.arena, batches.size), batches.data, batches.size);
    bool is_in_place = rebuild_in_place(&other, copy, batches.size);
    if (!append(restore, partition, batches)) {
        error_count++;
        return COPY_FAILED;
    }
    if (is_in_place && restore->log.size_bytes == batches.size)
        assert(view_equal(sink_view(&restore->log), view_of(copy, batches.size)));
    return COPY_OK;
}

static bool accept_loss(struct archive_source *from, const struct backup_chunk *chunk)
{
    assert(chunk->start < chunk->end);
    return true;
}

static void restore_point(struct archive *archive,
                          const struct archive_entry *point,
                          uint8_t options)
{
    struct restore restore = {.destination.write = write_chunk};
    struct archive_source from = {archive, point, &restore.state,
                                  .accepts_loss =
                                      (options & ACCEPT_LOSS) != 0 ? accept_loss : NULL};
    struct copier copier;
    char oldest[ARCHIVE_NAME_BYTES] = "";
    error_count = 0;
    if (archive_read_point(archive, point, &archive->job->arena, &restore.state) != ARCHIVE_OK) {
        assert(error_count > 0);
        return;
    }
    if (expiry_check(archive, &restore.state, point->sequence, oldest) == ARCHIVE_FAILED) return;
    sink_init(&restore.log, archive->job->mem, INT32_MAX);
    copier_init(archive->job, &copier);
    copier.destination = &restore.destination;
    if (archive_source_select(&from) && archive_source_copy(&from, &copier) == COPY_OK) {
        backup_foreach (topic, restore.state.topics)
            backup_foreach (partition, topic->partitions)
                (void)append(&restore, partition, VIEW_NULL);
    } else {
        assert(error_count > 0);
    }
    sink_free(&restore.log);
}

static void read_archive(struct archive *archive, uint8_t options)
{
    struct verify_totals totals;
    struct prune prune;
    for (const struct archive_entry *point = archive_point_after(archive, -1); point != NULL;
         point = archive_point_after(archive, point->sequence))
        restore_point(archive, point, options);
    if (prune_plan(archive, INT64_MAX, &prune) == JOB_OK) assert(prune.oldest->is_point);
    prune_free(&prune);
    error_count = 0;
    assert((verify_archive(archive, &totals) == JOB_OK) == (error_count == 0));
}

static void report(struct copy_job *job, enum copy_message kind, const char *text)
{
    error_count += kind == COPY_ERROR;
}

/* A file with the key pair. */
static const char *key_path(void)
{
    static char path[32];
    if (path[0] != '\0') return path;
    int fd = memfd_create("key.pem", MFD_CLOEXEC);
    assert(fd >= 0 && dprintf(fd, "%s%s", private_key, public_key) > 0);
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    return path;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct io_backend backend = {
        .random = constant, .turn = complete, .object_open = open_store};
    struct mem mem;
    struct io io = {.backend = &backend, .mem = &mem};
    struct copy_job job = {
        .mem = &mem, .io = &io, .transport = &client_transport_system, .report = report};
    struct encryption *encryption = NULL;
    struct archive archive;
    if (size == 0) return 0;
    memory_init(&mem, MEMORY_BYTES);
    arena_init(&job.arena, &mem, 0);
    arena_init(&store.arena, &mem, 0);
    if ((data[0] & ENCRYPTED_MASK) == ENCRYPTED) { /* It is rare, because RSA is slow. */
        job.options.key_file = key_path();
        assert(encryption_open(key_path(), &store.arena, &encryption) == NULL);
    }
    fill_store(view_of(data + 1, (uint32_t)size - 1), data[0], encryption);
    error_count = 0;
    if (archive_open(&job, "/archive", ARCHIVE_EXISTING, &archive) == JOB_OK)
        read_archive(&archive, data[0]);
    else
        assert(error_count > 0);
    archive_close(&archive);
    encryption_close(encryption);
    arena_free(&store.arena);
    arena_free(&job.arena);
    assert(mem_used(&mem) == 0);
    return 0;
}
