/* broker_lifecycle.c - see broker_lifecycle.h. */
#include "core/lifecycle/broker_lifecycle.h"

#include "gen/broker_heartbeat_response.h"
#include "gen/errors.h"

#define RETRY_MS     250 /* Kafka waits a whole interval, which leaves two attempts per session. */
#define POLL_MS      10  /* The shortest gap between heartbeats that only report progress. */
#define RECONNECT_MS 50  /* The same for heartbeats that only replace a lost connection. */
#define UNHEARD_MS   400 /* A heartbeat after RETRY_MS has had its response by then. */

void broker_lifecycle_init(struct broker_lifecycle *life,
                           const struct broker_lifecycle_options *options)
{
    assert(options->interval_ms > 0);
    *life = (struct broker_lifecycle){
        .options = *options,
        .state = BROKER_STARTING,
        .report = {.metadata_offset = -1, .want_fence = true},
        .epoch = -1,
        .must_register = true,
        .directory_deadline_ms = INT64_MAX,
        .peer_since_ms = INT64_MAX,
        .alone_since_ms = INT64_MAX,
    };
}

static void stop(struct broker_lifecycle *life, enum broker_stop_reason reason)
{
    if (life->state == BROKER_STOPPED) return;
    life->state = BROKER_STOPPED;
    life->stop_reason = reason;
}

/* A shard that is blocked for a session gets its broker fenced, as a blocked process would. The
 * last unfenced broker stays, because its other shards still serve. If all brokers are blocked,
 * their different waits let one of them become that last one. */
static void check_shards(struct broker_lifecycle *life, const struct broker_facts *facts)
{
    if (!facts->peer_unfenced)
        life->peer_since_ms = INT64_MAX;
    else if (life->peer_since_ms == INT64_MAX)
        life->peer_since_ms = facts->now_ms;
    int64_t wait_ms = (facts->rank + INT64_C(1)) * life->options.interval_ms;
    life->blocked = facts->blocked_ms >= life->options.session_ms &&
                    life->peer_since_ms <= facts->now_ms - wait_ms;
}

/* A heartbeat must have failed, because time also passes while this process is paused.
 * Heartbeats may resume before the metadata does, so the isolation lasts until that moves too. */
static void check_isolation(struct broker_lifecycle *life, const struct broker_facts *facts)
{
    life->session_in_doubt = life->state >= BROKER_RUNNING && !facts->needed_voter &&
                             life->error != KAFKA_NONE && life->error != KAFKA_STALE_BROKER_EPOCH &&
                             facts->now_ms - life->contact_ms >= life->options.session_ms;
    if (life->isolation == ISOLATION_NONE) life->isolation_offset = facts->metadata_offset;
    /* When a voter returns, this broker needs time to find the controller that is then elected. */
    struct peer_summary peers = facts->peers;
    if (peers.voters_refuse) life->no_quorum_until_ms = facts->now_ms + life->options.session_ms;
    peers.voters_refuse = facts->now_ms < life->no_quorum_until_ms;
    if (life->session_in_doubt) {
        life->isolation = reachability_isolation(&peers);
        life->doubt_ms = facts->now_ms;
    } else if (facts->metadata_offset > life->isolation_offset ||
               facts->now_ms - life->doubt_ms >= life->options.session_ms) {
        life->isolation = ISOLATION_NONE;
    }
}

/* A broker that no node answers may be replaced, and would then lose what it acknowledges early.
 * While no broker answers, heartbeats are frequent, and show whether the controller does. Returns
 * when to check again. */
static int64_t check_replacement(struct broker_lifecycle *life, const struct broker_facts *facts)
{
    bool alone = life->state >= BROKER_RUNNING && !facts->needed_voter && facts->peers.count > 0 &&
                 facts->peers.unanswered_count == facts->peers.count;
    life->alone_since_ms = alone ? MIN(life->alone_since_ms, facts->now_ms) : INT64_MAX;
    int64_t due_ms = alone ? MAX(life->alone_since_ms, life->contact_ms) + UNHEARD_MS : INT64_MAX;
    if (facts->now_ms >= due_ms) {
        life->may_be_replaced = true;
        life->unheard_ms = facts->now_ms;
        life->unheard_offset = facts->metadata_offset;
        return INT64_MAX;
    }
    int64_t until_ms = life->unheard_ms + life->options.session_ms;
    life->may_be_replaced &=
        facts->metadata_offset <= life->unheard_offset && facts->now_ms < until_ms;
    return life->may_be_replaced ? MIN(due_ms, until_ms) : due_ms;
}

