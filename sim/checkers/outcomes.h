/* outcomes.h - the checker of transactions.
 *
 * EndTxn responses, markers, what read_committed consumers deliver or skip, fetched offsets and
 * fencing are all evidence of a transaction's outcome, and must agree. Only a transaction whose
 * producer asked for it commits. Its records are stored once, in order and before its marker. */
#pragma once

#include "sim/checkers/history.h"

#define OUTCOMES_MAX 512U
#define OUTCOME_RECORDS_MAX                                                                        \
    64U /* Per partition. Record i of transaction t has number 64 t + i.                           \
         */

struct outcome {
    uint32_t number;
    uint32_t owner; /* Which transactional id. */
    int64_t producer_id;
    int16_t epoch;
    bool commit_requested;
    bool has_offset; /* It commits its number as the offset of its owner's group. */
    bool committed;
    const char *evidence; /* The first; NULL while the outcome is unknown. */
    uint8_t acknowledged[HISTORY_LOGS_MAX], stored[HISTORY_LOGS_MAX]; /* Records. */
    bool marked[HISTORY_LOGS_MAX];
};

struct outcomes {
    struct history *history;
    struct outcome items[OUTCOMES_MAX];
    uint32_t count;
};

struct outcome *outcomes_begin(struct outcomes *all, uint32_t owner, int64_t id, int16_t epoch);

/* `evidence` is a literal. */
void outcomes_decide(struct outcomes *all, struct outcome *one, bool commit, const char *evidence);

/* InitProducerId has returned this epoch: older ones cannot begin a commit any more. */
void outcomes_fence(struct outcomes *all, int64_t producer_id, int16_t epoch);

/* The transaction of a transactional record. */
struct outcome *outcomes_of(struct outcomes *all, struct history_value value);

/* The committed log has grown by this record, whose transaction is returned, or by this marker. */
struct outcome *outcomes_record(struct outcomes *all, uint32_t log, struct history_value value);
void outcomes_marker(struct outcomes *all, struct outcome *one, uint32_t log, bool commit);

/* The last offset that the owner is known to have committed, or -1. */
int64_t outcomes_offset(const struct outcomes *all, uint32_t owner);

/* A stable OffsetFetch has returned `offset`; it was sent when `at_least` was committed. */
void outcomes_offset_read(struct outcomes *all, int64_t offset, int64_t at_least);
