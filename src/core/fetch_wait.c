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
    sum->unsynced |= findings->unsynced;
}

int64_t fetch_respond_at_ms(const struct fetch_wait *wait,
                            const struct fetch_findings *findings,
                            int64_t now_ms)
{
    if (findings->unsynced && now_ms < wait->disk_until_ms) return wait->disk_until_ms;
    if (findings->urgent) return now_ms;
    /* A partition that is still loading does not delay the records of the others. */
    if (findings->has_records) {
        bool enough = findings->backlog || findings->available_bytes >= wait->min_bytes;
        return enough ? now_ms : wait->until_ms;
    }
    if (findings->opening) return MAX(wait->disk_until_ms, wait->until_ms);
    if (findings->downloading) return MAX(wait->remote_until_ms, wait->until_ms);
    /* Bytes that are available but fit in no response must not end the wait, or the client would
     * repeat the request without a pause. */
    return wait->min_bytes == 0 ? now_ms : wait->until_ms;
}
