/* talk.h - the admin client of the commands and the web console, on top of dial.h.
 *
 * --timeout is a budget for the whole command. Failed attempts, pauses between retries and very
 * slow responses use it up; other responses do not, so a command may send any number of requests.
 * One broker gets at most half of what is left, so that the others can still be queried.
 *
 * Failures go to `report`, except those of the talk_try functions. Blocking; one thread. */
#pragma once

#include "admin/client_properties.h"
#include "client/dial.h"
#include "gen/errors.h"
#include "gen/metadata_response.h"

typedef struct metadata_response_metadata_response_topic topic_metadata;
typedef struct metadata_response_metadata_response_partition partition_metadata;

struct talk;

/* The values are also the exit codes of a command. */
enum talk_result { TALK_OK, TALK_FAILED, TALK_INVALID };

enum talk_message { TALK_ERROR, TALK_HINT, TALK_WARNING, TALK_DEBUG };

/* Takes a message for the user. `text` has no control characters but line breaks. */
typedef void (*talk_reporter)(struct talk *talk, enum talk_message kind, const char *text);

/* Connections for the web console, in place of bootstrap servers and client properties. */
struct talk_transport {
    /* To a broker by id, or to any if that is negative. Returns NULL, or the error. */
    const char *(*connect)(struct talk *talk, int32_t id, struct dial *dial);
    /* Names the socket that a request waits on, and -1 afterwards. */
    void (*watch)(struct talk *talk, int fd);
};

struct talk {
    struct cli *cli; /* The command that opened it, or NULL. Opaque in this layer. */
    struct mem *mem;
    talk_reporter report;
    struct arena arena;                   /* Every response, until talk_close or talk_renew. */
    struct arena first_round, last_round; /* Of talk_renew. */
    int timeout_ms;
    int64_t budget_ms;                      /* What is left of the timeout. */
    int64_t deadline_ms;                    /* Replaces the budget, on clock_now_ms(). 0: none. */
    int pause_ms;                           /* The last pause of talk_backoff(). */
    const struct talk_transport *transport; /* Or NULL. */
    struct dial boot;
    struct dial_host boot_host;
    const struct metadata_response *metadata; /* Topics are sorted by name, partitions by index. */
    struct talk_peer *peers;
    struct client_config config;
    struct client_security security;
    char problem[900]; /* Why the last talk_try function failed. */
};

/* ---- connecting ------------------------------------------------------------------------------ */

/* Begins a talk that is not connected. talk_close is needed in any case. */
void talk_init(struct talk *out, struct mem *mem, talk_reporter report, int timeout_ms);
void talk_close(struct talk *talk);

/* Whether `config.bootstrap` has a valid address. */
MUST_USE bool talk_has_address(struct talk *talk);

/* Connects with `config` and `security`. With `wait`, a broker that is still starting is waited
 * for. Returns an enum talk_result. */
MUST_USE int talk_connect(struct talk *talk, bool wait);

/* Replaces `boot` by a connection to a broker that has responded before, or else to a bootstrap
 * server. False: see `problem`. */
MUST_USE bool talk_reconnect(struct talk *talk);

/* For a command that runs long: begins another round with the whole time budget and new metadata,
 * in which brokers that have failed are tried again. What the round before has put in the arena
 * stays until the next call, and what the first has put there until talk_close. False: no broker
 * has sent metadata, which is reported; `metadata` is empty then. */
MUST_USE bool talk_renew(struct talk *talk);

/* Connects through `transport`. A page refreshes itself, so talk_backoff() never retries. */
MUST_USE bool talk_open_transport(struct talk *talk, const struct talk_transport *transport);

/* Connects to broker `id` at `host` with the command's security settings; the caller closes `dial`.
 * Returns NULL, or the error, which is not reported. */
MUST_USE const char *talk_reach(struct talk *talk,
                                int32_t id,
                                const struct dial_host *host,
                                struct dial *dial);

/* The connection to a broker of the cluster, or NULL. One that timed out is not tried again. */
MUST_USE struct dial *talk_broker(struct talk *talk, int32_t id);
MUST_USE struct dial *talk_try_broker(struct talk *talk, int32_t id);

/* How often those two have tried to connect to it. A restart of the broker raises the number. */
uint32_t talk_broker_connections(const struct talk *talk, int32_t id);

/* Why the broker could not be used, with its id and address; NULL if it has not failed. */
const char *talk_broker_problem(const struct talk *talk, int32_t id);

