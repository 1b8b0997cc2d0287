/* transfer.c - see transfer.h.
 *
 * An upload sends the .log object part by part, then the small objects one after another:
 *
 *   read the file -> encode (a job, if the layout needs it) -> send a part -> ... -> the others
 *
 * A deletion removes the objects in the reverse order, so a manifest implies the other two.
 * Exactly one operation is in flight at any time, and its completion chooses the next. */
#include "tier/transfer.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>

#include "record/batch.h"
#include "record/compress.h"
#include "record/crc.h"
#include "tier/manifest.h"

#define ENCODE_BYTES (1024U * 1024U) /* A job takes about this much, or one chunk. */
#define PARTS_MAX    8000U           /* The store allows 10,000, and encoding adds bytes. */

struct tier_transfer_work {
    struct tier_transfer *transfer;
    struct io_object_op object_op;
    struct io_op op; /* A read of the file, or a job. */
    struct iovec iov;
    char key[IO_OBJECT_KEY_BYTES];
    int object; /* The enum tier_object in progress. */
    bool canceled;

    /* The rest is for uploads. */
    struct tier_source source;
    struct tier_manifest_origin origin;
    struct io_object_upload *upload;
    uint32_t read_bytes; /* Of the file, so far. */
    uint32_t read_crc;   /* Of those bytes. */
    uint32_t part_bytes;
    struct buf *input, *part;      /* `input` only if chunks are encoded. */
    uint32_t part_from, part_used; /* The bytes of `part` that are not sent yet. */
    struct tier_manifest manifest;
    struct tier_chunk_codec codec;
    uint64_t *chunk_ends;
    uint32_t chunks_encoded;
    struct buf *indexes; /* Aiven's other two objects. */
    struct out manifest_text;
};

static const struct tier_store *store_of(const struct tier_transfer_work *work)
{
    return work->transfer->store;
}

static void finish(struct tier_transfer_work *work, enum tier_result result, const char *why)
{
    struct tier_transfer *transfer = work->transfer;
    struct mem *mem = io_mem(transfer->store->io);
    transfer->result = result;
    transfer->error[0] = '\0';
    if (result != TIER_OK)
        (void)snprintf(transfer->error, sizeof(transfer->error), "object \"%s\": %s", work->key,
                       why);
    io_object_upload_free(work->upload);
    buf_release(work->input);
    buf_release(work->part);
    buf_release(work->indexes);
    out_free(&work->manifest_text);
    tier_chunk_codec_free(&work->codec);
    mem_put(mem, work->chunk_ends, work->manifest.chunk_count * sizeof(work->chunk_ends[0]));
    OPENSSL_cleanse(&work->manifest.secret, sizeof(work->manifest.secret));
    transfer->work = mem_put(mem, work, sizeof(*work));
    transfer->done(transfer);
}

static void finish_without_memory(struct tier_transfer_work *work)
{
    finish(work, TIER_E_MEMORY, "not enough memory");
}

/* After an operation of the store (or NULL): true if the transfer has ended instead. */
static bool stopped(struct tier_transfer_work *work, const struct io_object_op *op)
{
    if (work->canceled)
        finish(work, TIER_E_CANCELED, "canceled");
    else if (op != NULL && op->result < 0)
        finish(work, TIER_E_STORE, op->error);
    else
        return false;
    return true;
}

static void select_object(struct tier_transfer_work *work, int object)
{
    const struct tier_transfer *transfer = work->transfer;
    work->object = object;
    tier_format_key(transfer->store->format, transfer->partition, transfer->segment,
                    (enum tier_object)object, work->key);
}

static struct tier_transfer_work *work_new(struct tier_transfer *transfer)
{
    assert(transfer->work == NULL);
    struct mem *mem = io_mem(transfer->store->io);
    struct tier_transfer_work *work = mem_get(mem, sizeof(*work));
    if (work == NULL) return NULL;
    work->transfer = transfer;
    work->codec.mem = mem;
    out_init(&work->manifest_text, mem);
    transfer->work = work;
    transfer->stored_bytes = 0;
    return work;
}

