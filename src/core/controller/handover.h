/* handover.h - replaces a leader that runs, but that its followers cannot connect to.
 *
 * A leader adds a HandoverOffer to an AlterPartition that takes its ISR below min.insync.replicas,
 * if all that it has acknowledged is committed (partition_may_hand_over). Every member of the ISR
 * then has those records, however long it has lagged. The controller accepts the offer if:
 *
 * - for a whole session, fewer than min.insync.replicas replicas have reached the leader, and
 * - at least that many reach another member of the ISR.
 *
 * No broker meets both conditions, and no preferred election lowers the number of replicas that
 * reach the leader. So leadership cannot go in circles while the network stays as it is.
 *
 * Pure. Internal to the controller. */
#pragma once

#include "core/lifecycle/reachability.h"
#include "core/metadata/image.h"

struct change;

/* The peers that one broker reports as refusing or silent. Zeroed: none. */
struct handover_evidence {
    int64_t reported_ms; /* When the last report arrived. */
    uint32_t count;
    struct handover_peer {
        int32_t id;
        int64_t epoch;    /* Of its registration. */
        int64_t since_ms; /* Every report from this one on has named it. */
    } peers[REACHABILITY_PEERS_MAX];
};

/* Call it for each heartbeat of that broker. */
void handover_note_report(struct handover_evidence *evidence,
                          const struct reachability *report,
                          const struct image *image,
                          int64_t now_ms);

enum handover_decision {
    HANDOVER_DECLINED, /* Or not offered. The proposed ISR applies. */
    /* The evidence or the controller is too new, so the leader must propose again. That delays no
     * write, because the proposed ISR could not commit any. */
    HANDOVER_POSTPONED,
    HANDOVER_ACCEPTED, /* Only then is `change` modified: it elects the successor. */
};

/* For a valid AlterPartition of the partition's leader. `tags` are those of the partition's entry.
 */
enum handover_decision handover_decide(struct change *change,
                                       struct image_ids proposed,
                                       struct view tags);
