/* follow.h - committed batches of the metadata log, applied to an image: all of them, or nothing.
 *
 * Thread: the image's. */
#pragma once

#include "core/metadata/image.h"

enum follow_result {
    FOLLOW_DONE,
    FOLLOW_MEMORY, /* The node's memory is at its limit: the same again later. */
    FOLLOW_FAULT   /* They cannot follow what is there. */
};

/* `batches` begins with a whole batch, and the image keeps undo entries. Control records are passed
 * over. Unless FOLLOW_DONE is returned, the image is as before (its watches were told of what was
 * done and undone). `*undone`, unless NULL, is set before anything is undone. Cost: O(size of the
 * objects changed). */
MUST_USE enum follow_result follow_batches(struct mem *mem,
                                           struct image *image,
                                           struct view batches,
                                           bool *undone);

/* Make the image equal to a snapshot file's content; its watches are told what differs. The image
 * has no freeze. After FOLLOW_MEMORY it may have changed in part: call again. Cost: O(both). */
MUST_USE enum follow_result follow_snapshot(struct mem *mem,
                                            struct image *image,
                                            struct view snapshot,
                                            uint64_t seed);

/* When to try again after FOLLOW_MEMORY: a back-off that doubles, in [10, 1000] ms. */
struct follow_again {
    int64_t at_ms;    /* Of the next try; 0: nothing waits. */
    int64_t since_ms; /* Of the first failure. */
    int64_t backoff_ms;
};

/* A try has failed at `now_ms`. True: it was the first. */
bool follow_again_set(struct follow_again *again, int64_t now_ms);
