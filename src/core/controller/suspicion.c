/* suspicion.c - see suspicion.h. */
#include "core/controller/suspicion.h"

#include "core/controller/change.h"
#include "gen/broker_registration_request.h"
#include "gen/tags/failover_report.h"

#define INTERVAL_MAX_MS       250
#define INTERVALS_PER_SESSION 8
#define GRACE_FRACTION        4  /* Of a session: a broker's time to find a new controller. */
#define IGNORED_SESSIONS      10 /* After the first mistake. Each further one doubles it. */
#define DOUBLINGS_MAX         6U

bool suspicion_supported(const struct image_node *node)
{
    for (uint32_t i = 0; node != NULL && i < node->feature_count; i++)
        if (view_is(node->features[i].name, FAST_FAILOVER_FEATURE)) return true;
    return false;
}

/* The session of a broker to which evidence applies, or NULL. `broker` may be NULL. */
static struct cluster_contact *session_of(const struct cluster *cluster,
                                          const struct image_node *broker)
{
    if (!cluster->fast_failover || !suspicion_supported(broker) ||
        cluster_is_own_broker(cluster, broker))
        return NULL;
    return cluster_contact_find(cluster, broker->id, broker->epoch);
}

static const struct image_node *next_broker(const struct cluster *cluster,
                                            const struct image_node *after)
{
    return (const struct image_node *)image_next(cluster->image, IMAGE_BROKER,
                                                 after == NULL ? NULL : &after->object);
}

int64_t suspicion_interval_ms(const struct cluster *cluster)
{
    return MIN(cluster->options.session_timeout_ms / INTERVALS_PER_SESSION + 1, INTERVAL_MAX_MS);
}

struct suspicion_view suspicion_view(const struct cluster *cluster, int32_t id)
{
    const struct cluster_soft *soft = cluster_soft_find(cluster, id);
    return soft != NULL ? soft->suspicion : (struct suspicion_view){0};
}

/* ---- events ---------------------------------------------------------------------------------- */

bool suspicion_wants_probe(const struct cluster *cluster, int32_t id, int64_t epoch)
{
    const struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    return contact != NULL && contact->key.epoch == epoch &&
           contact->suspicion.state <= SUSPICION_REFUSED_TWICE;
}

void suspicion_probe_refused(struct cluster *cluster, int32_t id, int64_t now_ms)
{
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact == NULL || now_ms < suspicion_view(cluster, id).ignored_until_ms) return;
    struct suspicion *suspicion = &contact->suspicion;
    if (suspicion->state > SUSPICION_REFUSED_TWICE) return;
    suspicion->accepts = false;
    if (suspicion->state != SUSPICION_REFUSED_TWICE) suspicion->refused_ms = now_ms;
    suspicion->state = suspicion->state == SUSPICION_DISCONNECTED ? SUSPICION_REFUSED_ONCE
                                                                  : SUSPICION_REFUSED_TWICE;
    cluster->suspicion_check_ms = now_ms;
}

void suspicion_probe_accepted(struct cluster *cluster, int32_t id)
{
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact == NULL || contact->suspicion.state > SUSPICION_REFUSED_TWICE) return;
    contact->suspicion.state = SUSPICION_DISCONNECTED;
    contact->suspicion.accepts = true;
}

bool suspicion_connection_closed(struct cluster *cluster, uint64_t connection_id, int64_t now_ms)
{
    bool found = false;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        struct cluster_contact *contact = session_of(cluster, broker);
        if (contact == NULL || contact->connection_id != connection_id) continue;
        contact->suspicion =
            (struct suspicion){.state = SUSPICION_DISCONNECTED, .closed_ms = now_ms};
        found = true;
    }
    return found;
}

void suspicion_same_host(struct cluster *cluster, int32_t id, struct uuid incarnation)
{
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact != NULL) contact->suspicion.same_host = incarnation;
}

