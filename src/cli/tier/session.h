/* session.h - a command's blocking access to the store of tiered storage. */
#pragma once

#include "broker/settings/settings.h"
#include "broker/tier_options.h"
#include "cli/cli.h"
#include "tier/cache.h"

#define SESSION_OPTIONS                                                                            \
    CLI_OPTION("config", 'c', "FILE",                                                              \
               "A broker's server.properties, for its tiered storage settings."),                  \
        CLI_OPTION("tier", 0, "URL",                                                               \
                   "The value of dohle.tier.url; credentials may come from the environment.")

#define SESSION_RETRY_OPTION                                                                       \
    CLI_OPTION("retry-for", 0, "SECONDS",                                                          \
               "How long to repeat a request while the store throttles or fails (default: 120).")

struct session {
    struct cli *cli;
    struct say say;
    struct arena arena; /* Until session_close(). */
    struct settings settings;
    struct io_object_config config;
    struct tier_store store;
    struct tier_cache *cache;
    struct io_object_op op; /* Submit it, then call session_wait(). */
    /* Called for each entry of a listing. False ends it. */
    bool (*each)(void *context, const struct io_object_entry *entry);
    void *context;
    bool stopped;
    uint32_t retry_ms;        /* For the config. */
    int64_t waiting_since_ms; /* For the cache; monotonic. 0: not waiting. */
    bool delay_reported;
    char last_key[IO_OBJECT_KEY_BYTES];
};

/* Opens the store that SESSION_OPTIONS name. A missing directory is not created.
 * Errors are printed. `out` must not move, and needs session_close() in any case. */
MUST_USE enum cli_exit session_open(struct cli *cli, struct session *out);
/* The same for a command that also has SESSION_RETRY_OPTION. */
MUST_USE enum cli_exit session_open_patient(struct cli *cli, struct session *out);
void session_close(struct session *session);

/* Logs whether the store can be listed. Changes nothing. */
void session_check_store(struct cli *cli,
                         const struct tier_options *options,
                         const struct say *log);

/* The result of `op`. After `timeout_ms` (0: no limit) it is cancelled and gives -ETIMEDOUT. */
int64_t session_wait(struct session *session, int64_t timeout_ms);

/* Calls `each` for all objects whose key starts with the format's prefix and `start`. False: `each`
 * returned false, or the listing failed, which was printed. */
MUST_USE bool session_list(struct session *session,
                           const char *start,
                           bool (*each)(void *context, const struct io_object_entry *entry),
                           void *context);

/* The calls of tier/cache.h, waited for. A read returns at least one batch if there is any. */
MUST_USE enum tier_result session_read(struct session *session,
                                       struct tier_ref ref,
                                       int64_t offset,
                                       struct tier_batches *out);
MUST_USE enum tier_result session_index(struct session *session,
                                        struct tier_ref ref,
                                        enum tier_index index,
                                        struct tier_bytes *out);
MUST_USE enum tier_result session_describe(struct session *session,
                                           struct tier_ref ref,
                                           struct tier_description *out);

/* "s3://bucket/prefix/" or "file:///path/prefix", in the arena. */
const char *session_location(const struct tier_options *options, struct arena *arena);
