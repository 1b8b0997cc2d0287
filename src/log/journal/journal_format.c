/* journal_format.c - see journal_format.h. */
#include "log/journal/journal_format.h"

#include <errno.h>
#include <string.h>

#include "record/crc.h"
#include "sys/platform/platform.h"

#define MAGIC "DOHLEJNL"

#define VERSION       2U
#define VERSION_LARGE 4U

#define HEADER_AT_MAGIC   4U
#define HEADER_AT_VERSION 12U
#define HEADER_AT_RING    16U
#define HEADER_AT_START   24U
#define HEADER_AT_ID      32U

#define SECTOR_AT_COMMIT  4U
#define SECTOR_AT_SIZE    12U
#define SECTOR_AT_PAYLOAD 16U
#define PAYLOAD_BYTES     (JOURNAL_SECTOR_BYTES - SECTOR_AT_PAYLOAD)

#define ENTRY_AT_BASE         4U
#define ENTRY_AT_TOPIC_LENGTH 12U
#define ENTRY_AT_TOPIC        13U
#define ENTRY_RANGE_BYTES     8U /* The byte position and the number of bytes. */

#define IDENTITY_AT_DURABLE       16U
#define IDENTITY_AT_PREVIOUS_SIZE 20U
#define IDENTITY_AT_PREVIOUS_CRC  24U
#define IDENTITY_BYTES            28U

/* One write of empty sectors repeats a piece of this size. */
#define EMPTY_PIECE_SECTORS 32U
#define EMPTY_PIECES_MAX    64U

_Static_assert(JOURNAL_PAGE_BYTES % IO_DIRECT_BYTES == 0, "whole pages can be written directly");

static uint32_t sector_crc(const uint8_t *sector)
{
    return crc_32c(sector + 4, JOURNAL_SECTOR_BYTES - 4);
}

static bool sector_is_intact(const uint8_t *sector)
{
    return load_be32(sector) == sector_crc(sector);
}

static uint8_t *sector_at(const struct journal_buffer *buffer, uint32_t index)
{
    assert(index < buffer->sectors_max);
    return buffer->sectors + (size_t)index * JOURNAL_SECTOR_BYTES;
}

uint64_t journal_file_offset(const struct journal_header *header, uint64_t position)
{
    return JOURNAL_PAGE_BYTES + position % header->ring_sectors * JOURNAL_SECTOR_BYTES;
}

/* How many of `count` sectors from `position` on lie before the end of the file. */
static uint32_t before_wrap(const struct journal_header *header, uint64_t position, uint32_t count)
{
    return (uint32_t)MIN((uint64_t)count, header->ring_sectors - position % header->ring_sectors);
}

static size_t block_bytes(uint32_t sectors)
{
    return (size_t)sectors * JOURNAL_SECTOR_BYTES + IO_DIRECT_BYTES;
}

bool journal_buffer_init(struct journal_buffer *buffer, struct mem *mem, uint32_t sectors)
{
    assert(sectors > 0 && sectors % JOURNAL_PAGE_SECTORS == 0);
    assert(sectors <= JOURNAL_LARGE_SECTORS_MAX);
    *buffer = (struct journal_buffer){.sectors_max = sectors};
    buffer->block = mem_get(mem, block_bytes(sectors));
    if (buffer->block == NULL) return false;
    buffer->sectors = buffer->block + -(uintptr_t)buffer->block % IO_DIRECT_BYTES;
    return true;
}

void journal_buffer_free(struct journal_buffer *buffer, struct mem *mem)
{
    if (buffer->block == NULL) return;
    buffer->sectors = buffer->block = mem_put(mem, buffer->block, block_bytes(buffer->sectors_max));
}

uint32_t journal_commit_sectors(uint32_t payload_bytes)
{
    uint64_t page_payload = (uint64_t)PAYLOAD_BYTES * JOURNAL_PAGE_SECTORS;
    return (uint32_t)((payload_bytes + page_payload - 1) / page_payload * JOURNAL_PAGE_SECTORS);
}

/* ---- writing --------------------------------------------------------------------------------- */

