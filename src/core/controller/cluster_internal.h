/* cluster_internal.h - what the files cluster_*.c share: the controller's state. */
#pragma once

#include "base/wheel.h"
#include "core/controller/cluster.h"
#include "core/controller/handover.h"
#include "core/controller/suspicion.h"
#include "core/join.h"
#include "core/lifecycle/liveness.h"
#include "core/metadata/feature.h"
#include "gen/errors.h"

/* What is known of a broker that no record carries. */
struct cluster_soft {
    struct map_node node;
    int32_t id;
    enum cluster_reason reason;
    struct suspicion_view suspicion;
    int64_t since_ms;
    int64_t metadata_offset; /* -1: no heartbeat of this registration yet. */
    int64_t shutdown_offset; /* -1: not in controlled shutdown. */
    uint32_t moved;          /* Partitions changed by what brought it here. */
    uint64_t beat_next;      /* How many beats there were; the ring's next place. */
    struct cluster_beat beats[CLUSTER_BEATS_KEPT];
    struct handover_evidence unreached;
    struct reachability reachability; /* From its last heartbeat. */
    int32_t min_insync;               /* The same; 0: unknown. See failover_report.h. */
    struct reachability evidence;     /* The same. */
    int64_t exited_epoch;             /* The same; 0: none. */
};

enum heartbeat_connection { HEARTBEAT_AWAITED, HEARTBEAT_CONNECTED, HEARTBEAT_CLOSED };
enum probe_result { PROBE_UNANSWERED, PROBE_ACCEPTED, PROBE_REFUSED };

/* What has happened since a broker's last heartbeat. Zeroed: none has reached this controller. */
struct suspicion {
    enum heartbeat_connection connection;
    int64_t closed_ms;
    enum probe_result probe;      /* Of the last one that got an answer. */
    int64_t probe_ms;             /* Of that acceptance, or of the first refusal in a row. */
    struct suspicion_fetch fetch; /* The last one, also before the heartbeat. */
    uint32_t retransmits;         /* Of its response. */
    enum liveness_verdict verdict;
    struct uuid same_host; /* See suspicion_same_host(); zero: none. */
};

/* When a broker was last heard, by id and epoch: also of ids and epochs that are not registered. */
struct cluster_contact {
    struct map_node node;
    struct {
        int64_t epoch;
        int64_t id;
    } key;
    int64_t contact_ms;
    uint64_t connection_id;     /* Of the last heartbeat; 0: unknown. */
    struct wheel_entry session; /* Ends after contact_ms + session timeout. */
    struct suspicion suspicion;
};

struct cluster {
    struct mem *mem;
    struct cluster_options options; /* With a view into `cluster_id`. */
    uint8_t *cluster_id;
    struct image *image;
    struct map softs;
    struct map contacts;
    struct wheel sessions; /* Of the contacts; judged by the horizon. */
    /* Whose session ends when the step that was just decided is applied. */
    struct cluster_contact *ending;
    struct uuid own_incarnation; /* Of this process's broker; zero until it has one. */
    int64_t activated_ms;
    int64_t timed_out_ms; /* When timeouts alone would have activated it; 0: unknown. */
    bool active;
    bool fast_failover;    /* dohle.fast.failover.enable; set at the activation. */
    bool elect_due;        /* Leaderless partitions are left over from an unfencing. */
    bool copies_due;       /* cluster_copy_upgrade() may have work. */
    int16_t kraft_version; /* Finalized level of kraft.version: of the quorum. */
    int64_t
        session_check_ms; /* When the sessions are looked at next, and each periodic task runs. */
    int64_t suspicion_check_ms;
    int64_t idle_ms;
    int64_t preferred_ms;
    int64_t unclean_ms;
};

/* cluster.c */

/* Soft state of a broker, made if there is none; NULL: no memory. */
struct cluster_soft *cluster_soft_get(struct cluster *cluster, int32_t id);
struct cluster_soft *cluster_soft_find(const struct cluster *cluster, int32_t id);
void cluster_soft_remove(struct cluster *cluster, int32_t id);

/* A broker's place in its life, and that something brought it to a new one. */
enum cluster_liveness cluster_liveness_of(const struct cluster *cluster,
                                          const struct image_node *broker);
void cluster_note(struct cluster_soft *soft, enum cluster_reason reason, const struct step *step);

struct cluster_contact *cluster_contact_find(const struct cluster *cluster,
                                             int32_t id,
                                             int64_t epoch);
void cluster_contact_remove(struct cluster *cluster, struct cluster_contact *contact);
void cluster_session_set(struct cluster *cluster, struct cluster_contact *contact);

/* Is this the registration of this process's broker? */
bool cluster_is_own_broker(const struct cluster *cluster, const struct image_node *broker);

/* Has the registered epoch of this broker been heard within the session timeout? */
bool cluster_session_valid(const struct cluster *cluster,
                           const struct image_node *broker,
                           const struct step *step);

struct cluster_config_context cluster_configs(const struct cluster *cluster);
bool cluster_elr_on(const struct cluster *cluster);

/* STEP_DONE, or STEP_E_MEMORY if the arena ran out somewhere in the step. */
static inline enum step_result cluster_done(const struct step *step)
{
    return step->arena->failed ? STEP_E_MEMORY : STEP_DONE;
}

