/* quorum_disk.c - what a sick metadata directory changes: who leads, and how a node fetches.
 *
 * Every Fetch of a sick node carries a report in RackId, which Raft does not otherwise use and
 * Apache Kafka ignores: "dohle-disk ID CONDITION TEXT", with two decimal numbers. A node that sends
 * none counts as healthy. */
#include "core/raft/quorum_internal.h"

#include "base/decimal.h"

#define REPORT_PREFIX "dohle-disk "

/* ---- reports --------------------------------------------------------------------------------- */

/* Write `value` and a space, at most 11 bytes. Returns their end. */
static uint8_t *put_number(uint8_t *to, uint32_t value)
{
    uint32_t unit = 1;
    while (value / unit >= 10)
        unit *= 10;
    for (; unit > 0; unit /= 10)
        *to++ = (uint8_t)('0' + value / unit % 10);
    *to++ = ' ';
    return to;
}

/* Take a number and a space off the front of `text`; -1 if they are not there. */
static int32_t take_number(struct view *text)
{
    uint32_t at = decimal_digits(*text);
    int64_t value = decimal_parse(view_of(text->data, at), INT32_MAX);
    if (value < 0 || at > 10 || at == text->size || text->data[at] != ' ') return -1;
    *text = view_of(text->data + at + 1, text->size - at - 1);
    return (int32_t)value;
}

struct view quorum_disk_report(const struct quorum *q, const struct quorum_event *event)
{
    const struct quorum_log *log = event->log;
    const struct view prefix = VIEW(REPORT_PREFIX);
    if (log->disk == DISK_HEALTHY) return VIEW_EMPTY;
    uint8_t *report = arena_get(event->arena, prefix.size + 22 + log->disk_text.size);
    if (report == NULL) return VIEW_EMPTY;
    memcpy(report, prefix.data, prefix.size);
    uint8_t *text = put_number(report + prefix.size, (uint32_t)quorum_self(q)->id);
    text = put_number(text, log->disk);
    if (log->disk_text.size > 0) memcpy(text, log->disk_text.data, log->disk_text.size);
    return view_of(report, (uint32_t)(text - report) + log->disk_text.size);
}

static bool is_current(const struct quorum *q, const struct quorum_report *report, int64_t now_ms)
{
    return report->size_bytes > 0 && now_ms - report->at_ms <= 2 * q->config.fetch_timeout_ms;
}

/* An empty text withdraws the node's report. When the table is full, the report is dropped. */
static void keep_report(struct quorum *q,
                        int64_t now_ms,
                        int32_t id,
                        enum disk_condition condition,
                        struct view text)
{
    struct quorum_report *slot = NULL;
    for (uint32_t i = QUORUM_REPORTS_MAX; i-- > 0;) {
        if (q->reports[i].id == id) q->reports[i].size_bytes = 0;
        if (!is_current(q, &q->reports[i], now_ms)) slot = &q->reports[i];
    }
    if (slot == NULL || text.size == 0) return;
    slot->id = id;
    slot->condition = condition;
    slot->at_ms = now_ms;
    slot->size_bytes = MIN(text.size, QUORUM_DISK_TEXT_BYTES);
    memcpy(slot->text, text.data, slot->size_bytes);
}

enum disk_condition quorum_disk_reported(struct quorum *q,
                                         const struct quorum_event *event,
                                         int32_t replica_id,
                                         struct view rack)
{
    const struct view prefix = VIEW(REPORT_PREFIX);
    if (rack.size > prefix.size && memcmp(rack.data, prefix.data, prefix.size) == 0) {
        struct view text = view_of(rack.data + prefix.size, rack.size - prefix.size);
        int32_t id = take_number(&text);
        int32_t condition = take_number(&text);
        if (id >= 0 && condition >= 0) {
            enum disk_condition known = (enum disk_condition)MIN(condition, (int32_t)DISK_HUNG);
            keep_report(q, event->now_ms, id, known, text);
            return known;
        }
    }
    keep_report(q, event->now_ms, replica_id, DISK_HEALTHY, VIEW_EMPTY);
    return DISK_HEALTHY;
}