static void buffer_put(struct journal_buffer *buffer, const uint8_t *bytes, uint32_t size)
{
    while (size > 0) {
        uint32_t used = buffer->payload_bytes % PAYLOAD_BYTES;
        uint32_t part = MIN(size, PAYLOAD_BYTES - used);
        uint8_t *sector = sector_at(buffer, buffer->payload_bytes / PAYLOAD_BYTES);
        memcpy(sector + SECTOR_AT_PAYLOAD + used, bytes, part);
        buffer->payload_bytes += part;
        bytes += part;
        size -= part;
    }
}

uint32_t journal_entry_bytes(const struct journal_entry *entry)
{
    return ENTRY_AT_TOPIC + entry->topic.size + ENTRY_RANGE_BYTES + IDENTITY_BYTES +
           entry->size_bytes;
}

bool journal_buffer_add(struct journal_buffer *buffer,
                        const struct journal_entry *entry,
                        const struct iovec *pieces,
                        uint64_t free_sectors)
{
    assert(entry->topic.size <= TOPIC_NAME_MAX);
    assert(entry->size_bytes <= INT32_MAX);
    uint32_t key_bytes = ENTRY_AT_TOPIC + entry->topic.size;
    uint32_t head_bytes = key_bytes + ENTRY_RANGE_BYTES + IDENTITY_BYTES;
    uint32_t end = buffer->payload_bytes + journal_entry_bytes(entry);
    if (journal_commit_sectors(end) > MIN(free_sectors, (uint64_t)buffer->sectors_max))
        return false;
    uint8_t head[JOURNAL_KEY_BYTES_MAX + ENTRY_RANGE_BYTES + IDENTITY_BYTES];
    store_be32(head, (uint32_t)entry->partition);
    store_be64(head + ENTRY_AT_BASE, (uint64_t)entry->base);
    head[ENTRY_AT_TOPIC_LENGTH] = (uint8_t)entry->topic.size;
    memcpy(head + ENTRY_AT_TOPIC, entry->topic.data, entry->topic.size);
    store_be32(head + key_bytes, entry->at_bytes);
    store_be32(head + key_bytes + 4, entry->size_bytes);
    uint8_t *identity = head + key_bytes + ENTRY_RANGE_BYTES;
    memcpy(identity, &entry->topic_id, sizeof(entry->topic_id));
    store_be32(identity + IDENTITY_AT_DURABLE, entry->durable_bytes);
    store_be32(identity + IDENTITY_AT_PREVIOUS_SIZE, entry->previous_bytes);
    store_be32(identity + IDENTITY_AT_PREVIOUS_CRC, entry->previous_crc);
    buffer_put(buffer, head, head_bytes);
    for (; buffer->payload_bytes < end; pieces++)
        buffer_put(buffer, pieces->iov_base, (uint32_t)pieces->iov_len);
    assert(buffer->payload_bytes == end);
    return true;
}

/* Complete the first `count` sectors around their payload. */
static void buffer_finish(const struct journal_buffer *buffer, uint64_t position, uint32_t count)
{
    uint32_t left = buffer->payload_bytes;
    for (uint32_t i = 0; i < count; i++) {
        uint8_t *sector = sector_at(buffer, i);
        uint32_t used = MIN(left, PAYLOAD_BYTES);
        left -= used;
        memset(sector + SECTOR_AT_PAYLOAD + used, 0, PAYLOAD_BYTES - used);
        store_be64(sector + SECTOR_AT_COMMIT, position);
        store_be32(sector + SECTOR_AT_SIZE, buffer->payload_bytes);
        store_be32(sector, sector_crc(sector));
    }
}

static int write_sectors(struct io *io,
                         struct io_file *file,
                         uint8_t *sectors,
                         uint32_t count,
                         uint64_t offset)
{
    struct iovec piece = {.iov_len = (size_t)count * JOURNAL_SECTOR_BYTES};
    piece.iov_base = sectors;
    return io_disk_write_direct(io, file, &piece, 1, offset);
}

