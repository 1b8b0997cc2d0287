/* transactions.c - see transactions.h. */
#include "copy/transactions.h"

#include "log/partition/producers.h"

/* The index of the first producer whose id is not below `id`. */
static uint32_t place_of(const struct backup_state *state, int64_t id)
{
    uint32_t low = 0;
    for (uint32_t high = state->producers.count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        if (state->producers.items[middle].id < id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct backup_producer *find(const struct backup_state *state, int64_t id)
{
    uint32_t at = place_of(state, id);
    return at < state->producers.count && state->producers.items[at].id == id
               ? &state->producers.items[at]
               : NULL;
}

static struct backup_producer *find_or_add(struct backup_state *state,
                                           struct arena *arena,
                                           int64_t id)
{
    struct backup_producer *producer = find(state, id);
    if (producer != NULL) return producer;
    uint32_t at = place_of(state, id);
    const struct backup_producer *last = BACKUP_ADD(arena, state->producers);
    producer = &state->producers.items[at];
    memmove(producer + 1, producer, (size_t)(last - producer) * sizeof(*producer));
    *producer = (struct backup_producer){.id = id, .epoch = -1, .cut_epoch = -1};
    return producer;
}

void transactions_begin(struct backup_state *state)
{
    backup_foreach (producer, state->producers) {
        producer->cut_epoch = producer->epoch;
        producer->cut_commit = producer->commit;
    }
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            partition->revoked.count = 0;
}

static void note_marker(struct backup_producer *producer,
                        const struct batch_header *header,
                        bool commit,
                        int64_t cut)
{
    if (header->producer_epoch > producer->epoch) {
        producer->epoch = header->producer_epoch;
        producer->commit = commit;
    }
    if (header->base_offset < cut && header->producer_epoch > producer->cut_epoch) {
        producer->cut_epoch = header->producer_epoch;
        producer->cut_commit = commit;
    }
}

void transactions_note(struct backup_state *state,
                       struct arena *arena,
                       struct backup_partition *partition,
                       const struct batch_header *header,
                       struct view batch)
{
    struct backup_transaction *open = NULL;
    struct producer_marker marker;
    if (header->producer_id < 0 ||
        (header->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) == 0)
        return;
    backup_foreach (each, partition->open)
        if (each->producer_id == header->producer_id) open = each;
    if ((header->attributes & BATCH_CONTROL) == 0) {
        if (open == NULL) open = BACKUP_ADD(arena, partition->open);
        *open = (struct backup_transaction){header->producer_id, header->producer_epoch, false};
        return;
    }
    if (!producers_marker(header, batch, &marker) || !marker.is_marker) return;
    note_marker(find_or_add(state, arena, header->producer_id), header, marker.commit,
                partition->source.cut);
    if (open == NULL) return;
    if (marker.commit && header->base_offset >= partition->source.cut &&
        header->producer_epoch > open->epoch)
        *BACKUP_ADD(arena, partition->revoked) = (struct backup_marker){
            header->base_offset, header->producer_id, header->producer_epoch};
    *open = partition->open.items[--partition->open.count];
}

static void decide_partition(const struct backup_state *state,
                             struct backup_partition *partition,
                             bool *needed)
{
    uint32_t kept = 0;
    backup_foreach (marker, partition->revoked) {
        const struct backup_producer *producer = find(state, marker->producer_id);
        assert(producer != NULL);
        if (marker->epoch > producer->cut_epoch) partition->revoked.items[kept++] = *marker;
    }
    partition->revoked.count = kept;
    backup_foreach (open, partition->open) {
        const struct backup_producer *producer = find(state, open->producer_id);
        open->commit =
            producer != NULL && producer->cut_commit && producer->cut_epoch == open->epoch + 1;
        if (producer != NULL) needed[producer - state->producers.items] = true;
    }
}

void transactions_decide(struct backup_state *state, struct arena *arena)
{
    bool *needed = backup_get(arena, state->producers.count * sizeof(*needed));
    uint32_t kept = 0;
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            decide_partition(state, partition, needed);
    backup_foreach (producer, state->producers)
        if (needed[producer - state->producers.items] || producer->epoch > producer->cut_epoch)
            state->producers.items[kept++] = *producer;
    state->producers.count = kept;
}

void transactions_extend(struct backup_state *state,
                         struct arena *arena,
                         struct backup_partition *partition,
                         const struct batch_header *header,
                         struct view batch)
{
    partition->source.cut = 0;
    backup_foreach (open, partition->open)
        if (open->producer_id == header->producer_id && open->commit)
            partition->source.cut = INT64_MAX;
    transactions_note(state, arena, partition, header, batch);
}

void transactions_exclude(struct backup_state *state,
                          struct arena *arena,
                          struct backup_transaction transaction)
{
    struct backup_producer *producer = find_or_add(state, arena, transaction.producer_id);
    if (!producer->has_excluded || transaction.epoch < producer->excluded_epoch)
        producer->excluded_epoch = transaction.epoch;
    producer->has_excluded = true;
}

void transactions_decide_extension(struct backup_state *state, struct arena *arena)
{
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions)
            backup_foreach (open, partition->open)
                if (!open->commit) transactions_exclude(state, arena, *open);
    backup_foreach (topic, state->topics)
        backup_foreach (partition, topic->partitions) {
            uint32_t kept = 0;
            backup_foreach (marker, partition->revoked) {
                const struct backup_producer *producer = find(state, marker->producer_id);
                if (producer != NULL && producer->has_excluded &&
                    marker->epoch > producer->excluded_epoch)
                    partition->revoked.items[kept++] = *marker;
            }
            partition->revoked.count = kept;
        }
}