void tier_transfer_cancel(struct tier_transfer *transfer)
{
    if (transfer->work == NULL) return;
    transfer->work->canceled = true;
    io_object_cancel(transfer->store->objects, &transfer->work->object_op);
}

/* ---- deleting -------------------------------------------------------------------------------- */

static void delete_next(struct tier_transfer_work *work)
{
    int object = work->object - 1;
    while (!tier_format_has(store_of(work)->format, (enum tier_object)object))
        object--;
    select_object(work, object);
    io_object_delete(store_of(work)->objects, &work->object_op, work->key);
}

static void deleted(struct io_object_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, object_op);
    if (stopped(work, op)) return;
    if (work->object == TIER_OBJECT_LOG)
        finish(work, TIER_OK, NULL);
    else
        delete_next(work);
}

bool tier_transfer_delete(struct tier_transfer *transfer)
{
    struct tier_transfer_work *work = work_new(transfer);
    if (work == NULL) return false;
    work->object = TIER_OBJECT_COUNT;
    work->object_op.done = deleted;
    delete_next(work);
    return true;
}

/* ---- uploading the indexes and the manifest -------------------------------------------------- */

static struct view object_bytes(const struct tier_transfer_work *work, int object)
{
    if (object >= TIER_OBJECT_FIRST_INDEX)
        return work->source.indexes[object - TIER_OBJECT_FIRST_INDEX];
    if (object == TIER_OBJECT_MANIFEST) return out_so_far(&work->manifest_text);
    const struct tier_extent *last = &work->manifest.indexes[TIER_INDEX_COUNT - 1];
    return view_of(work->indexes->data, last->position + last->size_bytes);
}

static void put_next(struct tier_transfer_work *work)
{
    for (int object = work->object + 1; object < TIER_OBJECT_COUNT; object++) {
        if (!tier_format_has(store_of(work)->format, (enum tier_object)object)) continue;
        struct view bytes = object_bytes(work, object);
        if (object == TIER_OBJECT_FIRST_INDEX + TIER_INDEX_TXN && bytes.size == 0) continue;
        select_object(work, object);
        work->transfer->stored_bytes += bytes.size;
        io_object_put(store_of(work)->objects, &work->object_op, work->key, bytes.data, bytes.size);
        return;
    }
    finish(work, TIER_OK, NULL);
}

static void put_done(struct io_object_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, object_op);
    if (!stopped(work, op)) put_next(work);
}

/* Build .indexes and .rsm-manifest. Returns whether that succeeded. */
static int64_t describe_run(struct io *io, void *argument)
{
    struct tier_transfer_work *work = argument;
    struct tier_manifest *manifest = &work->manifest;
    struct tier_chunk_codec codec = {.mem = work->codec.mem, .secret = work->codec.secret};
    uint32_t at = 0, room = 0;
    for (uint32_t i = 0; i < TIER_INDEX_COUNT; i++)
        room += tier_chunk_bound(&codec, work->source.indexes[i].size);
    work->indexes = buf_new(codec.mem, room);
    if (work->indexes == NULL) return false;
    for (uint32_t i = 0; i < TIER_INDEX_COUNT; i++) {
        struct view index = work->source.indexes[i];
        uint32_t size =
            index.size == 0 ? 0 : tier_chunk_encode(&codec, index, work->indexes->data + at);
        if (size < index.size) return false;
        manifest->indexes[i] = (struct tier_extent){at, size};
        manifest->checksums[i] = index.size == 0 ? 0 : crc_32c(index.data, index.size);
        at += size;
    }
    manifest->has_checksums = true;
    return tier_manifest_write(manifest, store_of(work)->format, &work->origin,
                               &work->manifest_text);
}

static void described(struct io_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, op);
    if (stopped(work, NULL)) return;
    if (op->result)
        put_next(work);
    else
        finish_without_memory(work);
}

/* ---- uploading the batches ------------------------------------------------------------------- */

static void read_next(struct tier_transfer_work *work);

static bool read_all(const struct tier_transfer_work *work)
{
    return work->read_bytes == work->manifest.size_bytes;
}