int journal_write_header(struct io *io, struct io_file *file, const struct journal_header *header)
{
    _Alignas(IO_DIRECT_BYTES) uint8_t page[JOURNAL_PAGE_BYTES] = {0};
    memcpy(page + HEADER_AT_MAGIC, MAGIC, sizeof(MAGIC) - 1);
    store_be32(page + HEADER_AT_VERSION, header->large_commits ? VERSION_LARGE : VERSION);
    store_be64(page + HEADER_AT_RING, header->ring_sectors);
    store_be64(page + HEADER_AT_START, header->start);
    memcpy(page + HEADER_AT_ID, &header->directory_id, sizeof(header->directory_id));
    store_be32(page, sector_crc(page));
    return write_sectors(io, file, page, JOURNAL_PAGE_SECTORS, 0);
}

bool journal_prepare_commit(const struct journal_header *header,
                            uint64_t position,
                            const struct journal_buffer *buffer,
                            struct io_durable_write *out)
{
    uint32_t count = journal_commit_sectors(buffer->payload_bytes);
    assert(count > 0);
    assert(count <= journal_sectors_max(header));
    assert(position + count <= header->start + header->ring_sectors);
    buffer_finish(buffer, position, count);
    uint32_t first = before_wrap(header, position, count);
    out->bytes = (struct iovec){buffer->sectors, (size_t)first * JOURNAL_SECTOR_BYTES};
    out->offset = journal_file_offset(header, position);
    return first == count;
}

int journal_write_commit(struct io *io,
                         struct io_file *file,
                         const struct journal_header *header,
                         uint64_t position,
                         struct journal_buffer *buffer)
{
    struct io_durable_write write;
    bool whole = journal_prepare_commit(header, position, buffer, &write);
    int error = io_disk_write_direct(io, file, &write.bytes, 1, write.offset);
    if (error < 0 || whole) return error;
    uint32_t count = journal_commit_sectors(buffer->payload_bytes);
    uint32_t first = before_wrap(header, position, count);
    return write_sectors(io, file, sector_at(buffer, first), count - first, JOURNAL_PAGE_BYTES);
}

int journal_write_empty(struct io *io,
                        struct io_file *file,
                        uint64_t from_sectors,
                        uint64_t until_sectors)
{
    if (from_sectors >= until_sectors) return 0;
    _Alignas(IO_DIRECT_BYTES) uint8_t empty[EMPTY_PIECE_SECTORS * JOURNAL_SECTOR_BYTES];
    buffer_finish(&(struct journal_buffer){.sectors = empty, .sectors_max = EMPTY_PIECE_SECTORS}, 0,
                  EMPTY_PIECE_SECTORS);
    int error = 0;
    for (uint64_t done = from_sectors; done < until_sectors && error == 0;) {
        struct iovec pieces[EMPTY_PIECES_MAX];
        uint64_t offset = JOURNAL_PAGE_BYTES + done * JOURNAL_SECTOR_BYTES;
        uint32_t count = 0;
        for (; count < EMPTY_PIECES_MAX && done < until_sectors; count++) {
            uint64_t sectors = MIN(until_sectors - done, (uint64_t)EMPTY_PIECE_SECTORS);
            pieces[count] = (struct iovec){empty, sectors * JOURNAL_SECTOR_BYTES};
            done += sectors;
        }
        error = io_disk_write_direct(io, file, pieces, count, offset);
    }
    return error;
}

/* ---- reading --------------------------------------------------------------------------------- */

static int damaged_at(struct journal_reader *reader, uint64_t offset)
{
    reader->damage_bytes = offset;
    reader->unreadable = false;
    return JOURNAL_E_DAMAGED;
}

/* A bad block is damage. Any other error is returned as it is. */
static int read_failed(struct journal_reader *reader, int64_t error, uint64_t offset)
{
    if (!journal_is_media_error(error)) return (int)error;
    reader->damage_bytes = offset;
    reader->unreadable = true;
    return JOURNAL_E_DAMAGED;
}

bool journal_is_media_error(int64_t error)
{
    return error == -EIO || error == -EBADMSG || error == -ENODATA || error == -EILSEQ ||
           platform_is_corruption((int)-error);
}

