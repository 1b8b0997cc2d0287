/* decommission.c - see decommission.h. */
#include "admin/moves/decommission.h"

#include "admin/moves/cordon.h"
#include "admin/tasks/membership.h"
#include "gen/unregister_controller_request.h"

#define ROUNDS_MAX                                                                                 \
    5 /* Of planning again, around brokers that fail and topics that are created.                  \
       */
#define POLL_MS 200

#define NAME_OF(p) (int)(p)->topic.size, (const char *)(p)->topic.data, (p)->index

static bool is_on(const struct balance_partition *p, int32_t broker)
{
    return balance_contains(p->current, p->current_count, broker);
}

/* ---- planning -------------------------------------------------------------------------------- */

/* Selects the partitions that have a leader or, with `lost`, the offline ones that have no other
 * replica. */
static void select_partitions(struct decommission *d, bool lost)
{
    struct balance_plan *plan = &d->layout.plan;
    d->offline = 0;
    for (struct balance_partition *p = plan->partitions;
         p < plan->partitions + plan->partition_count; p++) {
        if (!is_on(p, d->id)) continue;
        d->offline += p->offline;
        if (lost ? !p->offline || p->current_count > 1 : p->offline) continue;
        p->target_count = p->current_count;
        p->offline = false;
    }
}

static bool make_plan(struct decommission *d, bool lost)
{
    struct talk *talk = d->moves->talk;
    if (!talk_renew(talk) || !layout_read(talk, &d->layout)) return false;
    struct balance_broker *broker = layout_broker(&d->layout, d->id);
    if (broker != NULL) broker->state = BALANCE_DRAINED;
    d->is_running = talk_has_broker(talk, d->id);
    d->layout.plan.measure = d->measure;
    d->layout.plan.only_required = true;
    select_partitions(d, lost);
    if (!layout_compute(talk, &d->layout)) return false;
    if (layout_report_problems(talk, &d->layout) == 0) return true;
    talk_report(talk, TALK_ERROR, "the replicas of broker %d do not fit on the other brokers",
                d->id);
    talk_report(
        talk, TALK_HINT,
        "add a broker, or run `dohle cluster rebalance --topic TOPIC --lower-replication-factor N`");
    return false;
}

/* `*voter` is NULL if the node is none. */
static bool check_quorum(struct decommission *d, const quorum_replica **voter)
{
    struct talk *talk = d->moves->talk;
    const quorum_description *quorum = cluster_state_quorum(talk);
    if (quorum == NULL) return false;
    *voter = membership_find(quorum->current_voters.items, quorum->current_voters.count, d->id);
    if (*voter == NULL) return true;
    if (quorum->current_voters.count > 1) return membership_can_spare(talk, quorum, *voter);
    talk_report(talk, TALK_ERROR,
                "node %d is the only voter; first add another with `dohle cluster add-controller`",
                d->id);
    return false;
}

/* The controller lists a broker that has just died until its session expires. */
static bool await_response_or_fencing(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    int64_t deadline_ms = talk_now_ms(talk) + d->moves->patience_ms;
    while (talk_has_broker(talk, d->id) && talk_try_reach(talk, TALK_BROKER(d->id)) == NULL) {
        if (talk_now_ms(talk) >= deadline_ms || *d->moves->interrupted) {
            talk_report(
                talk, TALK_ERROR,
                "%s; it is not fenced yet. If it has stopped, run this command again in a few seconds. Otherwise make it reachable, or stop it",
                talk->problem);
            return false;
        }
        talk_pause(talk, POLL_MS);
        if (!talk_renew(talk) || !moves_keep_lock(d->moves)) return false;
    }
    return true;
}

bool decommission_check(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    const quorum_replica *voter;
    if (!await_response_or_fencing(d) || !check_quorum(d, &voter)) return false;
    d->is_voter = voter != NULL;
    if (!make_plan(d, false) || !layout_is_complete(talk, &d->layout)) return false;
    if (d->is_voter || layout_broker(&d->layout, d->id) != NULL) return true;
    talk_report(
        talk, TALK_ERROR,
        "node %d is not in the cluster: it is not registered, has no replicas and is no voter; see `dohle cluster brokers`",
        d->id);
    return false;
}

bool decommission_check_offline(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    const struct balance_plan *plan = &d->layout.plan;
    enum talk_message kind = d->accept_loss ? TALK_WARNING : TALK_ERROR;
    for (const struct balance_partition *p = plan->partitions;
         p < plan->partitions + plan->partition_count; p++) {
        if (!p->offline || !is_on(p, d->id)) continue;
        if (p->current_count == 1)
            talk_report(talk, kind, "%.*s-%d is offline, and broker %d has its only replica%s",
                        NAME_OF(p), d->id,
                        d->accept_loss ? "; it starts again without records" : "");
        else
            talk_report(
                talk, kind,
                "%.*s-%d is offline, and broker %d may have its latest records; `dohle cluster elect %.*s %d --unclean` elects another replica",
                NAME_OF(p), d->id, NAME_OF(p));
    }
    if (d->offline == 0 || d->accept_loss) return true;
    talk_report(talk, TALK_ERROR,
                "broker %d stays registered, because it may have the only copy of records", d->id);
    talk_report(
        talk, TALK_HINT,
        "start it and run this command again, or give those records up with `dohle cluster decommission %d --accept-loss`",
        d->id);
    return false;
}

