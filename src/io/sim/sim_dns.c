/* sim_dns.c - see sim_dns.h. */
#include "io/sim/sim_dns.h"

#include <errno.h>
#include <stdio.h>

#include "io/sim/sim_inside.h"

/* In the node's memory, so that a crash frees it. */
struct io_lookup {
    int64_t ready_us;
    struct io_addresses addresses;
};

void sim_dns_set(struct sim_node *node, const char *name)
{
    (void)snprintf(node->dns_name, sizeof(node->dns_name), "%s", name);
}

void sim_dns_delay(struct sim_node *node, uint32_t delay_ms)
{
    node->dns_delay_ms = delay_ms;
}

static void add_address(struct io_addresses *addresses, const char *host)
{
    if (addresses->count == IO_ADDRESSES_MAX) return;
    struct io_address *address = &addresses->items[addresses->count++];
    memcpy(address->host, host, MIN(strlen(host), sizeof(address->host) - 1));
}

int sim_resolve(struct io *io, const char *host, struct io_lookup **out)
{
    struct sim_node *node = sim_shard_of(io)->node;
    struct io_lookup *lookup = mem_get(io->mem, sizeof(*lookup));
    if (lookup == NULL) return -ENOMEM;
    *out = lookup;
    if (strcmp(host, "localhost") == 0) host = "127.0.0.1";
    if (host[strspn(host, "0123456789.:")] == '\0') {
        add_address(&lookup->addresses, host);
        return 0;
    }
    lookup->ready_us = node->world->now_us + (int64_t)node->dns_delay_ms * 1000 + 1;
    list_foreach (at, &node->world->nodes) {
        const struct sim_node *other = container_of(at, struct sim_node, link);
        if (strcmp(other->dns_name, host) == 0) add_address(&lookup->addresses, other->host);
    }
    return 0;
}

int sim_resolve_result(struct io *io, struct io_lookup *lookup, struct io_addresses *out)
{
    if (sim_shard_of(io)->node->world->now_us < lookup->ready_us) return -EINPROGRESS;
    *out = lookup->addresses;
    return out->count > 0 ? 0 : -ENOENT;
}

void sim_resolve_free(struct io *io, struct io_lookup *lookup)
{
    mem_put(io->mem, lookup, sizeof(*lookup));
}
