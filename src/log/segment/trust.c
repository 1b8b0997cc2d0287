/* trust.c - see trust.h. A range that grows keeps its expiry, so only a young one may grow. */
#include "log/segment/trust.h"

static bool is_young(int64_t until_ms, int64_t now_ms)
{
    return until_ms - now_ms > TRUST_MS / 2;
}

void trust_note_write(struct trust *trust, uint32_t at_bytes, int64_t now_ms)
{
    if (is_young(trust->written_until_ms[1], now_ms)) return;
    trust->written_until_ms[0] = trust->written_until_ms[1];
    trust->written_from_bytes[0] = trust->written_from_bytes[1];
    trust->written_until_ms[1] = now_ms + TRUST_MS;
    trust->written_from_bytes[1] = at_bytes;
}

struct trust_checks *trust_checks(struct trust *trust, struct mem *mem)
{
    if (trust->checks == NULL) trust->checks = mem_get(mem, sizeof(*trust->checks));
    return trust->checks;
}

void trust_note_check(struct trust_checks *checks, struct trust_range range, int64_t now_ms)
{
    if (range.from_bytes == range.to_bytes) return;
    struct trust_range *oldest = &checks->ranges[0];
    range.until_ms = now_ms + TRUST_MS;
    for (uint32_t i = 0; i < TRUST_RANGES; i++) {
        struct trust_range *other = &checks->ranges[i];
        if (is_young(other->until_ms, now_ms) && other->from_bytes <= range.to_bytes &&
            range.from_bytes <= other->to_bytes) {
            if (other->to_bytes > range.to_bytes) range.offset_end = other->offset_end;
            range.from_bytes = MIN(range.from_bytes, other->from_bytes);
            range.to_bytes = MAX(range.to_bytes, other->to_bytes);
            range.until_ms = MIN(range.until_ms, other->until_ms);
            *other = (struct trust_range){0};
        }
        if (other->until_ms < oldest->until_ms) oldest = other;
    }
    *oldest = range;
}

/* Returns whether `around` has grown. */
static bool join_ranges(const struct trust_checks *checks,
                        struct trust_range *around,
                        int64_t now_ms)
{
    struct trust_range before = *around;
    for (uint32_t i = 0; i < TRUST_RANGES; i++) {
        const struct trust_range *range = &checks->ranges[i];
        if (range->until_ms <= now_ms || range->from_bytes > around->to_bytes ||
            range->to_bytes < around->from_bytes)
            continue;
        if (range->to_bytes > around->to_bytes) around->offset_end = range->offset_end;
        around->from_bytes = MIN(around->from_bytes, range->from_bytes);
        around->to_bytes = MAX(around->to_bytes, range->to_bytes);
    }
    return around->from_bytes < before.from_bytes || around->to_bytes > before.to_bytes;
}

struct trust_range trust_around(const struct trust *trust, uint32_t at_bytes, int64_t now_ms)
{
    struct trust_range around = {.from_bytes = at_bytes, .to_bytes = at_bytes};
    uint32_t written_from = UINT32_MAX;
    for (uint32_t i = 0; i < ARRAY_SIZE(trust->written_until_ms); i++)
        if (trust->written_until_ms[i] > now_ms)
            written_from = MIN(written_from, trust->written_from_bytes[i]);
    bool may_grow = trust->checks != NULL;
    while (may_grow && around.to_bytes < written_from)
        may_grow = join_ranges(trust->checks, &around, now_ms);
    if (around.to_bytes >= written_from) around.to_bytes = UINT32_MAX;
    return around;
}

void trust_forget(struct trust *trust)
{
    trust->written_until_ms[0] = trust->written_until_ms[1] = 0;
    if (trust->checks != NULL) memset(trust->checks->ranges, 0, sizeof(trust->checks->ranges));
}

void trust_free(struct trust *trust, struct mem *mem)
{
    trust->checks = mem_put(mem, trust->checks, sizeof(*trust->checks));
}
