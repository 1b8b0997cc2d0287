/* fetch_wait.c - see fetch_wait.h. */
#include "core/fetch_wait.h"

void fetch_findings_add(struct fetch_findings *sum, const struct fetch_findings *findings)
{
    sum->available_bytes += findings->available_bytes;
    sum->has_records |= findings->has_records;
    sum->backlog |= findings->backlog;
    sum->urgent |= findings->urgent;
    sum->opening |= findings->opening;
    sum->downloading |= findings->downloading;
    sum->confirming |= findings->confirming;
    sum->barrier_since_ms = MAX(sum->barrier_since_ms, findings->barrier_since_ms);
    sum->readable_directories |= findings->readable_directories;
    sum->unsynced_directories |= findings->unsynced_directories;
    sum->sync_started_ms = MAX(sum->sync_started_ms, findings->sync_started_ms);
}

static int64_t sync_until_ms(const struct fetch_wait *wait, const struct fetch_findings *findings)
{
    bool delays_others = (findings->readable_directories & ~findings->unsynced_directories) != 0;
    return delays_others ? findings->sync_started_ms + FETCH_SLOW_SYNC_MS : wait->disk_until_ms;
}

int64_t fetch_respond_at_ms(const struct fetch_wait *wait,
                            const struct fetch_findings *findings,
                            int64_t now_ms)
{
    if (findings->unsynced_directories != 0 && now_ms < sync_until_ms(wait, findings))
        return sync_until_ms(wait, findings);
    int64_t barrier_until_ms =
        MIN(findings->barrier_since_ms + FETCH_SLOW_BARRIER_MS, wait->disk_until_ms);
    if (findings->confirming && now_ms < barrier_until_ms) return barrier_until_ms;
    if (findings->urgent) return now_ms;
    /* A partition that is still loading does not delay the records of the others. */
    if (findings->has_records) {
        bool enough = findings->backlog || findings->available_bytes >= wait->min_bytes;
        return enough ? now_ms : wait->until_ms;
    }
    if (findings->confirming) return wait->disk_until_ms;
    if (findings->opening) return MAX(wait->disk_until_ms, wait->until_ms);
    if (findings->downloading) return MAX(wait->remote_until_ms, wait->until_ms);
    /* Bytes that are available but fit in no response must not end the wait, or the client would
     * repeat the request without a pause. */
    return wait->min_bytes == 0 ? now_ms : wait->until_ms;
}
