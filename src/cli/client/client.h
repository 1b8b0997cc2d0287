/* client.h - librdkafka as `produce` and `consume` use it to move records.
 *
 * Metadata and offsets come from the admin client, `talk`; TLS and SASL from tunnel.h.
 *
 * The library is loaded when the first of these commands runs, so that a server and the tools pay
 * nothing for it (decisions.md, 6). Its functions are called through `rd`:
 * `client->rd.produceva(...)` is rd_kafka_produceva(...). To use another one: add it to
 * CLIENT_SYMBOLS. */
#pragma once

#include "cli/cli.h"
#include "cli/client/progress.h"
#include "cli/client/tunnel.h"

#include <librdkafka/rdkafka.h>

#define CLIENT_SYMBOLS(X)                                                                          \
    X(conf_new)                                                                                    \
    X(conf_destroy)                                                                                \
    X(conf_set)                                                                                    \
    X(conf_set_opaque)                                                                             \
    X(conf_set_log_cb)                                                                             \
    X(conf_set_error_cb)                                                                           \
    X(conf_set_dr_msg_cb)                                                                          \
    X(conf_set_connect_cb)                                                                         \
    X(conf_set_rebalance_cb)                                                                       \
    X(conf_interceptor_add_on_new)                                                                 \
    X(new)                                                                                         \
    X(destroy)                                                                                     \
    X(err2str)                                                                                     \
    X(last_error)                                                                                  \
    X(poll)                                                                                        \
    X(flush)                                                                                       \
    X(purge)                                                                                       \
    X(outq_len)                                                                                    \
    X(metadata)                                                                                    \
    X(metadata_destroy)                                                                            \
    X(topic_partition_list_new)                                                                    \
    X(topic_partition_list_destroy)                                                                \
    X(topic_partition_list_add)                                                                    \
    X(topic_partition_list_find)                                                                   \
    X(topic_new)                                                                                   \
    X(topic_destroy)                                                                               \
    X(topic_name)                                                                                  \
    X(queue_new)                                                                                   \
    X(queue_destroy)                                                                               \
    X(queue_poll)                                                                                  \
    X(unsubscribe)                                                                                 \
    X(subscribe)                                                                                   \
    X(assign)                                                                                      \
    X(incremental_assign)                                                                          \
    X(incremental_unassign)                                                                        \
    X(assignment)                                                                                  \
    X(poll_set_consumer)                                                                           \
    X(consumer_poll)                                                                               \
    X(consumer_close)                                                                              \
    X(position)                                                                                    \
    X(committed)                                                                                   \
    X(offset_store)                                                                                \
    X(commit_queue)                                                                                \
    X(message_destroy)                                                                             \
    X(message_timestamp)                                                                           \
    X(message_headers)                                                                             \
    X(message_errstr)                                                                              \
    X(header_get_all)                                                                              \
    X(headers_new)                                                                                 \
    X(headers_destroy)                                                                             \
    X(header_add)                                                                                  \
    X(header_get)                                                                                  \
    X(header_cnt)                                                                                  \
    X(conf)                                                                                        \
    X(conf_get)                                                                                    \
    X(msg_partitioner_consistent)                                                                  \
    X(msg_partitioner_murmur2)                                                                     \
    X(msg_partitioner_fnv1a)                                                                       \
    X(produceva)                                                                                   \
    X(error_code)                                                                                  \
    X(error_destroy)                                                                               \
    X(event_error)                                                                                 \
    X(event_destroy)

struct client_library {
#define CLIENT_FIELD(name) __typeof__(&rd_kafka_##name) name;
    CLIENT_SYMBOLS(CLIENT_FIELD)
#undef CLIENT_FIELD
};

/* How soon a command that runs long notices a change of its topics. The default of librdkafka is
 * five minutes, and it would forget all metadata after three intervals without a response. */
