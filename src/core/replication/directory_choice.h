/* directory_choice.h - which log directory the metadata should name for a replica.
 *
 * The controller removes a replica from the ISR, and never elects it, while the metadata places it
 * in a directory that its broker has not registered. That state survives restarts, and Apache
 * Kafka's controller honours it too. A broker uses it for replicas that step aside
 * (core/disk/step_aside.h), and to keep a damaged or wiped replica from leading:
 *
 *   real --log fails--> RESIGNED --replacement_plan.h--> LOST --fetched again--> real
 *
 * Under RESIGNED the files are untouched, so a log that opens again returns at once. Under LOST
 * they may be a partial copy. A wiped disk has a new id, and the old one acts as RESIGNED. From
 * either, a replica also returns to its real directory if its loss is accepted.
 *
 * Pure. */
#pragma once

#include "core/replication/repair_plan.h"
#include "core/replication/replacement_plan.h"

enum directory_choice {
    DIRECTORY_NONE,     /* The replica has no directory to name. */
    DIRECTORY_RECORDED, /* The one that the metadata has now. */
    DIRECTORY_REAL,     /* The one that holds its log. */
    DIRECTORY_FUTURE,   /* The destination of its move. */
    DIRECTORY_ASIDE,    /* step_aside_directory() */
    DIRECTORY_RESIGNED,
    DIRECTORY_LOST,
};

/* The id for DIRECTORY_RESIGNED. It is not a version 4 UUID, so no real directory has it. */
extern const struct uuid directory_choice_resigned;

/* What the metadata names now. */
enum directory_recorded {
    RECORDED_ONLINE,      /* A directory that the broker has registered, or none. */
    RECORDED_ASIDE,       /* It stepped aside from one of the broker's present directories. */
    RECORDED_ASIDE_WIPED, /* It stepped aside from a directory that the broker no longer has. */
    RECORDED_OFFLINE,     /* RESIGNED, or a directory that the broker no longer has. */
    RECORDED_LOST,
};

/* The condition of the replica's log. */
enum directory_log {
    LOCAL_LOG_UNOPENED,
    LOCAL_LOG_OPENED,
    LOCAL_LOG_FAILED,  /* After an I/O error that affects only this partition. */
    LOCAL_LOG_DAMAGED, /* Its files are missing or corrupt. */
    LOCAL_LOG_ABSENT,  /* Its log directory was offline when the replica was created. */
};

struct directory_facts {
    enum directory_log log;
    enum directory_recorded recorded;
    enum replacement_state replacement;
    bool replicated;       /* The partition has other replicas. */
    bool registered;       /* The metadata has this process's registration. */
    bool has_other_leader; /* Another broker leads. */
    bool was_intact;       /* It was intact when a replacement began, and still has that log. */
    bool accepted;         /* Its loss is accepted: it may lead with what it has. */
    bool needs_new_epoch;  /* It was the leader then, and must not go on in that leader epoch. */
    bool has_successor;    /* Another replica is in the ISR or ELR, or elections may be unclean. */
    bool in_isr, in_elr;
    bool had_files;   /* Its partition directory existed when the replica was created. */
    bool caught_up;   /* As a follower, it has reached a leader's high watermark. */
    bool leaves_lost; /* RECORDED_LOST may be outdated, because it has asked for another directory.
                       */
    bool aside;       /* It is to step aside. */
    bool move_ready;  /* Its copy in another log directory is complete. */
    bool move_swapping; /* That directory has been recorded, and the copy is replacing the log. */
};

/* Never COPY_MISSING or COPY_SET_ASIDE, which are kinds of COPY_DAMAGED, nor COPY_DOWN. */
enum copy_condition directory_choice_condition(const struct directory_facts *facts);

/* Whether the replica may lack committed records, or that cannot be told yet. Such a replica
 * neither steps aside nor gets its real directory. Ignores `aside` and the move. */
bool directory_choice_is_in_doubt(const struct directory_facts *facts);

enum directory_choice directory_choice_of(const struct directory_facts *facts);
