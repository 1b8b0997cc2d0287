/* quorum_address.c - tries a voter's new address before it replaces the stored one (KAFKA-20661).
 *
 * Only a leader can correct the voter set, so wrong addresses in it can prevent every election.
 * A probe names the voter's node id and directory id, and any other node rejects it: with
 * ApiVersions, a wrong `localhost` would reach the leader itself and pass.
 *
 * The leader probes the other voters. A voter probes its own address from its start, because it
 * must know which one to announce when it is elected. */
#include "core/raft/quorum_internal.h"

static const struct quorum_voter *listed_self(const struct quorum *q)
{
    return quorum_voters_find(quorum_set(q), quorum_self(q)->id);
}

bool quorum_address_differs(const struct quorum *q,
                            const struct quorum_voter *listed,
                            const struct quorum_voter *voter)
{
    const struct quorum_endpoint *stored = quorum_voter_endpoint(listed, quorum_listener(q));
    return stored == NULL ||
           !quorum_same_address(stored, quorum_voter_endpoint(voter, quorum_listener(q)));
}

/* ---- this node's address --------------------------------------------------------------------- */

bool quorum_own_address_is_new(const struct quorum *q)
{
    return quorum_is_voter(q) && quorum_address_differs(q, listed_self(q), quorum_self(q));
}

/* No election depends on the address of a voter that has been alone since its start. */
bool quorum_own_address_in_doubt(const struct quorum *q)
{
    if (q->own_address.state == OWN_ADVERTISED_WORKS || !quorum_own_address_is_new(q)) return false;
    return quorum_set(q)->count > 1 || q->own_address.state == OWN_STORED_WORKS;
}

const struct quorum_endpoint *quorum_own_endpoint(const struct quorum *q)
{
    const struct quorum_endpoint *stored =
        quorum_voter_endpoint(listed_self(q), quorum_listener(q));
    bool keeps_stored = q->own_address.state == OWN_STORED_WORKS && quorum_is_voter(q);
    return keeps_stored && stored != NULL ? stored : quorum_self(q)->endpoints;
}

/* ---- the addresses that the other voters ask for --------------------------------------------- */

static void forget(struct quorum *q, struct quorum_new_address *address)
{
    if (q->probe.target == PROBE_OTHER_VOTER && q->probe.address == address)
        q->probe.target = PROBE_NONE;
    quorum_voters_free(q->mem, address->voter);
    *address = (struct quorum_new_address){0};
}

void quorum_address_forget(struct quorum *q, int32_t id)
{
    for (uint32_t i = 0; i < QUORUM_VOTERS_MAX; i++)
        if (q->new_addresses[i].voter != NULL && q->new_addresses[i].voter->voters[0].id == id)
            forget(q, &q->new_addresses[i]);
}

/* A voter repeats its request after each fetch timeout, until its settings are corrected. */
void quorum_addresses_expire(struct quorum *q, int64_t now_ms)
{
    for (uint32_t i = 0; i < QUORUM_VOTERS_MAX; i++) {
        struct quorum_new_address *address = &q->new_addresses[i];
        if (address->voter != NULL &&
            now_ms - address->requested_ms > 2 * q->config.fetch_timeout_ms)
            forget(q, address);
    }
}

void quorum_address_requested(struct quorum *q, int64_t now_ms, const struct quorum_voter *voter)
{
    struct quorum_new_address *unused = NULL;
    for (uint32_t i = 0; i < QUORUM_VOTERS_MAX; i++) {
        struct quorum_new_address *address = &q->new_addresses[i];
        if (address->voter == NULL) {
            unused = address;
        } else if (quorum_voter_equal(address->voter->voters, voter)) {
            address->requested_ms = now_ms;
            return;
        }
    }
    quorum_address_forget(q, voter->id);
    if (unused == NULL) return;
    *unused = (struct quorum_new_address){.voter = quorum_voters_copy(q->mem, voter, 1, -1),
                                          .requested_ms = now_ms,
                                          .due_ms = now_ms};
}