/* One of two voters can append a fence alone, and it is committed when the other one returns. */
static bool needs_early_acks_feature(const struct broker_facts *facts)
{
    return facts->may_be_fenced_early && !facts->sessionless;
}

/* A firewall can make the voters refuse connections too, but it ends no process. */
static enum early_acks_waiver waiver_of(const struct broker_lifecycle *life,
                                        const struct broker_facts *facts)
{
    bool is_unheard =
        life->error != KAFKA_NONE && facts->now_ms - life->contact_ms >= life->options.session_ms;
    if (is_unheard || (facts->peers.voters_refuse && facts->exited_epoch > 0))
        return EARLY_ACKS_NO_CONTROLLER;
    return needs_early_acks_feature(facts) ? EARLY_ACKS_NO_WAIVER : EARLY_ACKS_NO_EARLY_FENCING;
}

/* An amendment that has timed out can still take effect, and undo a later one. */
static enum early_acks_state early_acks_after(enum early_acks_state state,
                                              const struct broker_facts *facts)
{
    bool wanted = facts->wants_early_acks && needs_early_acks_feature(facts);
    if (state == EARLY_ACKS_NONE || state == EARLY_ACKS_WITHDRAWN) {
        if (facts->has_early_acks) return EARLY_ACKS_WITHDRAWN;
        return wanted ? EARLY_ACKS_REQUESTED : EARLY_ACKS_NONE;
    }
    if (!facts->has_early_acks) return EARLY_ACKS_REQUESTED;
    return wanted ? EARLY_ACKS_REGISTERED : EARLY_ACKS_WITHDRAWN;
}

static void check_early_acks(struct broker_lifecycle *life, const struct broker_facts *facts)
{
    enum early_acks_state next = early_acks_after(life->early_acks, facts);
    if (next != life->early_acks) life->amend_ms = 0;
    life->early_acks = next;
    life->early_acks_waiver = waiver_of(life, facts);
}

/* Only after a successful heartbeat: it must neither cost the session, nor undo UnregisterBroker.
 * A fenced broker leads nothing, and would have to catch up with each amendment. */
static int64_t amendment_due_ms(const struct broker_lifecycle *life,
                                const struct broker_facts *facts)
{
    bool differs =
        life->early_acks == EARLY_ACKS_REQUESTED || life->early_acks == EARLY_ACKS_WITHDRAWN;
    bool may_amend = life->state == BROKER_RUNNING && life->error == KAFKA_NONE &&
                     !life->owes_heartbeat && !life->must_register &&
                     facts->registered_epoch == life->epoch && !facts->fenced;
    return differs && may_amend ? life->amend_ms : INT64_MAX;
}

static struct broker_report report_of(const struct broker_lifecycle *life,
                                      const struct broker_facts *facts)
{
    bool has_cordons = facts->cordons_supported && facts->ready;
    return (struct broker_report){
        .metadata_offset = facts->metadata_offset,
        .want_fence = !facts->ready ||
                      ((facts->steps_aside || life->blocked) && life->state == BROKER_RUNNING),
        .want_shut_down = life->state == BROKER_PENDING_SHUTDOWN,
        .has_cordons = has_cordons,
        .offline = life->report.offline | facts->offline,
        .cordoned = has_cordons ? facts->cordoned & ~facts->offline : 0,
        .exited_epoch = facts->exited_epoch,
        .reachability = facts->reachability,
        .evidence = facts->evidence,
    };
}

