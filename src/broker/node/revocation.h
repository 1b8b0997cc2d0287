/* revocation.h - closes the inbound connections whose credential has been withdrawn: a SCRAM
 * credential, a delegation token, a PLAIN user of a dynamic config, or a client certificate.
 *
 * A changed password closes none, because that is how people rotate one. Each cause only marks the
 * shard, which then checks all its connections once. Thread: the node's shard. */
#pragma once

#include "base/map.h"
#include "broker/broker.h"
#include "core/metadata/image.h"
#include "net/connection/authentication.h"
#include "sys/mailbox.h"

/* One for each shard. */
struct revocation {
    bool due;
    /* The SCRAM credentials that were deleted since the last check, by the image's keys. The image
     * does not show a deletion if the user has been created again. */
    struct map deleted;
    struct arena arena;
    struct letter notice; /* From the first shard. */
    _Atomic bool notice_posted;
};

void revocation_init(struct node *node);
void revocation_attach(struct node *node); /* Once the shard is open. */
void revocation_free(struct node *node);

void revocation_follow(struct node *node, const struct image_change *change);

/* The listeners' stores, revocation lists or users may have changed. */
void revocation_follow_listeners(struct node *first);

void revocation_turn(struct node *node);
