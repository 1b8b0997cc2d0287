/* lifecycle.h - runs core/lifecycle for this node: gathers its facts and sends its requests.
 *
 * Thread: the first shard's. On other shards, and before lifecycle_start(), the notifications have
 * no effect. */
#pragma once

#include "core/lifecycle/broker_lifecycle.h"

struct image_change;
struct node;

/* Begin to register. The broker listeners must be open. False: no memory. */
MUST_USE bool lifecycle_start(struct node *node);

/* Close its connections to other brokers, once the process is closing. */
void lifecycle_disconnect(struct node *node);

/* Free it; no call may be in flight. */
void lifecycle_stop(struct node *node);

/* Call after raft_turn(), and at the returned deadline (monotonic ms). */
int64_t lifecycle_turn(struct node *node);

/* Does the image contain this process's registration? From then on it no longer shows the
 * leaderships of the previous run. */
bool lifecycle_registered(const struct node *node);

/* The replicas are loaded: give the shards the broker epoch, once known, and ask to be unfenced. */
void lifecycle_ready(struct node *node);

/* Begin or continue the controlled shutdown. True once it has ended, which takes at most 30 s. */
bool lifecycle_shut_down(struct node *node);

/* Notifications: the open listeners, the cordoned directories or the image have changed. */
void lifecycle_listeners(struct node *node);
void lifecycle_cordoned(struct node *node);
void lifecycle_follow(struct node *node, const struct image_change *change);

/* What is missing to serve, as a literal; NULL: registered and unfenced. */
const char *lifecycle_not_ready(const struct node *node);

/* Why the broker must exit, as a literal, or NULL. */
const char *lifecycle_failure(const struct node *node);

/* For monitoring; NULL without a running broker. */
const struct broker_lifecycle *lifecycle_state(const struct node *node);
