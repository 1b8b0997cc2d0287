/* suspicion.h - the active controller gathers the facts for liveness_judge(), and fences a broker
 * on its verdict. It also lets a restarted broker register before its old session has expired.
 *
 * The observers are the other unfenced brokers and this controller. A combined node counts once.
 * A verdict can be wrong, so the session still keeps other processes from registering with the id.
 *
 * Pure. Times are monotonic. Events are ignored for a broker without a session. */
#pragma once

#include "core/controller/cluster.h"
#include "core/lifecycle/liveness.h"

/* A node registers this feature if dohle.fast.failover.enable is true. It is never finalized. Such
 * a broker sends a heartbeat at once when it loses its connection or the controller changes. */
#define FAST_FAILOVER_FEATURE "dohle.fast.failover"

/* A broker registers this instead while it acknowledges records that its followers may lack. The
 * metadata log carries it to every later controller, and one of release 0.7 waits for the session.
 * A broker that follows this rule registers FAST_FAILOVER_FEATURE up to FAST_FAILOVER_LEVEL. */
#define EARLY_ACKS_FEATURE  "dohle.early.acks"
#define FAST_FAILOVER_LEVEL 2

/* If it has several listeners, such a broker also registers this prefix followed by the name of its
 * inter-broker listener. A dedicated controller's own settings often lack that name. */
#define INTER_BROKER_FEATURE_PREFIX "dohle.inter.broker."

/* `node` is a broker, a controller or NULL. */
bool suspicion_supported(const struct image_node *node);

/* By the broker's registration. LIVENESS_ANY if it has neither feature, or is NULL. */
enum liveness_proof suspicion_proof(const struct image_node *broker);

/* What the controller last acted on, until the broker is unfenced. */
enum suspicion_evidence {
    EVIDENCE_NONE,
    EVIDENCE_REFUSED,
    EVIDENCE_SILENT,
    EVIDENCE_RESTARTED,
};

/* Whether the unfenced broker is this process's, or has lately been heard on an open connection. */
bool suspicion_is_heard(const struct cluster *cluster,
                        const struct image_node *broker,
                        int64_t now_ms);

/* Whether a new process has all the log directories of the registered one. */
struct broker_registration_request;
bool suspicion_has_same_directories(const struct image_node *known,
                                    const struct broker_registration_request *in);

/* The least time between two probes, in which a running broker can connect again. */
int64_t suspicion_interval_ms(const struct cluster *cluster);

/* Whether the owner should keep connecting to an address at which this registration has accepted.
 */
bool suspicion_wants_probe(const struct cluster *cluster, int32_t id, int64_t epoch);

/* The result of such a probe. Silence and other errors are not reported. */
void suspicion_probe_refused(struct cluster *cluster, int32_t id, int64_t now_ms);
void suspicion_probe_accepted(struct cluster *cluster, int32_t id, int64_t now_ms);

/* An authorized Fetch of the metadata log, which a broker sends more often than heartbeats. */
struct suspicion_fetch {
    uint64_t connection_id;
    int64_t at_ms;
};
void suspicion_fetched(struct cluster *cluster, int32_t id, struct suspicion_fetch fetch);

/* The connection of the broker's last Fetch if the next one is overdue, or else 0. The owner then
 * reports how often the response has been retransmitted. */
uint64_t suspicion_overdue_connection(const struct cluster *cluster, int32_t id, int64_t now_ms);
void suspicion_retransmits(struct cluster *cluster, int32_t id, uint32_t count);

/* Any connection of a controller listener has closed. True if it carried heartbeats. */
bool suspicion_connection_closed(struct cluster *cluster, uint64_t connection_id, int64_t now_ms);

/* An authorized BrokerRegistration has arrived from the host that is probed for this broker. */
void suspicion_same_host(struct cluster *cluster, int32_t id, struct uuid incarnation);

/* At the activation: the previous controller last responded at `heard_ms`. If its node is a broker
 * too, that session counts from then. But a broker that may have unreplicated records keeps its
 * session for as long as it would if the voters had waited for their fetch timeout. */
void suspicion_silent_since(struct cluster *cluster, int32_t id, int64_t heard_ms, int64_t now_ms);

struct suspicion_view {
    enum suspicion_evidence evidence;
    uint32_t mistakes;        /* Heartbeats that proved a suspicion wrong. */
    uint32_t doublings;       /* Of the pause after the next one, if that comes soon. */
    int64_t ignored_until_ms; /* Because of them, silence does not count before this time. */
    int64_t refusals_ignored_until_ms; /* The same, after a mistake that rested on a refusal. */
};

/* Zeroed for an unknown broker. */
struct suspicion_view suspicion_view(const struct cluster *cluster, int32_t id);
