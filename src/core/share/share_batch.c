/* share_batch.c - see share_batch.h. */
#include "core/share/share_batch.h"

bool share_batches_valid(struct share_batches batches)
{
    for (int32_t i = 0; i < batches.count; i++) {
        const share_batch *batch = &batches.items[i];
        if (batch->first_offset < 0 || batch->last_offset < batch->first_offset ||
            batch->last_offset == INT64_MAX || batch->delivery_count < 0 ||
            batch->delivery_state < 0 || batch->delivery_state > SHARE_ARCHIVED)
            return false;
    }
    return true;
}

static int32_t rank(const share_batch *batch)
{
    return batch == NULL ? -1 : batch->delivery_count * 8 + batch->delivery_state;
}

/* The batch that holds `offset`, or NULL. Lowers `*end` to where that changes. */
static const share_batch *seek(struct share_batches *list, int64_t offset, int64_t *end)
{
    for (; list->count > 0 && list->items->last_offset < offset; list->count--)
        list->items++;
    if (list->count == 0) return NULL;
    bool inside = list->items->first_offset <= offset;
    int64_t edge = inside ? list->items->last_offset + 1 : list->items->first_offset;
    *end = MIN(*end, edge);
    return inside ? list->items : NULL;
}

static struct share_batches merge_sorted(struct arena *arena,
                                         struct share_batches a,
                                         struct share_batches b,
                                         int64_t offset)
{
    size_t room = 2 * ((size_t)a.count + (size_t)b.count);
    struct share_batches out = {arena_take(arena, room * sizeof(share_batch)), 0};
    share_batch *last = NULL;
    for (int64_t end; out.items != NULL && offset < INT64_MAX; offset = end) {
        end = INT64_MAX;
        const share_batch *best = seek(&a, offset, &end), *other = seek(&b, offset, &end);
        if (rank(other) > rank(best)) best = other;
        if (best == NULL) continue;
        if (last == NULL || rank(last) != rank(best) || last->last_offset + 1 != offset) {
            last = &out.items[out.count++];
            *last = (share_batch){.first_offset = offset,
                                  .delivery_state = best->delivery_state,
                                  .delivery_count = best->delivery_count};
        }
        last->last_offset = end - 1;
    }
    return out;
}

/* Append the sorted runs of a list. Returns the new number of runs. */
static size_t add_runs(struct share_batches *runs, size_t count, struct share_batches list)
{
    for (int32_t i = 0; i < list.count; i++) {
        if (i == 0 || list.items[i].first_offset <= list.items[i - 1].last_offset)
            runs[count++].items = &list.items[i];
        runs[count - 1].count++;
    }
    return count;
}

struct share_batches share_batches_merge(struct arena *arena,
                                         struct share_batches a,
                                         struct share_batches b,
                                         int64_t start_offset)
{
    const struct share_batches none = {0};
    size_t count = (size_t)MAX(a.count, 0) + (size_t)MAX(b.count, 0);
    struct share_batches *runs = count == 0 ? NULL : arena_get(arena, count * sizeof(*runs));
    if (runs == NULL) return none;
    count = add_runs(runs, add_runs(runs, 0, a), b);
    do {
        for (size_t i = 0; i < count; i += 2)
            runs[i / 2] =
                merge_sorted(arena, runs[i], i + 1 < count ? runs[i + 1] : none, start_offset);
        count = (count + 1) / 2;
    } while (count > 1);
    return runs[0];
}
