/* evidence.c - see evidence.h. */
#include "log/recovery/evidence.h"

static void add(struct log_verdict *verdict, struct log_loss loss)
{
    assert(verdict->count < LOG_VERDICT_LOSSES);
    assert(loss.start <= loss.end);
    verdict->losses[verdict->count++] = loss;
}

/* The log start offset according to the stored leader epochs and the checkpoint. */
static int64_t stored_start(const struct log_evidence *seen)
{
    /* A young log may have crashed before it stored any epoch. */
    int64_t first = seen->unclean && seen->epochs_invalid ? 0 : seen->epochs_start;
    if (first < 0) first = seen->missing.end > 0 ? seen->missing.end : seen->first_base;
    /* The retention of Kafka and of earlier releases may not have stored the epochs, but leaves
     * .deleted files. Compaction leaves them too. */
    if (seen->deleted_max >= first && seen->cleaner <= 0) first = seen->first_base;
    return MAX(first, seen->checkpoint_start);
}

/* A crash soon after retention leaves the same trace, so only a clean shutdown makes the loss
 * certain. An operator can also accept it by a recovery point of 0. */
static void add_head(const struct log_evidence *seen, struct log_verdict *verdict)
{
    int64_t base = seen->first_base;
    int64_t stored = stored_start(seen);
    const struct missing_segments *file = &seen->missing;
    /* Otherwise the log has been cut since the file was written. Apache Kafka ignores the file, and
     * acknowledges a DeleteRecords for those offsets without leaving a trace. */
    bool applies =
        !seen->after_other_server && file->end > 0 && stored <= file->end && file->end <= base;
    if (!applies && stored >= base) return;
    int64_t start = MIN(applies ? MAX(file->start, seen->checkpoint_start) : stored, base);
    bool certain =
        stored < base && seen->epochs_start >= 0 && seen->clean && seen->recovery_point > 0;
    verdict->missing_is_current = applies && file->start == start && file->end == base;
    add(verdict, (struct log_loss){
                     .start = start,
                     .end = base,
                     .place = LOG_LOSS_HEAD,
                     .state = certain ? LOG_LOSS_CERTAIN : LOG_LOSS_SUSPECTED,
                     .sparse = seen->checkpoint_start >= 0, /* As for every tiered log. */
                 });
}

static void add_tail(const struct log_evidence *seen, struct log_verdict *verdict)
{
    bool is_short = seen->end < seen->recovery_point;
    if (!is_short && !seen->has_loss_marker && !seen->lacks_segments) return;
    enum log_loss_state state =
        is_short || seen->lacks_segments ? LOG_LOSS_CERTAIN : LOG_LOSS_SUSPECTED;
    add(verdict, (struct log_loss){
                     .start = seen->end,
                     .end = MAX(seen->end, seen->recovery_point),
                     .place = LOG_LOSS_TAIL,
                     .state = seen->accepted ? LOG_LOSS_ACCEPTED : state,
                 });
}

struct log_verdict log_losses_of(const struct log_evidence *evidence)
{
    struct log_verdict verdict = {0};
    if (!evidence->head_is_known) add_head(evidence, &verdict);
    if (evidence->corrupt) {
        int64_t known_end = MAX(evidence->recovery_point, evidence->watermark);
        add(&verdict, (struct log_loss){.start = evidence->end,
                                        .end = MAX(evidence->end, known_end),
                                        .place = LOG_LOSS_CORRUPT_TAIL,
                                        .state = LOG_LOSS_CERTAIN,
                                        .epoch = evidence->last_epoch});
        return verdict;
    }
    bool lacks_head = verdict.count > 0 || evidence->start < evidence->local_start;
    add_tail(evidence, &verdict);
    /* These two matter only to a tiered log, and the topic's config may not be known yet. */
    if (lacks_head &&
        (evidence->epochs_start < 0 || evidence->epochs_start >= evidence->local_start))
        add(&verdict, (struct log_loss){.start = evidence->start,
                                        .end = evidence->local_start,
                                        .place = LOG_LOSS_EPOCHS});
    if (evidence->lacks_snapshot)
        add(&verdict, (struct log_loss){.start = MIN(evidence->start, evidence->first_base),
                                        .end = evidence->first_base,
                                        .place = LOG_LOSS_SNAPSHOT});
    return verdict;
}
