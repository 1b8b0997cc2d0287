/* subscriber.h - how the other shards receive the metadata that the first one publishes.
 *
 * Thread: the shard of the `node` that is given. */
#pragma once

#include "broker/broker.h"
#include "broker/raft/follow.h"

/* One per shard. Starts zeroed, with `published` initialized. */
struct subscriber {
    struct list published;                /* Batches to apply, in order. */
    struct follow_again behind;           /* Applying them waits for memory. */
    const char *failed;                   /* Why they can never be applied, or NULL. */
    _Atomic(const char *) follow_missing; /* For other threads: why it is behind, or NULL. */
};

/* Take the memory for telling the others of batches that are about to be appended. False: none, and
 * nothing was taken. / Give it back, of `first`; or what a shard still had to apply. */
MUST_USE bool subscribers_prepare(struct node *first, struct list *letters);
void subscribers_unpublish(struct node *node, struct list *letters);

/* The first shard has committed these batches of the metadata log, and set its kraft_version: the
 * others apply them, in order. One that has no memory for it tries again (struct follow_again).
 * `letters` are those of subscribers_prepare(), and empty afterwards. A `snapshot` replaces the
 * image. */
void subscribers_publish(struct node *first,
                         struct list *letters,
                         struct buf *batches,
                         int64_t offset_end,
                         bool snapshot);

/* Of any shard, in each turn: try again what it had no memory to follow. When to be called next. */
int64_t subscribers_turn(struct node *node);

/* Why one of the others does not follow the metadata, in words; NULL: all do. */
const char *subscribers_not_following(const struct node *first);
