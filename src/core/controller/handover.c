/* handover.c - see handover.h. */
#include "core/controller/handover.h"

#include "core/controller/change.h"
#include "gen/tags/handover_offer.h"

static const struct handover_peer *find_peer(const struct handover_evidence *evidence,
                                             const struct image_node *broker)
{
    for (uint32_t i = 0; i < evidence->count; i++)
        if (evidence->peers[i].id == broker->id && evidence->peers[i].epoch == broker->epoch)
            return &evidence->peers[i];
    return NULL;
}

void handover_note_report(struct handover_evidence *evidence,
                          const struct reachability *report,
                          const struct image *image,
                          int64_t now_ms)
{
    struct handover_evidence next = {.reported_ms = now_ms};
    for (uint32_t i = 0; i < report->count; i++) {
        const struct image_node *broker = image_broker(image, report->ids[i]);
        if (broker == NULL || reachability_of(report, broker->id, broker->epoch) < PEER_REFUSING)
            continue;
        const struct handover_peer *known = find_peer(evidence, broker);
        next.peers[next.count++] =
            known != NULL ? *known : (struct handover_peer){broker->id, broker->epoch, now_ms};
    }
    *evidence = next;
}

/* For how long a registered broker has reported the leader as unreachable; -1: it does not. The
 * time after its last heartbeat does not count, because it may have been paused. But the
 * controller's own broker has no session, and may send only changes. */
static int64_t cut_off_ms(const struct change *change, int32_t id)
{
    const struct cluster *cluster = change->cluster;
    const struct cluster_soft *soft = cluster_soft_find(cluster, id);
    if (soft == NULL || id == change->now->leader) return -1;
    const struct handover_peer *peer =
        find_peer(&soft->unreached, image_broker(cluster->image, change->now->leader));
    if (peer == NULL) return -1;
    bool is_own = cluster_is_own_broker(cluster, image_broker(cluster->image, id));
    return (is_own ? change->step->now_ms : soft->unreached.reported_ms) - peer->since_ms;
}

/* The live replicas, the leader included, that have not been cut off from it for so long. */
static uint32_t count_possible_isr(const struct change *change, int64_t duration_ms)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < change->replicas.count; i++) {
        int32_t id = change->replicas.items[i];
        count += change_acceptable(change, id) && cut_off_ms(change, id) < duration_ms;
    }
    return count;
}

/* The live replicas that reach this one, itself included. */
static uint32_t count_reaching(const struct change *change, int32_t candidate)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < change->replicas.count; i++) {
        int32_t id = change->replicas.items[i];
        count += change_acceptable(change, id) &&
                 change_peer_state(change->cluster, id, candidate) == PEER_REACHED;
    }
    return count;
}

/* The first member of the ISR that the most replicas reach, and at least `needed`; or none. */
static int32_t find_successor(const struct change *change, uint32_t needed)
{
    int32_t successor = IMAGE_NO_LEADER;
    for (uint32_t i = 0; i < change->replicas.count; i++) {
        int32_t id = change->replicas.items[i];
        if (!image_ids_have(change->isr, id) || !change_acceptable(change, id)) continue;
        uint32_t count = count_reaching(change, id);
        if (count < needed) continue;
        successor = id;
        needed = count + 1;
    }
    return successor;
}

/* Whether this controller is new, and has had no heartbeat from one of the live replicas. */
static bool awaits_reports(const struct change *change)
{
    const struct cluster *cluster = change->cluster;
    if (change->step->now_ms - cluster->activated_ms >= cluster->options.session_timeout_ms)
        return false;
    for (uint32_t i = 0; i < change->replicas.count; i++) {
        int32_t id = change->replicas.items[i];
        const struct cluster_soft *soft = cluster_soft_find(cluster, id);
        if (change_acceptable(change, id) && (soft == NULL || soft->beat_next == 0)) return true;
    }
    return false;
}

enum handover_decision handover_decide(struct change *change,
                                       struct image_ids proposed,
                                       struct view tags)
{
    int32_t min_insync;
    if (!handover_offer_read(tags, &min_insync)) return HANDOVER_DECLINED;
    uint32_t needed = MIN((uint32_t)min_insync, change->replicas.count);
    if (proposed.count >= needed || !change->cluster->fast_failover) return HANDOVER_DECLINED;
    if (awaits_reports(change)) return HANDOVER_POSTPONED;
    if (count_possible_isr(change, 0) >= needed) return HANDOVER_DECLINED;
    int32_t successor = find_successor(change, needed);
    if (successor == IMAGE_NO_LEADER) return HANDOVER_DECLINED;
    if (count_possible_isr(change, change->cluster->options.session_timeout_ms) >= needed)
        return HANDOVER_POSTPONED;
    change->designated = successor;
    /* Otherwise writes would wait for the former leader until it lags. */
    int32_t leader = change->now->leader;
    if (change_peer_state(change->cluster, leader, successor) >= PEER_REFUSING)
        change->isr = change_without(change->step->arena, change->isr, change_one(&leader));
    return HANDOVER_ACCEPTED;
}
