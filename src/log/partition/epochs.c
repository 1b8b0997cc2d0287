/* epochs.c - see epochs.h. */
#include "log/partition/epochs.h"

#include "log/format/checkpoint.h"

bool epochs_reserve(struct mem *mem, struct epochs *epochs, uint32_t more)
{
    if (epochs->count + more <= epochs->capacity) return true;
    uint32_t capacity =
        MAX(epochs->capacity * 2, epochs->count + MAX(more, 1u)); /* Most have one. */
    struct epoch_entry *entries = mem_get(mem, capacity * sizeof(entries[0]));
    if (entries == NULL) return false;
    if (epochs->count > 0) memcpy(entries, epochs->entries, epochs->count * sizeof(entries[0]));
    mem_put(mem, epochs->entries, epochs->capacity * sizeof(entries[0]));
    epochs->entries = entries;
    epochs->capacity = capacity;
    return true;
}

void epochs_assign(struct epochs *epochs, int32_t epoch, int64_t start)
{
    assert(epoch >= 0);
    assert(start >= 0);
    /* A former leader whose own epoch stayed empty may fetch more records of the previous one. */
    while (epochs_latest(epochs) > epoch) {
        epochs->count--;
        epochs->dirty = true;
    }
    if (epochs->count > 0) {
        const struct epoch_entry *last = &epochs->entries[epochs->count - 1];
        if (last->epoch == epoch && start >= last->start) return;
    }
    while (epochs->count > 0 && (epochs->entries[epochs->count - 1].epoch >= epoch ||
                                 epochs->entries[epochs->count - 1].start >= start))
        epochs->count--;
    assert(epochs->count < epochs->capacity);
    epochs->entries[epochs->count++] = (struct epoch_entry){start, epoch};
    epochs->dirty = true;
}

void epochs_cut_end(struct epochs *epochs, int64_t end)
{
    while (epochs->count > 0 && epochs->entries[epochs->count - 1].start >= end) {
        epochs->count--;
        epochs->dirty = true;
    }
}

void epochs_cut_start(struct epochs *epochs, int64_t start)
{
    uint32_t below = 0;
    while (below < epochs->count && epochs->entries[below].start <= start)
        below++;
    if (below == 0) return;
    uint32_t gone = below - 1; /* The last of them stays, from `start` on. */
    epochs->dirty |= gone > 0 || epochs->entries[gone].start != start;
    memmove(epochs->entries, epochs->entries + gone,
            (epochs->count - gone) * sizeof(epochs->entries[0]));
    epochs->count -= gone;
    epochs->entries[0].start = start;
}

bool epochs_copy(struct mem *mem, struct epochs *to, const struct epochs *from)
{
    if (!epochs_reserve(mem, to, from->count)) return false;
    for (uint32_t i = 0; i < from->count; i++)
        epochs_assign(to, from->entries[i].epoch, from->entries[i].start);
    return true;
}

void epochs_clear(struct epochs *epochs)
{
    epochs->dirty |= epochs->count > 0;
    epochs->count = 0;
}

void epochs_free(struct mem *mem, struct epochs *epochs)
{
    mem_put(mem, epochs->entries, epochs->capacity * sizeof(epochs->entries[0]));
    *epochs = (struct epochs){0};
}

int32_t epochs_latest(const struct epochs *epochs)
{
    return epochs->count == 0 ? -1 : epochs->entries[epochs->count - 1].epoch;
}

/* The number of entries that start at or below the offset. */
static uint32_t count_up_to(const struct epochs *epochs, int64_t offset)
{
    uint32_t low = 0;
    uint32_t high = epochs->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (epochs->entries[middle].start <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

int32_t epochs_at(const struct epochs *epochs, int64_t offset)
{
    uint32_t count = count_up_to(epochs, offset);
    return count == 0 ? -1 : epochs->entries[count - 1].epoch;
}

struct log_range_epochs epochs_of_range(const struct epochs *epochs, int64_t start, int64_t end)
{
    /* The copy of a compacted log has its first epoch above its start offset. */
    if (epochs->count > 0) start = MAX(start, epochs->entries[0].start);
    uint32_t first = count_up_to(epochs, start);
    if (first == 0 || end <= start) return (struct log_range_epochs){0};
    const struct epoch_entry *last = &epochs->entries[count_up_to(epochs, end - 1) - 1];
    return (struct log_range_epochs){
        .first = epochs->entries[first - 1].epoch,
        .last = last->epoch,
        .first_start = start,
        .first_end = first < epochs->count ? epochs->entries[first].start : INT64_MAX,
        .last_start = last->start,
    };
}

void epochs_end(const struct epochs *epochs,
                struct epoch_entry asked_and_log_end,
                struct epoch_entry *out)
{
    int32_t asked = asked_and_log_end.epoch;
    *out = (struct epoch_entry){-1, -1};
    if (asked < 0 || asked > epochs_latest(epochs)) return;
    if (asked == epochs_latest(epochs)) {
        *out = asked_and_log_end;
        return;
    }
    uint32_t above = 0;
    while (epochs->entries[above].epoch <= asked)
        above++; /* Terminates: the latest is above `asked`. */
    int32_t floor = above == 0 ? asked : epochs->entries[above - 1].epoch;
    *out = (struct epoch_entry){epochs->entries[above].start, floor};
}

void epochs_write(const struct epochs *epochs, int64_t end, struct sink *out)
{
    uint32_t count = 0;
    while (count < epochs->count && epochs->entries[count].start < end)
        count++;
    checkpoint_begin(out, count);
    for (uint32_t i = 0; i < count; i++) {
        struct checkpoint_entry entry = {VIEW_NULL, epochs->entries[i].epoch,
                                         epochs->entries[i].start};
        checkpoint_add(out, &entry);
    }
}

void epochs_written(struct epochs *epochs, int64_t end)
{
    epochs->dirty = epochs->count > 0 && epochs->entries[epochs->count - 1].start >= end;
}

int epochs_read(struct mem *mem, struct epochs *epochs, struct view text)
{
    struct checkpoint_reader reader = checkpoint_read(text, false);
    struct checkpoint_entry entry;
    epochs->count = 0;
    epochs->dirty = false;
    int result = LOG_OK;
    while (result == LOG_OK && checkpoint_next(&reader, &entry)) {
        bool good =
            entry.number >= 0 && entry.offset >= 0 &&
            (epochs->count == 0 || (epochs->entries[epochs->count - 1].epoch < entry.number &&
                                    epochs->entries[epochs->count - 1].start < entry.offset));
        if (!good)
            result = LOG_E_DAMAGED;
        else if (!epochs_reserve(mem, epochs, 1))
            result = LOG_E_MEMORY;
        else
            epochs->entries[epochs->count++] = (struct epoch_entry){entry.offset, entry.number};
    }
    if (result == LOG_OK && reader.invalid) result = LOG_E_DAMAGED;
    if (result != LOG_OK) epochs->count = 0;
    return result;
}
