/* places.c - see places.h. */
#include "sim/checkers/places.h"

#include "gen/errors.h"

/* A record that somebody was told firmly. */
struct known {
    int64_t timestamp_ms;
    int32_t epoch; /* -1: nobody has read it yet. */
};

static bool known_at(const struct history *history, uint32_t log, int64_t offset, struct known *out)
{
    const struct history_log *at = &history->logs[log];
    if (offset < 0 || offset >= at->end || at->entries[offset].claim != HISTORY_FIRM) return false;
    out->timestamp_ms = at->entries[offset].timestamp_ms;
    out->epoch = at->entries[offset].epoch_known - 1;
    return true;
}

static void wrong(struct history *history, const struct places_one *one, const char *why)
{
    history_violation(
        history,
        "%s: log %u, asked for %lld (epoch %d): offset %lld, time %lld, epoch %d; the "
        "log began at %lld to %lld, high watermark from %lld",
        why, one->log, (long long)one->timestamp, one->of_epoch, (long long)one->offset,
        (long long)one->timestamp_ms, one->epoch, (long long)one->start_low,
        (long long)one->start_high, (long long)one->high_low);
}

/* The record of the answer is as it says. */
static void judge_found(struct history *history, const struct places_one *one)
{
    struct known known;
    bool there = known_at(history, one->log, one->offset, &known);
    if (!there) wrong(history, one, "P1: nobody can read such a record");
    if (there && known.timestamp_ms != one->timestamp_ms)
        wrong(history, one, "P1: the record has another timestamp");
    if (there && one->version >= 4 && known.epoch >= 0 && known.epoch != one->epoch)
        wrong(history, one, "P1: the record's batch has another epoch");
}

static void judge_none(struct history *history, const struct places_one *one)
{
    if (one->timestamp_ms != -1 || one->epoch != -1)
        wrong(history, one, "P1: no offset, and yet a time or an epoch");
}

static void judge_time(struct history *history, const struct places_one *one)
{
    struct known known;
    int64_t end = one->offset < 0 ? one->high_low : one->offset;
    if (one->offset < 0)
        judge_none(history, one);
    else
        judge_found(history, one);
    if (one->offset >= 0 && (one->offset < one->start_low || one->timestamp_ms < one->timestamp))
        wrong(history, one, "P1: a record that is deleted, or too old");
    for (int64_t at = one->start_high; at < end; at++) {
        if (!known_at(history, one->log, at, &known) || known.timestamp_ms < one->timestamp)
            continue;
        wrong(history, one, "P1: an earlier record is young enough");
        return;
    }
}

static void judge_largest(struct history *history, const struct places_one *one)
{
    struct known known;
    int64_t end = one->high_low, largest_ms = -1;
    for (int64_t at = one->start_high; at < end; at++) {
        if (!known_at(history, one->log, at, &known)) continue;
        largest_ms = MAX(largest_ms, known.timestamp_ms);
        if (one->offset >= 0 && at < one->offset && known.timestamp_ms == one->timestamp_ms)
            wrong(history, one, "P2: an earlier record has that timestamp");
    }
    if (one->offset >= 0) {
        judge_found(history, one);
        if (largest_ms > one->timestamp_ms) wrong(history, one, "P2: there is a larger timestamp");
        return;
    }
    judge_none(history, one);
    if (one->quiet && largest_ms >= 0) wrong(history, one, "P2: there are records");
}

static void judge_latest(struct history *history, const struct places_one *one)
{
    int64_t end = history->logs[one->log].high_watermark;
    if (one->offset < one->high_low) wrong(history, one, "P3: below the high watermark");
    if (one->offset > end) wrong(history, one, "P3: above the high watermark");
    if (one->version >= 4 && one->epoch < one->epoch_low)
        wrong(history, one, "P3: the leader epoch was higher");
}

static void judge_earliest(struct history *history, const struct places_one *one)
{
    struct known known;
    if (one->offset < one->start_low || one->offset > one->start_high)
        wrong(history, one, "P3: it is not where the log begins");
    if (one->version >= 4 && one->offset < one->high_low &&
        known_at(history, one->log, one->offset, &known) && known.epoch >= 0 &&
        known.epoch != one->epoch)
        wrong(history, one, "P3: the first record's batch has another epoch");
}

static void judge_tiered(struct history *history, const struct places_one *one)
{
    struct known known;
    int64_t end = history->logs[one->log].high_watermark - (one->timestamp == PLACES_TIERED);
    if (one->offset == -1 && one->timestamp != PLACES_EARLIEST_LOCAL) return;
    if (one->offset < one->start_low || one->offset > end)
        wrong(history, one, "P3: it is outside the committed records");
    if (one->offset < one->high_low && known_at(history, one->log, one->offset, &known) &&
        known.epoch >= 0 && known.epoch != one->epoch)
        wrong(history, one, "P3: the record's batch has another epoch");
}

/* A record of this epoch is there, and somebody was told that the epoch asked for ends as it says.
 */
