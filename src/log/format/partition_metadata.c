/* partition_metadata.c - see partition_metadata.h. */
#include "log/format/partition_metadata.h"

#include <stdio.h>

#include "io/file_checksum.h"
#include "log/format/bit_flip.h"
#include "log/format/meta_properties.h"

/* Two random IDs are this close with a probability below 2^-90. */
#define DAMAGED_BYTES_MAX 3U

uint32_t partition_metadata_print(struct uuid topic_id, char text[PARTITION_METADATA_BYTES])
{
    char id[23];
    log_uuid_print(topic_id, id);
    int length = snprintf(text, PARTITION_METADATA_BYTES, "version: 0\ntopic_id: %s", id);
    assert(length == 44 - 1);
    return (uint32_t)length;
}

bool partition_metadata_parse(struct view text, struct uuid *out)
{
    static const char head[] = "version: 0\ntopic_id: ";
    uint32_t size = sizeof(head) - 1;
    if (text.size < size + 22 || memcmp(text.data, head, size) != 0) return false;
    for (uint32_t i = size + 22; i < text.size; i++)
        if (text.data[i] != '\n' && text.data[i] != '\r') return false;
    return log_uuid_parse(view_of(text.data + size, 22), out) && !uuid_is_zero(*out);
}

/* Takes each byte of the text that keeps a valid file valid. */
struct uuid partition_metadata_guess(struct view text)
{
    struct uuid id = {{0}};
    if (partition_metadata_parse(text, &id)) return id;
    char valid[PARTITION_METADATA_BYTES];
    memset(id.bytes, 0xff, sizeof(id.bytes));
    uint32_t size = partition_metadata_print(id, valid);
    uint32_t damaged = 0;
    for (uint32_t i = 0; i < MIN(size, text.size); i++) {
        char previous = valid[i];
        valid[i] = (char)text.data[i];
        if (partition_metadata_parse(view_of(valid, size), &id)) continue;
        valid[i] = previous;
        damaged++;
    }
    bool usable = text.size >= size && damaged <= DAMAGED_BYTES_MAX &&
                  partition_metadata_parse(view_of(valid, size), &id);
    return usable ? id : (struct uuid){{0}};
}

bool partition_metadata_ids_similar(struct uuid a, struct uuid b)
{
    char texts[2][PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(a, texts[0]);
    uint32_t differing = 0;
    if (partition_metadata_print(b, texts[1]) != size) return false;
    for (uint32_t i = 0; i < size; i++)
        differing += texts[0][i] != texts[1][i];
    return differing <= DAMAGED_BYTES_MAX;
}

bool partition_metadata_ids_differ(struct uuid a, struct uuid b)
{
    return !uuid_is_zero(a) && !uuid_is_zero(b) && !partition_metadata_ids_similar(a, b);
}

int partition_metadata_excludes(struct io *io, const char *path, struct uuid topic_id)
{
    char text[PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(topic_id, text);
    uint32_t difference = 0;
    int error = bit_flip_detect(io, path, view_of(text, size), &difference);
    return io_is_shortage(error) ? error : difference != 0;
}

int partition_metadata_has_checksum(struct io *io, const char *path)
{
    struct io_file *file = NULL;
    uint32_t crc = 0;
    int error = io_disk_open(io, path, IO_OPEN_READ, &file);
    if (error < 0) return io_is_shortage(error) ? error : 0;
    bool found = io_disk_checksum(io, file, &crc);
    io_disk_close(io, file);
    return found;
}
