/* suspicion.c - see suspicion.h. */
#include "core/controller/suspicion.h"

#include "core/controller/change.h"
#include "gen/broker_registration_request.h"
#include "gen/tags/failover_report.h"

#define CHECKS_PER_INTERVAL 8  /* While a broker is overdue. */
#define ACCEPTED_INTERVALS  2  /* Then the next probe has got no answer. */
#define GRACE_FRACTION      4  /* Of a session: a broker's time to find a new controller. */
#define IGNORED_SESSIONS    10 /* After the first mistake. Each further one doubles it. */
#define DOUBLINGS_MAX       6U
#define FORGIVEN_SESSIONS   100 /* So long without a mistake undoes one doubling. */

/* -1: the node has not registered the feature. */
static int16_t level_of(const struct image_node *node, const char *feature)
{
    for (uint32_t i = 0; node != NULL && i < node->feature_count; i++)
        if (view_is(node->features[i].name, feature)) return node->features[i].max;
    return -1;
}

bool suspicion_supported(const struct image_node *node)
{
    return level_of(node, FAST_FAILOVER_FEATURE) >= 0 || level_of(node, EARLY_ACKS_FEATURE) >= 0;
}

enum liveness_proof suspicion_proof(const struct image_node *broker)
{
    if (level_of(broker, EARLY_ACKS_FEATURE) >= 0) return LIVENESS_EXIT;
    int16_t level = level_of(broker, FAST_FAILOVER_FEATURE);
    return level >= 0 && level < FAST_FAILOVER_LEVEL ? LIVENESS_REFUSAL : LIVENESS_ANY;
}

/* The session of a broker in another process, or NULL. `broker` may be NULL. */
static struct cluster_contact *contact_of(const struct cluster *cluster,
                                          const struct image_node *broker)
{
    if (!cluster->fast_failover || broker == NULL || cluster_is_own_broker(cluster, broker))
        return NULL;
    return cluster_contact_find(cluster, broker->id, broker->epoch);
}

/* The same, but only for a broker to which evidence applies. */
static struct cluster_contact *session_of(const struct cluster *cluster,
                                          const struct image_node *broker)
{
    return suspicion_supported(broker) ? contact_of(cluster, broker) : NULL;
}

static const struct image_node *next_broker(const struct cluster *cluster,
                                            const struct image_node *after)
{
    return (const struct image_node *)image_next(cluster->image, IMAGE_BROKER,
                                                 after == NULL ? NULL : &after->object);
}

int64_t suspicion_interval_ms(const struct cluster *cluster)
{
    return liveness_interval_ms(cluster->options.session_timeout_ms);
}

struct suspicion_view suspicion_view(const struct cluster *cluster, int32_t id)
{
    const struct cluster_soft *soft = cluster_soft_find(cluster, id);
    return soft != NULL ? soft->suspicion : (struct suspicion_view){0};
}

/* The facts that need no pass over the brokers. */
static struct liveness_facts times_of(const struct cluster *cluster,
                                      const struct cluster_contact *contact,
                                      int64_t now_ms)
{
    const struct suspicion *suspicion = &contact->suspicion;
    bool closed = suspicion->connection == HEARTBEAT_CLOSED;
    return (struct liveness_facts){
        .interval_ms = suspicion_interval_ms(cluster),
        .unheard_ms = now_ms - MAX(contact->contact_ms, suspicion->fetch.at_ms),
        .disconnected_ms = closed ? MAX(now_ms - suspicion->closed_ms, 1) : 0};
}

static int64_t wait_ms(const struct cluster *cluster,
                       const struct cluster_contact *contact,
                       int64_t now_ms)
{
    struct liveness_facts facts = times_of(cluster, contact, now_ms);
    return liveness_wait_ms(&facts);
}

bool suspicion_is_heard(const struct cluster *cluster,
                        const struct image_node *broker,
                        int64_t now_ms)
{
    const struct cluster_contact *contact = contact_of(cluster, broker);
    if (contact == NULL) return cluster_is_own_broker(cluster, broker);
    return contact->connection_id != 0 && contact->suspicion.connection == HEARTBEAT_CONNECTED &&
           wait_ms(cluster, contact, now_ms) > 0;
}

