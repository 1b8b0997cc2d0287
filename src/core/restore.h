/* restore.h - what `dohle restore`, `dohle mirror` and a broker agree on. Pure. */
#pragma once

/* A topic config. While it is not empty, the topic accepts only writes at given offsets. */
#define RESTORE_CONFIG "dohle.restore.id"

/* How its value begins for a mirror topic. */
#define RESTORE_MIRROR_PREFIX "mirror/"

/* A tagged field of a partition in a Produce request: the first batch's base offset, as an int64,
 * and the CRC-32C of the value that RESTORE_CONFIG must have. So a new value fences earlier
 * writers. That batch is sent with RESTORE_MARKED_OFFSET instead, which a broker rejects if it does
 * not know the tag. */
#define RESTORE_TAG           10075U
#define RESTORE_TAG_BYTES     12U
#define RESTORE_MARKED_OFFSET 1U
