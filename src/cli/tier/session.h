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
    char last_key[IO_OBJECT_KEY_BYTES];
};

/* Opens the store that SESSION_OPTIONS name. A missing directory is not created.
 * Errors are printed. `out` must not move, and needs session_close() in any case. */
MUST_USE enum cli_exit session_open(struct cli *cli, struct session *out);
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

/* Whether a call of tier/cache.h with this result must be repeated. If so, it has waited. */
bool session_must_repeat(struct session *session, enum tier_result result);

/* "s3://bucket/prefix/" or "file:///path/prefix", in the arena. */
const char *session_location(const struct tier_options *options, struct arena *arena);
