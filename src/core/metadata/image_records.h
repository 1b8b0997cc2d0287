/* image_records.h - the record that describes a partition as it is. Pure. */
#pragma once

#include "core/metadata/image.h"
#include "core/step.h"

/* Sets `out` to a PartitionRecord in `arena`, whose lists point into `partition`. False: no memory.
 */
MUST_USE bool image_record_of_partition(int16_t metadata_version,
                                        const struct image_partition *partition,
                                        const struct image_topic *topic,
                                        int32_t index,
                                        struct arena *arena,
                                        struct step_record *out);
