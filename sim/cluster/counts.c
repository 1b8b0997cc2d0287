/* counts.c - see counts.h. */
#include "sim/cluster/counts.h"

const char *counts_name(enum count count)
{
    static const char *const names[COUNTS] = {
        [COUNT_ACKNOWLEDGED] = "records acknowledged",
        [COUNT_READ] = "records read",
        [COUNT_FOLLOWER_READ] = "records read from followers",
        [COUNT_OFFSET_COMMITS] = "offset commits",
        [COUNT_OFFSET_CHECKS] = "offsets verified",
        [COUNT_TXN_COMMITS] = "transactions committed",
        [COUNT_TXN_ABORTS] = "transactions aborted",
        [COUNT_TXN_ABANDONED] = "transactions abandoned",
        [COUNT_TXN_FENCED] = "producers fenced",
        [COUNT_TXN_REPLAYS] = "stale requests replayed",
        [COUNT_TXN_OFFSETS] = "transactional offset commits",
        [COUNT_ABORTED_SKIPPED] = "aborted batches skipped",
        [COUNT_REASSIGNMENTS] = "reassignments",
        [COUNT_ELECTIONS] = "preferred elections",
        [COUNT_RECORD_DELETIONS] = "DeleteRecords",
        [COUNT_TOPIC_DELETIONS] = "topics deleted",
        [COUNT_VOTER_CHANGES] = "voter changes",
        [COUNT_LEADER_EPOCHS] = "partition leader epochs",
        [COUNT_RAFT_EPOCHS] = "Raft leader epochs",
        [COUNT_ISR_CHANGES] = "ISR changes",
        [COUNT_TRUNCATIONS] = "truncations",
        [COUNT_BATCHES_COMPARED] = "batches compared",
        [COUNT_IMAGES_COMPARED] = "images compared",
        [FAULT_KILL] = "kill",
        [FAULT_RESTART] = "controlled restart",
        [FAULT_POWER_CUT] = "power cut",
        [FAULT_BLACKOUT] = "power cut of all nodes",
        [FAULT_CRASH_POINT] = "crash point",
        [FAULT_WIPE] = "wiped disk",
        [FAULT_ONE_WAY] = "one-way partition",
        [FAULT_ISOLATION] = "isolation",
        [FAULT_PAUSE] = "pause",
        [FAULT_SHARD_PAUSE] = "shard pause",
        [FAULT_RESET] = "reset",
        [FAULT_HALF_OPEN] = "half open",
        [FAULT_DISK_ERROR] = "disk error",
        [FAULT_DISK_FULL] = "disk full",
        [FAULT_SLOW_DISK] = "slow disk",
        [FAULT_NO_MEMORY] = "no memory",
    };
    return names[count];
}
