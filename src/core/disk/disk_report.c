/* disk_report.c - see disk_report.h. */
#include "core/disk/disk_report.h"

#define TAG         10000u
#define ENTRY_BYTES 25u /* Without the path. */

enum { FLAG_REPLICAS = 1, FLAG_METADATA = 2, FLAG_LIMIT = 4, FLAG_PROBING = 8, FLAG_UNTESTED = 16 };

bool disk_report_find(struct view tags, struct reader *entries)
{
    return reader_find_tag(tags, TAG, entries);
}

/* A later release may know worse conditions. */
static enum disk_condition read_condition(struct reader *in)
{
    uint8_t value = reader_u8(in);
    return value < DISK_HUNG ? (enum disk_condition)value : DISK_HUNG;
}

bool disk_report_next(struct reader *entries, struct disk_report *out)
{
    const uint8_t *id = reader_take(entries, sizeof(out->id.bytes));
    if (id == NULL) return false;
    memcpy(out->id.bytes, id, sizeof(out->id.bytes));
    out->condition = read_condition(entries);
    out->symptom = read_condition(entries);
    uint8_t flags = reader_u8(entries);
    out->has_replicas = (flags & FLAG_REPLICAS) != 0;
    out->has_metadata = (flags & FLAG_METADATA) != 0;
    out->at_limit = (flags & FLAG_LIMIT) != 0;
    out->probing = (flags & FLAG_PROBING) != 0;
    out->untested = (flags & FLAG_UNTESTED) != 0;
    int32_t latency_ms = (int32_t)reader_be32(entries);
    out->latency_ms = MAX(latency_ms, DISK_LATENCY_UNKNOWN);
    uint16_t size = reader_be16(entries);
    const uint8_t *path = reader_take(entries, size);
    if (entries->fault != READER_OK) return false;
    out->path = view_of(path, size);
    return true;
}

static uint32_t value_size(const struct disk_report *reports, uint32_t count)
{
    uint32_t size = 0;
    for (uint32_t i = 0; i < count; i++)
        size += ENTRY_BYTES + reports[i].path.size;
    return size;
}

/* Returns the number of bytes, at most 5. */
static uint32_t put_uvarint(uint8_t *out, uint32_t value)
{
    uint32_t size = 0;
    for (; value >= 0x80; value >>= 7)
        out[size++] = (uint8_t)(value | 0x80);
    out[size] = (uint8_t)value;
    return size + 1;
}

uint32_t disk_report_size(const struct disk_report *reports, uint32_t count)
{
    uint8_t unused[5];
    uint32_t size = value_size(reports, count);
    return put_uvarint(unused, TAG) + put_uvarint(unused, size) + size;
}

void disk_report_write(const struct disk_report *reports, uint32_t count, uint8_t *out)
{
    out += put_uvarint(out, TAG);
    out += put_uvarint(out, value_size(reports, count));
    for (uint32_t i = 0; i < count; i++) {
        const struct disk_report *report = &reports[i];
        assert(report->path.size > 0 && report->path.size <= INT16_MAX);
        memcpy(out, report->id.bytes, sizeof(report->id.bytes));
        out[16] = (uint8_t)report->condition;
        out[17] = (uint8_t)report->symptom;
        out[18] =
            (uint8_t)((report->has_replicas ? FLAG_REPLICAS : 0) |
                      (report->has_metadata ? FLAG_METADATA : 0) |
                      (report->at_limit ? FLAG_LIMIT : 0) | (report->probing ? FLAG_PROBING : 0) |
                      (report->untested ? FLAG_UNTESTED : 0));
        store_be32(out + 19, (uint32_t)report->latency_ms);
        store_be16(out + 23, (uint16_t)report->path.size);
        memcpy(out + ENTRY_BYTES, report->path.data, report->path.size);
        out += ENTRY_BYTES + report->path.size;
    }
}
