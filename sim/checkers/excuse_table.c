/* excuse_table.c - every exception, with its reason, its effect on users and its usual rate.
 *
 * A rate is the number of seeds that used the exception, among the first excuse_sample_seeds[] from
 * 99000001 on. The summary of such a run prints it.
 *
 * After a change, run tools/doc_tables.py, which reads this file to list the effects in
 * docs/reference/simulator-exceptions.md. */
#include "sim/checkers/excuse.h"

const uint32_t excuse_sample_seeds[EXCUSE_SAMPLES] = {
    [EXCUSE_IN_SINGLE] = 250,  [EXCUSE_IN_CLUSTER] = 1200, [EXCUSE_IN_BIT_ROT] = 800,
    [EXCUSE_IN_HEADERS] = 100, [EXCUSE_IN_BACKUP] = 150,   [EXCUSE_IN_MIRROR] = 150,
    [EXCUSE_IN_MOVES] = 150,
};

/* clang-format off */
/* Effects that several exceptions share. */
static const char classic_members[] =
    "A classic group's members are stored when a rebalance ends. A coordinator that restarts "
    "before that forgets new members, and keeps removed ones for one session.";
static const char no_other_replica[] =
    "A partition without another eligible replica is offline while its leader's shard is "
    "blocked, or after that broker is fenced.";
static const char loss_reported[] =
    "A mistake can [destroy the last copy of a record](../guarantees.md#what-can-lose-records). "
    "Accepting a loss deletes records, and can bring deleted keys back.";
static const char only_copy[] =
    "Records are lost if [their only copy](../guarantees.md#what-can-lose-records) fails, is not "
    "synced at a power failure, or is a damaged remote segment.";
static const char fewer_replicas[] =
    "While a reassignment or a refetch leaves a partition with fewer replicas, one fault can "
    "stop its writes, and two damaged copies can lose a batch.";
static const char unreadable_copy[] =
    "If the last complete copy of a log is damaged or stays unreadable, some or all of its "
    "records are unavailable.";
static const char header_unnoticed[] =
    "A damaged base offset or leader epoch [can go unnoticed](healing.md#limits).";
static const char elect_leader[] =
    "[Elect a leader](../repair/offline-partition.md) if no available replica is known to have "
    "all committed records.";
static const char node_files[] =
    "Repair a damaged [journal](../repair/journal.md), "
    "[`meta.properties`](../repair/meta-properties.md) or [metadata "
    "log](../repair/voter-disk.md).";
static const char follow_advice[] =
    "Follow a broker's advice to [accept a loss](../repair/corrupt-replica.md), or to lower "
    "`min.insync.replicas` for a refetch.";
static const char damaged_object[] =
    "Delete a [damaged remote segment](tiered-safety.md) or its offsets, so that followers can "
    "join the ISR.";

