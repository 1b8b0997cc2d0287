/* unenforced.h - warns of the schemas that payload validation cannot apply in full.
 *
 * A topic's subjects are inspected at startup, when its validation configs change, and when they
 * change themselves. Thread: the first shard's. */
#pragma once

#include "broker/validation/parsed.h"
#include "broker/validation/workers.h"

struct node;
struct unenforced;

/* Becomes the watcher of the registry's store, and borrows its arguments. NULL: out of memory. */
MUST_USE struct unenforced *unenforced_new(struct node *node,
                                           struct parsed_cache *cache,
                                           struct workers *workers);
/* The store must have stopped, and be idle. Accepts NULL. */
void unenforced_free(struct unenforced *state);
