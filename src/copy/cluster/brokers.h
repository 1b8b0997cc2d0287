/* brokers.h - the admin client for a long copy: repeats steps while the cluster fails. */
#pragma once

#include "admin/offsets.h"
#include "client/frame_memory.h"
#include "copy/copier.h"
#include "gen/describe_configs_response.h"

#define BROKERS_RESOURCE_TOPIC 2
#define BROKERS_TOPICS_MAX     200 /* In one request for configs; bounds the response. */

struct brokers {
    enum brokers_role role;
    struct talk talk;
    struct copy_job *job;
    int64_t retry_ms;
    bool skips_denied; /* brokers_describe() sets the `problem` of a topic that it may not read. */
    bool only_validates;          /* Configs and quotas are not changed. */
    BACKUP_LIST(uint64_t) warned; /* For foreign_values.h; in the job's arena. */
    bool progressed;              /* A step sets this when it has copied records. */
    struct arena response;        /* Of the last brokers_ask(). */
    char problem[1200];           /* The reason for the last COPY_RETRY. */
    talk_reporter print;
    struct brokers_request *requests; /* Of brokers_send(), until they are received. */
    struct frame_memory frames;
};

/* `out` must not move, and needs brokers_close() in any case. Returns an enum job_result. */
MUST_USE int brokers_open(struct copy_job *job, enum brokers_role role, struct brokers *out);
void brokers_close(struct brokers *brokers); /* Accepts a zeroed one. */

/* Loads the metadata, and frees what the last step has left in the admin client's arena. False
 * stands for COPY_RETRY. */
MUST_USE bool brokers_renew(struct brokers *brokers);

/* Loads the metadata and calls `step`, again after each COPY_RETRY. What a step puts into the admin
 * client's arena lasts for that call. False: it has failed, which was printed. */
MUST_USE bool brokers_retry(struct brokers *brokers,
                            enum copy_result (*step)(void *context),
                            void *context);

/* Sends a request to a broker, or to any if `broker` is negative. The response is valid until the
 * next call. NULL stands for COPY_RETRY. */
MUST_USE const void *brokers_ask(struct brokers *brokers,
                                 int32_t broker,
                                 const struct wire_message *request,
                                 const void *body,
                                 int16_t version_max);

/* The same for any destination. Returns talk_call's `error`, and sets `*response`. */
MUST_USE int16_t brokers_ask_at(struct brokers *brokers,
                                struct talk_destination to,
                                struct talk_question question,
                                const void **response);

/* A request whose response is read later. Receive the calls of one broker in their order. */
struct brokers_call {
    struct brokers_request *request; /* NULL: it is not in flight. */
};

/* The halves of brokers_ask(). Sending keeps the last response valid; if it fails, so does the
 * receiving. A call must be either received or cancelled. */
MUST_USE struct brokers_call brokers_send(struct brokers *brokers,
                                          int32_t broker,
                                          const struct wire_message *request,
                                          const void *body,
                                          int16_t version_max);
MUST_USE const void *brokers_receive(struct brokers *brokers, struct brokers_call *call);
void brokers_cancel(struct brokers_call *call);

/* Notes the reason, and returns COPY_RETRY. */
PRINTF(2, 3) enum copy_result brokers_later(struct brokers *brokers, const char *format, ...);

/* The result for Kafka's error code. `message` is the broker's, and the format says what failed. */
PRINTF(4, 5)
enum copy_result brokers_check(struct brokers *brokers,
                               int16_t error,
                               struct view message,
                               const char *format,
                               ...);

/* The result for the errors of all rows. */
MUST_USE enum copy_result brokers_check_rows(struct brokers *brokers,
                                             const struct offset_rows *rows);

/* A sorted row for each partition of the state. */
struct offset_rows brokers_rows(struct brokers *brokers, const struct backup_state *state);

/* offsets_list() that keeps no requests and responses in memory. */
void brokers_list_offsets(struct brokers *brokers,
                          struct offset_rows *rows,
                          enum offsets_field field);

typedef struct describe_configs_response_describe_configs_result topic_configs;
typedef void brokers_visitor(void *context,
                             struct backup_topic *topic,
                             const topic_configs *configs);

/* Calls `each` with the configs of every topic of the state that is in the metadata. */
MUST_USE enum copy_result brokers_describe(struct brokers *brokers,
                                           int32_t broker,
                                           struct backup_state *state,
                                           brokers_visitor *each,
                                           void *context);

/* The configs of one broker. `*out` is valid until the next request to the cluster, and NULL if
 * this user may not read them. */
MUST_USE enum copy_result brokers_describe_broker(struct brokers *brokers,
                                                  const topic_configs **out);

/* The null view if there is no such config. */
struct view brokers_config(const topic_configs *configs, struct view name);

/* Makes the same changes to the configs of these topics, in one request. A null value deletes. */
MUST_USE enum copy_result brokers_alter(struct brokers *brokers,
                                        const struct backup_topic *topics,
                                        uint32_t count,
                                        const backup_pairs *changes);

/* The topic's RESTORE_CONFIG, in the client's arena; null if it has none. */
MUST_USE enum copy_result brokers_read_restore_id(struct brokers *brokers,
                                                  struct backup_topic *topic,
                                                  struct view *out);

/* Sets or deletes RESTORE_CONFIG on the state's topics. COPY_OK: every broker has seen that. */
MUST_USE enum copy_result brokers_set_restore_id(struct brokers *brokers,
                                                 const struct backup_state *state,
                                                 struct view id);