static void judge_epoch_record(struct history *history,
                               const struct places_one *one,
                               int64_t at,
                               int32_t epoch)
{
    if (epoch <= one->of_epoch && at >= one->offset)
        wrong(history, one, "P4: the epoch's records reach behind that");
    if (epoch > one->of_epoch && at < one->offset)
        wrong(history, one, "P4: a later epoch began before that");
    if (epoch > one->epoch && epoch <= one->of_epoch)
        wrong(history, one, "P4: there is an epoch in between");
}

static void judge_epoch(struct history *history, const struct places_one *one)
{
    struct known known;
    int64_t end = one->high_low;
    bool none = one->epoch < 0 && one->offset < 0;
    int32_t leader_epoch = end > one->start_high ? one->epoch_low : -1;
    /* Without memory a leader has not noted its epoch yet. */
    int32_t latest = history->troubles == 0 ? leader_epoch : -1;
    if (!none && (one->epoch < 0 || one->offset < 0)) wrong(history, one, "P4: half of an answer");
    if (one->epoch > one->of_epoch) wrong(history, one, "P4: a later epoch");
    for (int64_t at = one->start_high; at < end; at++) {
        if (!known_at(history, one->log, at, &known) || known.epoch < 0) continue;
        latest = MAX(latest, known.epoch);
        if (!none) judge_epoch_record(history, one, at, known.epoch);
    }
    if (none && one->of_epoch >= 0 && one->of_epoch <= latest)
        wrong(history, one, "P4: the epoch is known");
    else if (none && one->of_epoch >= 0 && one->of_epoch <= leader_epoch)
        history_excuse(history, EXCUSE_FAILING_NODE_RESPONSE);
    bool last = one->of_epoch >= MAX(latest, one->epoch_low);
    if (!none && one->quiet && end > 0 && last && one->offset != end)
        wrong(history, one, "P4: the last epoch ends where the log does");
}

static void judge(struct history *history, const struct places_one *one)
{
    if (one->timestamp < 0 && one->timestamp != PLACES_MAX_TIMESTAMP &&
        one->timestamp != PLACES_OF_EPOCH && one->timestamp_ms != -1)
        wrong(history, one, "P3: a time where none was asked for");
    if (one->tiered && one->timestamp <= PLACES_EARLIEST_LOCAL &&
        one->timestamp >= PLACES_PENDING) {
        judge_tiered(history, one);
        return;
    }
    switch (one->timestamp) {
    case PLACES_LATEST: judge_latest(history, one); break;
    case PLACES_EARLIEST:
    case PLACES_EARLIEST_LOCAL: judge_earliest(history, one); break;
    case PLACES_MAX_TIMESTAMP: judge_largest(history, one); break;
    case PLACES_TIERED:
    case PLACES_PENDING:
        if (one->offset != -1 || one->epoch != -1) wrong(history, one, "P3: nothing is tiered");
        break;
    case PLACES_OF_EPOCH: judge_epoch(history, one); break;
    default: judge_time(history, one); break;
    }
}

void places_ask(struct history *history, struct places_one *one)
{
    const struct history_log *log = &history->logs[one->log];
    one->start_low = log->start_restarts == history->restarts ? log->start : log->deleted;
    one->high_low = log->high_watermark;
    one->epoch_low = log->leader_epoch;
    one->restarts = history->restarts;
}

/* The oldest version of ListOffsets that knows this time. */
static bool time_is_known(const struct places_one *one)
{
    static const int16_t since[] = {0, 1, 1, 7, 8, 9, 11};
    if (one->timestamp >= 0 || one->timestamp == PLACES_OF_EPOCH) return true;
    return one->timestamp >= PLACES_PENDING && one->version >= since[-one->timestamp];
}

/* Is the answer no offset, for a reason that is judged here? */
static bool refused(struct history *history, struct places_one *one)
{
    int16_t error = one->error;
    bool knows = time_is_known(one);
    if (error == KAFKA_UNSUPPORTED_VERSION) {
        if (knows) wrong(history, one, "P5: the version knows that time");
    } else if (error == KAFKA_FENCED_LEADER_EPOCH) {
        if (one->current_epoch < 0) wrong(history, one, "P5: no epoch, and yet an old one");
        history_leader_epoch(history, one->log, one->current_epoch + 1);
    } else if (error == KAFKA_UNKNOWN_LEADER_EPOCH) {
        if (one->current_epoch <= one->epoch_low) wrong(history, one, "P5: that epoch is known");
    } else {
        if (error == 0 && !knows) wrong(history, one, "P5: the version does not know that time");
        if (error == 0 && one->current_epoch >= 0 && one->current_epoch < one->epoch_low)
            wrong(history, one, "P5: an old epoch was not refused");
        return false;
    }
    one->error = 0;
    return true;
}

bool places_answered(struct history *history, struct places_one *one)
{
    one->start_high = history->logs[one->log].deletable;
    if (refused(history, one) || one->error != 0) return false;
    judge(history, one);
    /* What it says holds for all who ask from now on. */
    if (one->timestamp == PLACES_EARLIEST)
        history_log_start(history, one->log, one->offset, one->restarts);
    if (one->timestamp == PLACES_LATEST && one->version >= 4)
        history_leader_epoch(history, one->log, one->epoch);
    history_leader_epoch(history, one->log, one->current_epoch);
    return true;
}
