/* early_acks.h - whether an acks=1 write may be acknowledged before the followers have it.
 *
 * Fast failover must not replace a leader that has such records. So a shard that takes acks=1 or
 * acks=0 writes counts as a user, and the broker registers EARLY_ACKS_FEATURE while it has users
 * (core/lifecycle/broker_lifecycle.h). Until that is committed, acks=1 waits as acks=all does.
 *
 * Thread: the shard's, unless stated otherwise. */
#pragma once

#include "base/view.h"

struct broker_lifecycle;
struct node;
struct replica;

/* Part of struct replicas. Only the first shard's atomic fields are used, by all shards. */
struct early_acks {
    _Atomic uint32_t users;     /* Twice their number, plus one if the registration is committed. */
    _Atomic uint8_t waiver;     /* enum early_acks_waiver */
    _Atomic bool users_changed; /* The first shard has not seen that yet. */
    int64_t used_ms;            /* Monotonic: this shard's last such write. */
    int64_t linger_ms;          /* For so long after it, the shard is a user; 0: it is none. */
};

/* Call it for each acks=1 or acks=0 write. Returns whether an acknowledgement must wait for the
 * followers. The replica's waits are woken when that may have ended. */
bool early_acks_must_wait(struct replica *replica);

/* Call it while `linger_ms` or `users_changed` is set. Returns when to call it again. */
int64_t early_acks_turn(struct node *node);

/* First shard only. If it returns false, no shard relies on the registration any more. */
bool early_acks_are_wanted(struct node *first);

/* Tells all shards what the lifecycle has decided. First shard only. */
void early_acks_publish(struct node *first, const struct broker_lifecycle *life);
