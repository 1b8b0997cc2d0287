/* talk_route.h - finds the broker of a destination, and its address. Private to the admin client.
 *
 * Routing never replaces the client's `metadata`, which the caller may be reading. */
#pragma once

#include "admin/connection.h"

struct talk_peer {
    struct talk_peer *next;
    int32_t id;
    struct dial_host host;
    bool listed; /* In the last metadata, or named since. */
    enum { PEER_USABLE, PEER_SILENT, PEER_REJECTING } state;
    uint32_t connections;
    char problem[TALK_PROBLEM_BYTES]; /* Empty: the last attempt succeeded. */
};

/* Adds a broker that is new. NULL: `id` is negative, or there is no memory. */
struct talk_peer *talk_route_peer(struct talk *talk, int32_t id);
void talk_route_free(struct talk *talk);

/* Takes the brokers and leaders from the client's new `metadata`. */
void talk_route_take_metadata(struct talk *talk);

/* Sets where a connection leads. Returns NULL, or the problem. For any broker, the candidates are
 * the bootstrap servers and then the known brokers. The client stays with one until it fails. */
MUST_USE const char *talk_route_endpoint(struct talk *talk, struct talk_connection *connection);
uint32_t talk_route_candidate_count(const struct talk *talk);
void talk_route_leave_candidate(struct talk *talk, const struct talk_connection *connection);

/* Sets the call's `broker`. False: it needs a lookup. */
MUST_USE bool talk_route_find(struct talk *talk, struct talk_call *call);

/* Makes the next call to a leader or coordinator look it up again. */
void talk_route_forget(struct talk *talk, struct talk_destination to);

/* Makes the call TALK_LOCATING, or fails it. */
void talk_route_begin_lookup(struct talk *talk, struct talk_call *call);
bool talk_route_lookup_has_ended(const struct talk_call *call);

/* Sets the call's `broker` from its lookup. False: it has failed the call's attempt instead. */
MUST_USE bool talk_route_end_lookup(struct talk *talk, struct talk_call *call);
void talk_route_cancel_lookup(struct talk *talk, struct talk_call *call);