static void check_at(struct cluster *cluster, int64_t at_ms)
{
    cluster->suspicion_check_ms = MIN(cluster->suspicion_check_ms, at_ms);
}

/* ---- events ---------------------------------------------------------------------------------- */

bool suspicion_wants_probe(const struct cluster *cluster, int32_t id, int64_t epoch)
{
    const struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    return contact != NULL && contact->key.epoch == epoch &&
           contact->suspicion.connection != HEARTBEAT_CONNECTED;
}

static void note_probe(struct cluster *cluster,
                       const struct image_node *broker,
                       enum probe_result result,
                       int64_t now_ms)
{
    struct cluster_contact *contact = session_of(cluster, broker);
    if (contact == NULL || contact->suspicion.connection == HEARTBEAT_CONNECTED) return;
    if (result == PROBE_REFUSED && contact->suspicion.probe == PROBE_REFUSED) return;
    contact->suspicion.probe = result;
    contact->suspicion.probe_ms = now_ms;
    check_at(cluster, now_ms);
}

void suspicion_probe_refused(struct cluster *cluster, int32_t id, int64_t now_ms)
{
    note_probe(cluster, image_broker(cluster->image, id), PROBE_REFUSED, now_ms);
}

void suspicion_probe_accepted(struct cluster *cluster, int32_t id, int64_t now_ms)
{
    note_probe(cluster, image_broker(cluster->image, id), PROBE_ACCEPTED, now_ms);
}

/* Without a heartbeat connection, the sender may be the next process with this id. */
void suspicion_fetched(struct cluster *cluster, int32_t id, struct suspicion_fetch fetch)
{
    struct cluster_contact *contact = contact_of(cluster, image_broker(cluster->image, id));
    if (contact == NULL || contact->suspicion.connection != HEARTBEAT_CONNECTED) return;
    contact->suspicion.fetch = fetch;
    contact->suspicion.retransmits = 0;
}

uint64_t suspicion_overdue_connection(const struct cluster *cluster, int32_t id, int64_t now_ms)
{
    const struct image_node *broker = image_broker(cluster->image, id);
    const struct cluster_contact *contact = session_of(cluster, broker);
    if (contact == NULL || broker->fenced || wait_ms(cluster, contact, now_ms) > 0) return 0;
    return contact->suspicion.fetch.connection_id;
}

static void discard_silence(struct suspicion *suspicion)
{
    suspicion->fetch.connection_id = 0;
    suspicion->retransmits = 0;
}

/* Retransmissions to two brokers point to the network, also after one of them has recovered. */
void suspicion_retransmits(struct cluster *cluster, int32_t id, uint32_t count)
{
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact == NULL) return;
    contact->suspicion.retransmits = count;
    if (count == 0) return;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        struct cluster_contact *other = session_of(cluster, broker);
        if (other == NULL || other == contact || broker->fenced ||
            other->suspicion.retransmits == 0)
            continue;
        discard_silence(&other->suspicion);
        discard_silence(&contact->suspicion);
    }
}

static void note_closed(struct cluster *cluster, struct cluster_contact *contact, int64_t now_ms)
{
    contact->suspicion.connection = HEARTBEAT_CLOSED;
    contact->suspicion.closed_ms = now_ms;
    check_at(cluster, now_ms);
}

bool suspicion_connection_closed(struct cluster *cluster, uint64_t connection_id, int64_t now_ms)
{
    bool found = false;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        struct cluster_contact *contact = session_of(cluster, broker);
        if (contact == NULL || contact->connection_id != connection_id) continue;
        note_closed(cluster, contact, now_ms);
        found = true;
    }
    return found;
}

void suspicion_same_host(struct cluster *cluster, int32_t id, struct uuid incarnation)
{
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact != NULL) contact->suspicion.same_host = incarnation;
}