/* Read `count` sectors of the ring, from `position` on, into the buffer. */
static int read_sectors(struct journal_reader *reader, uint64_t position, uint32_t count)
{
    for (uint32_t done = 0; done < count;) {
        uint32_t part = before_wrap(&reader->header, position + done, count - done);
        uint64_t offset = journal_file_offset(&reader->header, position + done);
        size_t size = (size_t)part * JOURNAL_SECTOR_BYTES;
        int64_t got =
            io_disk_read(reader->io, reader->file, sector_at(&reader->buffer, done), size, offset);
        if (got < 0) return read_failed(reader, got, offset);
        if ((size_t)got < size) return damaged_at(reader, offset + (uint64_t)got);
        done += part;
    }
    return 0;
}

int journal_read_header(struct journal_reader *reader)
{
    uint8_t sector[JOURNAL_SECTOR_BYTES];
    struct journal_header *header = &reader->header;
    int64_t got = io_disk_read(reader->io, reader->file, sector, sizeof(sector), 0);
    if (got < 0) return read_failed(reader, got, 0);
    if ((size_t)got < sizeof(sector) || !sector_is_intact(sector) ||
        memcmp(sector + HEADER_AT_MAGIC, MAGIC, sizeof(MAGIC) - 1) != 0)
        return damaged_at(reader, 0);
    reader->version = load_be32(sector + HEADER_AT_VERSION);
    header->large_commits = reader->version == VERSION_LARGE;
    if (reader->version != 1 && reader->version != VERSION && !header->large_commits)
        return JOURNAL_E_VERSION;
    memcpy(&header->directory_id, sector + HEADER_AT_ID, sizeof(header->directory_id));
    header->ring_sectors = load_be64(sector + HEADER_AT_RING);
    header->start = load_be64(sector + HEADER_AT_START);
    if (header->ring_sectors == 0 || header->ring_sectors > UINT32_MAX ||
        header->start < JOURNAL_FIRST_POSITION || header->start > INT64_MAX ||
        (header->ring_sectors | header->start) % JOURNAL_PAGE_SECTORS != 0)
        return damaged_at(reader, 0);
    reader->position = header->start;
    reader->used_bytes = reader->buffer.payload_bytes = 0;
    return 0;
}

/* Read `count` sectors and check that they belong to the next commit. */
static int read_commit_sectors(struct journal_reader *reader, uint32_t count)
{
    int result = read_sectors(reader, reader->position, count);
    if (result != 0) return result;
    for (uint32_t i = 0; i < count; i++) {
        const uint8_t *sector = sector_at(&reader->buffer, i);
        if (!sector_is_intact(sector))
            return damaged_at(reader, journal_file_offset(&reader->header, reader->position + i));
        if (load_be64(sector + SECTOR_AT_COMMIT) != reader->position) result = JOURNAL_END;
    }
    return result;
}

/* Leaves the payload, without the sector headers, at the start of the buffer. */
static int read_commit(struct journal_reader *reader)
{
    struct journal_buffer *buffer = &reader->buffer;
    int result = read_commit_sectors(reader, JOURNAL_PAGE_SECTORS);
    if (result != 0) return result;
    uint32_t size = load_be32(buffer->sectors + SECTOR_AT_SIZE);
    uint32_t count = journal_commit_sectors(size);
    if (count == 0 || count > buffer->sectors_max || count > reader->header.ring_sectors)
        return damaged_at(reader, journal_file_offset(&reader->header, reader->position));
    if (count > JOURNAL_PAGE_SECTORS) result = read_commit_sectors(reader, count);
    if (result != 0) return result;
    for (uint32_t i = 0; i < count; i++)
        memmove(buffer->sectors + (size_t)i * PAYLOAD_BYTES,
                sector_at(buffer, i) + SECTOR_AT_PAYLOAD, PAYLOAD_BYTES);
    buffer->payload_bytes = size;
    reader->used_bytes = 0;
    reader->position += count;
    return 0;
}

static bool identity_parse(const uint8_t *identity, struct journal_entry *out)
{
    memcpy(&out->topic_id, identity, sizeof(out->topic_id));
    out->durable_bytes = load_be32(identity + IDENTITY_AT_DURABLE);
    out->previous_bytes = load_be32(identity + IDENTITY_AT_PREVIOUS_SIZE);
    out->previous_crc = load_be32(identity + IDENTITY_AT_PREVIOUS_CRC);
    return out->durable_bytes <= out->at_bytes && out->previous_bytes <= out->at_bytes &&
           out->previous_bytes >= JOURNAL_BATCH_ID_BYTES;
}