enum disk_condition quorum_disk_of(const struct quorum *q,
                                   const struct quorum_event *event,
                                   int32_t id)
{
    for (uint32_t i = 0; i < QUORUM_REPORTS_MAX; i++)
        if (q->reports[i].id == id && is_current(q, &q->reports[i], event->now_ms))
            return q->reports[i].condition;
    return DISK_HEALTHY;
}

static uint32_t put_line(uint8_t *to, uint32_t at, struct view line)
{
    if (line.size == 0) return at;
    if (at > 0) to[at++] = '\n';
    memcpy(to + at, line.data, line.size);
    return at + line.size;
}

struct view quorum_disk_reports(const struct quorum *q, const struct quorum_event *event)
{
    struct view own = event->log->disk == DISK_HEALTHY ? VIEW_EMPTY : event->log->disk_text;
    uint32_t size = own.size;
    for (uint32_t i = 0; i < QUORUM_REPORTS_MAX; i++)
        if (is_current(q, &q->reports[i], event->now_ms)) size += q->reports[i].size_bytes + 1;
    uint8_t *lines = size == 0 ? NULL : arena_get(event->arena, size);
    if (lines == NULL) return VIEW_EMPTY;
    size = put_line(lines, 0, own);
    for (uint32_t i = 0; i < QUORUM_REPORTS_MAX; i++)
        if (is_current(q, &q->reports[i], event->now_ms))
            size = put_line(lines, size, view_of(q->reports[i].text, q->reports[i].size_bytes));
    return view_of(lines, size);
}

/* ---- leadership ------------------------------------------------------------------------------ */

/* Only strictly better disks count, so leadership cannot go round in a circle. A hung leader does
 * not wait for a majority to catch up: it cannot read the snapshot that a voter may need. */
bool quorum_disk_should_resign(const struct quorum *q, const struct quorum_event *event)
{
    const struct voter_set *set = quorum_set(q);
    uint32_t better = 0, caught_up = 0;
    if (event->log->disk == DISK_HEALTHY || !quorum_leads(q)) return false;
    for (uint32_t i = 0; i < set->count; i++) {
        const struct quorum_replica *voter = quorum_replica_of(q, &set->voters[i]);
        if (voter == NULL || voter->disk >= event->log->disk ||
            event->now_ms - voter->fetched_ms > q->config.fetch_timeout_ms / 2)
            continue;
        better++;
        caught_up += voter->end >= MAX(q->high_watermark, q->epoch_start);
    }
    if (event->log->disk == DISK_HUNG) return better > set->count / 2 && caught_up > 0;
    return caught_up > set->count / 2;
}

/* It does stand in the end: it may have the only complete log, or all disks may be sick. */
bool quorum_disk_defers_election(struct quorum *q, const struct quorum_event *event)
{
    if (event->log->disk == DISK_HEALTHY || quorum_sole_voter(q)) return false;
    if (q->role != QUORUM_FOLLOWER && q->role != QUORUM_UNATTACHED) return false;
    if (q->elections_deferred > (uint32_t)event->log->disk) return false;
    q->elections_deferred++;
    return true;
}

/* ---- fetching -------------------------------------------------------------------------------- */

enum quorum_fetch_mode quorum_fetch_mode(struct quorum *q, const struct quorum_event *event)
{
    const struct quorum_log *log = event->log;
    int64_t patience_ms = q->config.fetch_timeout_ms / 2;
    /* The fetch offset acknowledges the log, even for an observer that is about to be added. */
    bool waits = log->busy || (q->is_voter && log->durable < log->end);
    waits |= !quorum_is_persisted(q);
    if (!log->may_bypass || (!waits && !q->update_failed)) {
        q->bypass_ms = INT64_MAX;
        return waits ? FETCH_NOT_YET : FETCH_TO_LOG;
    }
    if (q->bypass_ms == INT64_MAX) q->bypass_ms = event->now_ms + patience_ms;
    if (event->now_ms < q->bypass_ms) {
        q->send_ms = sooner_ms(q->send_ms, q->bypass_ms);
        return waits ? FETCH_NOT_YET : FETCH_TO_LOG;
    }
    bool downloading = q->fetcher.bypass && q->fetcher.snapshot.end > 0;
    bool retries = !waits && !downloading && event->now_ms - q->update_failed_ms >= patience_ms;
    return retries ? FETCH_TO_LOG : FETCH_BYPASS;
}
