/* fetch_ahead.h - the tagged fields with which a follower fetches while it syncs.
 *
 *   Fetch response, partition, tag 10024   empty: the leader has records that it has not sent
 *   Fetch request, partition, tag 10025    uint32: read so many offsets beyond FetchOffset
 *
 * FetchOffset is always what the follower has stored, so a leader that ignores the request's field
 * acknowledges nothing too early. A follower sends it only after a response had the other field. */
#pragma once

#include "base/arena.h"
#include "base/view.h"

struct view fetch_unsent_tags(void); /* A constant. */
bool fetch_has_unsent(struct view tags);

/* In `arena`; the null view without memory. */
struct view fetch_ahead_write(struct arena *arena, uint32_t offsets);

/* 0 if the field is missing or invalid, or if adding it to `fetch_offset` would overflow. */
uint32_t fetch_ahead_read(struct view tags, int64_t fetch_offset);
