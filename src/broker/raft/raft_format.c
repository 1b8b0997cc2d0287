/* raft_format.c - this node as a voter, and the bootstrap checkpoint of a new cluster. */
#include <errno.h>

#include "broker/raft/raft_format.h"
#include "broker/raft/raft_inside.h"
#include "gen/feature_level_record.h"
#include "gen/user_scram_credential_record.h"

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
    {VIEW("share.version"),                    0,                            2                       },
    {VIEW("streams.version"),                  0,                            1                       },
    {VIEW("transaction.version"),              0,                            2                       },
};

static enum step_result raft_format_given(const struct node_format *format, struct step *step)
{
    for (uint32_t i = 0; i < format->feature_count; i++) {
        if (format->features[i].level == 0) continue;
        struct feature_level_record *record = step_add(step, &wire_feature_level_record, 0);
        if (record == NULL) return STEP_E_MEMORY;
        record->name = format->features[i].name;
        record->feature_level = format->features[i].level;
    }
    for (uint32_t i = 0; i < format->credential_count; i++) {
        struct user_scram_credential_record *record =
            step_add(step, &wire_user_scram_credential_record, 0);
        if (record == NULL) return STEP_E_MEMORY;
        *record = format->credentials[i];
    }
    return STEP_DONE;
}

/* Without a broker part of ours the features are those of the brokers to come: as Apache Kafka's
 * own format picks them. */
static enum step_result raft_format_features(const struct node *node, struct step *step)
{
    uint32_t count = ARRAY_SIZE(served_features);
    const struct image_range *served = served_features;
    if (node->options.controller_only) served = cluster_features(&count);
    if (node->options.format == NULL)
        return cluster_format(step, node->options.metadata_version, served, count);
    struct image_range defaulted[16];
    assert(count <= ARRAY_SIZE(defaulted));
    for (uint32_t i = 0; i < count; i++) {
        defaulted[i] = served[i];
        for (uint32_t k = 0; k < node->options.format->feature_count; k++)
            if (view_equal(node->options.format->features[k].name, served[i].name))
                defaulted[i].max = 0;
    }
    enum step_result result =
        cluster_format(step, node->options.metadata_version, defaulted, count);
    return result == STEP_DONE ? raft_format_given(node->options.format, step) : result;
}

static enum step_result raft_format_voters(const struct node_options *options,
                                           struct step *step,
                                           const struct quorum_voter *self)
{
    switch (options->quorum) {
    case NODE_QUORUM_STATIC: return quorum_format_head(step, step->wall_ms, NULL, 0);
    case NODE_QUORUM_JOIN: return quorum_format_head(step, step->wall_ms, self, 0);
    case NODE_QUORUM_INITIAL:
        return quorum_format_head(step, step->wall_ms, options->format->voters,
                                  options->format->voter_count);
    default: return quorum_format_head(step, step->wall_ms, self, 1);
    }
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
    bool made = raft_format_voters(&node->options, &head, &self) == STEP_DONE &&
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
