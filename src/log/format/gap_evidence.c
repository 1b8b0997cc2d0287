/* gap_evidence.c - see gap_evidence.h. */
#include "log/format/gap_evidence.h"

#include <string.h>

/* Set the offsets of `span` to held or to unknown. */
static bool assign(struct held_offsets *held, struct offset_span span, bool is_held)
{
    if (span.start >= span.end) return false;
    assert(span.start >= 0);
    struct offset_span parts[2 * HELD_SPANS_MAX + 1] = {{0}};
    for (uint32_t i = 0; i < HELD_SPANS_MAX; i++) {
        struct offset_span old = held->spans[i];
        parts[i] = (struct offset_span){old.start, MIN(old.end, span.start)};
        parts[HELD_SPANS_MAX + 1 + i] = (struct offset_span){MAX(old.start, span.end), old.end};
    }
    if (is_held) parts[HELD_SPANS_MAX] = span;

    uint32_t count = 0;
    for (size_t i = 0; i < ARRAY_SIZE(parts); i++) {
        if (parts[i].start >= parts[i].end) continue;
        if (count > 0 && parts[count - 1].end == parts[i].start)
            parts[count - 1].end = parts[i].end;
        else
            parts[count++] = parts[i];
    }
    assert(count <= HELD_SPANS_MAX + 1);

    /* The newest span stays, because the next segments extend it. */
    uint32_t shortest = 0;
    for (uint32_t i = 1; i + 1 < count; i++)
        if (parts[i].end - parts[i].start < parts[shortest].end - parts[shortest].start)
            shortest = i;
    struct held_offsets result = {.assumed = held->assumed};
    for (uint32_t i = 0, kept = 0; i < count; i++)
        if (count <= HELD_SPANS_MAX || i != shortest) result.spans[kept++] = parts[i];
    bool changed = memcmp(held, &result, sizeof(result)) != 0;
    *held = result;
    return changed;
}

bool gap_held_add(struct held_offsets *held, struct offset_span span)
{
    return assign(held, span, true);
}

bool gap_held_remove(struct held_offsets *held, struct offset_span span)
{
    return assign(held, span, false);
}

struct offset_span gap_lost_offsets(const struct gap_evidence *evidence, struct offset_span gap)
{
    gap.start = MAX(gap.start, evidence->cleaned_end);
    for (uint32_t i = 0; i < HELD_SPANS_MAX && !evidence->compacted; i++) {
        struct offset_span held = evidence->held.spans[i];
        struct offset_span lost = {MAX(gap.start, held.start), MIN(gap.end, held.end)};
        if (lost.start < lost.end) return lost;
    }
    return (struct offset_span){0};
}

bool gap_was_filled(const struct gap_evidence *evidence, struct offset_span gap)
{
    struct offset_span held = gap_lost_offsets(evidence, gap);
    struct offset_span assumed = evidence->held.assumed;
    return held.start == gap.start && held.end == gap.end &&
           MAX(gap.start, assumed.start) >= MIN(gap.end, assumed.end);
}
