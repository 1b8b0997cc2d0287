/* runtime.h - what every layer of a shard relies on: its settings, the API table, the mailbox and
 * the count of its worker jobs.
 *
 * Thread: the shard's. Other threads only post to the mailbox and read the load. */
#pragma once

#include "base/limits.h"
#include "net/runtime/load.h"
#include "net/shard.h"

#define NET_API_KEYS_MAX 128 /* All API keys are smaller. */
#define API_VERSIONS_KEY 18

enum runtime_state {
    RUNTIME_SERVING,
    RUNTIME_DISCONNECTED, /* After shard_disconnect(): a connection that still arrives is closed. */
};

struct net_runtime {
    enum runtime_state state;
    struct shard_settings settings;
    struct shard_hooks hooks;
    enum shard_charging charging;
    bool observed;                                        /* shard_observe() */
    const struct net_handler *handlers[NET_API_KEYS_MAX]; /* By API key; NULL: not served. */
    uint32_t job_count; /* Worker jobs in flight. The shard does not close while there is one. */
    uint32_t auth_jobs[IO_AUTH_LANES]; /* Those of them on each lane of auth_lanes.h. */
    struct {
        uint32_t jobs;
        uint64_t peer_hash; /* Of the oldest job. */
    } network_lanes[IO_NETWORK_LANES];
    uint32_t messages_handled; /* Since runtime_take_message_count(). */
    bool wakes_deferred;
    uint64_t wakes_owed; /* One bit for each shard that runtime_send() has not woken yet. */

    /* Other threads write the mailbox, so it has a cache line of its own. */
    char padding_before[64];
    struct mailbox mailbox;
    char padding_after[64];
    struct shard_load load;
};

/* `api_versions` serves ApiVersions unless the options have a handler for it. */
void runtime_init(struct shard *shard,
                  const struct shard_options *options,
                  const struct net_handler *api_versions);

/* Whether the API is served and has the flag. `key` may be any number. */
static inline bool runtime_api_has(const struct shard *shard, int16_t key, enum net_api_flag flag)
{
    if (key < 0 || key >= NET_API_KEYS_MAX) return false;
    const struct net_handler *handler = shard->runtime->handlers[key];
    return handler != NULL && (handler->flags & flag) != 0;
}

/* As io_compute(), counted in `job_count`. The op's `done` must call runtime_job_done(). */
void runtime_job_start(struct shard *shard,
                       struct io_op *op,
                       enum io_compute_lane lane,
                       int64_t (*run)(struct io *io, void *argument),
                       void *argument);
void runtime_job_done(struct shard *shard);

/* As shard_post(), from the thread of `shard`. The message is posted at once, but while wake-ups
 * are deferred, `target` is woken only once for all of its messages. It may be `shard` itself. */
void runtime_send(struct shard *shard, struct shard *target, struct letter *letter);

/* Wake the shards that are owed it. The event loop sets `defer` while it runs an iteration, and
 * calls this before it may block. */
void runtime_wake_peers(struct shard *shard, bool defer);

/* Handle the messages that are in the mailbox now. */
void runtime_handle_messages(struct shard *shard);

/* The number of messages handled since the last call. */
uint32_t runtime_take_message_count(struct shard *shard);

/* Fire up to NET_TIMERS_PER_TURN timers that are due at `until_ms`. Returns how many. */
uint32_t runtime_fire_timers(struct shard *shard, struct wheel *wheel, int64_t until_ms);
