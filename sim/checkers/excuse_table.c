/* excuse_table.c - every exception, with its reason, the manual's sentence and its usual rate.
 *
 * A rate is the number of seeds that used the exception, among the first excuse_sample_seeds[] from
 * 99000001 on. The summary of such a run prints it. */
#include "sim/checkers/excuse.h"

const uint32_t excuse_sample_seeds[EXCUSE_SAMPLES] = {
    [EXCUSE_IN_SINGLE] = 250,  [EXCUSE_IN_CLUSTER] = 1200, [EXCUSE_IN_BIT_ROT] = 800,
    [EXCUSE_IN_HEADERS] = 100, [EXCUSE_IN_BACKUP] = 150,   [EXCUSE_IN_MIRROR] = 150,
    [EXCUSE_IN_MOVES] = 150,
};

/* clang-format off */
const struct excuse_row excuse_table[EXCUSES] = {
    /* Responses of a node that has been replaced, and requests that arrive late. */
    [EXCUSE_DEPOSED_LEADER_OFFSETS] = {
        "deposed-leader-offsets", EXCUSE_IN_CLUSTER, 157,
        .reason = "Clients ignore offsets and OFFSET_OUT_OF_RANGE from a broker that may have "
                  "outdated metadata.",
        .page = "reference/failover.md",
        .sentence = "A former leader can return outdated offsets, and a follower can return "
                    "`OFFSET_OUT_OF_RANGE`."},
    [EXCUSE_DEPOSED_GROUP_COORDINATOR] = {
        "deposed-group-coordinator", EXCUSE_IN_CLUSTER, 250,
        .reason = "Responses of a group coordinator that may be deposed are not checked.",
        .page = "reference/failover.md",
        .sentence = "A former group coordinator can return outdated members, assignments and "
                    "committed offsets."},
    [EXCUSE_DEPOSED_SHARE_LEADER] = {
        "deposed-share-leader", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A broker with outdated metadata may deliver a record whose acknowledgement was "
                  "confirmed.",
        .page = "reference/failover.md",
        .sentence = "A former leader can deliver records again that a share group has "
                    "acknowledged."},
    [EXCUSE_DEPOSED_CONTROLLER] = {
        "deposed-controller", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A client repeats CreateTopics after TOPIC_ALREADY_EXISTS while a controller is "
                  "deposed.",
        .page = "reference/failover.md",
        .sentence = "A former controller can report that a deleted topic still exists."},
    [EXCUSE_NEW_LEADER_WATERMARK] = {
        "new-leader-watermark", EXCUSE_IN_CLUSTER, 28,
        .reason = "In a cluster, a Fetch may return a lower high watermark than before, and "
                  "DeleteRecords may refuse a committed offset.",
        .page = "reference/failover.md",
        .sentence = "A new leader's high watermark can at first be lower than its predecessor's."},
    [EXCUSE_LATE_REQUEST] = {
        "late-request", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A throttle or a quota that a timed-out request may have set is removed again, "
                  "and a copy may have the offset of an unanswered commit.",
        .page = "reference/failover.md",
        .sentence = "A request that has timed out can still take effect, even after a later "
                    "request."},
    [EXCUSE_LATE_END_TXN] = {
        "late-end-txn", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A write may get TRANSACTION_ABORTABLE if an EndTxn is unanswered and the "
                  "partition has a marker too many.",
        .page = "reference/transactions.md",
        .sentence = "With the older protocol, a delayed request can affect the wrong transaction, "
                    "on Dohle and on Kafka."},
    [EXCUSE_OLDER_PROTOCOL_EPOCH_BUMP] = {
        "older-protocol-epoch-bump", EXCUSE_IN_CLUSTER, 198,
        .reason = "Without KIP-890, a producer bumps its epoch whenever a request or a marker may "
                  "still be under way.",
        .page = "reference/transactions.md",
        .sentence = "When the original request finally arrives, the broker can treat it as part "
                    "of the next transaction"},

    /* Other responses. */
    [EXCUSE_FORGOTTEN_BATCH] = {
        "forgotten-batch", EXCUSE_IN_SINGLE, 36,
        .reason = "The producer goes on after OUT_OF_ORDER_SEQUENCE_NUMBER for a retry that later "
                  "batches follow. The batch must turn out to be in the log.",
        .page = "reference/storage.md",
        .sentence = "The retry of a batch that the broker no longer remembers gets "
                    "`OUT_OF_ORDER_SEQUENCE_NUMBER`."},
    [EXCUSE_FORGOTTEN_PRODUCER] = {
        "forgotten-producer", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A producer of the keyed topic starts again after OUT_OF_ORDER_SEQUENCE_NUMBER, "
                  "once records have been deleted.",
        .page = "reference/storage.md",
        .sentence = "Once all of a producer's batches are deleted, the broker accepts any "
                    "sequence from it, so a delayed retry can make it reject the next batch."},
    [EXCUSE_LOOKUP_AFTER_DELETION] = {
        "lookup-after-deletion", EXCUSE_IN_SINGLE, 26,
        .reason = "A lookup by time may find no record if a deleted one is young enough.",
        .page = "reference/storage.md",
        .sentence = "As in Kafka, a lookup by timestamp can find no offset if a deleted record in "
                    "the log's first segments matches it."},
    [EXCUSE_LOG_START_FALLS] = {
        "log-start-falls", EXCUSE_IN_SINGLE, 21,
        .reason = "After a restart, a log may start at a lower offset than before.",
        .page = "reference/storage.md",
        .sentence = "The log start offset is stored in the background, so records that "
                    "DeleteRecords has just deleted can reappear after a crash."},
    [EXCUSE_FAILING_NODE_RESPONSE] = {
        "failing-node-response", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "During a disk or memory fault, any retriable error and outdated metadata are "
                  "accepted. From the first such fault on, so is UNKNOWN_SERVER_ERROR, and a "
                  "leader need not know the end of an epoch without records.",
        .page = "reference/storage-failures.md",
        .sentence = "While a node's disk or memory fails, its metadata can be outdated, and a "
                    "request can get `UNKNOWN_SERVER_ERROR`."},
    [EXCUSE_DELETED_TOPIC_SERVED] = {
        "deleted-topic-served", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A deleted topic may be served for 5 s, and longer by a broker with outdated "
                  "metadata. In a cluster, Metadata may still return its id.",
        .page = "reference/failover.md",
        .sentence = "A broker lists and serves a deleted topic until it has applied the "
                    "deletion."},
    [EXCUSE_CLASSIC_MEMBER_RETURNS] = {
        "classic-member-returns", EXCUSE_IN_SINGLE, EXCUSE_RARE,
        .reason = "A removed or fenced member of a classic group may be back after a restart of "
                  "its coordinator.",
        .page = "reference/groups.md",
        .sentence = "If the coordinator restarts before that, a member that has left or was "
                    "replaced is back for one session."},
    [EXCUSE_CLASSIC_MEMBER_FORGOTTEN] = {
        "classic-member-forgotten", EXCUSE_IN_SINGLE, EXCUSE_RARE,
        .reason = "A member that has not completed a SyncGroup may be unknown after a restart, or "
                  "after a disk or memory fault.",
        .page = "reference/groups.md",
        .sentence = "A group's members are stored when a rebalance ends."},
    [EXCUSE_LOADING_COORDINATOR] = {
        "loading-coordinator", EXCUSE_IN_SINGLE, EXCUSE_RARE,
        .reason = "A removed member's Heartbeat may succeed until the coordinator is known to "
                  "have loaded the group.",
        .page = "reference/groups.md",
        .sentence = "A coordinator that is still loading its groups accepts every classic "
                    "Heartbeat."},
    [EXCUSE_STATIC_LEADER_ASSIGNMENT] = {
        "static-leader-assignment", EXCUSE_IN_SINGLE, 9,
        .reason = "A member forces a rebalance if a classic group does not settle.",
        .page = "reference/groups.md",
        .sentence = "A static leader that returns keeps the group's assignment until the next "
                    "rebalance, even if topics have been created meanwhile."},

    /* Progress while a fault lasts. */
    [EXCUSE_BLOCKED_SHARD_EXPOSED] = {
        "blocked-shard-exposed", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A partition may wait for a blocked shard if the faults hit its whole ISR, "
                  "apart from a replica that is about to be fetched again.",
        .page = "reference/quorum.md",
        .sentence = "A partition that has no other eligible replica is offline until then."},
    [EXCUSE_BLOCKED_SHARD_STALL] = {
        "blocked-shard-stall", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A partition may wait for a blocked shard if a network stall can have taken its "
                  "last healthy follower out of the ISR.",
        .page = "reference/quorum.md",
        .sentence = "A partition that has no other eligible replica is offline until then."},
    [EXCUSE_LASTING_CUT_UNCHECKED] = {
        "lasting-cut-unchecked", EXCUSE_IN_CLUSTER, 32,
        .reason = "No progress is required during a lasting cut if the network stalls too, or if "
                  "all writers need a transaction coordinator.",
        .page = "reference/failover.md",
        .sentence = "If two of three brokers are fenced together, partitions with "
                    "`min.insync.replicas=2` refuse `acks=all` writes until one is back."},
    [EXCUSE_UNREACHABLE_LEADER_STAYS] = {
        "unreachable-leader-stays", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "No progress is required while a leader's broker port is blocked, if a handover "
                  "would lose acks=1 records.",
        .page = "reference/failover.md",
        .sentence = "A leader that has taken `acks=1` or `acks=0` records which its followers lack "
                    "does not hand over."},
    [EXCUSE_LEADER_FENCED_ALONE] = {
        "leader-fenced-alone", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "No progress is required if a leader that receives nothing has still sent the "
                  "request that removed its followers. The scaled lag time allows that.",
        .page = "reference/failover.md",
        .sentence = "With `min.insync.replicas=1`, the leader goes on alone, and the partition is "
                    "offline if that broker is then fenced."},
    [EXCUSE_UNCLEAN_ELECTION_RISK] = {
        "unclean-election-risk", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A lost broker need not be fenced early while it is one of the last two in a "
                  "shrunken ISR of the scratch topic, if that allows unclean elections.",
        .page = "reference/failover.md",
        .sentence = "Fencing does not risk an unclean election in a topic with "
                    "`unclean.leader.election.enable=true`."},
    [EXCUSE_LASTING_FAULT_KEEPS_REPLICAS] = {
        "lasting-fault-keeps-replicas", EXCUSE_IN_CLUSTER, 346,
        .reason = "Reassignments and refetches pause for a lasting fault, because a partition "
                  "with fewer replicas may need the faulty one.",
        .page = "guarantees.md",
        .sentence = "With three replicas and `min.insync.replicas=2`, every record that is "
                    "acknowledged with `acks=all` is on at least two machines, and writes "
                    "continue while one machine is down"},
    [EXCUSE_LATE_DISK_REPORT] = {
        "late-disk-report", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "If the network stalls, a replica may step aside for replicas on hung disks.",
        .page = "reference/bad-disks.md",
        .sentence = "If the network delays the other brokers' reports, a replica can step aside "
                    "for one whose disk has just hung."},
    [EXCUSE_REPLACED_LOG_WAITS] = {
        "replaced-log-waits", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A replica need not take writes while the disk of its former log is hung or "
                  "full.",
        .page = "reference/bad-disks.md",
        .sentence = "If one replaces a replica in a hung directory, it cannot store records until "
                    "that directory works again, because the old files must be renamed first."},
    [EXCUSE_IDLE_DISK_PROBE] = {
        "idle-disk-probe", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator asks a controller about its idle, slow disk before it must resign.",
        .page = "reference/bad-disks.md",
        .sentence = "A broker notices the condition of an idle directory only at the next write, "
                    "or when another broker or `dohle cluster health` asks about it."},
    [EXCUSE_STARTING_NODE_WAITS] = {
        "starting-node-waits", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A node that has never caught up may wait for its sick metadata directory.",
        .page = "reference/bad-disks.md",
        .sentence = "For that, it must be able to write the metadata that it has missed."},
    [EXCUSE_UNFINISHED_COPY_STAYS] = {
        "unfinished-copy-stays", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An unfinished remote segment may stay if the leader cannot tell which records "
                  "it has.",
        .page = "reference/tiered-storage.md",
        .sentence = "Sometimes the new leader cannot rule out that the unfinished copy has other "
                    "records"},

    /* Crashes and failing disks. */
    [EXCUSE_NEEDED_DISK_SPARED] = {
        "needed-disk-spared", EXCUSE_IN_CLUSTER, 268,
        .reason = "A disk is not wiped or damaged while its broker may be in an ISR or ELR.",
        .page = "guarantees.md",
        .sentence = "The records that were on only one disk, if that disk fails"},
    [EXCUSE_UNSYNCED_DATA_SPARED] = {
        "unsynced-data-spared", EXCUSE_IN_CLUSTER, 160,
        .reason = "With dohle.ack.durability=replicated, a power cut becomes a kill while a "
                  "partition needs the broker, and no disk call fails.",
        .page = "guarantees.md",
        .sentence = "Recent records, if all in-sync replicas lose power."},
    [EXCUSE_FAILING_NODE_EXITS] = {
        "failing-node-exits", EXCUSE_IN_CLUSTER, 90,
        .reason = "A node may exit or refuse to start after a disk or memory fault.",
        .page = "reference/storage-failures.md",
        .sentence = "Failure of the metadata log, of its directory, of all log directories, or of "
                    "any log directory during shutdown | The process exits with code 1"},
    [EXCUSE_DISK_ERROR_RESTART] = {
        "disk-error-restart", EXCUSE_IN_CLUSTER, 198,
        .reason = "An operator restarts a node after a failed disk call.",
        .page = "reference/storage-failures.md",
        .sentence = "The log directory is offline; its partitions are not recreated elsewhere | "
                    "Repair the disk and restart"},
    [EXCUSE_DISK_ERROR_CORRUPT_RANGE] = {
        "disk-error-corrupt-range", EXCUSE_IN_SINGLE, 8,
        .reason = "A broker whose own disk calls have failed may list intact bytes as corrupt.",
        .page = "reference/healing.md",
        .sentence = "A *damaged range* is a run of offsets whose batches are corrupt, unreadable "
                    "or missing."},
    [EXCUSE_OUTDATED_COPY_REMOVED] = {
        "outdated-copy-removed", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator removes the old copy of a replica that has returned with a failed "
                  "log directory.",
        .page = "reference/storage-failures.md",
        .sentence = "If both copies have the right topic id, the node cannot choose between them, "
                    "and the partition is offline."},
    [EXCUSE_ELECT_LAST_LEADER] = {
        "elect-last-leader", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator elects the last leader of a partition whose logs have diverged. No "
                  "loss is excused.",
        .page = "repair/offline-partition.md",
        .sentence = "If Dohle cannot tell which records were committed, the partition stays "
                    "offline."},
    [EXCUSE_ELECT_AFTER_FORMAT] = {
        "elect-after-format", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator elects the most complete replica if the only eligible one was "
                  "formatted again. No loss is excused.",
        .page = "repair/offline-partition.md",
        .sentence = "A partition is offline when none of its available replicas is known to have "
                    "all committed records."},

    /* Flipped bits and lost sectors. */
    [EXCUSE_CLIENT_CHECKS_CRC] = {
        "client-checks-crc", EXCUSE_IN_BIT_ROT, 7,
        .reason = "A response may have a corrupt batch. The client stops there, and fetches it "
                  "again.",
        .page = "reference/healing.md",
        .sentence = "So a client can meet damage before the broker knows of it"},
    [EXCUSE_DAMAGED_REPLICA_LACKS_RECORDS] = {
        "damaged-replica-lacks-records", EXCUSE_IN_BIT_ROT, 10,
        .reason = "A follower whose recovery has met damage may lack committed records while the "
                  "metadata still has it in the ISR or ELR.",
        .page = "reference/healing.md",
        .sentence = "If recovery after a crash meets corruption in the last batches of a log, or "
                    "in a log with transactions, the whole replica counts as damaged."},
    [EXCUSE_LAST_WHOLE_LOG_RESTORED] = {
        "last-whole-log-restored", EXCUSE_IN_BIT_ROT, 150,
        .reason = "Damage that recovery cannot pass, or damage to the journal or meta.properties, "
                  "is undone before a start unless another in-sync replica has the whole log "
                  "intact.",
        .page = "reference/replication.md",
        .sentence = "A damaged replica may lack committed records, so it is elected only if you "
                    "accept their loss."},
    [EXCUSE_DELETED_RECORDS_UNHEALED] = {
        "deleted-records-unhealed", EXCUSE_IN_BIT_ROT, EXCUSE_RARE,
        .reason = "Healing does not fetch deleted records, so they may be missing when a damaged "
                  "checkpoint lowers the log start offset.",
        .page = "reference/storage-failures.md",
        .sentence = "Too low: deleted records reappear."},
    [EXCUSE_DELETED_KEY_RETURNS] = {
        "deleted-key-returns", EXCUSE_IN_BIT_ROT, EXCUSE_RARE,
        .reason = "A replica may serve a deleted key whose tombstone or value is in a range for "
                  "which the operator has accepted that risk.",
        .page = "guarantees.md",
        .sentence = "In a compacted topic, a deleted key can also return."},
    [EXCUSE_GAP_AFTER_DAMAGE_SPARED] = {
        "gap-after-damage-spared", EXCUSE_IN_BIT_ROT, 20,
        .reason = "large-offsets makes no gap in a damaged log, because no other replica could "
                  "confirm it.",
        .page = "reference/healing.md",
        .sentence = "In a compacted log, a gap in the offsets proves nothing."},
    [EXCUSE_UPLOAD_SPARED] = {
        "upload-spared", EXCUSE_IN_BIT_ROT, 28,
        .reason = "The segment that is uploaded next is not damaged.",
        .page = "reference/healing.md",
        .sentence = "A segment is checked before it is uploaded to tiered storage, but not during "
                    "the upload."},
    [EXCUSE_SECOND_COPY_SPARED] = {
        "second-copy-spared", EXCUSE_IN_BIT_ROT, 174,
        .reason = "With reassignments, a batch is damaged on only one replica, because any two "
                  "may be all that remain.",
        .page = "reference/healing.md",
        .sentence = "This protects only against damage that is known."},
    [EXCUSE_LASTING_READ_ERROR_SPARED] = {
        "lasting-read-error-spared", EXCUSE_IN_BIT_ROT, 19,
        .reason = "Only single reads fail, because the disk may have the last intact copy.",
        .page = "reference/healing.md",
        .sentence = "An unreadable range still gets `KAFKA_STORAGE_ERROR`, because the disk may "
                    "recover."},
    [EXCUSE_WATERMARK_DIGIT_SPARED] = {
        "watermark-digit-spared", EXCUSE_IN_BIT_ROT, 42,
        .reason = "No flip turns a digit of replication-offset-checkpoint into another digit.",
        .page = "reference/storage-failures.md",
        .sentence = "Too high: consumers can see records that are not replicated yet."},
    [EXCUSE_SECOND_START_FLAW_SPARED] = {
        "second-start-flaw-spared", EXCUSE_IN_BIT_ROT, 33,
        .reason = "log-start-offset-checkpoint gets only one flaw.",
        .page = "reference/storage-failures.md",
        .sentence = "On Linux, the server corrects one flipped bit in a file that it has written "
                    "itself."},
    [EXCUSE_VOTER_METADATA_SPARED] = {
        "voter-metadata-spared", EXCUSE_IN_BIT_ROT, 73,
        .reason = "The metadata log of the only voter, or of a voter of a dynamic quorum, is not "
                  "damaged.",
        .page = "reference/quorum.md",
        .sentence = "The only voter of a cluster has no other voter to fetch the log from."},
    [EXCUSE_NODE_FILES_REPAIRED] = {
        "node-files-repaired", EXCUSE_IN_BIT_ROT, 79,
        .reason = "An operator restores meta.properties, or has the node fetch its metadata log "
                  "again.",
        .page = "reference/storage-failures.md",
        .sentence = "The server refuses to start with an incomplete metadata log or a corrupt "
                    "metadata snapshot."},
    [EXCUSE_DAMAGED_RANGE_ACCEPTED] = {
        "damaged-range-accepted", EXCUSE_IN_BIT_ROT, 11,
        .reason = "An operator runs --accept-loss for a damaged range when the broker advises it. "
                  "No further record is excused.",
        .page = "reference/healing.md",
        .sentence = "If no replica is intact, the range stays damaged until you accept that risk "
                    "with `--accept-loss`."},
    [EXCUSE_MIN_ISR_LOWERED] = {
        "min-isr-lowered", EXCUSE_IN_BIT_ROT, EXCUSE_RARE,
        .reason = "An operator lowers min.insync.replicas when a broker advises it.",
        .page = "reference/replication.md",
        .sentence = "Its log and `dohle repair` report a wait for the ISR or for room as "
                    "`replica-damaged`, with the command that ends it."},

    /* Flipped base offsets and leader epochs. */
    [EXCUSE_HEADER_FLIP_HIDDEN] = {
        "header-flip-hidden", EXCUSE_IN_HEADERS, 69,
        .known_fault = true,
        .reason = "A response that goes through sendfile has the right base offset and leader "
                  "epoch instead of the flipped one, and no read misses the page cache. It counts "
                  "the flips.",
        .page = "reference/healing.md",
        .sentence = "If a base offset is damaged in the middle of such a response, a consumer can "
                    "skip records without an error, as with Kafka."},
    [EXCUSE_OFFSET_IN_GAP_SPARED] = {
        "offset-in-gap-spared", EXCUSE_IN_HEADERS, 54,
        .reason = "A base offset that may fall into a gap is not flipped, and a flip in the last "
                  "batch is undone before a start.",
        .page = "reference/healing.md",
        .sentence = "A wrong base offset is not noticed if the batch still fits between its "
                    "neighbours."},
    [EXCUSE_UNCHECKED_EPOCH_SPARED] = {
        "unchecked-epoch-spared", EXCUSE_IN_HEADERS, 23,
        .reason = "A leader epoch is not flipped before the first check of its segment, and a "
                  "flip is undone before a start.",
        .page = "reference/healing.md",
        .sentence = "A wrong leader epoch is not always noticed if it appears before the first "
                    "check of its segment after a restart."},
    [EXCUSE_DELETED_EPOCH_IGNORED] = {
        "deleted-epoch-ignored", EXCUSE_IN_HEADERS, EXCUSE_RARE,
        .reason = "The comparison of replicas ignores one bit in the leader epoch of a deleted "
                  "batch.",
        .page = "reference/healing.md",
        .sentence = "Healing copies a wrong leader epoch of a batch that is below the log start "
                    "offset."},

    /* An operator's mistakes, and the repairs after them. */
    [EXCUSE_LAST_COPY_DESTROYED] = {
        "last-copy-destroyed", EXCUSE_IN_CLUSTER, 32,
        .reason = "A record may be lost if a mistake or a damaged object has destroyed its last "
                  "durable copy, apart from copies whose deletion had begun.",
        .page = "guarantees.md",
        .sentence = "Removing files of a log directory, or copying it without its hidden files | "
                    "The records in those files"},
    [EXCUSE_LOSS_ACCEPTED] = {
        "loss-accepted", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "After an accepted loss, the offsets that `dohle repair` does not announce as "
                  "kept may be deleted.",
        .page = "repair/offline-partition.md",
        .sentence = "The records that it lacks are lost, and new records reuse their offsets."},
    [EXCUSE_RECORDS_SET_ASIDE] = {
        "records-set-aside", EXCUSE_IN_CLUSTER, 36,
        .reason = "A record need only be kept if a mistake has left it in files that are not "
                  "served, has destroyed its metadata, or has met another mistake.",
        .page = "guarantees.md",
        .sentence = "In doubt, it sets the records aside, and you decide."},
    [EXCUSE_UNNOTICED_LOSS_LEADS] = {
        "unnoticed-loss-leads", EXCUSE_IN_CLUSTER, 30,
        .reason = "A replica may lead without records that it cannot miss: those of a middle "
                  "segment, of the oldest one after a crash or with tiering, or above its stored "
                  "high watermark. The others may set them aside.",
        .page = "guarantees.md",
        .sentence = "A broker cannot find every loss."},
    [EXCUSE_UNNOTICED_LOSS_TRUNCATED] = {
        "unnoticed-loss-truncated", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "A replica may truncate a record above its own high watermark if a mistake took "
                  "it from the only eligible replica, or took the ISR back to an earlier one.",
        .page = "reference/replication.md",
        .sentence = "If a restore takes records from the only in-sync replica, the others cannot "
                    "tell those above their own high watermark from uncommitted ones, and "
                    "truncate them."},
    [EXCUSE_JOURNAL_REPAIRED] = {
        "journal-repaired", EXCUSE_IN_CLUSTER, 21,
        .reason = "An operator runs `log replay` with --force or --accept-loss if a node refuses "
                  "its journal.",
        .page = "repair/journal.md",
        .sentence = "If it cannot, the log directory is offline, and the error names one of the "
                    "first three cases below."},
    [EXCUSE_OFFLINE_PARTITION_REPAIRED] = {
        "offline-partition-repaired", EXCUSE_IN_CLUSTER, 12,
        .reason = "An operator takes the way out that `dohle repair` gives, or puts a moved "
                  "directory back.",
        .page = "guarantees.md",
        .sentence = "If a partition has several replicas, and no available one is known to have "
                    "the end of the committed log, the partition stays offline until one returns, "
                    "or until you accept the loss."},
    [EXCUSE_METADATA_REPAIRED] = {
        "metadata-repaired", EXCUSE_IN_CLUSTER, 14,
        .reason = "After metadata was lost, an operator gives all nodes one side's log, restarts "
                  "a broker, or has a follower fetch its log again.",
        .page = "reference/quorum.md",
        .sentence = "Do not restore one controller's metadata directory from an older copy."},
    [EXCUSE_REUSED_EPOCH_UNCHECKED] = {
        "reused-epoch-unchecked", EXCUSE_IN_CLUSTER, 47,
        .reason = "After metadata was lost, replicas may have different records with the same "
                  "leader epoch. It counts the seeds that lose metadata.",
        .page = "repair/diverged-metadata.md",
        .sentence = "two leaders have written different records with the same leader epoch."},
    [EXCUSE_REMOTE_OFFSETS_GIVEN_UP] = {
        "remote-offsets-given-up", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator deletes records or switches tiering on again if the store and the "
                  "metadata disagree.",
        .page = "reference/tiered-safety.md",
        .sentence = "If the brokers notice that, they keep the remote segments until you decide"},
    [EXCUSE_DAMAGED_OBJECT_DELETED] = {
        "damaged-object-deleted", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator deletes a damaged object when a broker advises it.",
        .page = "reference/tiered-safety.md",
        .sentence = "Followers may be unable to join the ISR until you have dealt with the copy."},
    [EXCUSE_DAMAGED_OFFSETS_GIVEN_UP] = {
        "damaged-offsets-given-up", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator deletes records if followers wait for a damaged copy in the store "
                  "that the leader cannot replace.",
        .page = "reference/tiered-safety.md",
        .sentence = "The follower may have the last intact copy of those records, so it keeps "
                    "them and stays out of the ISR."},
    [EXCUSE_LAST_REMOTE_COPY_SPARED] = {
        "last-remote-copy-spared", EXCUSE_IN_CLUSTER, 12,
        .reason = "An object is not damaged once a running replica has begun its last check of "
                  "that copy.",
        .page = "reference/tiered-safety.md",
        .sentence = "Once the replicas have deleted a local segment, the objects in the store are "
                    "the only copy of its records."},
    [EXCUSE_MOUNT_POINT_ADOPTED] = {
        "mount-point-adopted", EXCUSE_IN_CLUSTER, EXCUSE_RARE,
        .reason = "An operator copies the objects of an empty mount point to a store that is "
                  "still unused.",
        .page = "reference/tiered-safety.md",
        .sentence = "Until it has a marker or has finished copying a segment, it may accept any "
                    "store, even an empty mount point."},

    /* The commands. */
    [EXCUSE_CORRUPT_TRANSFERS_SPARED] = {
        "corrupt-transfers-spared", EXCUSE_IN_BACKUP, 25,
        .reason = "The store has no faults while a damaged archive is restored.",
        .page = "reference/backup.md",
        .sentence = "A restore cannot tell a damaged object from one whose downloads keep "
                    "arriving corrupt."},
    [EXCUSE_INTERRUPTED_DEMOTION] = {
        "interrupted-demotion", EXCUSE_IN_MIRROR, EXCUSE_RARE,
        .reason = "A topic may be missing after an interrupted demotion. The mirror back must "
                  "create it.",
        .page = "reference/mirror.md",
        .sentence = "If `demote` is interrupted after it has deleted a topic, the mirror back "
                    "creates that topic."},
    [EXCUSE_DOWN_BROKER_KEEPS_THROTTLE] = {
        "down-broker-keeps-throttle", EXCUSE_IN_MOVES, 6,
        .reason = "A broker that the command names as down may keep its throttle.",
        .page = "reference/moves.md",
        .sentence = "A broker that is down when the moves end keeps its throttle."},
    [EXCUSE_DISK_LIMIT_RAISED] = {
        "disk-limit-raised", EXCUSE_IN_MOVES, 7,
        .reason = "An operator lifts dohle.disk.max.bytes after a move or a restore has failed.",
        .page = "reference/limits.md",
        .sentence = "Raise the limit, or cancel the move with `dohle cluster rebalance --cancel`."},
    [EXCUSE_DISK_LIMIT_STOPS_PRODUCERS] = {
        "disk-limit-stops-producers", EXCUSE_IN_MOVES, 14,
        .reason = "No producer writes during moves to brokers with a disk limit.",
        .page = "reference/limits.md",
        .sentence = "When the segments exceed 15/16 of the limit, Dohle deletes the oldest closed "
                    "segments of any topic, regardless of retention settings."},
};
/* clang-format on */
