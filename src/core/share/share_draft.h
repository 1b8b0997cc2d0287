/* share_draft.h - an editable copy of a group's ShareGroupStatePartitionMetadata, which lists the
 * partitions that have share state. Topics and initialized partitions that the image lacks stay as
 * they are, since it may be an older copy; see share_group_purge(). Pure; it lives in a step's
 * arena, which fails without memory. */
#pragma once

#include "core/metadata/image.h"
#include "core/names.h"
#include "core/step.h"
#include "gen/share_group_state_partition_metadata_value.h"

enum share_draft_flag { SHARE_DRAFT_INITIALIZING = 1, SHARE_DRAFT_INITIALIZED = 2 };

struct share_draft_topic {
    const struct image_topic *topic;
    uint8_t *flags;        /* By partition. */
    const int32_t *stored; /* Its initialized partitions in `from`. */
    int32_t stored_count;
    bool deleting;
    bool visited; /* For the caller. */
};

struct share_draft {
    struct step *step;
    const struct image *image;
    const struct share_group_state_partition_metadata_value *from;
    struct names ids;
    struct share_draft_topic *topics;
    uint32_t count;
};

/* `from` may be NULL, and is borrowed until share_draft_value(). At most `added_max` topics can be
 * added. */
void share_draft_begin(struct share_draft *draft,
                       struct step *step,
                       const struct image *image,
                       const struct share_group_state_partition_metadata_value *from,
                       uint32_t added_max);

/* Find or add a topic. NULL: the image lacks it, or no memory. */
struct share_draft_topic *share_draft_topic(struct share_draft *draft, struct uuid id);

/* The value of the next record. */
struct share_group_state_partition_metadata_value share_draft_value(
    const struct share_draft *draft);
