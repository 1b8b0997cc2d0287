/* condition.c - see condition.h. */
#include "broker/produce/condition.h"

#include "base/buf.h"
#include "base/reader.h"
#include "core/tagged_field.h"
#include "record/batch.h"

#define CONDITION_BYTES    12u
#define MARKED_BASE_OFFSET 1u

struct view produce_condition_attach(struct arena *arena,
                                     struct produce_condition condition,
                                     uint8_t *batch)
{
    uint8_t value[CONDITION_BYTES];
    store_be64(value, (uint64_t)condition.end_offset);
    store_be32(value + 8, (uint32_t)condition.leader_epoch);
    store_be64(batch + BATCH_AT_BASE_OFFSET, MARKED_BASE_OFFSET);
    return tagged_field_encode(arena, PRODUCE_CONDITION_TAG, view_of(value, sizeof(value)));
}

struct produce_condition produce_condition_detach(struct view tags,
                                                  struct view batch,
                                                  struct buf *buf)
{
    struct reader field;
    if (!reader_find_tag(tags, PRODUCE_CONDITION_TAG, &field) ||
        reader_left(&field) != CONDITION_BYTES || batch.size < BATCH_HEADER_BYTES ||
        load_be64(batch.data + BATCH_AT_BASE_OFFSET) != MARKED_BASE_OFFSET)
        return (struct produce_condition){.end_offset = -1};
    const uint8_t *value = reader_take(&field, CONDITION_BYTES);
    store_be64(buf->data + (batch.data - buf->data) + BATCH_AT_BASE_OFFSET, 0);
    return (struct produce_condition){(int64_t)load_be64(value), (int32_t)load_be32(value + 8)};
}
