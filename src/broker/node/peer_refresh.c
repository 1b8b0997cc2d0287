/* peer_refresh.c - see peer_refresh.h. */
#include "broker/node/peer_refresh.h"

#include "broker/raft/raft.h"
#include "core/config.h"
#include "net/client/peer_table.h"

#define REFRESH_MS 10000
#define MAX_AGE_MS 1000 /* Many registrations in a row cause one lookup of each name. */

/* These two return the number of peers. */
static uint32_t refresh_brokers(struct node *node, struct view listener)
{
    uint32_t count = 0;
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_BROKER, object)) != NULL;) {
        const struct image_node *broker = (const struct image_node *)object;
        const struct image_endpoint *at = image_endpoint(broker, listener);
        if (at == NULL || broker->id == node->options.node_id) continue;
        (void)peer_table_refresh(node->shard, &(struct net_endpoint){at->host, at->port, at->name},
                                 MAX_AGE_MS);
        count++;
    }
    return count;
}

static uint32_t refresh_voters(struct node *node, struct view listener)
{
    uint32_t count = 0, voter_count = 0;
    const struct quorum_voter *voters =
        quorum_voters(raft_quorum(node->process->raft), &voter_count);
    for (uint32_t i = 0; i < voter_count; i++) {
        const struct quorum_endpoint *at = quorum_voter_endpoint(&voters[i], listener);
        if (at == NULL || voters[i].id == node->options.node_id) continue;
        (void)peer_table_refresh(node->shard, &(struct net_endpoint){at->host, at->port, at->name},
                                 MAX_AGE_MS);
        count++;
    }
    return count;
}

int64_t peer_refresh(struct node *node)
{
    assert(node->index == 0);
    if (process_closing(node->process)) return INT64_MAX;
    struct view names = config_list(broker_setting(node, VIEW("controller.listener.names"))), name;
    uint32_t count =
        refresh_voters(node, config_list_next(&names, &name) ? name : VIEW("CONTROLLER"));
    for (uint32_t i = 0; i < node->options.listener_count; i++)
        if (node->options.listeners[i].inter_broker)
            count += refresh_brokers(node, view_of_string(node->options.listeners[i].name));
    count += image_count(node->image, IMAGE_CONTROLLER) > 1; /* One may become a voter. */
    return count > 0 ? io_now_ms(node->io) + REFRESH_MS : INT64_MAX;
}
