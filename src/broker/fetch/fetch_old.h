/* fetch_old.h - Fetch below version 4: its clients know no batches, so what was read is turned into
 * message sets of magic 0 or 1. */
#pragma once

#include "broker/fetch/fetch.h"

/* Does this version want message sets? */
static inline bool fetch_is_old(const struct request *request)
{
    return request->version < 4;
}

/* What 3.9 refuses before it looks at the partition: NONE, or its error. */
int16_t fetch_old_check(struct node *node, const struct image_topic *topic);

/* Read and convert the items' ranges on a worker, then call fetch_respond() again. False: there is
 * nothing to convert, or the arena has failed; respond now. */
MUST_USE bool fetch_old_begin(struct fetch *fetch);

/* The message set of an item with records, as the response's `records`. The response owns it
 * afterwards. */
struct view fetch_old_records(struct fetch *fetch, uint32_t index);

/* Free the message sets that the response has not taken. Accepts NULL. */
void fetch_old_end(struct fetch_old *old);