static bool entry_parse(struct view bytes, uint32_t version, struct journal_entry *out)
{
    *out = (struct journal_entry){0};
    if (bytes.size < ENTRY_AT_TOPIC) return false;
    out->partition = (int32_t)load_be32(bytes.data);
    out->base = (int64_t)load_be64(bytes.data + ENTRY_AT_BASE);
    out->topic = view_of(bytes.data + ENTRY_AT_TOPIC, bytes.data[ENTRY_AT_TOPIC_LENGTH]);
    out->key = view_of(bytes.data, ENTRY_AT_TOPIC + out->topic.size);
    uint32_t head_bytes = out->key.size + ENTRY_RANGE_BYTES + (version > 1 ? IDENTITY_BYTES : 0);
    if (bytes.size < head_bytes) return false;
    out->at_bytes = load_be32(bytes.data + out->key.size);
    out->size_bytes = load_be32(bytes.data + out->key.size + 4);
    out->bytes = bytes.data + head_bytes;
    if (version > 1 && !identity_parse(out->bytes - IDENTITY_BYTES, out)) return false;
    /* The name becomes part of a path, which must stay in the log directory. */
    for (uint32_t i = 0; i < out->topic.size; i++)
        if (out->topic.data[i] == '/' || out->topic.data[i] <= ' ' || out->topic.data[i] > '~')
            return false;
    return out->partition >= 0 && out->base >= 0 && out->topic.size > 0 &&
           out->topic.size <= TOPIC_NAME_MAX && out->size_bytes <= bytes.size - head_bytes &&
           (uint64_t)out->at_bytes + out->size_bytes <= INT32_MAX;
}

int journal_read_entry(struct journal_reader *reader, struct journal_entry *out)
{
    const struct journal_buffer *buffer = &reader->buffer;
    int result = reader->used_bytes < buffer->payload_bytes ? 0 : read_commit(reader);
    if (result != 0) return result;
    struct view rest =
        view_of(buffer->sectors + reader->used_bytes, buffer->payload_bytes - reader->used_bytes);
    if (!entry_parse(rest, reader->version, out)) {
        uint64_t commit = reader->position - journal_commit_sectors(buffer->payload_bytes);
        return damaged_at(reader, journal_file_offset(&reader->header, commit));
    }
    reader->used_bytes += (uint32_t)(out->bytes - rest.data) + out->size_bytes;
    return 0;
}

static int verify_sectors(struct journal_reader *reader, uint64_t at, uint32_t count)
{
    int result = read_sectors(reader, at, count);
    for (uint32_t i = 0; i < count && result == 0; i++) {
        const uint8_t *sector = sector_at(&reader->buffer, i);
        if (load_be64(sector + SECTOR_AT_COMMIT) > reader->position && sector_is_intact(sector))
            return damaged_at(reader, journal_file_offset(&reader->header, reader->position));
    }
    return result;
}

/* An unreadable page says nothing, like one with a wrong CRC. */
static int verify_pages(struct journal_reader *reader, uint64_t at, uint32_t count)
{
    for (uint32_t done = 0; done < count; done += JOURNAL_PAGE_SECTORS) {
        int result = verify_sectors(reader, at + done, JOURNAL_PAGE_SECTORS);
        if (result != 0 && !(result == JOURNAL_E_DAMAGED && reader->unreadable)) return result;
    }
    return 0;
}

int journal_verify_end(struct journal_reader *reader)
{
    const struct journal_buffer *buffer = &reader->buffer;
    for (uint64_t at = 0; at < reader->header.ring_sectors; at += buffer->sectors_max) {
        uint32_t count = before_wrap(&reader->header, at, buffer->sectors_max);
        int result = verify_sectors(reader, at, count);
        if (result == JOURNAL_E_DAMAGED && reader->unreadable)
            result = verify_pages(reader, at, count);
        if (result != 0) return result;
    }
    return 0;
}
