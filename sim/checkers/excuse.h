/* excuse.h - the simulator's exceptions; excuse_table.c has their reasons.
 *
 * An exception is a place where, because of a limit of the product, a checker passes what would be
 * a violation, a fault is spared or undone, or an operator takes a step. Each such place calls
 * excuse() or history_excuse(), which only count. */
#pragma once

#include <stdio.h>

#include "base/base.h"

enum excuse {
    /* Responses of a node that has been replaced, and requests that arrive late. */
    EXCUSE_DEPOSED_LEADER_OFFSETS,
    EXCUSE_DEPOSED_GROUP_COORDINATOR,
    EXCUSE_DEPOSED_SHARE_LEADER,
    EXCUSE_DEPOSED_CONTROLLER,
    EXCUSE_NEW_LEADER_WATERMARK,
    EXCUSE_LATE_REQUEST,
    EXCUSE_LATE_END_TXN,
    EXCUSE_OLDER_PROTOCOL_EPOCH_BUMP,

    /* Other responses. */
    EXCUSE_FORGOTTEN_BATCH,
    EXCUSE_FORGOTTEN_PRODUCER,
    EXCUSE_LOG_START_FALLS,
    EXCUSE_FAILING_NODE_RESPONSE,
    EXCUSE_DELETED_TOPIC_SERVED,
    EXCUSE_CLASSIC_MEMBER_RETURNS,
    EXCUSE_CLASSIC_MEMBER_FORGOTTEN,
    EXCUSE_LOADING_COORDINATOR,
    EXCUSE_STATIC_LEADER_ASSIGNMENT,

    /* Progress while a fault lasts. */
    EXCUSE_BLOCKED_SHARD_EXPOSED,
    EXCUSE_BLOCKED_SHARD_STALL,
    EXCUSE_LASTING_CUT_UNCHECKED,
    EXCUSE_UNREACHABLE_LEADER_STAYS,
    EXCUSE_LEADER_FENCED_ALONE,
    EXCUSE_UNCLEAN_ELECTION_RISK,
    EXCUSE_NEW_CONTROLLER_LACKS_EVIDENCE,
    EXCUSE_LASTING_FAULT_KEEPS_REPLICAS,
    EXCUSE_LATE_DISK_REPORT,
    EXCUSE_REPLACED_LOG_WAITS,
    EXCUSE_IDLE_DISK_PROBE,
    EXCUSE_STARTING_NODE_WAITS,
    EXCUSE_UNFINISHED_COPY_STAYS,

    /* Crashes and failing disks. */
    EXCUSE_NEEDED_DISK_SPARED,
    EXCUSE_UNSYNCED_DATA_SPARED,
    EXCUSE_FAILING_NODE_EXITS,
    EXCUSE_DISK_ERROR_RESTART,
    EXCUSE_DISK_ERROR_CORRUPT_RANGE,
    EXCUSE_OUTDATED_COPY_REMOVED,
    EXCUSE_ELECT_LAST_LEADER,
    EXCUSE_ELECT_AFTER_FORMAT,

    /* Flipped bits and lost sectors. */
    EXCUSE_TRUSTED_BYTES_SPARED,
    EXCUSE_DAMAGED_REPLICA_LACKS_RECORDS,
    EXCUSE_LAST_WHOLE_LOG_RESTORED,
    EXCUSE_DELETED_RECORDS_UNHEALED,
    EXCUSE_DELETED_KEY_RETURNS,
    EXCUSE_GAP_AFTER_DAMAGE_SPARED,
    EXCUSE_SECOND_COPY_SPARED,
    EXCUSE_LASTING_READ_ERROR_SPARED,
    EXCUSE_SECOND_CHECKPOINT_FLAW_SPARED,
    EXCUSE_VOTER_METADATA_SPARED,
    EXCUSE_NODE_FILES_REPAIRED,
    EXCUSE_DAMAGED_RANGE_ACCEPTED,
    EXCUSE_MIN_ISR_LOWERED,

