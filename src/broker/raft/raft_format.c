/* raft_format.c - this node as a voter, and the bootstrap checkpoint of a new cluster. */
#include <errno.h>

#include "broker/raft/raft_inside.h"

static const char *listener_host(const struct node_listener *listener)
{
    if (listener->advertised_host[0] != '\0') return listener->advertised_host;
    return listener->host[0] != '\0' ? listener->host : "localhost";
}

static uint16_t listener_port(const struct node *node, uint32_t i)
{
    const struct node_listener *listener = &node->options.listeners[i];
    if (listener->advertised_port != 0) return listener->advertised_port;
    return node->listeners[i] != NULL ? node->listeners[i]->bound[0].port : listener->port;
}

struct quorum_endpoint raft_endpoint(const struct node *node, uint32_t index)
{
    const struct node_listener *listener = &node->options.listeners[index];
    return (struct quorum_endpoint){.name = view_of_string(listener->name),
                                    .host = view_of_string(listener_host(listener)),
                                    .port = listener_port(node, index)};
}

void raft_self_voter(const struct node *node,
                     struct uuid directory,
                     struct quorum_endpoint *endpoints,
                     struct quorum_voter *out)
{
    *out = (struct quorum_voter){
        .id = node->options.node_id,
        .directory = directory,
        .endpoints = endpoints,
        .kraft_min = 0,
        .kraft_max = 1,
    };
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (node->options.listeners[i].controller)
            endpoints[out->endpoint_count++] = raft_endpoint(node, i);
    if (out->endpoint_count > 0) return;
    endpoints[out->endpoint_count++] =
        (struct quorum_endpoint){VIEW("CONTROLLER"), VIEW("localhost"), 9093};
}

/* The features that this build serves; format finalizes no more than these. */
static const struct image_range served_features[] = {
    {VIEW("metadata.version"),                 CLUSTER_METADATA_VERSION_MIN, CLUSTER_METADATA_VERSION},
    {VIEW("eligible.leader.replicas.version"), 0,                            1                       },
    {VIEW("group.version"),                    0,                            1                       },
};

/* Without a broker part of ours the features are those of the brokers to come: as Apache Kafka's
 * own format picks them. */
static enum step_result raft_format_features(const struct node *node, struct step *step)
{
    uint32_t count = ARRAY_SIZE(served_features);
    const struct image_range *served = served_features;
    if (node->options.controller_only) served = cluster_features(&count);
    return cluster_format(step, node->options.metadata_version, served, count);
}

int raft_format(struct node *node,
                const char *dir,
                struct uuid directory,
                struct io_file **checkpoint)
{
    struct sink sink;
    struct arena arena;
    struct step head, data, foot;
    struct quorum_endpoint endpoints[NODE_LISTENERS_MAX];
    struct quorum_voter self;
    arena_init(&arena, node->mem, 0);
    sink_init(&sink, node->mem, METADATA_BATCH_BYTES_MAX);
    raft_self_voter(node, directory, endpoints, &self);
    int64_t wall_ms = io_wall_ms(node->io);
    step_begin(&head, &arena, io_now_ms(node->io), wall_ms);
    step_begin(&data, &arena, io_now_ms(node->io), wall_ms);
    step_begin(&foot, &arena, io_now_ms(node->io), wall_ms);
    bool made = quorum_format_head(&head, wall_ms, &self, 1) == STEP_DONE &&
                raft_format_features(node, &data) == STEP_DONE &&
                quorum_snapshot_foot(&foot) == STEP_DONE;
    int64_t offset = 0;
    made = made && metadata_batch_put(&sink, &arena, &head, true, offset, 0);
    offset += head.record_count;
    made = made && metadata_batch_put(&sink, &arena, &data, false, offset, 0);
    offset += data.record_count;
    made = made && metadata_batch_put(&sink, &arena, &foot, true, offset, 0);
    int result = made ? 0 : -ENOMEM;
    if (result == 0) result = io_disk_mkdir(node->io, dir);
    if (result == -EEXIST)
        result = 0; /* An earlier format was cut short: its checkpoint is written anew. */
    if (result == 0)
        result = metadata_checkpoint_write(node->io, dir, (struct metadata_checkpoint){0, 0},
                                           sink_view(&sink), checkpoint);
    sink_free(&sink);
    arena_free(&arena);
    return result;
}