static bool is_last_part(const struct tier_transfer_work *work)
{
    return read_all(work) && work->part_used <= work->part_bytes;
}

/* Send the part if it is full or the last one; otherwise fill it further. All but the last have
 * exactly part_bytes, as Cloudflare R2 requires. */
static void part_grown(struct tier_transfer_work *work)
{
    if (read_all(work) || work->part_used >= work->part_bytes)
        io_object_upload_part(work->upload, &work->object_op, work->part->data + work->part_from,
                              MIN(work->part_used, work->part_bytes), is_last_part(work));
    else
        read_next(work);
}

static void part_sent(struct io_object_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, object_op);
    if (stopped(work, op)) return;
    bool last = is_last_part(work);
    uint32_t sent = MIN(work->part_used, work->part_bytes);
    work->transfer->stored_bytes += sent;
    work->part_used -= sent;
    work->part_from = work->part_used == 0 ? 0 : work->part_from + sent;
    if (!last) {
        part_grown(work);
        return;
    }
    work->input = buf_release(work->input);
    work->part = buf_release(work->part);
    work->object_op.done = put_done;
    work->op.done = described;
    if (store_of(work)->format->layout == TIER_LAYOUT_AIVEN)
        io_compute(store_of(work)->io, &work->op, IO_COMPUTE_REMOTE, describe_run, work);
    else
        put_next(work);
}

/* Append the chunks of the input to the part. Returns whether that succeeded. */
static int64_t encode_run(struct io *io, void *argument)
{
    struct tier_transfer_work *work = argument;
    uint32_t size = (uint32_t)work->iov.iov_len, chunk_bytes = work->manifest.chunk_bytes;
    memmove(work->part->data, work->part->data + work->part_from, work->part_used);
    work->part_from = 0;
    for (uint32_t at = 0; at < size; at += chunk_bytes) {
        struct view chunk = view_of(work->input->data + at, MIN(chunk_bytes, size - at));
        uint32_t stored =
            tier_chunk_encode(&work->codec, chunk, work->part->data + work->part_used);
        if (stored == 0) return false;
        work->part_used += stored;
        work->chunk_ends[work->chunks_encoded++] = work->transfer->stored_bytes + work->part_used;
    }
    return true;
}

static void encoded(struct io_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, op);
    if (stopped(work, NULL)) return;
    if (op->result)
        part_grown(work);
    else
        finish_without_memory(work);
}

static bool starts_compressed(struct view batches)
{
    struct batch_header header;
    return batch_header_load(batches, &header) == RECORD_OK && batch_codec(&header) != CODEC_NONE;
}

static void read_done(struct io_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, op);
    uint32_t size = (uint32_t)work->iov.iov_len;
    if (stopped(work, NULL)) return;
    if (op->result != size) {
        char why[128];
        (void)snprintf(why, sizeof(why), "could not read the local segment: %s",
                       op->result < 0 ? strerror((int)-op->result) : "it has been truncated");
        finish(work, TIER_E_LOCAL, why);
        return;
    }
    if (work->read_bytes == 0 && store_of(work)->format->compress_heuristic &&
        starts_compressed(view_of(work->iov.iov_base, size)))
        work->codec.compressed = work->manifest.compressed = false;
    work->read_bytes += size;
    work->read_crc = crc_32c_more(work->read_crc, work->iov.iov_base, size);
    if (read_all(work) && work->read_crc != work->source.file_crc) {
        finish(work, TIER_E_LOCAL, "the local segment has changed since its batches were verified");
        return;
    }
    if (work->input == NULL) {
        work->part_used += size;
        part_grown(work);
        return;
    }
    op->done = encoded;
    io_compute(store_of(work)->io, op, IO_COMPUTE_LONG, encode_run, work);
}

/* Reads are short, because one that the page cache can answer runs on the event loop. */
static void read_next(struct tier_transfer_work *work)
{
    uint32_t left = work->manifest.size_bytes - work->read_bytes;
    if (work->input != NULL)
        work->iov = (struct iovec){work->input->data, MIN(left, work->input->size_bytes)};
    else
        work->iov =
            (struct iovec){work->part->data + work->part_used,
                           MIN(MIN(left, ENCODE_BYTES), work->part_bytes - work->part_used)};
    work->op.done = read_done;
    io_read(store_of(work)->io, &work->op, work->source.file, &work->iov, 1, work->read_bytes);
}

