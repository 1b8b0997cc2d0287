/* replacement_plan.h - when a replica's log may be replaced by a new copy of its leader's.
 *
 *   NONE -> WAITING -> RESIGNING -> MARKING_LOST -> EMPTYING -> COPYING -> NONE
 *              ^-----------'-------------'
 *
 * No file changes before EMPTYING, so until then the replica goes back whenever a condition no
 * longer holds. RESIGNING and MARKING_LOST ask the controller for the directories RESIGNED and LOST
 * (directory_choice.h). Each raises the partition epoch, which fences any earlier AlterPartition.
 * No state is stored: after a crash, the directory in the metadata says whether to trust the log.
 *
 * Pure. */
#pragma once

#include "core/metadata/image.h"

/* A replacement has a set of these. */
enum replacement_cause {
    CAUSE_OPERATOR = 1 << 0, /* `dohle repair --refetch` */
    CAUSE_HEALING = 1 << 1,  /* The copy of a damaged range may not fit the rest of the log. */

    CAUSE_OUTDATED = 1 << 2,   /* The leader has all of its records that are still wanted. */
    CAUSE_DIVERGED = 1 << 3,   /* The leader lacks committed records. */
    CAUSE_INCOMPLETE = 1 << 4, /* It has lost its oldest segments. */

    CAUSE_LOG_OFFLINE = 1 << 5,       /* Its log cannot be opened, or cannot be truncated. */
    CAUSE_INCOMPLETE_LEADER = 1 << 6, /* A follower has older records that it has lost. */
};

/* The log still replicates and may lead, so its replacement can wait. */
#define CAUSES_DEFERRABLE (CAUSE_OPERATOR | CAUSE_HEALING)
/* A follower outside the ISR and ELR cannot continue its log from the present leader. */
#define CAUSES_OF_FOLLOWER (CAUSE_OUTDATED | CAUSE_DIVERGED | CAUSE_INCOMPLETE)
/* The log must not lead, so it resigns whatever the size of the ISR. */
#define CAUSES_OF_DAMAGE (CAUSE_LOG_OFFLINE | CAUSE_INCOMPLETE_LEADER)

enum replacement_state {
    REPLACEMENT_NONE,
    REPLACEMENT_WAITING,      /* The replica keeps its role. */
    REPLACEMENT_RESIGNING,    /* It leaves the ISR, stops fetching, and then asks the leader. */
    REPLACEMENT_MARKING_LOST, /* It awaits the record that keeps a partial copy from leading. */
    REPLACEMENT_EMPTYING,     /* Its log is removed now. */
    REPLACEMENT_COPYING,      /* The new log has not caught up yet. */
};

enum replacement_wait {
    AWAITS_NOTHING,
    AWAITS_LEADER,     /* Another broker must lead, and show that its log is open. */
    AWAITS_ISR,        /* Too few other replicas are in sync. */
    AWAITS_DISK_SPACE, /* The file system has no room for the new copy. */
    AWAITS_DISK_LIMIT, /* dohle.disk.max.bytes leaves none. */
    AWAITS_BACKOFF,    /* Another replica of the partition may be about to resign. */
    AWAITS_PEERS,      /* The other members of the ISR must show that they can take over. */
    AWAITS_CONTROLLER,
    AWAITS_LOG, /* The log is being loaded, or its disk hangs. */
};

/* What the metadata's directory says about the replica. */
enum replacement_mark {
    MARK_NONE,
    MARK_RESIGNED, /* Any offline directory; also LOST, if another has been requested since. */
    MARK_LOST,
    MARK_UNSUPPORTED, /* metadata.version has no directories. */
};

enum replacement_leader {
    LEADER_IS_MISSING,
    LEADER_IS_SELF,
    LEADER_IS_UNCONFIRMED,
    LEADER_IS_SERVING, /* Another broker, which has just responded for its log. */
};

/* What the other members of the ISR have reported. */
enum replacement_peers {
    PEERS_READY,
    PEERS_PENDING, /* One has yet to report. */
    PEERS_UNFIT,   /* One is unreachable, or its disk is full or hung. */
};

struct replacement_facts {
    enum replacement_state state;
    uint32_t causes;
    enum replacement_mark mark;
    enum replacement_leader leader;
    enum replacement_peers peers;
    enum replacement_wait room; /* AWAITS_NOTHING if the new copy fits. */
    bool in_isr;
    bool in_elr;       /* The last-known ELR has a member only while the leader is missing. */
    bool isr_needs_it; /* It can be in sync, and replacement_plan_can_spare() is false. */
    bool backs_off;
    bool log_busy;
    bool is_partial; /* The log is an unfinished new copy. */
};

struct replacement_plan {
    enum replacement_state state;
    enum replacement_wait wait;
};

/* The next state. Call it again with new facts for as long as the state changes. */
struct replacement_plan replacement_plan_of(const struct replacement_facts *facts);

/* Whether enough ISR members besides `broker` could lead: min.insync.replicas, and at least two if
 * there are three or more replicas. The controller applies it too, so replicas take turns. */
bool replacement_plan_can_spare(const struct image *image,
                                const struct image_partition *state,
                                int32_t broker,
                                int32_t min_insync);

/* ---- the old files --------------------------------------------------------------------------- */

/* The scrub that this replacement has requested of the present leader. */
enum leader_scrub {
    LEADER_SCRUB_NONE,
    LEADER_SCRUB_WANTED, /* The next request to the leader begins it. */
    LEADER_SCRUB_RUNNING,
    LEADER_SCRUB_PASSED,
    LEADER_SCRUB_FAILED,      /* The leader's log has damage, or could not be read. */
    LEADER_SCRUB_UNSUPPORTED, /* Apache Kafka ignores the request. */
};

struct disposal_facts {
    uint32_t causes;
    enum leader_scrub scrub;
    bool lacks_room;         /* For the old files beside the new copy. */
    bool leader_has_records; /* It reports all committed offsets of the old files. */
    bool is_abandoned_copy;  /* A reassignment's unfinished copy gives its room back. */
};

enum replacement_disposal {
    DISPOSAL_KEEP,
    DISPOSAL_KEEP_UNTIL_COPIED,
    DISPOSAL_AWAIT_SCRUB, /* Meanwhile the leader counts as LEADER_IS_UNCONFIRMED. */
    DISPOSAL_DELETE,
};

/* What emptying the log now would do with its files. They are deleted for room only after the
 * leader has scrubbed its log. The size of the ISR proves nothing, because every member may have
 * damage that nobody has read yet. */
enum replacement_disposal replacement_plan_disposal(const struct disposal_facts *facts);
