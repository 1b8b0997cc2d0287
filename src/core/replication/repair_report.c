/* repair_report.c - see repair_report.h. */
#include "core/replication/repair_report.h"

#include "base/bytes.h"
#include "base/reader.h"
#include "core/tagged_field.h"

#define TAG           10020U
#define SET_ASIDE_TAG 10021U
#define OFFSETS       7U
#define OFFSETS_AT    5U

struct view repair_byte_write(uint8_t value, uint8_t out[REPAIR_BYTE_TAGS_BYTES])
{
    static const uint8_t head[] = {0xa4, 0x4e, sizeof(value)}; /* The tag and the size: varints. */
    memcpy(out, head, sizeof(head));
    out[sizeof(head)] = value;
    return view_of(out, REPAIR_BYTE_TAGS_BYTES);
}

int repair_byte_read(struct view tags)
{
    struct reader in;
    if (!reader_find_tag(tags, TAG, &in)) return -1;
    uint8_t value = reader_u8(&in);
    return in.fault == READER_OK ? value : -1;
}

struct view repair_copy_write(struct arena *arena,
                              const struct replica_copy *copy,
                              uint64_t eligible)
{
    const int64_t offsets[OFFSETS] = {copy->start,      copy->end,         copy->hole_start,
                                      copy->hole_end,   copy->known_start, copy->known_end,
                                      copy->local_start};
    enum { SCRUB_AT = OFFSETS_AT + sizeof(offsets) + sizeof(eligible) };
    uint8_t value[SCRUB_AT + sizeof(copy->scrub_left_bytes) + sizeof(copy->healed_ranges) + 1];
    value[0] = (uint8_t)copy->condition;
    store_be32(value + 1, (uint32_t)copy->last_epoch);
    for (size_t i = 0; i < OFFSETS; i++)
        store_be64(value + OFFSETS_AT + i * sizeof(offsets[0]), (uint64_t)offsets[i]);
    store_be64(value + OFFSETS_AT + sizeof(offsets), eligible);
    store_be64(value + SCRUB_AT, copy->scrub_left_bytes);
    store_be32(value + SCRUB_AT + sizeof(copy->scrub_left_bytes), copy->healed_ranges);
    value[sizeof(value) - 1] = copy->has_unaccepted_loss;
    return tagged_field_encode(arena, TAG, view_of(value, sizeof(value)));
}

/* A condition of a later release counts as one that needs that broker's log to explain it. */
bool repair_copy_read(struct view tags, struct replica_copy *copy, uint64_t *eligible)
{
    int64_t *const offsets[OFFSETS] = {&copy->start,      &copy->end,         &copy->hole_start,
                                       &copy->hole_end,   &copy->known_start, &copy->known_end,
                                       &copy->local_start};
    struct reader in;
    if (!reader_find_tag(tags, TAG, &in)) return false;
    uint8_t condition = reader_u8(&in);
    copy->condition = condition < COPY_CONDITIONS ? (enum copy_condition)condition : COPY_FAILED;
    copy->last_epoch = (int32_t)reader_be32(&in);
    for (size_t i = 0; i < OFFSETS; i++) {
        uint64_t offset = reader_be64(&in);
        *offsets[i] = (int64_t)MIN(offset, (uint64_t)INT64_MAX / 4); /* Sums fit. */
    }
    *eligible = reader_be64(&in);
    copy->heals = reader_left(&in) > 0;
    copy->scrub_left_bytes = copy->heals ? reader_be64(&in) : 0;
    copy->healed_ranges = copy->heals ? reader_be32(&in) : 0;
    copy->has_unaccepted_loss = reader_left(&in) > 0 && reader_u8(&in) != 0;
    return in.fault == READER_OK;
}

struct view repair_set_aside_write(struct arena *arena, int64_t offset_first)
{
    uint8_t value[sizeof(offset_first)];
    store_be64(value, (uint64_t)offset_first);
    return tagged_field_encode(arena, SET_ASIDE_TAG, view_of(value, sizeof(value)));
}

bool repair_set_aside_read(struct view tags, int64_t *offset_first)
{
    struct reader in;
    if (!reader_find_tag(tags, SET_ASIDE_TAG, &in)) return false;
    *offset_first = (int64_t)reader_be64(&in);
    return in.fault == READER_OK;
}