static void restart_session(struct cluster *cluster, struct cluster_contact *contact, int64_t at_ms)
{
    contact->contact_ms = at_ms;
    wheel_cancel(&cluster->sessions, &contact->session);
    cluster_session_set(cluster, contact);
}

void suspicion_silent_since(struct cluster *cluster, int32_t id, int64_t heard_ms, int64_t now_ms)
{
    int64_t session_ms = cluster->options.session_timeout_ms;
    int64_t timeout_ms = cluster_static_number(cluster, VIEW("controller.quorum.fetch.timeout.ms"));
    if (id >= 0) cluster->timed_out_ms = MAX(now_ms, heard_ms + MIN(timeout_ms, session_ms));
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact == NULL) return;
    assert(contact->connection_id == 0);
    int64_t since_ms = MAX(heard_ms, now_ms - session_ms + session_ms / GRACE_FRACTION);
    restart_session(cluster, contact, MIN(contact->contact_ms, since_ms));
    note_closed(cluster, contact, now_ms); /* A running voter learns of its successor at once. */
}

bool suspicion_restore_session(struct cluster *cluster, struct cluster_contact *contact)
{
    const struct image_node *expired = image_broker(cluster->image, (int32_t)contact->key.id);
    if (contact->connection_id != 0) return false;
    if (session_of(cluster, expired) != NULL && suspicion_proof(expired) != LIVENESS_ANY &&
        contact->contact_ms < cluster->timed_out_ms) {
        restart_session(cluster, contact, cluster->timed_out_ms);
        return true;
    }
    if (contact->contact_ms >= cluster->activated_ms) return false;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        const struct cluster_contact *other =
            cluster_contact_find(cluster, broker->id, broker->epoch);
        if (other == NULL || other == contact || other->connection_id != 0 || broker->fenced ||
            cluster_is_own_broker(cluster, broker))
            continue;
        restart_session(cluster, contact, cluster->activated_ms);
        return true;
    }
    return false;
}

void suspicion_heartbeat(struct cluster *cluster, struct cluster_contact *contact)
{
    enum liveness_verdict verdict = contact->suspicion.verdict;
    contact->suspicion =
        (struct suspicion){.connection = HEARTBEAT_CONNECTED, .fetch = contact->suspicion.fetch};
    if (verdict == LIVENESS_UNPROVEN) return;
    struct cluster_soft *soft = cluster_soft_find(cluster, (int32_t)contact->key.id);
    if (soft == NULL) return;
    struct suspicion_view *view = &soft->suspicion;
    int64_t session_ms = cluster->options.session_timeout_ms;
    int64_t forgiven =
        MAX(contact->contact_ms - view->ignored_until_ms, 0) / (session_ms * FORGIVEN_SESSIONS);
    uint32_t doublings = view->doublings - (uint32_t)MIN(forgiven, (int64_t)view->doublings);
    view->ignored_until_ms = contact->contact_ms + ((session_ms * IGNORED_SESSIONS) << doublings);
    view->doublings = MIN(doublings + 1, DOUBLINGS_MAX);
    if (verdict == LIVENESS_CRASHED) view->refusals_ignored_until_ms = view->ignored_until_ms;
    view->mistakes++;
}

void suspicion_read_report(struct cluster *cluster,
                           struct cluster_soft *sender,
                           struct view tags,
                           int64_t now_ms)
{
    struct failover_report report = {0};
    (void)failover_report_read(tags, &report);
    sender->min_insync = report.min_insync;
    sender->exited_epoch = report.exited_epoch;
    sender->evidence = reachability_read_evidence(tags);
    if (sender->evidence.count > 0) check_at(cluster, now_ms);
}

/* ---- the verdict ----------------------------------------------------------------------------- */

static enum peer_state own_evidence(const struct cluster *cluster,
                                    const struct suspicion *suspicion,
                                    int64_t now_ms)
{
    if (suspicion->probe == PROBE_REFUSED) return PEER_REFUSING;
    if (suspicion->probe == PROBE_ACCEPTED &&
        now_ms < suspicion->probe_ms + ACCEPTED_INTERVALS * suspicion_interval_ms(cluster))
        return PEER_REACHED;
    return suspicion->retransmits >= LIVENESS_RETRANSMITS ? PEER_SILENT : PEER_UNCONFIRMED;
}

