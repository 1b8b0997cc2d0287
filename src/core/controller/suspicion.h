/* suspicion.h - evidence that a broker has crashed, which the controller uses before the broker's
 * session expires. Each session has one of these states:
 *
 *               closed                 refused                 refused
 *   CONNECTED ---------> DISCONNECTED --------> REFUSED_ONCE ---------> REFUSED_TWICE
 *                             ^                      |                    |      | cluster_tick()
 *                             +------ accepted ------+--------------------+      v
 *                                                                  REMOVED <- REMOVING
 *
 * A heartbeat leads from any state to CONNECTED. A new controller begins with DISCONNECTED.
 *
 * The evidence can be wrong, so a suspect leaves only the ISRs that can spare it, and is fenced
 * only if all of them can. Its session still keeps other processes from registering with its id.
 *
 * Pure. Times are monotonic. Events are ignored for a broker without a session. */
#pragma once

#include "core/controller/cluster.h"

/* A node registers this feature if dohle.fast.failover.enable is true. It is never finalized. Such
 * a broker sends a heartbeat at once when it loses its connection or the controller changes. */
#define FAST_FAILOVER_FEATURE "dohle.fast.failover"

/* If it has several listeners, such a broker also registers this prefix followed by the name of its
 * inter-broker listener. A dedicated controller's own settings often lack that name. */
#define INTER_BROKER_FEATURE_PREFIX "dohle.inter.broker."

/* `node` is a broker, a controller or NULL. */
bool suspicion_supported(const struct image_node *node);

enum suspicion_state {
    SUSPICION_DISCONNECTED,
    SUSPICION_REFUSED_ONCE,
    SUSPICION_REFUSED_TWICE,
    SUSPICION_REMOVING, /* From the ISRs, which can take several batches. */
    SUSPICION_REMOVED,
    SUSPICION_CONNECTED,
};

/* What the controller last acted on, until the broker is unfenced or proves it wrong. */
enum suspicion_evidence {
    EVIDENCE_NONE,
    EVIDENCE_REFUSED,            /* It was fenced. */
    EVIDENCE_REFUSED_BUT_NEEDED, /* It only left the ISRs that could spare it. */
    EVIDENCE_RESTARTED,
};

/* The least time between two probes, in which a running broker can connect again. */
int64_t suspicion_interval_ms(const struct cluster *cluster);

/* Whether the owner should keep connecting to an address at which this registration has accepted.
 */
bool suspicion_wants_probe(const struct cluster *cluster, int32_t id, int64_t epoch);

/* The result of such a probe. Silence and other errors are not reported. */
void suspicion_probe_refused(struct cluster *cluster, int32_t id, int64_t now_ms);
void suspicion_probe_accepted(struct cluster *cluster, int32_t id);

/* Any connection of a controller listener has closed. True if it carried heartbeats. */
bool suspicion_connection_closed(struct cluster *cluster, uint64_t connection_id, int64_t now_ms);

/* An authorized BrokerRegistration has arrived from the host that is probed for this broker. */
void suspicion_same_host(struct cluster *cluster, int32_t id, struct uuid incarnation);

/* A broker that has not sent this controller a heartbeat, such as that of the previous controller's
 * process, last responded at `heard_ms`. Its session counts from then. */
void suspicion_silent_since(struct cluster *cluster, int32_t id, int64_t heard_ms, int64_t now_ms);

struct suspicion_view {
    enum suspicion_evidence evidence;
    uint32_t mistakes;        /* Heartbeats that proved a suspicion wrong. */
    int64_t ignored_until_ms; /* Because of them, refusals do not count before this time. */
};

/* Zeroed for an unknown broker. */
struct suspicion_view suspicion_view(const struct cluster *cluster, int32_t id);
