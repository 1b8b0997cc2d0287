/* watchdog_state.h - the state behind watchdog.h, and what the event loop does with it. */
#pragma once

#include "base/limits.h"
#include "net/shard.h"
#include "net/watchdog.h"

struct watchdog_peer {
    int64_t ran_ms;      /* It has completed an iteration since then. */
    bool watched;        /* It was woken and has not responded. Otherwise the fields below are 0. */
    uint64_t iterations; /* Its count when it was woken. */
    int64_t asked_ms, checked_ms, silent_ms;
};

struct watchdog {
    uint64_t _Atomic iterations; /* Of this shard; the others read it. */
    struct shard_timer timer;    /* Set while a peer is watched. */
    uint32_t watched_count;
    struct watchdog_peer peers[NET_SHARDS_MAX];
};

void watchdog_init(struct watchdog *watchdog);
void watchdog_respond(struct watchdog *watchdog); /* Call at the end of each iteration. */
