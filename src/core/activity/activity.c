/* activity.c - see activity.h. */
#include "core/activity/activity.h"

_Static_assert(sizeof(((struct activity_values *)NULL)->counters) ==
                   sizeof(((struct activity_counts *)NULL)->values),
               "schema/tagged_fields.json has room for every counter");

uint64_t activity_counts_throttle(struct activity_counts *counts, int64_t now_ms, int64_t delay_ms)
{
    int64_t begin_ms = MAX(now_ms, counts->throttle_end_ms);
    if (now_ms + delay_ms <= begin_ms) return 0;
    counts->throttle_end_ms = now_ms + delay_ms;
    uint64_t added_ms = (uint64_t)(counts->throttle_end_ms - begin_ms);
    counts->values[ACTIVITY_THROTTLE_MS] += added_ms;
    return added_ms;
}

struct activity_counts activity_counts_at(struct activity_counts counts, int64_t now_ms)
{
    if (counts.throttle_end_ms > now_ms)
        counts.values[ACTIVITY_THROTTLE_MS] -= (uint64_t)(counts.throttle_end_ms - now_ms);
    return counts;
}

struct view activity_row_write(const struct activity_row *row, uint8_t out[ACTIVITY_ROW_BYTES_MAX])
{
    uint8_t bytes[ACTIVITY_ROW_BYTES_MAX];
    struct activity_values values = {.serial = row->serial,
                                     .number = row->number,
                                     .name = row->texts[ACTIVITY_NAME],
                                     .client_id = row->texts[ACTIVITY_CLIENT_ID],
                                     .address = row->texts[ACTIVITY_ADDRESS]};
    memcpy(values.counters, row->counts.values, sizeof(values.counters));
    struct activity_entry entry = {(uint8_t)row->kind,
                                   activity_values_put(&values, bytes, sizeof(bytes))};
    return activity_entry_put(&entry, out, ACTIVITY_ROW_BYTES_MAX);
}

bool activity_row_read(struct reader *report, struct activity_row *out)
{
    struct activity_entry entry;
    struct activity_values values;
    do {
        if (!activity_entry_next(report, &entry)) return false;
    } while (entry.kind >= ACTIVITY_KINDS);
    struct reader in = reader_of(entry.values);
    if (!activity_values_next(&in, &values)) {
        reader_fail(report, READER_VALUE);
        return false;
    }
    *out = (struct activity_row){
        .kind = (enum activity_kind)entry.kind,
        .serial = values.serial,
        .number = values.number,
        .texts = {values.name, values.client_id, values.address},
    };
    memcpy(out->counts.values, values.counters, sizeof(values.counters));
    return true;
}
