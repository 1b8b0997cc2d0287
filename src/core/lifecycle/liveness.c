/* liveness.c - see liveness.h. */
#include "core/lifecycle/liveness.h"

#define INTERVAL_MAX_MS       250
#define INTERVALS_PER_SESSION 8
#define OBSERVERS_MIN         2U
#define RECONNECT_INTERVALS   2  /* A firewall may have forgotten only the old connection. */
#define DOUBT_INTERVALS       10 /* Enough for LIVENESS_RETRANSMITS with a backoff. */
#define UNHEARD_INTERVALS     5  /* A running broker fetches twice in that time. */

int64_t liveness_interval_ms(int64_t session_ms)
{
    return MIN(session_ms / INTERVALS_PER_SESSION + 1, INTERVAL_MAX_MS);
}

static void enter(struct liveness_link *link, enum link_state state, int64_t now_ms)
{
    link->state = state;
    link->state_ms = now_ms;
}

void liveness_link_event(struct liveness_link *link, enum link_event event, int64_t now_ms)
{
    static const enum link_state next[] = {[LINK_EVENT_RESPONSE] = LINK_STANDING,
                                           [LINK_EVENT_ACCEPTED] = LINK_STANDING,
                                           [LINK_EVENT_ENDED] = LINK_DOUBTED,
                                           [LINK_EVENT_REFUSED] = LINK_REFUSED};
    assert(link->interval_ms > 0);
    if (link->state == LINK_NEW && event != LINK_EVENT_RESPONSE) return;
    if (event == LINK_EVENT_RESPONSE)
        link->pending_until_ms = 0;
    else if (link->pending_until_ms == 0)
        link->pending_until_ms = now_ms + DOUBT_INTERVALS * link->interval_ms;
    enter(link, next[event], now_ms);
}

void liveness_link_check(struct liveness_link *link, uint32_t retransmits, int64_t now_ms)
{
    assert(link->state == LINK_DOUBTED);
    int64_t intervals = (now_ms - link->state_ms) / link->interval_ms;
    if (retransmits >= LIVENESS_RETRANSMITS && intervals >= RECONNECT_INTERVALS)
        enter(link, LINK_SILENT, now_ms);
    else if (intervals >= DOUBT_INTERVALS)
        enter(link, LINK_UNCLEAR, now_ms);
}

bool liveness_link_is_unanswered(const struct liveness_link *link)
{
    return link->state == LINK_DOUBTED || link->state == LINK_UNCLEAR || link->state == LINK_SILENT;
}

void liveness_link_discard_silence(struct liveness_link *link)
{
    if (link->state == LINK_SILENT) link->state = LINK_UNCLEAR;
}

enum peer_state liveness_link_evidence(const struct liveness_link *link)
{
    static const enum peer_state evidence[] = {
        [LINK_NEW] = PEER_UNCONFIRMED,  [LINK_STANDING] = PEER_REACHED,
        [LINK_DOUBTED] = PEER_REACHED,  [LINK_UNCLEAR] = PEER_UNCONFIRMED,
        [LINK_REFUSED] = PEER_REFUSING, [LINK_SILENT] = PEER_SILENT};
    return evidence[link->state];
}

/* A running broker replaces a closed heartbeat connection at once. */
int64_t liveness_wait_ms(const struct liveness_facts *facts)
{
    int64_t wait_ms = UNHEARD_INTERVALS * facts->interval_ms - facts->unheard_ms;
    if (facts->disconnected_ms > 0)
        wait_ms = MIN(wait_ms, facts->interval_ms - facts->disconnected_ms);
    return MAX(wait_ms, 0);
}

static bool has_proof(const struct liveness_facts *facts)
{
    return facts->proof == LIVENESS_ANY || facts->has_exited ||
           (facts->proof == LIVENESS_REFUSAL && facts->observers[PEER_REFUSING] > 0);
}

enum liveness_verdict liveness_judge(const struct liveness_facts *facts)
{
    const uint32_t *observers = facts->observers;
    if (liveness_wait_ms(facts) > 0) return LIVENESS_UNPROVEN;
    if (observers[PEER_REACHED] > 0) return LIVENESS_UNPROVEN;
    if (observers[PEER_REFUSING] + observers[PEER_SILENT] < OBSERVERS_MIN) return LIVENESS_UNPROVEN;
    if (facts->has_other_suspect || facts->was_misjudged || facts->risks_unclean_election)
        return LIVENESS_UNPROVEN;
    if (!has_proof(facts)) return LIVENESS_UNPROVEN;
    if (observers[PEER_REFUSING] > 0) return LIVENESS_CRASHED;
    return facts->unheard_ms >= UNHEARD_INTERVALS * facts->interval_ms ? LIVENESS_SILENT
                                                                       : LIVENESS_UNPROVEN;
}