static bool has_news(const struct broker_report *last, const struct broker_report *now)
{
    return last->want_fence != now->want_fence || last->want_shut_down != now->want_shut_down ||
           last->has_cordons != now->has_cordons || last->offline != now->offline ||
           last->cordoned != now->cordoned || last->exited_epoch != now->exited_epoch ||
           !reachability_equal(&last->reachability, &now->reachability) ||
           !reachability_equal(&last->evidence, &now->evidence);
}

static int64_t request_due_ms(const struct broker_lifecycle *life,
                              const struct broker_facts *facts,
                              const struct broker_report *report)
{
    int64_t interval_ms = life->options.interval_ms, retry_ms = MIN(interval_ms, RETRY_MS);
    if (life->error == KAFKA_STALE_BROKER_EPOCH && !has_news(&life->report, report))
        return life->sent_ms + interval_ms;
    if (life->error != KAFKA_NONE) return life->sent_ms + retry_ms;
    if (life->must_register || life->owes_heartbeat || has_news(&life->report, report)) return 0;
    if (life->alone_since_ms != INT64_MAX && life->state == BROKER_RUNNING)
        return life->sent_ms + retry_ms;
    if (life->state == BROKER_PENDING_SHUTDOWN)
        return life->sent_ms + MIN(POLL_MS + life->sent_ms - life->shutdown_began_ms, retry_ms);
    bool unfencing = !report->want_fence && (facts->fenced || life->state < BROKER_RUNNING);
    if ((unfencing || facts->peer_shutting_down) &&
        report->metadata_offset > life->report.metadata_offset)
        return life->sent_ms + POLL_MS;
    if (facts->disconnected) return life->sent_ms + MIN(RECONNECT_MS, interval_ms);
    return facts->sessionless && !unfencing ? INT64_MAX : life->sent_ms + interval_ms;
}

/* Stop if a deadline has passed. Returns the nearest one. */
static int64_t check_deadlines(struct broker_lifecycle *life, const struct broker_facts *facts)
{
    if ((facts->offline & ~life->offline_delivered) == 0)
        life->directory_deadline_ms = INT64_MAX;
    else if (life->directory_deadline_ms == INT64_MAX)
        life->directory_deadline_ms =
            facts->now_ms + MIN(life->options.directory_timeout_ms, INT64_MAX / 2);
    if (facts->now_ms >= life->directory_deadline_ms) stop(life, BROKER_STOP_DIRECTORY_UNREPORTED);
    if (life->state != BROKER_PENDING_SHUTDOWN) return life->directory_deadline_ms;

    /* When the session ends, a controller that is alive moves the leaders anyway. */
    int64_t deadline_ms = life->shutdown_deadline_ms;
    if (!facts->sessionless)
        deadline_ms = MIN(deadline_ms, life->contact_ms + life->options.session_ms);
    if (facts->now_ms >= deadline_ms) stop(life, BROKER_STOP_TIMED_OUT);
    return MIN(deadline_ms, life->directory_deadline_ms);
}

static bool is_registering(const struct broker_lifecycle *life)
{
    return life->in_flight == BROKER_SEND_REGISTRATION || life->in_flight == BROKER_SEND_AMENDMENT;
}