const struct excuse_row excuse_table[EXCUSES] = {
    /* Responses of a node that has been replaced, and requests that arrive late. */
    [EXCUSE_DEPOSED_LEADER_OFFSETS] = {
        "deposed-leader-offsets", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 157,
        .reason = "Clients ignore offsets and OFFSET_OUT_OF_RANGE from a broker that may have "
                  "outdated metadata.",
        .effect = "A former leader can return outdated offsets, and a follower can return "
                  "`OFFSET_OUT_OF_RANGE`."},
    [EXCUSE_DEPOSED_GROUP_COORDINATOR] = {
        "deposed-group-coordinator", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 250,
        .reason = "Responses of a group coordinator that may be deposed are not checked.",
        .effect = "A former group coordinator can return outdated members, assignments and "
                  "committed offsets."},
    [EXCUSE_DEPOSED_SHARE_LEADER] = {
        "deposed-share-leader", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A broker with outdated metadata may deliver a record whose acknowledgement was "
                  "confirmed.",
        .effect = "A former leader can deliver records again that a share group has "
                  "acknowledged."},
    [EXCUSE_DEPOSED_CONTROLLER] = {
        "deposed-controller", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A client repeats CreateTopics after TOPIC_ALREADY_EXISTS while a controller is "
                  "deposed.",
        .effect = "A former controller can report that a deleted topic still exists."},
    [EXCUSE_NEW_LEADER_WATERMARK] = {
        "new-leader-watermark", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 28,
        .reason = "In a cluster, a Fetch may return a lower high watermark than before, and "
                  "DeleteRecords may refuse a committed offset.",
        .effect = "A new leader's high watermark can at first be lower than its predecessor's."},
    [EXCUSE_LATE_REQUEST] = {
        "late-request", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A throttle or a quota that a timed-out request may have set is removed again, "
                  "and a copy may have the offset of an unanswered commit.",
        .effect = "A request that has timed out can still take effect, even after a later "
                  "request."},
    [EXCUSE_LATE_END_TXN] = {
        "late-end-txn", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A write may get TRANSACTION_ABORTABLE if an EndTxn is unanswered and the "
                  "partition has a marker too many.",
        .effect = "With the older transaction protocol, a delayed EndTxn can end the next "
                  "transaction."},
    [EXCUSE_OLDER_PROTOCOL_EPOCH_BUMP] = {
        "older-protocol-epoch-bump", EXCUSE_SPARED, EXCUSE_IN_CLUSTER, 198,
        .reason = "Without KIP-890, a producer bumps its epoch whenever a request or a marker may "
                  "still be under way.",
        .effect = "With [the older transaction "
                  "protocol](transactions.md#what-the-older-protocol-cannot-promise), a delayed "
                  "write can join the next transaction."},

    /* Other responses. */
    [EXCUSE_FORGOTTEN_BATCH] = {
        "forgotten-batch", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, 36,
        .reason = "The producer goes on after OUT_OF_ORDER_SEQUENCE_NUMBER for a retry that later "
                  "batches follow. The batch must turn out to be in the log.",
        .effect = "As in Kafka, a broker remembers a producer's last five batches, and after a "
                  "restart perhaps only the latest. A retry of an older batch gets "
                  "`OUT_OF_ORDER_SEQUENCE_NUMBER`, although it is stored."},
    [EXCUSE_FORGOTTEN_PRODUCER] = {
        "forgotten-producer", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A producer of the keyed topic starts again after OUT_OF_ORDER_SEQUENCE_NUMBER, "
                  "once records have been deleted.",
        .effect = "Once all of a producer's batches are deleted, a delayed retry can make the "
                  "broker reject its next batch."},
    [EXCUSE_LOG_START_FALLS] = {
        "log-start-falls", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, 21,
        .reason = "After a restart, a log may start at a lower offset than a client has seen, but "
                  "not below one that DeleteRecords has returned.",
        .effect = "A crash can undo a DeleteRecords that was not acknowledged yet, even if a "
                  "consumer has seen its effect."},
    [EXCUSE_FAILING_NODE_RESPONSE] = {
        "failing-node-response", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "During a disk or memory fault, any retriable error and outdated metadata are "
                  "accepted. From the first such fault on, so is UNKNOWN_SERVER_ERROR, and a "
                  "leader need not know the end of an epoch without records.",
        .effect = "While a node's disk or memory fails, its metadata can be outdated, and a "
                  "request can get `UNKNOWN_SERVER_ERROR`."},
    [EXCUSE_DELETED_TOPIC_SERVED] = {
        "deleted-topic-served", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A deleted topic may be served for 5 s, and longer by a broker with outdated "
                  "metadata. In a cluster, Metadata may still return its id.",
        .effect = "A broker lists and serves a deleted topic until it has applied the deletion."},
    [EXCUSE_CLASSIC_MEMBER_RETURNS] = {
        "classic-member-returns", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, EXCUSE_RARE,
        .reason = "A removed or fenced member of a classic group may be back after a restart of "
                  "its coordinator.",
        .effect = classic_members},
    [EXCUSE_CLASSIC_MEMBER_FORGOTTEN] = {
        "classic-member-forgotten", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, EXCUSE_RARE,
        .reason = "A member that has not completed a SyncGroup may be unknown after a restart, or "
                  "after a disk or memory fault.",
        .effect = classic_members},
    [EXCUSE_LOADING_COORDINATOR] = {
        "loading-coordinator", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, EXCUSE_RARE,
        .reason = "A removed member's Heartbeat may succeed until the coordinator is known to "
                  "have loaded the group.",
        .effect = "A coordinator that is still loading its groups accepts every classic "
                  "Heartbeat, as in Kafka."},
    [EXCUSE_STATIC_LEADER_ASSIGNMENT] = {
        "static-leader-assignment", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, 9,
        .reason = "A member forces a rebalance if a classic group does not settle.",
        .effect = "A classic group can miss a topic that is created just as its static leader "
                  "returns, until the next rebalance. So can one whose static leader has returned "
                  "with a Java client older than 3.2."},

    /* Progress while a fault lasts. */
    [EXCUSE_BLOCKED_SHARD_EXPOSED] = {
        "blocked-shard-exposed", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A partition may wait for a blocked shard if the faults hit its whole ISR, "
                  "apart from a replica that is about to be fetched again.",
        .effect = no_other_replica},
    [EXCUSE_BLOCKED_SHARD_STALL] = {
        "blocked-shard-stall", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A partition may wait for a blocked shard if a network stall can have taken its "
                  "last healthy follower out of the ISR.",
        .effect = no_other_replica},
    [EXCUSE_LASTING_CUT_UNCHECKED] = {
        "lasting-cut-unchecked", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 32,
        .reason = "No progress is required during a lasting cut if the network stalls too, or if "
                  "all writers need a transaction coordinator.",
        .effect = "Writes need not continue during a long network outage if other links stall "
                  "too, or if all writers use transactions."},
    [EXCUSE_UNREACHABLE_LEADER_STAYS] = {
        "unreachable-leader-stays", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "No progress is required while a leader's broker port is blocked, if a handover "
                  "could lose acks=1 records: its own, or uncommitted ones of its predecessor.",
        .effect = "A leader that its followers [cannot reach](failover.md#unreachable-leaders) "
                  "keeps the partition if it may have `acks=1` records that they lack."},
    [EXCUSE_LEADER_FENCED_ALONE] = {
        "leader-fenced-alone", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "No progress is required if a leader that receives nothing has still sent the "
                  "request that removed its followers. The scaled lag time allows that.",
        .effect = no_other_replica},
    [EXCUSE_UNCLEAN_ELECTION_RISK] = {
        "unclean-election-risk", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A lost broker need not be fenced early while it is one of the last two in a "
                  "shrunken ISR of the scratch topic, if that allows unclean elections.",
        .effect = "A lost broker is not fenced early if that risks an unclean election."},
    [EXCUSE_NEW_CONTROLLER_LACKS_EVIDENCE] = {
        "new-controller-lacks-evidence", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "One of two brokers need not be fenced early if it is cut off and the active "
                  "controller changes, because only the other broker has evidence then.",
        .effect = "With two brokers, a [silent](failover.md#silence) one keeps its whole session "
                  "if the active controller changes meanwhile."},
    [EXCUSE_LASTING_FAULT_KEEPS_REPLICAS] = {
        "lasting-fault-keeps-replicas", EXCUSE_SPARED, EXCUSE_IN_CLUSTER, 346,
        .reason = "Reassignments and refetches pause for a lasting fault, because a partition "
                  "with fewer replicas may need the faulty one.",
        .effect = fewer_replicas},
    [EXCUSE_LATE_DISK_REPORT] = {
        "late-disk-report", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "If the network stalls, a replica may step aside for replicas on hung disks.",
        .effect = "If the network is slow, a replica can step aside for one whose disk has just "
                  "hung."},
    [EXCUSE_REPLACED_LOG_WAITS] = {
        "replaced-log-waits", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A replica need not take writes while the disk of its former log is hung or "
                  "full.",
        .effect = "A replica that replaces one in a hung or full log directory waits for that "
                  "directory."},
    [EXCUSE_IDLE_DISK_PROBE] = {
        "idle-disk-probe", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator asks a controller about its idle, slow disk before it must resign.",
        .effect = "Run `dohle cluster health`, so that a node notices a bad disk before its next "
                  "write."},
    [EXCUSE_STARTING_NODE_WAITS] = {
        "starting-node-waits", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A node that has never caught up may wait for its sick metadata directory.",
        .effect = "A node that is starting waits for a full or hung metadata directory."},
    [EXCUSE_UNFINISHED_COPY_STAYS] = {
        "unfinished-copy-stays", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An unfinished remote segment may stay if the leader cannot tell which records "
                  "it has.",
        .effect = "After a crash or a restore, a leader can keep an unfinished remote segment, "
                  "and logs that. Consumers never read the segment, and retention deletes it."},

    /* Crashes and failing disks. */
    [EXCUSE_NEEDED_DISK_SPARED] = {
        "needed-disk-spared", EXCUSE_SPARED, EXCUSE_IN_CLUSTER, 268,
        .reason = "A disk is not wiped or damaged while its broker may be in an ISR or ELR.",
        .effect = only_copy},
    [EXCUSE_UNSYNCED_DATA_SPARED] = {
        "unsynced-data-spared", EXCUSE_SPARED, EXCUSE_IN_CLUSTER, 160,
        .reason = "With dohle.ack.durability=replicated, a power cut becomes a kill while a "
                  "partition needs the broker, and no disk call fails.",
        .effect = only_copy},
    [EXCUSE_FAILING_NODE_EXITS] = {
        "failing-node-exits", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 90,
        .reason = "A node may exit or refuse to start after a disk or memory fault.",
        .effect = "A node can [exit or refuse to start](storage-failures.md) after a disk or "
                  "memory fault."},
    [EXCUSE_DISK_ERROR_RESTART] = {
        "disk-error-restart", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, 198,
        .reason = "An operator restarts a node after a failed disk call.",
        .effect = "Restart a node whose log directory went offline after a disk error."},
    [EXCUSE_DISK_ERROR_CORRUPT_RANGE] = {
        "disk-error-corrupt-range", EXCUSE_RELAXED, EXCUSE_IN_SINGLE, 8,
        .reason = "A broker whose own disk calls have failed may list intact bytes as corrupt.",
        .effect = "After a disk error, a broker can report intact batches as damaged."},
    [EXCUSE_OUTDATED_COPY_REMOVED] = {
        "outdated-copy-removed", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator removes the old copy of a replica that has returned with a failed "
                  "log directory.",
        .effect = "[Choose a copy](../repair/unreadable-log.md) of a partition that is in two "
                  "log directories."},
    [EXCUSE_ELECT_LAST_LEADER] = {
        "elect-last-leader", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator elects the last leader of a partition whose logs have diverged. No "
                  "loss is excused.",
        .effect = elect_leader},
    [EXCUSE_ELECT_AFTER_FORMAT] = {
        "elect-after-format", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator elects the most complete replica if the only eligible one was "
                  "formatted again. No loss is excused.",
        .effect = elect_leader},

    /* Flipped bits and lost sectors. */
    [EXCUSE_TRUSTED_BYTES_SPARED] = {
        "trusted-bytes-spared", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 500,
        .reason = "No bit is flipped in a batch that was written or checked in the last second, "
                  "or while a response may hold it. Such bytes are normally in the page cache.",
        .effect = "A batch that leaves the page cache [between its check and its "
                  "response](healing.md#limits) is not checked again."},
    [EXCUSE_DAMAGED_REPLICA_LACKS_RECORDS] = {
        "damaged-replica-lacks-records", EXCUSE_RELAXED, EXCUSE_IN_BIT_ROT, 10,
        .reason = "A follower whose recovery has met damage may lack committed records while the "
                  "metadata still has it in the ISR or ELR.",
        .effect = "A damaged follower can lack committed records while it is still listed in the "
                  "ISR."},
    [EXCUSE_LAST_WHOLE_LOG_RESTORED] = {
        "last-whole-log-restored", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 150,
        .reason = "Damage that recovery cannot pass, or damage to the journal or meta.properties, "
                  "is undone before a start unless another in-sync replica has the whole log "
                  "intact.",
        .effect = unreadable_copy},
    [EXCUSE_DELETED_RECORDS_UNHEALED] = {
        "deleted-records-unhealed", EXCUSE_RELAXED, EXCUSE_IN_BIT_ROT, EXCUSE_RARE,
        .reason = "Healing does not fetch deleted records, so they may be missing when a damaged "
                  "checkpoint lowers the log start offset.",
        .effect = "A damaged checkpoint can bring deleted records back, with gaps that are not "
                  "healed."},
    [EXCUSE_DELETED_KEY_RETURNS] = {
        "deleted-key-returns", EXCUSE_RELAXED, EXCUSE_IN_BIT_ROT, EXCUSE_RARE,
        .reason = "A replica may serve a deleted key whose tombstone or value is in a range for "
                  "which the operator has accepted that risk.",
        .effect = loss_reported},
    [EXCUSE_GAP_AFTER_DAMAGE_SPARED] = {
        "gap-after-damage-spared", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 20,
        .reason = "large-offsets makes no gap in a damaged log, because no other replica could "
                  "confirm it.",
        .effect = "In a compacted log, a gap in the offsets can hide a loss."},
    [EXCUSE_SECOND_COPY_SPARED] = {
        "second-copy-spared", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 174,
        .reason = "With reassignments, a batch is damaged on only one replica, because any two "
                  "may be all that remain.",
        .effect = fewer_replicas},
    [EXCUSE_LASTING_READ_ERROR_SPARED] = {
        "lasting-read-error-spared", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 19,
        .reason = "Only single reads fail, because the disk may have the last intact copy.",
        .effect = unreadable_copy},
    [EXCUSE_SECOND_CHECKPOINT_FLAW_SPARED] = {
        "second-checkpoint-flaw-spared", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 60,
        .reason = "The checkpoints of log start offsets and high watermarks each get one flaw.",
        .effect = "[Several flipped bits](storage-failures.md#corruption) in a checkpoint file can "
                  "expose unreplicated records, or delete records."},
    [EXCUSE_VOTER_METADATA_SPARED] = {
        "voter-metadata-spared", EXCUSE_SPARED, EXCUSE_IN_BIT_ROT, 73,
        .reason = "The metadata log of the only voter, or of a voter of a dynamic quorum, is not "
                  "damaged.",
        .effect = "Damage to the only voter's metadata log can lose metadata. In a dynamic "
                  "quorum, a damaged voter needs [a repair](../repair/voter-disk.md)."},
    [EXCUSE_NODE_FILES_REPAIRED] = {
        "node-files-repaired", EXCUSE_OPERATOR, EXCUSE_IN_BIT_ROT, 79,
        .reason = "An operator restores meta.properties, or has the node fetch its metadata log "
                  "again.",
        .effect = node_files},
    [EXCUSE_DAMAGED_RANGE_ACCEPTED] = {
        "damaged-range-accepted", EXCUSE_OPERATOR, EXCUSE_IN_BIT_ROT, 11,
        .reason = "An operator runs --accept-loss for a damaged range when the broker advises it. "
                  "No further record is excused.",
        .effect = follow_advice},
    [EXCUSE_MIN_ISR_LOWERED] = {
        "min-isr-lowered", EXCUSE_OPERATOR, EXCUSE_IN_BIT_ROT, EXCUSE_RARE,
        .reason = "An operator lowers min.insync.replicas when a broker advises it.",
        .effect = follow_advice},

    /* Flipped base offsets and leader epochs. */
    [EXCUSE_OFFSET_IN_GAP_SPARED] = {
        "offset-in-gap-spared", EXCUSE_SPARED, EXCUSE_IN_HEADERS, 54,
        .reason = "A base offset that may fall into a gap is not flipped, and a flip in the last "
                  "batch is undone before a start.",
        .effect = header_unnoticed},
    [EXCUSE_UNCHECKED_EPOCH_SPARED] = {
        "unchecked-epoch-spared", EXCUSE_SPARED, EXCUSE_IN_HEADERS, 23,
        .reason = "A leader epoch is not flipped before the first check of its segment, and a "
                  "flip is undone before a start.",
        .effect = header_unnoticed},
    [EXCUSE_DELETED_EPOCH_IGNORED] = {
        "deleted-epoch-ignored", EXCUSE_RELAXED, EXCUSE_IN_HEADERS, EXCUSE_RARE,
        .reason = "The comparison of replicas ignores one bit in the leader epoch of a deleted "
                  "batch.",
        .effect = "Healing copies a wrong leader epoch of a batch that is below the log start "
                  "offset."},

    /* An operator's mistakes, and the repairs after them. */
    [EXCUSE_LAST_COPY_DESTROYED] = {
        "last-copy-destroyed", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 32,
        .reason = "A record may be lost if a mistake or a damaged object has destroyed its last "
                  "durable copy, apart from copies whose deletion had begun.",
        .effect = loss_reported},
    [EXCUSE_LOSS_ACCEPTED] = {
        "loss-accepted", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "After an accepted loss, the offsets that `dohle repair` does not announce as "
                  "kept may be deleted.",
        .effect = loss_reported},
    [EXCUSE_RECORDS_SET_ASIDE] = {
        "records-set-aside", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 36,
        .reason = "A record need only be kept if a mistake has left it in files that are not "
                  "served, has destroyed its metadata, or has met another mistake.",
        .effect = "After a mistake, records can be [set aside](../repair/set-aside.md) instead "
                  "of served."},
    [EXCUSE_UNNOTICED_LOSS_LEADS] = {
        "unnoticed-loss-leads", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 30,
        .reason = "A replica may lead without records that it cannot miss: those of a middle "
                  "segment, of the oldest one after a crash or with tiering, or above its stored "
                  "high watermark. The others may set them aside.",
        .effect = "A replica that has lost segments can lead without noticing the loss."},
    [EXCUSE_UNNOTICED_LOSS_TRUNCATED] = {
        "unnoticed-loss-truncated", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A replica may truncate a record above its own high watermark if a mistake took "
                  "it from the only eligible replica, or took the ISR back to an earlier one.",
        .effect = "If a restore takes records from the only in-sync replica, the others can "
                  "truncate them."},
    [EXCUSE_JOURNAL_REPAIRED] = {
        "journal-repaired", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, 21,
        .reason = "An operator runs `log replay` with --force or --accept-loss if a node refuses "
                  "its journal.",
        .effect = node_files},
    [EXCUSE_OFFLINE_PARTITION_REPAIRED] = {
        "offline-partition-repaired", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, 12,
        .reason = "An operator takes the way out that `dohle repair` gives, or puts a moved "
                  "directory back.",
        .effect = elect_leader},
    [EXCUSE_METADATA_REPAIRED] = {
        "metadata-repaired", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, 14,
        .reason = "After metadata was lost, an operator gives all nodes one side's log, restarts "
                  "a broker, or has a follower fetch its log again.",
        .effect = "[Choose one metadata log](../repair/diverged-metadata.md) after metadata was "
                  "lost."},
    [EXCUSE_REUSED_EPOCH_UNCHECKED] = {
        "reused-epoch-unchecked", EXCUSE_RELAXED, EXCUSE_IN_CLUSTER, 47,
        .reason = "After metadata was lost, replicas may have different records with the same "
                  "leader epoch. It counts the seeds that lose metadata.",
        .effect = "After metadata was lost, replicas can have different records at the same "
                  "offset."},
    [EXCUSE_REMOTE_OFFSETS_GIVEN_UP] = {
        "remote-offsets-given-up", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator deletes records or switches tiering on again if the store and the "
                  "metadata disagree.",
        .effect = "[Decide about remote segments](../repair/tiered-retention.md) if the store "
                  "and the metadata disagree."},
    [EXCUSE_DAMAGED_OBJECT_DELETED] = {
        "damaged-object-deleted", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator deletes a damaged object when a broker advises it.",
        .effect = damaged_object},
    [EXCUSE_DAMAGED_OFFSETS_GIVEN_UP] = {
        "damaged-offsets-given-up", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator deletes records if followers wait for a damaged copy in the store "
                  "that the leader cannot replace.",
        .effect = damaged_object},
    [EXCUSE_LAST_REMOTE_COPY_SPARED] = {
        "last-remote-copy-spared", EXCUSE_SPARED, EXCUSE_IN_CLUSTER, 12,
        .reason = "An object is not damaged once a running replica has begun its last check of "
                  "that copy.",
        .effect = only_copy},
    [EXCUSE_MOUNT_POINT_ADOPTED] = {
        "mount-point-adopted", EXCUSE_OPERATOR, EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator copies the objects of an empty mount point to a store that is "
                  "still unused.",
        .effect = "Move objects to the real store if a new cluster has taken an empty mount "
                  "point for it."},

    /* The commands. */
    [EXCUSE_CORRUPT_TRANSFERS_SPARED] = {
        "corrupt-transfers-spared", EXCUSE_SPARED, EXCUSE_IN_BACKUP, 25,
        .reason = "The store has no faults while a damaged archive is restored.",
        .effect = "A restore cannot tell a damaged object from one whose downloads keep arriving "
                  "corrupt."},
    [EXCUSE_INTERRUPTED_DEMOTION] = {
        "interrupted-demotion", EXCUSE_RELAXED, EXCUSE_IN_MIRROR, EXCUSE_RARE,
        .reason = "A topic may be missing after an interrupted demotion. The mirror back must "
                  "create it.",
        .effect = "After an interrupted `dohle mirror demote`, a topic can be missing until the "
                  "mirror back creates it."},
    [EXCUSE_SOURCE_START_FELL] = {
        "source-start-fell", EXCUSE_OPERATOR, EXCUSE_IN_MIRROR, EXCUSE_RARE,
        .reason = "An operator deletes a mirror topic when a promotion advises it, if the source "
                  "has had the same log start offset and has lost it in a crash.",
        .effect = "Delete a [mirror topic](mirror.md) if a crash of the source has brought back "
                  "records that the standby has already deleted."},
    [EXCUSE_DOWN_BROKER_KEEPS_THROTTLE] = {
        "down-broker-keeps-throttle", EXCUSE_RELAXED, EXCUSE_IN_MOVES, 6,
        .reason = "A broker that the command names as down may keep its throttle.",
        .effect = "A broker that is down when [moves](moves.md) end keeps its throttle."},
    [EXCUSE_DISK_LIMIT_RAISED] = {
        "disk-limit-raised", EXCUSE_OPERATOR, EXCUSE_IN_MOVES, 7,
        .reason = "An operator lifts dohle.disk.max.bytes after a move or a restore has failed.",
        .effect = "Raise `dohle.disk.max.bytes` if a move or a restore does not fit."},
    [EXCUSE_DISK_LIMIT_STOPS_PRODUCERS] = {
        "disk-limit-stops-producers", EXCUSE_SPARED, EXCUSE_IN_MOVES, 14,
        .reason = "No producer writes during moves to brokers with a disk limit.",
        .effect = "If producers fill a broker's [disk limit](limits.md#disk-limit) during a "
                  "move, it deletes its oldest segments."},
};
/* clang-format on */