/* May the caller do this? */
static inline bool cluster_allows(const struct step *step,
                                  int8_t operation,
                                  int8_t type,
                                  struct view name)
{
    return step->caller.allows == NULL ||
           step->caller.allows(step->caller.allows_context, operation, type, name);
}

/* cluster_quota.c: 32 for an IPv4 address, 128 for an IPv6 address, 0 for any other text. */
uint32_t cluster_address_bits(struct view text);

/* Does the caller's quota allow changes of so many partitions? They are taken from it then. */
static inline bool cluster_charge(const struct step *step, uint32_t partitions)
{
    return step->caller.charge == NULL ||
           step->caller.charge(step->caller.charge_context, partitions);
}
#define CLUSTER_QUOTA_USED_UP VIEW("the quota for changes of topics is used up for now")

/* Kafka's AclOperation and ResourceType, as far as the controller asks. */
#define CLUSTER_OP_CREATE           5
#define CLUSTER_OP_DELETE           6
#define CLUSTER_OP_ALTER            7
#define CLUSTER_OP_DESCRIBE         8
#define CLUSTER_OP_DESCRIBE_CONFIGS 10
#define CLUSTER_OP_ALTER_CONFIGS    11
#define CLUSTER_ON_TOPIC            2
#define CLUSTER_ON_GROUP            3
#define CLUSTER_ON_CLUSTER          4
#define CLUSTER_ON_CLUSTER_NAME     VIEW("kafka-cluster")

/* Kafka's nodes cannot replay a registration with an unnamed listener or an unknown protocol. */
static inline bool cluster_listener_valid(struct view name, int16_t security_protocol)
{
    return name.size > 0 && security_protocol >= 0 && security_protocol <= 3;
}

/* cluster_broker.c */

/* Fence brokers whose session ran out; one a call. Adds records, and says whether it found one.
 * STEP_MORE: that one needs another call. */
MUST_USE enum step_result cluster_fence_expired(struct cluster *cluster,
                                                struct step *step,
                                                bool *found);

/* Adds the records that fence a broker whose session has ended. STEP_MORE: call it again. */
MUST_USE enum step_result cluster_fence(struct cluster *cluster,
                                        struct step *step,
                                        const struct image_node *broker);

/* suspicion.c */

void suspicion_heartbeat(struct cluster *cluster, struct cluster_contact *contact);

/* Stores the reports among the tagged fields of a valid heartbeat. */
void suspicion_read_report(struct cluster *cluster,
                           struct cluster_soft *sender,
                           struct view tags,
                           int64_t now_ms);

/* For a session that has expired. If it was shortened and another unfenced broker is unheard too,
 * that one could be left alone in an ISR. Then the full session is restored, and this is true. */
bool suspicion_restore_session(struct cluster *cluster, struct cluster_contact *contact);

/* Acts on one suspect, or sets `suspicion_check_ms` if there is none. */
MUST_USE enum step_result suspicion_tick(struct cluster *cluster, struct step *step);

/* May this registration replace `known`, whose session has not expired? */
bool suspicion_is_restart(const struct cluster *cluster,
                          const struct step *step,
                          const struct image_node *known,
                          const struct broker_registration_request *in);

/* cluster_elect.c */

/* One pass of preferred elections, or of unclean ones for leaderless partitions: STEP_MORE when the
 * pass was full (CLUSTER_ELECTIONS_MAX). */
MUST_USE enum step_result cluster_balance(struct cluster *cluster, struct step *step);
MUST_USE enum step_result cluster_elect_unclean(struct cluster *cluster, struct step *step);

/* cluster_config.c */

/* What is wrong with a topic's name, or the null view. */
struct view cluster_topic_name_fault(struct view name);

/* What is wrong with the overrides that a topic would have, in words; the null view if nothing is.
 * `before` may be NULL. */
struct view cluster_topic_configs_fault(struct cluster *cluster,
                                        struct step *step,
                                        const struct image_configs *before,
                                        const struct cluster_override *overrides,
                                        uint32_t count);

/* A topic's effective settings. */
bool cluster_topic_unclean(const struct cluster *cluster, struct view topic);
int32_t cluster_topic_min_insync(const struct cluster *cluster, struct view topic);

bool cluster_is_voter(const struct cluster *cluster, int32_t id);

/* Settings of the node itself, with the table's default. */
int64_t cluster_static_number(const struct cluster *cluster, struct view name);
bool cluster_static_flag(const struct cluster *cluster, struct view name);

#define CLUSTER_MIN_INSYNC VIEW("min.insync.replicas")

/* What is wrong with a value, as a sentence in the step's arena
 * ("retention.ms: \"x\" is not a value of its type"), or null. */
struct view cluster_config_fault(struct step *step,
                                 const struct config_def *def,
                                 struct view value);

/* A ConfigRecord, or a ClearElrRecord. False: no memory. */
MUST_USE bool cluster_add_config(struct step *step,
                                 int8_t type,
                                 struct view resource,
                                 const struct cluster_override *override);
MUST_USE bool cluster_add_clear_elr(struct step *step, struct view topic);

/* cluster_elr.c: the step's records set min.insync.replicas for `topic`, which exists, or for the
 * cluster if that is empty. Adds the records that clear the ELRs that become stale. STEP_MORE: they
 * do not fit into the step, and none was added. */
MUST_USE enum step_result cluster_elr_revise(const struct cluster *cluster,
                                             struct step *step,
                                             struct view topic);
