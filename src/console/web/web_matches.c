/* web_matches.c - see web_matches.h. */
#include "console/web/web_matches.h"

#include <string.h>

#define KEPT_BYTES (8u << 20)

struct web_match *web_queue_first(const struct web_queue *queue)
{
    const struct list *list = &queue->matches;
    return list_empty(list) ? NULL : container_of(list->next, struct web_match, link);
}

struct web_match *web_queue_last(const struct web_queue *queue)
{
    const struct list *list = &queue->matches;
    return list_empty(list) ? NULL : container_of(list->previous, struct web_match, link);
}

static bool is_nearer(const struct web_matches *matches,
                      const struct web_match *one,
                      const struct web_match *other)
{
    int64_t one_ms = one->record.timestamp_ms;
    int64_t other_ms = other->record.timestamp_ms;
    return matches->earlier ? one_ms > other_ms : one_ms < other_ms;
}

struct web_queue *web_matches_nearest(const struct web_matches *matches)
{
    struct web_queue *best = NULL;
    for (uint32_t i = 0; i < matches->queue_count; i++) {
        const struct web_match *first = web_queue_first(&matches->queues[i]);
        if (first != NULL && (best == NULL || is_nearer(matches, first, web_queue_first(best))))
            best = &matches->queues[i];
    }
    return best;
}

static struct web_queue *farthest(const struct web_matches *matches)
{
    struct web_queue *best = NULL;
    for (uint32_t i = 0; i < matches->queue_count; i++) {
        const struct web_match *last = web_queue_last(&matches->queues[i]);
        if (last != NULL && (best == NULL || !is_nearer(matches, last, web_queue_last(best))))
            best = &matches->queues[i];
    }
    return best;
}

void web_matches_remove(struct web_matches *matches, struct web_match *match)
{
    list_remove(&match->link);
    if (match->kind == WEB_MATCH_UNDECODABLE)
        matches->undecodable--;
    else
        matches->count--;
    matches->size_bytes -= match->size_bytes;
    mem_put(matches->mem, match, match->size_bytes);
}

static void drop_last(struct web_matches *matches, struct web_queue *queue)
{
    struct web_match *match = web_queue_last(queue);
    queue->has_dropped = matches->has_dropped = true;
    queue->dropped_offset = match->position;
    queue->dropped_ms = matches->cutoff_ms = match->record.timestamp_ms;
    web_matches_remove(matches, match);
}

void web_matches_drop_all(struct web_matches *matches)
{
    for (uint32_t i = 0; i < matches->queue_count; i++)
        while (!list_empty(&matches->queues[i].matches))
            drop_last(matches, &matches->queues[i]);
}

static struct view copy_to(uint8_t **at, struct view bytes)
{
    if (bytes.size == 0) return bytes.null ? VIEW_NULL : VIEW_EMPTY;
    struct view copy = view_of(memcpy(*at, bytes.data, bytes.size), bytes.size);
    *at += bytes.size;
    return copy;
}

bool web_matches_add(struct web_matches *matches,
                     struct list *before,
                     const struct record *record,
                     int64_t position,
                     enum web_match_kind kind)
{
    bool copies = matches->keeps_bytes && kind != WEB_MATCH_UNDECODABLE;
    size_t size_bytes = sizeof(struct web_match);
    if (copies)
        size_bytes += (size_t)record->key.size + record->value.size + record->header_bytes.size;
    struct web_match *match = mem_take(matches->mem, size_bytes);
    if (match == NULL) return false;
    *match = (struct web_match){
        .kind = kind,
        .size_bytes = size_bytes,
        .position = position,
        .record = {.offset = record->offset, .timestamp_ms = record->timestamp_ms}
    };
    if (copies) {
        uint8_t *at = match->bytes;
        match->record.key = copy_to(&at, record->key);
        match->record.value = copy_to(&at, record->value);
        match->record.header_bytes = copy_to(&at, record->header_bytes);
        match->record.header_count = record->header_count;
    }
    list_add_before(before, &match->link);
    if (kind == WEB_MATCH_UNDECODABLE)
        matches->undecodable++;
    else
        matches->count++;
    matches->size_bytes += size_bytes;
    while ((matches->count > matches->limit || matches->size_bytes > KEPT_BYTES) &&
           matches->count + matches->undecodable > 1)
        drop_last(matches, farthest(matches));
    return true;
}
