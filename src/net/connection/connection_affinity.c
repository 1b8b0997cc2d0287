/* connection_affinity.c - which shard a connection should be on.
 *
 * A connection's home is the shard that it was given when it was accepted, which spreads sockets
 * and TLS evenly. It leaves only for a shard that owns nearly all of its requests, because these
 * then need no subrequest. It goes home when that is no longer so, or when that shard is saturated:
 * the clients of one hot partition must not bring all of their socket work to one thread. */
#include "net/connection/connection_inside.h"
#include "net/watchdog.h"

/* Seconds between two attempts to move. The interval doubles with each, up to 68 minutes. */
#define INTERVAL_S             2U
#define INTERVAL_DOUBLINGS_MAX 11

/* Percentages of load_percent(). */
#define LIGHT_LOAD      50 /* Such a shard attracts connections; a busier one only */
#define SIMILAR_LOAD    10 /* if it is at most this much busier than theirs. */
#define SATURATED_LOAD  80 /* Such a shard sends connections home, */
#define MUCH_LOWER_LOAD 30 /* if their home is this much less busy. */

static uint32_t load_of(const struct connection *connection, uint32_t index)
{
    return load_percent(connection->shard->peers[index], io_now_ms(connection->shard->io));
}

/* Where it belongs after a complete sample, `waited_s` after its last attempt to move. */
static uint32_t choose_shard(const struct connection *connection, uint32_t waited_s)
{
    const struct connection_affinity *affinity = &connection->affinity;
    uint32_t current = connection->shard->index, load = load_of(connection, current);
    if (connection->move_count > 0 && waited_s < INTERVAL_S) return current;
    if (load >= SATURATED_LOAD && load_of(connection, affinity->home) + MUCH_LOWER_LOAD <= load)
        return affinity->home;
    if (connection->move_count > 0 && waited_s < INTERVAL_S << connection->move_count)
        return current;
    /* A shard that owns 7 of 8 requests leads the vote by three quarters of the sample. */
    if (4 * affinity->lead < 3 * affinity->sampled) return affinity->home;
    bool has_room =
        load_of(connection, affinity->candidate) <= MAX(LIGHT_LOAD, load + SIMILAR_LOAD);
    return has_room ? affinity->candidate : current;
}

static void sample_complete(struct connection *connection)
{
    struct shard *shard = connection->shard;
    uint32_t now_s = (uint32_t)(io_now_ms(shard->io) / 1000);
    uint32_t target = choose_shard(connection, now_s - connection->affinity.last_move_s);
    if (target == shard->index || watchdog_is_blocked(shard, target)) return;
    if (!connection_move_begin(connection, target)) return;
    connection->affinity.last_move_s = now_s;
    if (connection->move_count < INTERVAL_DOUBLINGS_MAX) connection->move_count++;
}

void connection_note_owner(struct connection *connection, uint32_t owner)
{
    struct connection_affinity *affinity = &connection->affinity;
    assert(owner < connection->shard->count || owner == CONNECTION_SEVERAL_OWNERS);
    /* Boyer and Moore's majority vote. */
    if (affinity->lead == 0 && owner != CONNECTION_SEVERAL_OWNERS)
        affinity->candidate = (uint8_t)owner;
    if (owner == affinity->candidate)
        affinity->lead++;
    else if (affinity->lead > 0)
        affinity->lead--;
    if (++affinity->sampled < connection->shard->connections->sample_size) return;
    sample_complete(connection);
    affinity->sampled = affinity->lead = 0;
}

void connection_set_sample_size(struct shard *shard, uint8_t requests)
{
    assert(requests >= 2);
    shard->connections->sample_size = requests;
}

void connection_pin(struct connection *connection)
{
    if (connection != NULL) connection->pinned = true;
}
