/* shard_message.h - cross-shard messages that are not subrequests.
 *
 * The messages of all senders are handled in the order in which they were sent. The `owner` of a
 * message is the target shard. Thread: that of `shard`. */
#pragma once

#include "sys/mailbox.h"

struct shard;

/* As shard_post(), but `target` is woken only once for all messages of this iteration. It may be
 * `shard` itself. */
void shard_send(struct shard *shard, struct shard *target, struct letter *letter);

/* Do not wake `target`: it handles the message in its next iteration, whenever that is. For
 * clean-up that nobody waits for. Not for use during shutdown. */
void shard_send_without_waking(struct shard *target, struct letter *letter);
