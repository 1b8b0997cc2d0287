/* fault_error.h - the error of a rule, placed where clients look for it.
 *
 * It concerns the matching topics and partitions, or the matching groups or transactional ids of a
 * request that lists several, or else the whole request. The handler serves the rest, and both
 * responses are merged. All memory is in the request's arena. Thread: the shard of the connection.
 */
#pragma once

#include "broker/fault/fault_message.h"

struct request;

enum fault_error_scope {
    FAULT_ERROR_REQUEST,
    FAULT_ERROR_PARTS,      /* Those of `target`. */
    FAULT_ERROR_ALL_TOPICS, /* Of a Metadata request for all topics: the handler lists them. */
};

struct fault_error {
    enum fault_error_scope scope;
    struct fault_target target;
    const struct fault_rule *rule;
    void *response; /* For what fails. */
};

/* Can the request's response show no error of a topic, although clients look only there? `names`
 * is from fault_message_names(). */
bool fault_error_has_no_place(const struct request *request, struct view names);

/* `named` is the request's message with all that it concerns. `rule` is borrowed. False: no memory.
 */
MUST_USE bool fault_error_prepare(struct fault_error *error,
                                  struct request *request,
                                  const void *named,
                                  const struct fault_rule *rule);

/* Leave what fails out of the request. False: the handler has nothing to do, and `error->response`
 * is the response. */
MUST_USE bool fault_error_split(const struct fault_error *error, struct request *request);

/* The response to send instead of the handler's. NULL: no memory. */
MUST_USE void *fault_error_merge(const struct fault_error *error,
                                 struct request *request,
                                 void *response);