static void plan_manifest(struct tier_transfer_work *work)
{
    const struct tier_format *format = store_of(work)->format;
    struct tier_manifest *manifest = &work->manifest;
    manifest->size_bytes = work->transfer->segment->size_bytes;
    if (format->layout != TIER_LAYOUT_AIVEN) return;
    assert(format->chunk_bytes > 0);
    manifest->chunk_bytes = MAX(format->chunk_bytes, manifest->size_bytes / TIER_CHUNKS_MAX + 1);
    manifest->chunk_count =
        (manifest->size_bytes + manifest->chunk_bytes - 1) / manifest->chunk_bytes;
    manifest->compressed = format->compress && manifest->size_bytes > 0;
    manifest->encrypted = format->encrypt_key_id != NULL;
    manifest->described = true;
    manifest->description = *work->transfer->segment;
    work->codec.compressed = manifest->compressed;
    work->codec.secret = manifest->encrypted ? &manifest->secret : NULL;
}

static bool allocate(struct tier_transfer_work *work)
{
    struct tier_manifest *manifest = &work->manifest;
    struct mem *mem = work->codec.mem;
    uint32_t size = manifest->size_bytes;
    work->part_bytes = MAX(io_object_part_bytes(store_of(work)->objects), size / PARTS_MAX + 1);
    uint64_t room = MIN(work->part_bytes, size);
    if (size > 0 && (manifest->compressed || manifest->encrypted)) {
        uint32_t chunk_bytes = MIN(manifest->chunk_bytes, size);
        uint64_t bound = tier_chunk_bound(&work->codec, chunk_bytes);
        uint32_t chunks = MIN(MAX(ENCODE_BYTES / (uint32_t)bound, 1U), manifest->chunk_count);
        room = MIN(work->part_bytes + chunks * bound, manifest->chunk_count * bound);
        work->input = buf_new(mem, chunks * chunk_bytes);
        work->chunk_ends = mem_take(mem, manifest->chunk_count * sizeof(work->chunk_ends[0]));
        manifest->chunk_ends = work->chunk_ends;
        if (work->input == NULL || work->chunk_ends == NULL) return false;
    }
    work->part = room <= UINT32_MAX ? buf_new(mem, (uint32_t)room) : NULL;
    work->upload = io_object_upload_new(store_of(work)->objects, work->key);
    return work->part != NULL && work->upload != NULL;
}

static int64_t prepare_run(struct io *io, void *argument)
{
    struct tier_transfer_work *work = argument;
    return !work->manifest.encrypted || tier_chunk_new_secret(&work->manifest.secret);
}

static void prepared(struct io_op *op)
{
    struct tier_transfer_work *work = container_of(op, struct tier_transfer_work, op);
    if (stopped(work, NULL)) return;
    for (uint32_t i = 0; i < TIER_INDEX_COUNT; i++) {
        if (work->source.indexes[i].size <= TIER_INDEX_BYTES_MAX - TIER_ENCRYPTION_BYTES) continue;
        finish(work, TIER_E_LOCAL, "an index or the producer snapshot exceeds 256 MiB");
        return;
    }
    if (op->result && allocate(work))
        part_grown(work);
    else
        finish_without_memory(work);
}

bool tier_transfer_upload(struct tier_transfer *transfer, const struct tier_source *source)
{
    struct tier_transfer_work *work = work_new(transfer);
    if (work == NULL) return false;
    struct io *io = transfer->store->io;
    work->source = *source;
    work->origin =
        (struct tier_manifest_origin){transfer->partition, source->broker_id, io_wall_ms(io)};
    work->object_op.done = part_sent;
    work->op.done = prepared;
    select_object(work, TIER_OBJECT_LOG);
    plan_manifest(work);
    io_compute(io, &work->op, IO_COMPUTE_REMOTE, prepare_run, work);
    return true;
}