#define CLIENT_METADATA_MS 3000
#define CLIENT_METADATA_DEFAULTS                                                                   \
    "topic.metadata.refresh.interval.ms", "3000", "metadata.max.age.ms", "900000"

/* The default of enable.idempotence, unless another setting conflicts with it. */
enum client_idempotence {
    CLIENT_IDEMPOTENCE_OFF,
    CLIENT_IDEMPOTENCE_IF_AVAILABLE, /* Off if the cluster gives no producer id. */
    CLIENT_IDEMPOTENCE_ON
};

struct client {
    struct cli *cli;
    struct client_library rd;
    rd_kafka_t *handle; /* NULL: not open. */
    struct talk talk;
    /* Set before client_open: like its `settings`, but the -F file overrides them. */
    const char *const *defaults;
    enum client_idempotence idempotence; /* Set before client_open. */
    const char *default_id;              /* Likewise: the default of client.id. NULL: "dohle". */
    bool tolerant; /* Likewise: an unknown -X property gets a warning, as one in a file does. */
    bool own_partitioner; /* Likewise: the caller applies partitioner.*. */
    bool only_settings;   /* Likewise: the library checks the settings, but connects to no broker. */
    /* Set before client_open by who wants to hear of each record; its opaque is the client. */
    void (*on_delivery)(rd_kafka_t *handle, const rd_kafka_message_t *message, void *opaque);
    /* Likewise, for a group. If client_starts_at_end(), it may set where assigned partitions begin. */
    void (*on_assignment)(struct client *client, rd_kafka_topic_partition_list_t *partitions);
    char reason[900]; /* The last connection error. */

    struct arena arena; /* For the command's own use. */
    struct tunnels tunnels;
};

/* Load the library, connect `talk` and make a client of this type from the command's options;
 * `settings` are pairs of name and value that override the -F file, ended by NULL; may be NULL.
 * `out` must stay where it is until client_close, and be zero but for the fields marked above.
 * CLI_OK, or it was said. */
MUST_USE enum cli_exit client_open(struct cli *cli,
                                   rd_kafka_type_t type,
                                   const char *const *settings,
                                   struct client *out);

/* Flushes the output, and lets the process exit with `code` if the library then blocks, as it does
 * while it stops reading from a broker that is paused or gone. Returns the command's exit code. */
MUST_USE int client_limit_shutdown(struct client *client, int code);

/* Whether auto.offset.reset is "latest". */
bool client_starts_at_end(const struct client *client, const rd_kafka_conf_t *conf);

/* Closes a consumer that has a group.id, and leaves its group. */
void client_leave_group(struct client *client);

/* Must follow client_open and client_limit_shutdown, also if opening failed. */
void client_close(struct client *client);

/* ": " and the last connection error, or "". Valid until the next call. */
const char *client_reason(struct client *client);

/* The effective value of a librdkafka property of an open client; "" or 0 if there is none. */
#define CLIENT_SETTING_BYTES 32
const char *client_setting(const struct client *client,
                           const char *name,
                           char out[CLIENT_SETTING_BYTES]);
int64_t client_number(const struct client *client, const char *name);
/* As client_setting(), before the client is made from `conf`. */
const char *client_conf_setting(const struct client *client,
                                const rd_kafka_conf_t *conf,
                                const char *name,
                                char out[CLIENT_SETTING_BYTES]);

/* Say that `what` ("topic \"x\"", "the list of topics") failed and what the error means to a
 * person; `detail`, the broker's own words, may be NULL. CLI_FAILED. */
int client_fail(struct client *client,
                const char *what,
                rd_kafka_resp_err_t error,
                const char *detail);

/* The options of a call of the admin client, from the library's settings and --timeout. `arena` is
 * reset, and gets the response. */
struct talk_call client_call(struct client *client, struct arena *arena);

/* The result of that call, for client_fail(). */
MUST_USE rd_kafka_resp_err_t client_call_error(struct client *client, const struct talk_call *call);
