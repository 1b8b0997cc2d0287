/* condition.c - see condition.h. */
#include "broker/produce/condition.h"

#include "base/buf.h"
#include "record/batch.h"

#define MARKED_BASE_OFFSET 1u

struct view produce_condition_attach(struct arena *arena,
                                     struct produce_condition condition,
                                     uint8_t *batch)
{
    store_be64(batch + BATCH_AT_BASE_OFFSET, MARKED_BASE_OFFSET);
    return produce_condition_encode(arena, &condition);
}

struct produce_condition produce_condition_detach(struct view tags,
                                                  struct view batch,
                                                  struct buf *buf)
{
    struct produce_condition condition;
    if (!produce_condition_read(tags, &condition) || batch.size < BATCH_HEADER_BYTES ||
        load_be64(batch.data + BATCH_AT_BASE_OFFSET) != MARKED_BASE_OFFSET)
        return (struct produce_condition){.end_offset = -1};
    store_be64(buf->data + (batch.data - buf->data) + BATCH_AT_BASE_OFFSET, 0);
    return condition;
}
