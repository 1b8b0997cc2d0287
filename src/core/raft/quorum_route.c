/* quorum_route.c - finds voters whose addresses in the voter set are out of date.
 *
 * Only a leader can change the voter set, so voters that have all moved could never elect one.
 * After a failed election, a Vote that does not reach its voter is therefore sent to each
 * configured server in turn. That is safe, because it names the voter's node id and directory id,
 * and any other node rejects it. The winner announces its address, and the others then update
 * theirs. */
#include "core/raft/quorum_internal.h"
#include "gen/errors.h"

static bool is_searching(const struct quorum *q)
{
    return q->kraft_version > 0 && q->elections > 1;
}

static bool is_own_address(const struct quorum *q, const struct quorum_voter *server)
{
    const struct quorum_endpoint *own = quorum_self(q)->endpoints;
    return server->endpoints[0].port == own->port &&
           view_equal(server->endpoints[0].host, own->host);
}

const struct quorum_endpoint *quorum_route(const struct quorum *q, uint32_t channel)
{
    uint32_t route = q->routes[channel - QUORUM_CHANNEL_VOTER];
    return route == 0 ? NULL : q->servers->voters[route - 1].endpoints;
}

int16_t quorum_route_result(struct quorum *q, uint32_t channel, int16_t error)
{
    const struct voter_set *servers = q->servers;
    uint8_t *route = &q->routes[channel - QUORUM_CHANNEL_VOTER];
    bool missed = error == KAFKA_NETWORK_EXCEPTION || error == KAFKA_INVALID_VOTER_KEY ||
                  error == KAFKA_INCONSISTENT_CLUSTER_ID || error == KAFKA_UNSUPPORTED_VERSION;
    if (!missed || !is_searching(q)) return error;
    bool guessed = *route != 0;
    do
        *route = (uint8_t)((*route + 1u) % (servers->count + 1));
    while (*route != 0 && is_own_address(q, &servers->voters[*route - 1]));
    return guessed ? KAFKA_NETWORK_EXCEPTION : error;
}

void quorum_leader_found(struct quorum *q)
{
    q->elections = 0;
    memset(q->routes, 0, sizeof(q->routes));
}