static void count_observers(const struct cluster *cluster,
                            const struct image_node *suspect,
                            int64_t now_ms,
                            struct liveness_facts *facts)
{
    enum peer_state own = own_evidence(cluster, &session_of(cluster, suspect)->suspicion, now_ms);
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        if (broker == suspect || broker->fenced) continue;
        const struct cluster_contact *contact = contact_of(cluster, broker);
        /* Apache Kafka's brokers fetch the metadata log as often as Dohle's. */
        facts->has_other_suspect |= contact != NULL && wait_ms(cluster, contact, now_ms) == 0;
        if (!suspicion_supported(broker)) continue;
        const struct cluster_soft *soft = cluster_soft_find(cluster, broker->id);
        facts->has_other_suspect |=
            soft == NULL ||
            (contact != NULL && contact->suspicion.connection != HEARTBEAT_CONNECTED);
        if (soft == NULL || soft->evidence.newest_epoch == 0) continue;
        facts->has_exited |= soft->exited_epoch > 0 && soft->exited_epoch == suspect->epoch;
        enum peer_state state = reachability_of(&soft->evidence, suspect->id, suspect->epoch);
        if (!cluster_is_own_broker(cluster, broker))
            facts->observers[state]++;
        else if (state == PEER_REACHED || own == PEER_UNCONFIRMED)
            own = state;
    }
    facts->observers[own]++;
}

/* Whether a replica outside the ISR could be elected at once, or after one more failure. After a
 * wrong verdict, that would lose acknowledged records. */
static bool risks_unclean_election(const struct cluster *cluster, int32_t id)
{
    const struct image_object *object = NULL;
    while ((object = image_next(cluster->image, IMAGE_TOPIC, object)) != NULL) {
        const struct image_topic *topic = (const struct image_topic *)object;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct image_partition *partition = topic->partitions[i];
            if (partition != NULL && partition->counts[IMAGE_ISR] <= 2 &&
                partition->counts[IMAGE_REPLICAS] > partition->counts[IMAGE_ISR] &&
                image_ids_have(image_list(partition, IMAGE_ISR), id) &&
                cluster_topic_unclean(cluster, topic->name))
                return true;
        }
    }
    return false;
}

static enum liveness_verdict judge(const struct cluster *cluster,
                                   const struct step *step,
                                   const struct image_node *broker)
{
    const struct cluster_contact *contact = session_of(cluster, broker);
    /* A heartbeat that has arrived since then may still be unread. */
    int64_t read_ms = step_watermark_ms(step, contact->connection_id, VIEW_NULL);
    struct liveness_facts facts = times_of(cluster, contact, read_ms);
    count_observers(cluster, broker, read_ms, &facts);
    struct suspicion_view view = suspicion_view(cluster, broker->id);
    bool refuses = facts.observers[PEER_REFUSING] > 0;
    facts.was_misjudged =
        step->now_ms < (refuses ? view.refusals_ignored_until_ms : view.ignored_until_ms);
    facts.proof = suspicion_proof(broker);
    /* The last fact takes a pass over all partitions. */
    if (liveness_judge(&facts) == LIVENESS_UNPROVEN) return LIVENESS_UNPROVEN;
    facts.risks_unclean_election = risks_unclean_election(cluster, broker->id);
    return liveness_judge(&facts);
}