void suspicion_silent_since(struct cluster *cluster, int32_t id, int64_t heard_ms, int64_t now_ms)
{
    struct cluster_contact *contact = session_of(cluster, image_broker(cluster->image, id));
    if (contact == NULL) return;
    assert(contact->connection_id == 0);
    int64_t session_ms = cluster->options.session_timeout_ms;
    int64_t since_ms = MAX(heard_ms, now_ms - session_ms + session_ms / GRACE_FRACTION);
    contact->contact_ms = MIN(contact->contact_ms, since_ms);
    wheel_cancel(&cluster->sessions, &contact->session);
    cluster_session_set(cluster, contact);
}

bool suspicion_restore_session(struct cluster *cluster, struct cluster_contact *contact)
{
    if (contact->connection_id != 0 || contact->contact_ms >= cluster->activated_ms) return false;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        const struct cluster_contact *other =
            cluster_contact_find(cluster, broker->id, broker->epoch);
        if (other == NULL || other == contact || other->connection_id != 0 || broker->fenced ||
            cluster_is_own_broker(cluster, broker))
            continue;
        contact->contact_ms = cluster->activated_ms;
        contact->suspicion.reported_ms = 0;
        wheel_cancel(&cluster->sessions, &contact->session);
        cluster_session_set(cluster, contact);
        return true;
    }
    return false;
}

void suspicion_heartbeat(struct cluster *cluster, struct cluster_contact *contact)
{
    enum suspicion_state state = contact->suspicion.state;
    contact->suspicion = (struct suspicion){.state = SUSPICION_CONNECTED};
    if (state != SUSPICION_REMOVING && state != SUSPICION_REMOVED) return;
    struct cluster_soft *soft = cluster_soft_find(cluster, (int32_t)contact->key.id);
    if (soft == NULL) return;
    struct suspicion_view *view = &soft->suspicion;
    int64_t ignored_ms = cluster->options.session_timeout_ms * IGNORED_SESSIONS;
    view->ignored_until_ms =
        contact->contact_ms + (ignored_ms << MIN(view->mistakes, DOUBLINGS_MAX));
    view->mistakes++;
    if (view->evidence == EVIDENCE_REFUSED_BUT_NEEDED) view->evidence = EVIDENCE_NONE;
}

/* ---- decisions ------------------------------------------------------------------------------- */

static bool is_refusing(const struct suspicion *suspicion)
{
    return suspicion->state >= SUSPICION_REFUSED_ONCE && suspicion->state <= SUSPICION_REMOVED;
}

/* Several at once point to the controller's own network, and could not replace each other. */
static bool has_other_suspect(const struct cluster *cluster, int32_t id)
{
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        const struct cluster_contact *contact = session_of(cluster, broker);
        if (broker->id != id && !broker->fenced && contact != NULL &&
            is_refusing(&contact->suspicion))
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

/* INT64_MAX unless all reports name this broker. One reporter may have been cut off itself. */
static int64_t last_heard_by_any_ms(const struct cluster *cluster, int32_t id)
{
    int64_t heard_ms = INT64_MIN;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        const struct cluster_soft *soft = cluster_soft_find(cluster, broker->id);
        if (soft == NULL || soft->min_insync == 0 || broker->fenced) continue;
        if (soft->silent_id != id) return INT64_MAX;
        heard_ms = MAX(heard_ms, soft->silent_since_ms);
    }
    return heard_ms == INT64_MIN ? INT64_MAX : heard_ms;
}