    /* Flipped base offsets and leader epochs. */
    EXCUSE_OFFSET_IN_GAP_SPARED,
    EXCUSE_UNCHECKED_EPOCH_SPARED,
    EXCUSE_DELETED_EPOCH_IGNORED,

    /* An operator's mistakes, and the repairs after them. */
    EXCUSE_LAST_COPY_DESTROYED,
    EXCUSE_LOSS_ACCEPTED,
    EXCUSE_RECORDS_SET_ASIDE,
    EXCUSE_UNNOTICED_LOSS_LEADS,
    EXCUSE_UNNOTICED_LOSS_TRUNCATED,
    EXCUSE_JOURNAL_REPAIRED,
    EXCUSE_OFFLINE_PARTITION_REPAIRED,
    EXCUSE_METADATA_REPAIRED,
    EXCUSE_REUSED_EPOCH_UNCHECKED,
    EXCUSE_REMOTE_OFFSETS_GIVEN_UP,
    EXCUSE_DAMAGED_OBJECT_DELETED,
    EXCUSE_DAMAGED_OFFSETS_GIVEN_UP,
    EXCUSE_LAST_REMOTE_COPY_SPARED,
    EXCUSE_MOUNT_POINT_ADOPTED,

    /* The commands. */
    EXCUSE_CORRUPT_TRANSFERS_SPARED,
    EXCUSE_INTERRUPTED_DEMOTION,
    EXCUSE_SOURCE_START_FELL,
    EXCUSE_DOWN_BROKER_KEEPS_THROTTLE,
    EXCUSE_DISK_LIMIT_RAISED,
    EXCUSE_DISK_LIMIT_STOPS_PRODUCERS,

    EXCUSES
};

/* The kinds of run whose usual rates are known: a world without options, or the cluster world with
 * only `--with=bit-rot` or `--with=rot-headers`. */
enum excuse_sample {
    EXCUSE_IN_SINGLE,
    EXCUSE_IN_CLUSTER,
    EXCUSE_IN_BIT_ROT,
    EXCUSE_IN_HEADERS,
    EXCUSE_IN_BACKUP,
    EXCUSE_IN_MIRROR,
    EXCUSE_IN_MOVES,
    EXCUSE_SAMPLES
};

/* In place of a usual count: at most EXCUSE_RARE_MAX seeds of the sample used the exception, so a
 * run in which none does proves nothing. */
#define EXCUSE_RARE     0U
#define EXCUSE_RARE_MAX 4U

enum excuse_kind {
    EXCUSE_RELAXED,  /* A checker passes what would be a violation. */
    EXCUSE_SPARED,   /* A fault is left out or undone. */
    EXCUSE_OPERATOR, /* An operator takes a step. */
};

struct excuse_row {
    const char *name;
    enum excuse_kind kind;
    enum excuse_sample sample; /* The kind of run in which its rate is checked. */
    uint32_t usual_seeds;      /* How many of excuse_sample_seeds[sample] used it. */
    const char *reason;        /* What the simulator does. */
    /* What can happen to a user, or the step that an operator must take. It is Markdown, with
     * links from docs/reference. */
    const char *effect;
    bool known_fault; /* It hides a fault of the server, and goes with its fix. */
};

extern const struct excuse_row excuse_table[EXCUSES];
extern const uint32_t excuse_sample_seeds[EXCUSE_SAMPLES];

/* Of a run. It starts zeroed. */
struct excuse_totals {
    uint64_t seeds;
    uint64_t uses[EXCUSES], using_seeds[EXCUSES];
};

void excuse_add_seed(struct excuse_totals *totals, const uint64_t uses[EXCUSES]);

/* One line with the counts of all exceptions. */
void excuse_print_totals(const struct excuse_totals *totals, FILE *out);

/* The whole table, for a reader. */
void excuse_print_table(FILE *out);

/* Compare a run with the usual rates of its kind. Prints a line for each exception that is unused
 * or has risen sharply, and returns their number. A short run checks only frequent exceptions. */
uint32_t excuse_check_rates(const struct excuse_totals *totals,
                            enum excuse_sample sample,
                            FILE *out);