enum step_result suspicion_tick(struct cluster *cluster, struct step *step)
{
    int64_t next_ms = INT64_MAX;
    int64_t again_ms = suspicion_interval_ms(cluster) / CHECKS_PER_INTERVAL + 1;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        struct cluster_contact *contact = session_of(cluster, broker);
        if (contact == NULL || broker->fenced) continue;
        enum liveness_verdict *verdict = &contact->suspicion.verdict;
        int64_t left_ms = wait_ms(cluster, contact, step->now_ms);
        next_ms = MIN(next_ms, step->now_ms + (left_ms > 0 ? left_ms : again_ms));
        /* A verdict stands while the fencing takes several batches. */
        if (left_ms == 0 && *verdict == LIVENESS_UNPROVEN) *verdict = judge(cluster, step, broker);
        if (*verdict == LIVENESS_UNPROVEN) continue;
        enum step_result result = cluster_fence(cluster, step, broker);
        if (result == STEP_DONE)
            cluster_soft_find(cluster, broker->id)->suspicion.evidence =
                *verdict == LIVENESS_CRASHED ? EVIDENCE_REFUSED : EVIDENCE_SILENT;
        return result;
    }
    cluster->suspicion_check_ms = next_ms;
    return STEP_DONE;
}

/* ---- restarts -------------------------------------------------------------------------------- */

static bool another_refuses(const struct cluster *cluster, int32_t id)
{
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        const struct cluster_contact *contact = session_of(cluster, broker);
        if (broker->id != id && !broker->fenced && contact != NULL &&
            contact->suspicion.probe == PROBE_REFUSED)
            return true;
    }
    return false;
}

static bool all_partitions_can_spare(const struct cluster *cluster, int32_t id)
{
    const struct image_object *object = NULL;
    while ((object = image_next(cluster->image, IMAGE_TOPIC, object)) != NULL) {
        const struct image_topic *topic = (const struct image_topic *)object;
        for (int32_t i = 0; i < topic->partition_count; i++)
            if (topic->partitions[i] != NULL &&
                !change_can_spare(cluster, (struct change_place){topic, i}, id))
                return false;
    }
    return true;
}

static bool has_same_endpoints(const struct image_node *known,
                               const struct broker_registration_request *in)
{
    for (int32_t i = 0; i < in->listeners.count; i++) {
        const struct broker_registration_request_listener *listener = &in->listeners.items[i];
        const struct image_endpoint *old = image_endpoint(known, listener->name);
        if (old == NULL || old->port != listener->port || !view_equal(old->host, listener->host))
            return false;
    }
    return in->listeners.count == (int32_t)known->endpoint_count;
}

bool suspicion_has_same_directories(const struct image_node *known,
                                    const struct broker_registration_request *in)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < known->directory_count; i++)
        for (int32_t k = 0; k < in->log_dirs.count; k++)
            found += uuid_equal(known->directories[i], in->log_dirs.items[k]);
    return found > 0 && found == known->directory_count;
}

bool suspicion_is_restart(const struct cluster *cluster,
                          const struct step *step,
                          const struct image_node *known,
                          const struct broker_registration_request *in)
{
    const struct cluster_contact *contact = session_of(cluster, known);
    if (contact == NULL || contact->suspicion.connection == HEARTBEAT_CONNECTED ||
        step->now_ms < suspicion_view(cluster, known->id).refusals_ignored_until_ms)
        return false;
    const struct suspicion *suspicion = &contact->suspicion;
    int64_t read_ms = step_watermark_ms(step, 0, VIEW_NULL);
    bool refuses = suspicion->probe == PROBE_REFUSED &&
                   read_ms >= suspicion->probe_ms + suspicion_interval_ms(cluster);
    bool same_endpoints = has_same_endpoints(known, in);
    /* Two processes on one host cannot have the same ports. */
    if (refuses && same_endpoints && uuid_equal(suspicion->same_host, in->incarnation_id) &&
        !uuid_equal(in->incarnation_id, (struct uuid){0}))
        return true;
    /* This may be an outdated copy of the disk, while the registered process still runs. */
    bool closed = contact->connection_id != 0 &&
                  read_ms >= suspicion->closed_ms + 2 * suspicion_interval_ms(cluster);
    return (refuses || closed) && (same_endpoints || suspicion->probe != PROBE_ACCEPTED) &&
           suspicion_has_same_directories(known, in) && !another_refuses(cluster, known->id) &&
           all_partitions_can_spare(cluster, known->id);
}
