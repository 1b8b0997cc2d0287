/* copies.c - see copies.h. */
#include "core/metadata/copies.h"

#include "base/copy_ranges.h"
#include "core/restore.h"

struct view copies_id(const struct image *image, struct view topic)
{
    return image_config(image_configs(image, IMAGE_RESOURCE_TOPIC, topic), VIEW(RESTORE_CONFIG));
}

enum copies_state copies_state_of_id(struct view id)
{
    struct view prefix = VIEW(RESTORE_MIRROR_PREFIX);
    if (id.size == 0) return COPIES_WRITABLE;
    if (view_is(id, RESTORE_PROMOTING_ID)) return COPIES_PROMOTING;
    return view_equal(view_of(id.data, MIN(id.size, prefix.size)), prefix) ? COPIES_MIRRORING
                                                                           : COPIES_RESTORING;
}

enum copies_state copies_state(const struct image *image, struct view topic)
{
    return copies_state_of_id(copies_id(image, topic));
}

bool copies_have_existed(const struct image *image)
{
    return image_producer_id_next(image) >= COPY_RANGE_PRODUCER_ID_MIN;
}

int64_t copies_producer_id_min(const struct image *image)
{
    return copies_have_existed(image) ? COPY_RANGE_PRODUCER_ID_MIN : 0;
}
