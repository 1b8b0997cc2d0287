/* copies.h - what the metadata says about mirrored and restored topics (core/restore.h). Pure. */
#pragma once

#include "core/metadata/image.h"

enum copies_state {
    COPIES_WRITABLE,
    COPIES_RESTORING,
    COPIES_MIRRORING,
    COPIES_PROMOTING, /* Mirrors are fenced, and the open transactions are being aborted. */
};

/* The topic's RESTORE_CONFIG, as a view into the image; null if it has none. */
struct view copies_id(const struct image *image, struct view topic);

enum copies_state copies_state_of_id(struct view id);
enum copies_state copies_state(const struct image *image, struct view topic);

/* Whether the cluster has ever had a copy, so that clients of another cluster may arrive. */
bool copies_have_existed(const struct image *image);

/* No producer is given an id below this, because a source may have issued it. */
int64_t copies_producer_id_min(const struct image *image);
