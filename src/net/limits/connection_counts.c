/* connection_counts.c - see connection_counts.h. */
#include "net/limits/connection_counts.h"

#include <stdio.h>

void connection_counts_init(struct shard *shard)
{
    map_init(&shard->counts->addresses, shard->mem, io_random(shard->io, IO_RANDOM_HASH));
}

void connection_counts_free(struct shard *shard)
{
    assert(shard->counts->total == 0);
    map_free(&shard->counts->addresses);
}

static struct client_address *find_address(const struct shard *shard, const char *host)
{
    struct map_node *node = map_find(&shard->counts->addresses, view_of_string(host));
    return node == NULL ? NULL : container_of(node, struct client_address, node);
}

static struct client_address *new_address(struct shard *shard, const char *host)
{
    struct client_address *address = mem_get(shard->mem, sizeof(*address));
    if (address == NULL) return NULL;
    (void)snprintf(address->host, sizeof(address->host), "%s", host);
    address->node.key = view_of_string(address->host);
    if (map_insert(&shard->counts->addresses, &address->node)) return address;
    return mem_put(shard->mem, address, sizeof(*address));
}

struct client_address *connection_counts_add(struct listener *listener,
                                             const char *host,
                                             uint32_t owner)
{
    struct connection_counts *counts = listener->shard->counts;
    struct client_address *address = find_address(listener->shard, host);
    if (address == NULL) address = new_address(listener->shard, host);
    if (address == NULL) return NULL;
    address->count++;
    address->controller += listener->kind == WIRE_CONTROLLER;
    address->inter_broker += listener->inter_broker;
    listener->connections++;
    counts->total++;
    counts->controller += listener->kind == WIRE_CONTROLLER;
    counts->by_shard[owner]++;
    return address;
}

void connection_counts_remove(struct listener *listener,
                              struct client_address *address,
                              uint32_t owner)
{
    struct connection_counts *counts = listener->shard->counts;
    assert(address->count > 0);
    assert(counts->total > 0);
    address->controller -= listener->kind == WIRE_CONTROLLER;
    address->inter_broker -= listener->inter_broker;
    listener->connections--;
    counts->total--;
    counts->controller -= listener->kind == WIRE_CONTROLLER;
    counts->by_shard[owner]--;
    if (--address->count > 0) return;
    map_remove(&counts->addresses, &address->node);
    mem_put(listener->shard->mem, address, sizeof(*address));
}

void connection_counts_change_brokers(struct listener *listener,
                                      struct client_address *address,
                                      int change)
{
    assert(listener->kind == WIRE_BROKER);
    address->brokers += (uint32_t)change;
    listener->broker_connections += (uint32_t)change;
    listener->shard->counts->brokers += (uint32_t)change;
}

uint32_t connection_counts_of_role(const struct listener *listener)
{
    const struct connection_counts *counts = listener->shard->counts;
    return listener->kind == WIRE_CONTROLLER ? counts->controller
                                             : counts->total - counts->controller - counts->brokers;
}

uint32_t connection_counts_of_host(const struct listener *listener, const char *host)
{
    const struct client_address *address = find_address(listener->shard, host);
    if (address == NULL) return 0;
    if (listener->kind == WIRE_CONTROLLER) return address->controller;
    if (listener->inter_broker) return address->inter_broker - address->brokers;
    return address->count - address->controller - address->brokers;
}

uint32_t connection_counts_of_listener(const struct listener *listener)
{
    return listener->connections - listener->broker_connections;
}

uint32_t connection_counts_of_shard(const struct listener *listener, uint32_t index)
{
    return listener->shard->counts->by_shard[index];
}