/* The connection to the group's coordinator, or NULL. `id` gets its broker id. */
MUST_USE struct dial *talk_coordinator(struct talk *talk, const char *group, int32_t *id);

/* ---- time ------------------------------------------------------------------------------------ */

/* The time that the command may still wait. */
int64_t talk_left_ms(const struct talk *talk);

/* The clock_now_ms() after half of that. */
int64_t talk_request_deadline_ms(const struct talk *talk);

/* The timeout to put into a request on this connection; the broker's expires first. */
int32_t talk_server_timeout_ms(const struct talk *talk, const struct dial *dial);

/* Pauses before a retry and reloads the metadata. False: that would leave less than `reserve_ms`
 * of the budget, or the metadata is unavailable. */
MUST_USE bool talk_backoff(struct talk *talk, int64_t reserve_ms);

/* ---- requests -------------------------------------------------------------------------------- */

struct talk_question {
    const struct wire_message *request;
    const void *body;
    int16_t version_max;
    /* The response's error code. NULL: its ErrorCode field, or else that of its first result. */
    int16_t (*error)(const void *answer);
};

/* See `error` above. UNKNOWN_SERVER_ERROR if there is no result. */
int16_t talk_error(const struct talk_question *question, const void *response);

/* The response, in the arena, or NULL. After a failure the connection is closed. The request is
 * repeated while talk_error() says that a coordinator is loading or unavailable. */
MUST_USE const void *talk_ask(struct talk *talk,
                              struct dial *dial,
                              const struct talk_question *question);
MUST_USE const void *talk_try(struct talk *talk,
                              struct dial *dial,
                              const struct talk_question *question);

/* talk_ask(), but an error code is a failure too, reported with `what` or else the API's name.
 * `dial` may be NULL after a failure that was reported. */
MUST_USE const void *talk_call(struct talk *talk,
                               struct dial *dial,
                               const char *what,
                               const struct talk_question *question);

/* The two halves of one attempt, for a caller without a `transport` that works in between. The
 * connection takes no other request meanwhile. The frames are in `arena`. False or NULL: see
 * `problem`. */
MUST_USE bool talk_try_send(struct talk *talk,
                            struct dial *dial,
                            const struct dial_question *question,
                            struct arena *arena);
MUST_USE const void *talk_try_receive(struct talk *talk,
                                      struct dial *dial,
                                      const struct dial_question *question,
                                      struct arena *arena);

/* dial_ask() on a connection of talk_reach(). */
MUST_USE enum dial_result talk_exchange(struct talk *talk,
                                        struct dial *dial,
                                        const struct dial_question *question,
                                        void *response);

/* talk_try on the bootstrap connection with a short wait, for details that can be left out. */
MUST_USE const void *talk_try_briefly(struct talk *talk, const struct talk_question *question);

/* Whether the server offers this request. */
bool talk_offers(const struct dial *dial, const struct wire_message *request);

/* A zeroed block, or a message's defaults, in the arena; NULL: out of memory. */
MUST_USE void *talk_get(struct talk *talk, size_t size);
MUST_USE void *talk_new(struct talk *talk, const struct wire_message *message);

/* Passes a message to `report`. */
PRINTF(3, 4) void talk_report(struct talk *talk, enum talk_message kind, const char *format, ...);

/* Report that `what` failed, with the error's description or the broker's message. TALK_FAILED. */
int talk_fail(struct talk *talk, const char *what, int16_t error);
int talk_fail_with(struct talk *talk, const char *what, int16_t error, struct view message);

/* ---- metadata (talk_metadata.c) -------------------------------------------------------------- */

/* Replaces `metadata`; the old one stays valid. False: see `problem`. */
MUST_USE bool talk_try_metadata(struct talk *talk);

/* Whether the metadata lists the broker, which it does not for a fenced one. */
bool talk_has_broker(const struct talk *talk, int32_t id);

/* NULL if there is none; nothing is reported. */
const topic_metadata *talk_find_topic(const struct talk *talk, struct view name);
const partition_metadata *talk_find_partition(const struct talk *talk,
                                              struct view topic,
                                              int32_t index);

/* NULL: there is no such topic, which is reported with the most similar name. */
MUST_USE const topic_metadata *talk_topic(struct talk *talk, const char *name);

/* False: partitions of this internal topic are offline, so that a list of `what` ("groups") is
 * incomplete. */
MUST_USE bool talk_coordinators_online(struct talk *talk, const char *topic, const char *what);