const struct quorum_voter *quorum_address_to_store(const struct quorum *q)
{
    if (q->kraft_version > 0 && q->own_address.state == OWN_ADVERTISED_WORKS &&
        quorum_own_address_is_new(q))
        return quorum_self(q);
    for (uint32_t i = 0; i < QUORUM_VOTERS_MAX; i++)
        if (q->new_addresses[i].works) return q->new_addresses[i].voter->voters;
    return NULL;
}

uint32_t quorum_unreached_voters(const struct quorum *quorum,
                                 struct quorum_unreached out[static QUORUM_VOTERS_MAX + 1])
{
    uint32_t count = 0;
    if (quorum->role != QUORUM_LEADER) return 0;
    if (quorum_own_address_in_doubt(quorum))
        out[count++] =
            (struct quorum_unreached){quorum_self(quorum)->id, quorum_self(quorum)->endpoints[0]};
    for (uint32_t i = 0; i < QUORUM_VOTERS_MAX; i++) {
        const struct quorum_new_address *address = &quorum->new_addresses[i];
        if (address->voter == NULL || address->works) continue;
        const struct quorum_voter *voter = address->voter->voters;
        if (quorum_voters_find(quorum_set(quorum), voter->id) != NULL)
            out[count++] = (struct quorum_unreached){
                voter->id, *quorum_voter_endpoint(voter, quorum_listener(quorum))};
    }
    return count;
}

/* ---- probes ---------------------------------------------------------------------------------- */

/* The one that has waited longest, so that an address that never responds starves no other. */
struct quorum_probe quorum_address_next_probe(struct quorum *q, int64_t *due_ms)
{
    struct quorum_probe next = {.target = PROBE_NONE};
    *due_ms = INT64_MAX;
    if (quorum_own_address_in_doubt(q) && !q->stopping) {
        bool has_stored = quorum_voter_endpoint(listed_self(q), quorum_listener(q)) != NULL;
        next.target = has_stored && q->own_address.last_probe != PROBE_OWN_STORED
                          ? PROBE_OWN_STORED
                          : PROBE_OWN_ADVERTISED;
        *due_ms = q->own_address.due_ms;
    }
    for (uint32_t i = 0; i < QUORUM_VOTERS_MAX; i++) {
        struct quorum_new_address *address = &q->new_addresses[i];
        if (address->voter == NULL || address->works || address->due_ms >= *due_ms) continue;
        next = (struct quorum_probe){PROBE_OTHER_VOTER, address};
        *due_ms = address->due_ms;
    }
    return next;
}

const struct quorum_voter *quorum_probed_voter(const struct quorum *q)
{
    switch (q->probe.target) {
    case PROBE_ADDED_VOTER: return &q->change.voters->voters[q->change.voters->count - 1];
    case PROBE_OTHER_VOTER: return q->probe.address->voter->voters;
    case PROBE_OWN_STORED: return listed_self(q);
    case PROBE_OWN_ADVERTISED: return quorum_self(q);
    case PROBE_NONE: break;
    }
    return NULL;
}

const struct quorum_voter *quorum_address_probed(struct quorum *q, int64_t now_ms, bool reached)
{
    struct quorum_own_address *own = &q->own_address;
    int64_t retry_ms = now_ms + q->config.fetch_timeout_ms;
    switch (q->probe.target) {
    case PROBE_OTHER_VOTER:
        q->probe.address->works = reached;
        q->probe.address->due_ms = retry_ms;
        break;
    case PROBE_OWN_STORED:
        *own = (struct quorum_own_address){reached ? OWN_STORED_WORKS : OWN_UNKNOWN,
                                           PROBE_OWN_STORED, now_ms};
        return NULL;
    case PROBE_OWN_ADVERTISED:
        *own = (struct quorum_own_address){reached ? OWN_ADVERTISED_WORKS : own->state,
                                           PROBE_OWN_ADVERTISED, retry_ms};
        break;
    case PROBE_ADDED_VOTER:
    case PROBE_NONE: return NULL;
    }
    return reached ? NULL : quorum_probed_voter(q);
}