enum broker_request broker_lifecycle_poll(struct broker_lifecycle *life,
                                          const struct broker_facts *facts)
{
    /* A renewal after UnregisterBroker gets a new epoch, which the metadata may show first. */
    bool renewing = life->must_register || is_registering(life);
    if (!renewing && facts->registered_epoch > life->epoch) {
        /* Until the first heartbeat, a delayed request of the previous run can replace it. */
        if (life->state == BROKER_STARTING)
            life->must_register = true;
        else
            stop(life, BROKER_STOP_REPLACED);
    }
    check_shards(life, facts);
    check_isolation(life, facts);
    check_early_acks(life, facts);
    int64_t check_ms = check_replacement(life, facts);
    life->next_ms = check_deadlines(life, facts);
    life->next_ms = MIN(life->next_ms, check_ms);
    if (life->state == BROKER_STOPPED) life->next_ms = INT64_MAX;
    if (life->state == BROKER_STOPPED || life->in_flight != BROKER_SEND_NOTHING)
        return BROKER_SEND_NOTHING;
    struct broker_report report = report_of(life, facts);
    int64_t due_ms = request_due_ms(life, facts, &report);
    int64_t amend_ms = amendment_due_ms(life, facts);
    if (MIN(due_ms, amend_ms) > facts->now_ms) {
        life->next_ms = MIN(life->next_ms, MIN(due_ms, amend_ms));
        return BROKER_SEND_NOTHING;
    }
    life->sent_ms = facts->now_ms;
    life->owes_heartbeat = amend_ms <= facts->now_ms;
    if (life->owes_heartbeat) {
        life->amend_ms = facts->now_ms + life->options.interval_ms;
        return life->in_flight = BROKER_SEND_AMENDMENT;
    }
    assert(life->must_register || life->epoch >= 0);
    life->in_flight = life->must_register ? BROKER_SEND_REGISTRATION : BROKER_SEND_HEARTBEAT;
    if (!life->must_register) life->report = report;
    life->must_register = false;
    return life->in_flight;
}

/* A duplicate is not among these: the session of this broker's previous run may still be open. */
static bool is_permanent(int16_t error)
{
    return error == KAFKA_INCONSISTENT_CLUSTER_ID || error == KAFKA_UNSUPPORTED_VERSION ||
           error == KAFKA_INVALID_REGISTRATION;
}

void broker_lifecycle_registered(struct broker_lifecycle *life, int16_t error, int64_t epoch)
{
    assert(is_registering(life));
    bool is_amendment = life->in_flight == BROKER_SEND_AMENDMENT;
    life->in_flight = BROKER_SEND_NOTHING;
    life->error = error;
    if (error == KAFKA_NONE && epoch < 0) life->error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (life->error == KAFKA_NONE) {
        life->epoch = epoch;
        life->contact_ms = life->sent_ms;
        life->report.has_cordons = false; /* A registration resets the controller's list. */
    } else if (life->epoch < 0 && is_permanent(error)) {
        stop(life, BROKER_STOP_REJECTED);
    } else if (life->epoch >= 0 && error == KAFKA_DUPLICATE_BROKER_REGISTRATION) {
        stop(life, BROKER_STOP_REPLACED);
    } else if (!is_permanent(error) && !is_amendment) {
        life->must_register = true;
    }
}

void broker_lifecycle_heartbeat(struct broker_lifecycle *life,
                                int16_t error,
                                const struct broker_heartbeat_response *response)
{
    assert(life->in_flight == BROKER_SEND_HEARTBEAT);
    life->in_flight = BROKER_SEND_NOTHING;
    life->error = error;
    if (error == KAFKA_STALE_BROKER_EPOCH && life->report.want_shut_down)
        stop(life, BROKER_STOP_CLEAN); /* It was unregistered and leads nothing. */
    if (error != KAFKA_NONE) return;
    life->contact_ms = life->sent_ms;
    life->offline_delivered = life->report.offline;
    if (life->state == BROKER_STARTING && response->is_caught_up) life->state = BROKER_RECOVERY;
    if (life->state == BROKER_RECOVERY && !response->is_fenced) life->state = BROKER_RUNNING;
    if (life->report.want_shut_down && response->should_shut_down) stop(life, BROKER_STOP_CLEAN);
}

void broker_lifecycle_renew(struct broker_lifecycle *life)
{
    life->must_register = true;
}

void broker_lifecycle_shut_down(struct broker_lifecycle *life, int64_t now_ms, int64_t timeout_ms)
{
    if (life->state >= BROKER_PENDING_SHUTDOWN) return;
    bool never_unfenced = life->report.want_fence && life->state < BROKER_RUNNING;
    if (never_unfenced || timeout_ms == 0) {
        stop(life, BROKER_STOP_CLEAN);
        return;
    }
    life->state = BROKER_PENDING_SHUTDOWN;
    life->shutdown_began_ms = now_ms;
    life->shutdown_deadline_ms = now_ms + timeout_ms;
}