/* ---- the steps ------------------------------------------------------------------------------- */

static bool cordon(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    if (!d->is_running) return true;
    if (!cordon_is_supported(talk)) {
        talk_report(
            talk, TALK_WARNING,
            "broker %d cannot be cordoned before metadata.version 4.3; create no topics until this command ends",
            d->id);
        return true;
    }
    if (!cordon_set(talk, &d->moves->saved, d->id)) return false;
    d->completed(d, DECOMMISSION_CORDONED);
    return true;
}

/* Ends with a plan that is empty. */
static bool drain(struct decommission *d, bool lost)
{
    for (int round = 0; make_plan(d, lost); round++) {
        if (d->layout.plan.move_count == 0) return true;
        if (round == ROUNDS_MAX) {
            talk_report(d->moves->talk, TALK_ERROR,
                        "broker %d still has replicas; run the command again to continue", d->id);
            return false;
        }
        if (moves_run(d->moves, &d->layout.plan, lost) == MOVES_STOPPED) return false;
    }
    return false;
}

static bool succeeded(struct talk *talk, const char *what, struct membership_answer answer)
{
    if (answer.received && answer.error != KAFKA_NONE)
        (void)talk_fail_with(talk, what, answer.error, answer.message);
    return answer.received && answer.error == KAFKA_NONE;
}

static bool remove_voter(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    const quorum_replica *voter;
    if (!check_quorum(d, &voter)) return false;
    if (voter == NULL) return true;
    if (!succeeded(talk, "removing the voter", membership_remove_voter(talk, voter))) return false;
    d->completed(d, DECOMMISSION_VOTER_REMOVED);
    return true;
}

static bool unregister(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    if (talk_offers(talk, &wire_unregister_controller_request)) {
        struct membership_answer answer = membership_unregister_controller(talk, d->id);
        bool needless = answer.error == KAFKA_CONTROLLER_ID_NOT_REGISTERED ||
                        answer.error == KAFKA_UNSUPPORTED_VERSION;
        if (!needless && !succeeded(talk, "unregistering the controller", answer)) return false;
    }
    struct membership_answer answer = membership_unregister_broker(talk, d->id);
    return answer.error == KAFKA_BROKER_ID_NOT_REGISTERED ||
           succeeded(talk, "unregistering the broker", answer);
}

/* A broker without a cordon can get a replica until the moment it is unregistered. */
static bool drain_latecomers(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    int32_t accepted = d->offline;
    int64_t deadline_ms = talk_now_ms(talk) + talk->timeout_ms;
    while (talk_renew(talk) && talk_has_broker(talk, d->id) && talk_now_ms(talk) < deadline_ms)
        talk_pause(talk, POLL_MS / 4);
    if (!drain(d, false)) return false;
    if (d->offline <= accepted) return true;
    talk_report(
        talk, TALK_ERROR,
        "broker %d got a replica just before it was unregistered; restart it and run this command again",
        d->id);
    return false;
}

static bool goes_on(const struct decommission *d)
{
    if (!*d->moves->interrupted) return moves_keep_lock(d->moves);
    talk_report(d->moves->talk, TALK_ERROR, "interrupted; run the command again to continue");
    return false;
}

/* The loss was accepted for what was offline at the start, not for a broker that dies later. */
static bool settle_offline(struct decommission *d, int32_t accepted)
{
    d->accept_loss &= d->offline <= accepted;
    if (!decommission_check_offline(d)) return false;
    return d->offline == 0 || (goes_on(d) && drain(d, true));
}

bool decommission_run(struct decommission *d)
{
    int32_t accepted = d->offline;
    if (!goes_on(d) || !cordon(d) || !drain(d, false) || !settle_offline(d, accepted)) return false;
    if (d->offline == 0) d->completed(d, DECOMMISSION_DRAINED);
    /* An unregistered broker can no longer change its configs. */
    if (!moves_restore(d->moves)) return false;
    if (!goes_on(d) || !remove_voter(d) || !unregister(d) || !drain_latecomers(d)) return false;
    d->completed(d, DECOMMISSION_UNREGISTERED);
    return true;
}

/* Only the broker itself can lift its cordon. */
static bool lift_cordon(struct decommission *d)
{
    struct talk *talk = d->moves->talk;
    d->is_running = talk_has_broker(talk, d->id);
    if (d->is_running) return cordon_lift(talk, &d->moves->saved, d->id);
    const struct describe_cluster_response *cluster = cluster_state_brokers(talk);
    if (cluster == NULL) return false;
    for (int32_t i = 0; i < cluster->brokers.count; i++) {
        if (cluster->brokers.items[i].broker_id != d->id) continue;
        talk_report(
            talk, TALK_WARNING,
            "broker %d is down and keeps its cordon, if it has one; run this command again when it is back",
            d->id);
        return true;
    }
    talk_report(talk, TALK_ERROR,
                "broker %d is not registered; start or restart it, and run this command again",
                d->id);
    return false;
}

bool decommission_cancel(struct decommission *d)
{
    int32_t others = moves_cancel(d->moves, d->id);
    bool done = others >= 0 && lift_cordon(d);
    return moves_end(d->moves, others == 0) && done;
}
