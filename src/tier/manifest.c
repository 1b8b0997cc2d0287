/* manifest.c - see manifest.h.
 *
 * transformedChunks is base64 of a zstd frame. Its content is big-endian: an i32 count; if that
 * exceeds 1, an i32 base, a u8 width, and each size but the last as a difference from the base in
 * `width` bytes; then the last size as an i32. */
#include "tier/manifest.h"

#include <inttypes.h>
#include <json-c/json.h>
#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/decimal.h"
#include "base/reader.h"
#include "base/uuid.h"
#include "text/json.h"
#include "text/json_writer.h"

#define NESTING_MAX     16
#define SIZES_BYTES_MAX (13U + 4U * TIER_CHUNKS_MAX)

static const char *const index_names[TIER_INDEX_COUNT] = {
    "offset", "timestamp", "producerSnapshot", "leaderEpoch", "transaction",
};

uint64_t tier_manifest_chunk_at(const struct tier_manifest *manifest, uint32_t chunk)
{
    assert(chunk <= manifest->chunk_count);
    if (manifest->chunk_ends != NULL) return chunk == 0 ? 0 : manifest->chunk_ends[chunk - 1];
    uint64_t plain = MIN((uint64_t)chunk * manifest->chunk_bytes, (uint64_t)manifest->size_bytes);
    return plain + (manifest->encrypted ? (uint64_t)chunk * TIER_ENCRYPTION_BYTES : 0);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Keeps the first failure; getters then return harmless values. */
struct parser {
    struct arena arena;
    struct tier_manifest manifest; /* Its arrays are in the arena. */
    enum tier_result result;
    char *why;
};

static void invalid(struct parser *p, const char *name)
{
    if (p->result != TIER_OK) return;
    p->result = TIER_E_DAMAGED;
    (void)snprintf(p->why, IO_OBJECT_ERROR_BYTES, "its member \"%s\" is missing or invalid", name);
}

/* NULL if it is absent or of another type. */
static json_object *optional(json_object *object, const char *name, json_type type)
{
    json_object *value = NULL;
    if (!json_object_object_get_ex(object, name, &value)) return NULL;
    return json_object_is_type(value, type) ? value : NULL;
}

static json_object *required(struct parser *p,
                             json_object *object,
                             const char *name,
                             json_type type)
{
    json_object *value = optional(object, name, type);
    if (value == NULL) invalid(p, name);
    return value;
}

static int64_t number(struct parser *p, json_object *object, const char *name, int64_t max)
{
    int64_t value = json_object_get_int64(required(p, object, name, json_type_int));
    if (value >= 0 && value <= max) return value;
    invalid(p, name);
    return 0;
}

static struct view string(struct parser *p, json_object *object, const char *name)
{
    json_object *value = required(p, object, name, json_type_string);
    if (value == NULL) return VIEW("");
    return view_of(json_object_get_string(value), (uint32_t)json_object_get_string_len(value));
}

/* In the arena; NULL after a failure. */
static uint8_t *unbase64(struct parser *p, struct view text, const char *name, uint32_t *size)
{
    uint8_t *bytes = arena_take(&p->arena, text.size / 4 * 3 + 3);
    int64_t count = bytes == NULL ? -1 : json_base64((const char *)text.data, text.size, bytes);
    *size = (uint32_t)MAX(count, 0);
    if (count > 0) return bytes;
    invalid(p, name);
    return NULL;
}

/* The content of transformedChunks; empty if it has none. */
static struct view inflate_sizes(struct parser *p, json_object *index)
{
    uint32_t frame_bytes;
    struct view text = string(p, index, "transformedChunks");
    uint8_t *frame = unbase64(p, text, "transformedChunks", &frame_bytes);
    int64_t size = frame == NULL ? -1 : tier_chunk_content_bytes(view_of(frame, frame_bytes));
    uint8_t *bytes = size > 0 && size <= SIZES_BYTES_MAX ? arena_take(&p->arena, size) : NULL;
    if (bytes == NULL) return VIEW_EMPTY;
    struct tier_chunk_codec codec = {.mem = p->arena.mem, .compressed = true};
    const char *why;
    enum tier_result result =
        tier_chunk_decode(&codec, frame, frame_bytes, bytes, (uint32_t)size, &why);
    tier_chunk_codec_free(&codec);
    if (result == TIER_E_MEMORY) p->result = result;
    return result == TIER_OK ? view_of(bytes, (uint32_t)size) : VIEW_EMPTY;
}

static void read_variable_chunks(struct parser *p, json_object *index)
{
    struct tier_manifest *m = &p->manifest;
    struct reader in = reader_of(inflate_sizes(p, index));
    uint32_t count = reader_be32(&in);
    uint32_t base = count > 1 ? reader_be32(&in) : 0, width = count > 1 ? reader_u8(&in) : 1;
    bool valid = in.fault == READER_OK && count == m->chunk_count && count <= TIER_CHUNKS_MAX &&
                 width >= 1 && width <= 4;
    uint64_t *ends = valid ? arena_take(&p->arena, (count + 1) * sizeof(*ends)) : NULL;
    struct tier_chunk_codec codec = {.compressed = true, .secret = &m->secret};
    uint32_t bound = tier_chunk_bound(&codec, m->chunk_bytes);
    for (uint32_t i = 0; ends != NULL && i < count; i++) {
        uint64_t size = 0;
        for (uint32_t left = i + 1 < count ? width : 4; left > 0; left--)
            size = size << 8 | reader_u8(&in);
        if (i + 1 < count) size += base;
        valid = valid && size > 0 && size <= bound;
        ends[i] = (i == 0 ? 0 : ends[i - 1]) + size;
    }
    if (ends == NULL || !valid || in.fault != READER_OK) invalid(p, "transformedChunks");
    m->chunk_ends = ends;
}

static void read_fixed_chunks(struct parser *p, json_object *index)
{
    const struct tier_manifest *m = &p->manifest;
    uint64_t each = (uint64_t)number(p, index, "transformedChunkSize", INT32_MAX);
    uint64_t last = (uint64_t)number(p, index, "finalTransformedChunkSize", INT32_MAX);
    if (m->chunk_count == 0) return;
    if (m->compressed) invalid(p, "compression");
    if (each * (m->chunk_count - 1) != tier_manifest_chunk_at(m, m->chunk_count - 1))
        invalid(p, "transformedChunkSize");
    if (each * (m->chunk_count - 1) + last != tier_manifest_chunk_at(m, m->chunk_count))
        invalid(p, "finalTransformedChunkSize");
}

static void read_chunks(struct parser *p, json_object *index)
{
    struct tier_manifest *m = &p->manifest;
    m->size_bytes = (uint32_t)number(p, index, "originalFileSize", INT32_MAX);
    m->chunk_bytes = (uint32_t)number(p, index, "originalChunkSize", TIER_CHUNK_BYTES_MAX);
    if (m->chunk_bytes == 0) invalid(p, "originalChunkSize");
    struct view type = string(p, index, "type");
    if (p->result != TIER_OK) return;
    m->chunk_count = (m->size_bytes + m->chunk_bytes - 1) / m->chunk_bytes;
    if (view_is(type, "fixed"))
        read_fixed_chunks(p, index);
    else if (view_is(type, "variable"))
        read_variable_chunks(p, index);
    else
        invalid(p, "type");
}

/* They follow each other without gaps, which exposes a wrong position or size. */
static void read_indexes(struct parser *p, json_object *indexes)
{
    uint32_t end = 0;
    for (uint32_t i = 0; i < TIER_INDEX_COUNT; i++) {
        json_object *extent = NULL;
        bool present = json_object_object_get_ex(indexes, index_names[i], &extent);
        p->manifest.indexes[i].position = end;
        if (present && extent == NULL && i == TIER_INDEX_TXN) break;
        extent = required(p, indexes, index_names[i], json_type_object);
        uint32_t size = (uint32_t)number(p, extent, "size", TIER_INDEX_BYTES_MAX);
        if (number(p, extent, "position", INT32_MAX) != end) invalid(p, "position");
        p->manifest.indexes[i].size_bytes = size;
        end += size;
    }
}

static void read_secret(struct parser *p, json_object *json, const struct tier_keyring *keyring)
{
    struct tier_secret *secret = &p->manifest.secret;
    uint32_t size;
    const uint8_t *aad = unbase64(p, string(p, json, "aad"), "aad", &size);
    if (aad == NULL || size != TIER_AAD_BYTES) invalid(p, "aad");
    struct view text = string(p, json, "dataKey");
    const uint8_t *colon = memchr(text.data, ':', text.size);
    if (colon == NULL) invalid(p, "dataKey");
    if (aad == NULL || colon == NULL || p->result != TIER_OK) return;
    memcpy(secret->aad, aad, TIER_AAD_BYTES);
    struct view id = view_of(text.data, (uint32_t)(colon - text.data));
    const uint8_t *wrapped =
        unbase64(p, view_of(colon + 1, text.size - id.size - 1), "dataKey", &size);
    if (wrapped == NULL) return;
    bool known = tier_keyring_has(keyring, id);
    if (known && tier_keyring_unwrap(keyring, id, view_of(wrapped, size), secret->key)) return;
    char name[65] = {0};
    for (uint32_t i = 0; i < MIN(id.size, (uint32_t)sizeof(name) - 1); i++)
        name[i] = id.data[i] >= ' ' && id.data[i] <= '~' ? (char)id.data[i] : '?';
    p->result = known ? TIER_E_DAMAGED : TIER_E_UNSUPPORTED;
    (void)snprintf(p->why, IO_OBJECT_ERROR_BYTES, "it is encrypted with key pair \"%s\", %s", name,
                   known ? "but the configured pair of that name cannot decrypt its data key"
                         : "which is not in rsm.config.encryption.key.pairs");
}

static bool read_epochs(struct parser *p, json_object *json, struct remote_segment *out)
{
    int count = json == NULL ? 0 : json_object_object_length(json);
    struct remote_epoch *epochs = count > 0 ? arena_take(&p->arena, count * sizeof(*epochs)) : NULL;
    if (epochs == NULL) return false;
    out->epochs = epochs;
    json_object_object_foreach(json, name, start)
    {
        struct remote_epoch *epoch = &epochs[out->epoch_count++];
        epoch->epoch = (int32_t)decimal_parse(view_of_string(name), INT32_MAX);
        epoch->start = json_object_get_int64(start);
        if (epoch->epoch < 0 || !json_object_is_type(start, json_type_int)) return false;
        if (epoch > epochs && (epoch->epoch <= epoch[-1].epoch || epoch->start < epoch[-1].start))
            return false;
    }
    return true;
}

/* The plugin ignores this member, so a segment stays readable whatever it holds. */
static void read_description(struct parser *p, json_object *json)
{
    struct tier_manifest *m = &p->manifest;
    struct remote_segment *d = &m->description;
    json_object *checksums = optional(json, "indexCrc32c", json_type_array);
    m->has_checksums = checksums != NULL && json_object_array_length(checksums) == TIER_INDEX_COUNT;
    for (uint32_t i = 0; m->has_checksums && i < TIER_INDEX_COUNT; i++)
        m->checksums[i] = (uint32_t)json_object_get_int64(json_object_array_get_idx(checksums, i));
    json_object *id = required(p, json, "remoteLogSegmentId", json_type_object);
    d->offset_first = number(p, json, "startOffset", INT64_MAX - 1);
    d->offset_end = number(p, json, "endOffset", INT64_MAX - 1) + 1;
    d->max_timestamp_ms = json_object_get_int64(required(p, json, "maxTimestampMs", json_type_int));
    d->txn_index_empty = m->indexes[TIER_INDEX_TXN].size_bytes == 0;
    m->upload_wall_ms = json_object_get_int64(json_object_object_get(json, "eventTimestampMs"));
    m->described = uuid_from_base64(string(p, id, "id"), &d->id) &&
                   read_epochs(p, optional(json, "segmentLeaderEpochs", json_type_object), d) &&
                   d->offset_first < d->offset_end && p->result == TIER_OK;
    if (!m->described) *d = (struct remote_segment){0};
    p->result = TIER_OK;
}

static void read_manifest(struct parser *p, json_object *json, const struct tier_keyring *keyring)
{
    json_object *encryption = NULL;
    if (!view_is(string(p, json, "version"), "1") && p->result == TIER_OK) {
        p->result = TIER_E_UNSUPPORTED;
        (void)snprintf(p->why, IO_OBJECT_ERROR_BYTES,
                       "only version 1 of the manifest is supported");
    }
    p->manifest.compressed =
        json_object_get_boolean(required(p, json, "compression", json_type_boolean));
    p->manifest.encrypted =
        json_object_object_get_ex(json, "encryption", &encryption) && encryption != NULL;
    read_chunks(p, required(p, json, "chunkIndex", json_type_object));
    read_indexes(p, required(p, json, "segmentIndexes", json_type_object));
    if (p->manifest.encrypted && p->result == TIER_OK) read_secret(p, encryption, keyring);
    if (p->result == TIER_OK)
        read_description(p, optional(json, "remoteLogSegmentMetadata", json_type_object));
}

/* A copy with its arrays in one buffer. */
static struct buf *pack(struct mem *mem, const struct tier_manifest *from)
{
    size_t ends_bytes = from->chunk_ends != NULL ? from->chunk_count * sizeof(uint64_t) : 0;
    size_t epochs_bytes = from->description.epoch_count * sizeof(struct remote_epoch);
    struct buf *buf = buf_new(mem, (uint32_t)(sizeof(*from) + ends_bytes + epochs_bytes));
    if (buf == NULL) return NULL;
    struct tier_manifest *to = (struct tier_manifest *)buf->data;
    uint8_t *ends = (uint8_t *)(to + 1), *epochs = ends + ends_bytes;
    *to = *from;
    to->chunk_ends = ends_bytes > 0 ? memcpy(ends, from->chunk_ends, ends_bytes) : NULL;
    if (epochs_bytes > 0)
        to->description.epochs = memcpy(epochs, from->description.epochs, epochs_bytes);
    return buf;
}

enum tier_result tier_manifest_read(struct mem *mem,
                                    const struct tier_keyring *keyring,
                                    struct view text,
                                    struct buf **out,
                                    char why[IO_OBJECT_ERROR_BYTES])
{
    json_tokener *tokener = json_tokener_new_ex(NESTING_MAX);
    if (tokener == NULL) return TIER_E_MEMORY;
    json_tokener_set_flags(tokener, JSON_TOKENER_STRICT);
    json_object *json =
        text.size == 0 ? NULL
                       : json_tokener_parse_ex(tokener, (const char *)text.data, (int)text.size);
    json_tokener_free(tokener);
    struct parser p = {.why = why};
    arena_init(&p.arena, mem, 0);
    if (json_object_is_type(json, json_type_object)) {
        read_manifest(&p, json, keyring);
    } else {
        p.result = TIER_E_DAMAGED;
        (void)snprintf(why, IO_OBJECT_ERROR_BYTES, "it is not a JSON object");
    }
    if (p.arena.failed) p.result = TIER_E_MEMORY;
    if (p.result == TIER_OK && (*out = pack(mem, &p.manifest)) == NULL) p.result = TIER_E_MEMORY;
    json_object_put(json);
    arena_free(&p.arena);
    return p.result;
}

/* ---- writing --------------------------------------------------------------------------------- */

static uint32_t stored_chunk_bytes(const struct tier_manifest *m, uint32_t chunk)
{
    return (uint32_t)(tier_manifest_chunk_at(m, chunk + 1) - tier_manifest_chunk_at(m, chunk));
}

/* Returns the size. `out` has room for 13 bytes and 4 for each chunk. */
static uint32_t encode_sizes(const struct tier_manifest *m, uint8_t *out)
{
    uint32_t last = m->chunk_count - 1, base = UINT32_MAX, largest = 0, width = 1, at = 4;
    store_be32(out, m->chunk_count);
    for (uint32_t i = 0; i < last; i++) {
        base = MIN(base, stored_chunk_bytes(m, i));
        largest = MAX(largest, stored_chunk_bytes(m, i));
    }
    if (last > 0) {
        while (width < 4 && (largest - base) >> (8 * width) != 0)
            width++;
        store_be32(out + at, base);
        out[at + 4] = (uint8_t)width;
        at += 5;
    }
    for (uint32_t i = 0; i < last; i++)
        for (uint32_t left = width; left > 0; left--)
            out[at++] = (uint8_t)((stored_chunk_bytes(m, i) - base) >> (8 * (left - 1)));
    store_be32(out + at, stored_chunk_bytes(m, last));
    return at + 4;
}

static bool write_variable_chunks(const struct tier_manifest *m, struct json_writer *w)
{
    struct out *out = w->out;
    struct tier_chunk_codec codec = {.mem = out->mem, .compressed = true};
    uint32_t room = 13 + 4 * m->chunk_count, total = room + tier_chunk_bound(&codec, room);
    uint8_t *sizes = mem_take(out->mem, total);
    if (sizes == NULL) return false;
    uint32_t size = tier_chunk_encode(&codec, view_of(sizes, encode_sizes(m, sizes)), sizes + room);
    JSON_PUT(w, JSON_BASE64("transformedChunks", view_of(sizes + room, size)));
    tier_chunk_codec_free(&codec);
    mem_put(out->mem, sizes, total);
    return size > 0;
}

static bool write_chunks(const struct tier_manifest *m, struct json_writer *w)
{
    JSON_PUT(w, JSON_OBJECT("chunkIndex"), JSON_TEXT("type", m->compressed ? "variable" : "fixed"),
             JSON_UINT("originalChunkSize", m->chunk_bytes),
             JSON_UINT("originalFileSize", m->size_bytes));
    if (m->compressed && !write_variable_chunks(m, w)) return false;
    if (!m->compressed)
        JSON_PUT(w,
                 JSON_UINT("transformedChunkSize",
                           m->chunk_bytes + (m->encrypted ? TIER_ENCRYPTION_BYTES : 0)),
                 JSON_UINT("finalTransformedChunkSize",
                           m->chunk_count == 0 ? 0 : stored_chunk_bytes(m, m->chunk_count - 1)));
    JSON_PUT(w, JSON_END);
    return true;
}

static void write_indexes(const struct tier_manifest *m, struct json_writer *w)
{
    JSON_PUT(w, JSON_OBJECT("segmentIndexes"));
    for (uint32_t i = 0; i < TIER_INDEX_COUNT; i++) {
        if (i == TIER_INDEX_TXN && m->indexes[i].size_bytes == 0)
            JSON_PUT(w, JSON_NULL(index_names[i]));
        else
            JSON_PUT(w, JSON_OBJECT(index_names[i]), JSON_UINT("position", m->indexes[i].position),
                     JSON_UINT("size", m->indexes[i].size_bytes), JSON_END);
    }
    JSON_PUT(w, JSON_END);
}

static bool write_secret(const struct tier_manifest *m,
                         const struct tier_format *format,
                         struct json_writer *w)
{
    uint8_t wrapped[TIER_WRAPPED_KEY_MAX];
    struct view id = view_of_string(format->encrypt_key_id);
    uint32_t size = tier_keyring_wrap(format->keyring, id, m->secret.key, wrapped);
    JSON_PUT(w, JSON_OBJECT("encryption"));
    size_t start = w->out->size_bytes;
    out_view(w->out, id);
    out_char(w->out, ':');
    out_base64(w->out, view_of(wrapped, size));
    json_writer_quote(w, "dataKey", start);
    JSON_PUT(w, JSON_BASE64("aad", view_of(m->secret.aad, TIER_AAD_BYTES)), JSON_END);
    return size > 0;
}

static void write_description(const struct tier_manifest *m,
                              const struct tier_manifest_origin *origin,
                              struct json_writer *w)
{
    const struct remote_segment *d = &m->description;
    char epoch[16];
    JSON_PUT(w, JSON_OBJECT("remoteLogSegmentMetadata"), JSON_OBJECT("remoteLogSegmentId"),
             JSON_OBJECT("topicIdPartition"), JSON_UUID("topicId", origin->partition->topic_id),
             JSON_OBJECT("topicPartition"), JSON_STRING("topic", origin->partition->topic),
             JSON_INT("partition", origin->partition->partition), JSON_END, JSON_END,
             JSON_UUID("id", d->id), JSON_END);
    JSON_PUT(w, JSON_INT("startOffset", d->offset_first), JSON_INT("endOffset", d->offset_end - 1),
             JSON_INT("maxTimestampMs", d->max_timestamp_ms),
             JSON_INT("brokerId", origin->broker_id), JSON_INT("eventTimestampMs", origin->wall_ms),
             JSON_OBJECT("segmentLeaderEpochs"));
    for (uint32_t i = 0; i < d->epoch_count; i++) {
        (void)snprintf(epoch, sizeof(epoch), "%d", d->epochs[i].epoch);
        JSON_PUT(w, JSON_INT(epoch, d->epochs[i].start));
    }
    JSON_PUT(w, JSON_END, JSON_BOOL("txnIdxEmpty", m->indexes[TIER_INDEX_TXN].size_bytes == 0),
             JSON_ARRAY("indexCrc32c"));
    for (uint32_t i = 0; i < TIER_INDEX_COUNT; i++)
        JSON_PUT(w, JSON_UINT(NULL, m->checksums[i]));
    JSON_PUT(w, JSON_END, JSON_END);
}

bool tier_manifest_write(const struct tier_manifest *manifest,
                         const struct tier_format *format,
                         const struct tier_manifest_origin *origin,
                         struct out *out)
{
    struct json_writer w = {.out = out};
    assert(manifest->described);
    assert(manifest->has_checksums);
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_TEXT("version", "1"));
    if (!write_chunks(manifest, &w)) return false;
    write_indexes(manifest, &w);
    JSON_PUT(&w, JSON_BOOL("compression", manifest->compressed));
    if (manifest->encrypted && !write_secret(manifest, format, &w)) return false;
    write_description(manifest, origin, &w);
    json_writer_end(&w);
    return !out->failed;
}
