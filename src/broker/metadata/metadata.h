/* metadata.h - what clients learn about the cluster, and topics created on first use. */
#pragma once

#include "broker/broker.h"

/* Where the request's client finds a broker: on the listener that it came through. False: not
 * there. The host lives as long as the request. */
struct metadata_place {
    struct view host;
    int32_t port;
};
MUST_USE bool metadata_place(struct request *request,
                             const struct image_node *broker,
                             struct metadata_place *out);

/* Create a topic that a Metadata request asked for; nobody waits. Its partitions are taken from the
 * quota of the client that asked; NULL: of nobody. */
void metadata_auto_create(struct node *node, struct view topic, const struct request *client);

/* The same with the partition count, replication factor and configs of `topic`, which is copied.
 * The caller has authorized the client. Any shard. */
struct create_topics_request_creatable_topic;
void metadata_auto_create_topic(struct node *node,
                                const struct create_topics_request_creatable_topic *topic,
                                const struct request *client);

/* The same. If the controller rejects the topic, `failed` is called later on the calling shard. */
typedef void metadata_creation_failed(struct node *node, struct view topic, struct view message);
void metadata_auto_create_reporting(struct node *node,
                                    const struct create_topics_request_creatable_topic *topic,
                                    const struct request *client,
                                    metadata_creation_failed *failed);

/* With which the schema registry's topic is created. First shard. */
int16_t metadata_registry_replication_factor(const struct node *node);
