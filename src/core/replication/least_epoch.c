/* least_epoch.c - see least_epoch.h. */
#include "core/replication/least_epoch.h"

#include "base/bytes.h"
#include "base/reader.h"

#define TAG 10005U

struct view least_epoch_write(int32_t epoch, uint8_t out[LEAST_EPOCH_TAGS_BYTES])
{
    static const uint8_t head[] = {0x95, 0x4e, sizeof(epoch)}; /* The tag and the size: varints. */
    memcpy(out, head, sizeof(head));
    store_be32(out + sizeof(head), (uint32_t)epoch);
    return view_of(out, LEAST_EPOCH_TAGS_BYTES);
}

int32_t least_epoch_read(struct view tags)
{
    struct reader value;
    if (!reader_find_tag(tags, TAG, &value)) return -1;
    int32_t epoch = (int32_t)reader_be32(&value);
    return value.fault == READER_OK ? epoch : -1;
}
