/* streams_topics.h - the topics of a streams topology: authorization, and creation of the internal
 * ones. Thread: the shard of the group. */
#pragma once

#include "broker/broker.h"
#include "core/streams_group/streams_group.h"

#define STREAMS_FAILURES_MAX 8

/* A shard's latest failures to create a topic. Zeroed: none. */
struct streams_failures {
    struct streams_failure {
        uint64_t topic_hash;
        int64_t at_ms;
        char message[200];
    } items[STREAMS_FAILURES_MAX];
    uint32_t next;
};

/* Validate and authorize the topic names in the request's topology. Sets the heartbeat's error. */
void streams_topics_check(struct request *request, struct engine_heartbeat *heartbeat);

/* Directly after a successful heartbeat: start creating missing internal topics as the client, and
 * add denials and recent failures to the response's status. */
void streams_topics_create(struct request *request, const struct engine_heartbeat *heartbeat);

/* May the client describe every topic of the described group? */
bool streams_topics_visible(struct request *request,
                            const struct streams_group_describe_response_described_group *group);
