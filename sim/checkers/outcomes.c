/* outcomes.c - see outcomes.h. */
#include "sim/checkers/outcomes.h"

struct outcome *outcomes_begin(struct outcomes *all, uint32_t owner, int64_t id, int16_t epoch)
{
    if (all->count == OUTCOMES_MAX) {
        history_violation(all->history, "I23: producers begin transactions without end");
        all->count--;
    }
    struct outcome *one = &all->items[all->count];
    *one =
        (struct outcome){.number = all->count++, .owner = owner, .producer_id = id, .epoch = epoch};
    for (uint32_t i = 0; i < one->number; i++)
        if (all->items[i].producer_id == id && all->items[i].epoch > epoch)
            outcomes_decide(all, one, false, "fencing");
    return one;
}

void outcomes_decide(struct outcomes *all, struct outcome *one, bool commit, const char *evidence)
{
    if (commit && !one->commit_requested)
        history_violation(all->history,
                          "I11: transaction %u is committed according to %s, without a request",
                          one->number, evidence);
    if (one->evidence == NULL) {
        one->evidence = evidence;
        one->committed = commit;
    } else if (one->committed != commit) {
        history_violation(
            all->history,
            "I10: transaction %u is committed according to %s and aborted according to %s",
            one->number, commit ? evidence : one->evidence, commit ? one->evidence : evidence);
    }
}

void outcomes_fence(struct outcomes *all, int64_t producer_id, int16_t epoch)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct outcome *one = &all->items[i];
        if (one->producer_id == producer_id && one->epoch < epoch && !one->commit_requested)
            outcomes_decide(all, one, false, "fencing");
    }
}

struct outcome *outcomes_of(struct outcomes *all, struct history_value value)
{
    assert(value.number / OUTCOME_RECORDS_MAX < all->count);
    return &all->items[value.number / OUTCOME_RECORDS_MAX];
}

struct outcome *outcomes_record(struct outcomes *all, uint32_t log, struct history_value value)
{
    struct outcome *one = outcomes_of(all, value);
    if (one->marked[log])
        history_violation(all->history, "I10: log %u: transaction %u has a record after its marker",
                          log, one->number);
    if (value.number % OUTCOME_RECORDS_MAX != one->stored[log]++)
        history_violation(all->history,
                          "I9: log %u: a record of transaction %u is duplicated or out of order",
                          log, one->number);
    return one;
}

void outcomes_marker(struct outcomes *all, struct outcome *one, uint32_t log, bool commit)
{
    one->marked[log] = true;
    outcomes_decide(all, one, commit, "a marker");
    if (commit && one->stored[log] != one->acknowledged[log])
        history_violation(all->history, "I10: log %u: transaction %u commits %u of %u records", log,
                          one->number, one->stored[log], one->acknowledged[log]);
}

int64_t outcomes_offset(const struct outcomes *all, uint32_t owner)
{
    for (uint32_t i = all->count; i-- > 0;)
        if (all->items[i].owner == owner && all->items[i].has_offset && all->items[i].committed)
            return i;
    return -1;
}

void outcomes_offset_read(struct outcomes *all, int64_t offset, int64_t at_least)
{
    if (offset < at_least || offset >= all->count)
        history_violation(all->history, "I14: offset %lld is fetched after %lld was committed",
                          (long long)offset, (long long)at_least);
    else if (offset >= 0)
        outcomes_decide(all, &all->items[offset], true, "OffsetFetch");
}
