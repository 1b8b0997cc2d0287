/* liveness.h - the judgement that a node is lost, before any of Kafka's timeouts has expired.
 *
 * An observer keeps a connection to the node, and a `struct liveness_link` turns what its kernel
 * reports into evidence. liveness_judge() weighs the evidence of all observers.
 *
 *        response             ended               refused
 *   NEW ---------> STANDING --------> DOUBTED --+----------------> REFUSED
 *                     ^                         | retransmissions
 *                     |                         +----------------> SILENT
 *                     |                         | neither
 *                     |                         +----------------> UNCLEAR
 *                     +--- accepted, from any state but NEW
 *
 * Pure; allocates nothing. Times are monotonic milliseconds. */
#pragma once

#include "core/lifecycle/reachability.h"

#define LIVENESS_RETRANSMITS 3U /* So many in a row are evidence of silence. */

/* The time between two probes, and the unit of all other times here. */
int64_t liveness_interval_ms(int64_t session_ms);

/* ---- one observer ---------------------------------------------------------------------------- */

enum link_state { LINK_NEW, LINK_STANDING, LINK_DOUBTED, LINK_UNCLEAR, LINK_REFUSED, LINK_SILENT };

enum link_event {
    LINK_EVENT_RESPONSE,
    LINK_EVENT_ACCEPTED, /* A new TCP connection. The kernel accepts for a paused process too. */
    LINK_EVENT_ENDED,    /* The peer has closed the connection, or a probe has timed out. */
    LINK_EVENT_REFUSED,  /* By the address that worked last. */
};

/* The owner sets `interval_ms`, zeroes the rest, and may read all fields. */
struct liveness_link {
    int64_t interval_ms;
    enum link_state state;
    int64_t state_ms;         /* When the state began, or was last confirmed. */
    int64_t pending_until_ms; /* A verdict is expected before then; 0 after a response. */
};

void liveness_link_event(struct liveness_link *link, enum link_event event, int64_t now_ms);

/* Call it often in LINK_DOUBTED, with the retransmissions in a row on the ended connection. */
void liveness_link_check(struct liveness_link *link, uint32_t retransmits, int64_t now_ms);

/* Whether the connection has ended, and no new one has been accepted or refused. */
bool liveness_link_is_unanswered(const struct liveness_link *link);

/* Turns LINK_SILENT into LINK_UNCLEAR. Call it while another link of the observer is unanswered. */
void liveness_link_discard_silence(struct liveness_link *link);

/* What the observer reports. While it is in doubt, that is still PEER_REACHED. */
enum peer_state liveness_link_evidence(const struct liveness_link *link);

/* ---- the verdict ----------------------------------------------------------------------------- */

/* The evidence that ends a broker's session early. A broker that is only cut off must keep its
 * session if it may have acknowledged records that its followers lack. */
enum liveness_proof {
    LIVENESS_ANY,     /* It has no such records. */
    LIVENESS_REFUSAL, /* It does not tell, and the observers may be too old to see an exit. */
    LIVENESS_EXIT,    /* A firewall can refuse connections, but closes none in order. */
};

/* What the active controller knows about one unfenced broker. */
struct liveness_facts {
    int64_t interval_ms;
    int64_t unheard_ms;      /* Since its last heartbeat or Fetch of the metadata log. */
    int64_t disconnected_ms; /* Since its heartbeat connection closed; 0 if it has not. */
    uint32_t observers[PEER_SILENT + 1]; /* How many nodes have each kind of evidence. */
    enum liveness_proof proof;
    bool has_exited;        /* It has closed an observer's connection in order. */
    bool has_other_suspect; /* That points to the network, and could leave it alone in an ISR. */
    bool was_misjudged;     /* Such evidence has recently been wrong about it. */
    bool risks_unclean_election;
};

enum liveness_verdict { LIVENESS_UNPROVEN, LIVENESS_CRASHED, LIVENESS_SILENT };

enum liveness_verdict liveness_judge(const struct liveness_facts *facts);

/* For how long no evidence can lead to a verdict. Reads only the first three facts. */
int64_t liveness_wait_ms(const struct liveness_facts *facts);
