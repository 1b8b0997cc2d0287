/* promise.h - what a cluster had when a command began, and the check that a copy has all of it.
 *
 * The committed logs of both clusters are known from their ledgers (checkers/ledger.h). A copy:
 *
 * - has each promised record at its offset, unless it was purged or compaction may remove it;
 * - has no record that its source lacks, and commits no transaction that its source aborted;
 * - has a group offset that was committed, is not older than the promise, and lies within its log.
 *
 * The functions block the operator's fiber. */
#pragma once

#include "sim/commands/drill.h"

/* What a restore with --accept-loss says it lacks. The copy must lack exactly that. */
#define PROMISE_LOSSES_MAX 64U
struct promise_losses {
    struct promise_loss {
        enum site_log log;
        enum promise_loss_kind { PROMISE_ABSENT, PROMISE_ABORTED } kind;
        int64_t start, end;
    } items[PROMISE_LOSSES_MAX];
    uint32_t count;
};

struct promise {
    const struct site *site;
    int64_t made_us;
    struct promised_log {
        const struct world_partition *source; /* NULL: nothing is promised. */
        int64_t start, end;
        int64_t group_offset; /* 0: none. */
    } logs[SITE_LOGS];
    const struct promise_losses *losses; /* Borrowed, or NULL. */
};

/* Call the first before the command starts, and the second when it has read the source. */
struct promise promise_begin(const struct drill *drill, const struct site *site);
void promise_end(const struct drill *drill, struct promise *promise);

enum promise_kind {
    PROMISE_MIRROR,   /* The topics are read-only. */
    PROMISE_FAILOVER, /* They are writable, and no transaction is open. */
    /* Also, each transaction is committed in all its partitions or in none, every acknowledged
     * commit is there, and a compacted key has a value that is no older than the promise. */
    PROMISE_CONSISTENT,
};

struct promise_copy {
    enum promise_kind kind;
    struct site *site;
    const char *prefix; /* Of its topics' names. */
};

/* Whether all promised topics exist, and are read-only or writable as the kind says. */
bool promise_has_topics(struct drill *drill,
                        const struct promise *promise,
                        struct promise_copy copy);

/* False: `drill->phase` says what the copy lacks. */
bool promise_is_kept(struct drill *drill, const struct promise *promise, struct promise_copy copy);

/* For a command that has succeeded: a promise that is not kept is a violation. */
void promise_check(struct drill *drill, const struct promise *promise, struct promise_copy copy);

/* Each acknowledged record is in the committed log of the cluster that acknowledged it, and no
 * replica in either cluster has deleted a record unasked. */
void promise_audit(struct drill *drill);
