/* expiry_clock.c - see expiry_clock.h. */
#include "log/retention/expiry_clock.h"

#include "log/partition/partition.h"

void expiry_clock_set(struct logs *logs, struct expiry_clock clock)
{
    /* A reader that sees the new source also sees its offset. */
    if (clock.source == EXPIRY_CLOCK_PEER) logs->limits->clock_offset_ms = clock.offset_ms;
    logs->limits->clock_source = clock.source;
}

struct expiry_clock expiry_clock_get(const struct logs *logs)
{
    enum expiry_clock_source source = logs->limits->clock_source;
    return (struct expiry_clock){source, logs->limits->clock_offset_ms};
}

int64_t expiry_clock_ms(const struct logs *logs)
{
    struct expiry_clock clock = expiry_clock_get(logs);
    int64_t wall_ms = io_wall_ms(logs->io);
    if (clock.source == EXPIRY_CLOCK_OWN) return wall_ms;
    if (clock.source != EXPIRY_CLOCK_PEER) return 0;
    int64_t confirmed_ms = io_now_ms(logs->io) + clock.offset_ms;
    return wall_ms <= confirmed_ms + EXPIRY_CLOCK_TOLERANCE_MS ? wall_ms : confirmed_ms;
}

/* The newest record's timestamp, which is its producer's clock, plus the time that this process has
 * seen pass since it was written. So a log that is written cannot fill the disk. */
static int64_t time_by_records(const struct log *log)
{
    const struct logs *logs = log->logs;
    int64_t wall_ms = io_wall_ms(logs->io);
    for (uint32_t i = log->segment_count; i > 0; i--) {
        const struct segment *segment = log->segments[i - 1];
        if (segment->size_bytes == 0) continue;
        if (!segment->times_known) return 0;
        int64_t passed_ms =
            MIN(wall_ms - segment->modified_wall_ms, io_now_ms(logs->io) - logs->started_ms);
        return MIN(log_after_ms(segment_largest_ms(segment), MAX(passed_ms, 0)), wall_ms);
    }
    return 0;
}

int64_t expiry_clock_log_ms(const struct log *log)
{
    bool by_records = expiry_clock_get(log->logs).source == EXPIRY_CLOCK_RECORDS;
    return by_records ? time_by_records(log) : expiry_clock_ms(log->logs);
}