void suspicion_read_report(struct cluster *cluster,
                           struct cluster_soft *sender,
                           struct view tags,
                           int64_t now_ms)
{
    struct failover_report report = {.silent_id = -1};
    (void)failover_report_read(tags, &report);
    sender->min_insync = report.min_insync;
    sender->silent_id = report.silent_id;
    sender->silent_since_ms = now_ms - report.silent_ms;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        struct cluster_contact *contact = session_of(cluster, broker);
        /* It applies only to a session that began with this controller's election. */
        if (contact == NULL || contact->connection_id != 0) continue;
        int64_t heard_ms = last_heard_by_any_ms(cluster, broker->id);
        int64_t began_ms = contact->contact_ms + contact->suspicion.reported_ms;
        if (heard_ms >= contact->contact_ms) {
            contact->contact_ms = MIN(heard_ms, began_ms);
            cluster_session_set(cluster, contact);
        } else if (contact->suspicion.reported_ms == 0 &&
                   all_partitions_can_spare(cluster, broker->id)) {
            suspicion_silent_since(cluster, broker->id, heard_ms, now_ms);
        }
        contact->suspicion.reported_ms = began_ms - contact->contact_ms;
    }
}

static enum step_result remove_suspect(struct cluster *cluster,
                                       struct step *step,
                                       const struct image_node *broker,
                                       struct suspicion *suspicion)
{
    struct cluster_soft *soft = cluster_soft_get(cluster, broker->id);
    if (soft == NULL) return STEP_E_MEMORY;
    suspicion->state = SUSPICION_REMOVING;
    bool fences = all_partitions_can_spare(cluster, broker->id);
    struct change_sweep sweep = {.dead = broker->id,
                                 .unclean = -1,
                                 .alive = -1,
                                 .losing = -1,
                                 .in_isr = true,
                                 .if_spare = true};
    enum step_result result =
        fences ? cluster_fence(cluster, step, broker) : change_sweep(cluster, step, &sweep);
    if (result != STEP_DONE) return result;
    suspicion->state = SUSPICION_REMOVED;
    soft->suspicion.evidence = fences ? EVIDENCE_REFUSED : EVIDENCE_REFUSED_BUT_NEEDED;
    return STEP_DONE;
}

enum step_result suspicion_tick(struct cluster *cluster, struct step *step)
{
    int64_t next_ms = INT64_MAX;
    for (const struct image_node *broker = NULL; (broker = next_broker(cluster, broker)) != NULL;) {
        struct cluster_contact *contact = session_of(cluster, broker);
        if (contact == NULL || broker->fenced) continue;
        struct suspicion *suspicion = &contact->suspicion;
        if (suspicion->state != SUSPICION_REMOVING &&
            (suspicion->state != SUSPICION_REFUSED_TWICE || has_other_suspect(cluster, broker->id)))
            continue;
        /* A heartbeat that arrived before the second refusal may still be unread. */
        if (step_watermark_ms(step, 0, VIEW_NULL) >= suspicion->refused_ms)
            return remove_suspect(cluster, step, broker, suspicion);
        next_ms = step->now_ms + STEP_WATERMARK_RETRY_MS;
    }
    cluster->suspicion_check_ms = next_ms;
    return STEP_DONE;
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

static bool has_same_directories(const struct image_node *known,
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
    if (contact == NULL || contact->suspicion.state == SUSPICION_CONNECTED) return false;
    const struct suspicion *suspicion = &contact->suspicion;
    int64_t read_ms = step_watermark_ms(step, 0, VIEW_NULL);
    bool refuses = suspicion->state >= SUSPICION_REFUSED_TWICE && read_ms >= suspicion->refused_ms;
    bool same_endpoints = has_same_endpoints(known, in);
    /* Two processes on one host cannot have the same ports. */
    if (refuses && same_endpoints && uuid_equal(suspicion->same_host, in->incarnation_id) &&
        !uuid_equal(in->incarnation_id, (struct uuid){0}))
        return true;
    /* This may be an outdated copy of the disk, while the registered process still runs. */
    bool closed = contact->connection_id != 0 &&
                  read_ms >= suspicion->closed_ms + 2 * suspicion_interval_ms(cluster);
    return (refuses || closed) && (same_endpoints || !suspicion->accepts) &&
           step->now_ms >= suspicion_view(cluster, known->id).ignored_until_ms &&
           has_same_directories(known, in) && !has_other_suspect(cluster, known->id) &&
           all_partitions_can_spare(cluster, known->id);
}
