/* fetch_waker.h - how the shard of a partition tells a fetch on another shard that it has changed.
 *
 * A waker is counted, because shards may notify it after the fetch has ended. A session keeps one
 * for all its fetches. Thread: any. */
#pragma once

#include "broker/broker.h"

struct fetch;
struct fetch_waker;

/* With one reference, the caller's. NULL: no memory. */
MUST_USE struct fetch_waker *fetch_waker_new(struct mem *mem);
struct fetch_waker *fetch_waker_hold(struct fetch_waker *waker);
void fetch_waker_release(struct fetch_waker *waker); /* Accepts NULL. */

/* Set the fetch to wake, or NULL, and forget earlier changes. On that fetch's shard. */
void fetch_waker_attach(struct fetch_waker *waker, struct fetch *fetch);

/* A partition of the caller's shard `node` has changed. With `wake`, fetch_wake() is also called on
 * the fetch's shard; inside this call if that is the caller's. */
void fetch_waker_notify(struct fetch_waker *waker, struct node *node, bool wake);

/* The set of shards that have notified since the last call. */
uint64_t fetch_waker_take(struct fetch_waker *waker);
