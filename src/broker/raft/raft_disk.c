/* raft_disk.c - the condition of the metadata directory, as the quorum and other nodes learn it. */
#include <stdio.h>

#include "broker/disks.h"
#include "broker/raft/raft_inside.h"

#define PATH_SHOWN_BYTES 160

void raft_disk_turn(struct raft *raft)
{
    const struct node *node = raft->node;
    struct disk_report report = disks_report(node, node->options.metadata_dir);
    /* A follower waits until its disk has proved itself; a leader whose disk works again stays. */
    bool leads = quorum_role(raft->quorum) == QUORUM_LEADER;
    raft->disk.condition = leads ? report.symptom : report.condition;
    if (raft->disk.condition == DISK_HEALTHY) return;
    bool recovering = report.symptom == DISK_HEALTHY;
    (void)snprintf(raft->disk.text, sizeof(raft->disk.text),
                   "node %d: the metadata directory \"%.*s\" %s %s%s", node->options.node_id,
                   PATH_SHOWN_BYTES, raft->log_dir, recovering ? "was" : "is",
                   disk_condition_name(recovering ? report.condition : report.symptom),
                   recovering ? " and is recovering" : "");
}

struct view raft_sick_directories(struct raft *raft)
{
    struct raft_event storage;
    if (raft->state != RAFT_JOINED) return VIEW_EMPTY;
    arena_reset(&raft->arena);
    return quorum_disk_reports(raft->quorum, raft_event(raft, &storage));
}
