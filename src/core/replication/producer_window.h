/* producer_window.h - whether a follower's Fetch waits for the producers' next batches.
 *
 * A producer has a fixed number of requests in flight, its window, and sends one for each response.
 * A follower that gets the first of them alone syncs it while the others arrive. The window then
 * stays in two groups, each of which waits for the other's round trip and sync. If the leader
 * delays the Fetch until the window is full, every replica syncs once for all of it.
 *
 * That only delays producers that do not wait for their responses. So the leader observes rounds,
 * in each of which a window's worth of appends is acknowledged. It delays fetches while the most
 * appends in flight are the same in each round, and the window fills in time. After a failure it
 * tries again, less and less often.
 *
 * Nothing here changes what is committed. Times are monotonic. Pure. */
#pragma once

#include "base/base.h"

struct partition;

/* Of the acks=all appends to one partition. Zeroed at first. */
struct producer_window {
    int64_t released_end; /* The end offset of the last append that was acknowledged, */
    int64_t latency_us;   /* and how long that took. */
    int64_t until_us;     /* The end of the current delay; 0: none has begun. */
    uint32_t in_flight;
    uint32_t size;     /* The most that were in flight in the previous round, */
    uint32_t peak;     /* and in this one. */
    uint32_t released; /* In this round. */
    uint16_t steady;   /* Without credit: rises with each round that has the same peak. */
    uint8_t credit;    /* Fetches are delayed while it is above 0. */
    uint8_t failures;  /* How often it has run out since it was last at its maximum. */
    bool missed;       /* A delay of this round was in vain. */
};

/* It lives as long as the partition. */
struct producer_window *partition_producer_window(struct partition *partition);

/* An append has begun to wait for the high watermark. */
void producer_window_add(struct producer_window *window, int64_t now_us);

/* Its wait has ended after `latency_us`, with or without an error. */
void producer_window_release(struct producer_window *window,
                             int64_t offset_end,
                             int64_t latency_us);

/* An in-sync follower could get all records from `fetch_offset` on. `writing`: the leader has more
 * that are not written yet. Returns until when to wait for more, which may have passed. 0: no more
 * are expected. */
int64_t producer_window_delay(struct producer_window *window,
                              int64_t fetch_offset,
                              bool writing,
                              int64_t now_us);

/* The follower was sent its records although more were expected. */
void producer_window_miss(struct producer_window *window);
