/* fault_history.c - the ring of received requests; see fault.h.
 *
 * A writer reserves bytes, fills them, and only then takes a sequence number. It never waits, so it
 * may overwrite what is being read, or, after a long pause, a newer entry. The reader copies an
 * entry and checks the copy against its hash. */
#include "base/xxh3.h"
#include "broker/fault/fault.h"

#define TEXT_MAX INT16_MAX

/* The bytes of the request's views follow, in the order of views_of(). */
struct entry {
    uint64_t hash; /* Of all that follows it. */
    uint64_t position;
    uint32_t size_bytes;
    struct fault_request request; /* Its views have no `data`. */
};

enum { VIEW_COUNT = 5 };

_Static_assert(sizeof(struct entry) + 3 * (size_t)TEXT_MAX + 2 * (size_t)FAULT_BODY_MAX <=
                   (size_t)FAULT_ENTRY_MAX,
               "the largest entry fits");

struct views {
    struct view *items[VIEW_COUNT];
};

static struct views views_of(struct fault_request *request)
{
    return (struct views){
        {&request->client_id, &request->principal_type, &request->principal_name, &request->names,
         &request->body}
    };
}

static uint64_t hash_of(const uint8_t *entry, uint32_t size_bytes)
{
    return xxh3_64(entry + sizeof(uint64_t), size_bytes - sizeof(uint64_t));
}

void fault_history_add(struct fault_state *state, const struct fault_request *request)
{
    struct entry entry = {.size_bytes = sizeof(entry), .request = *request};
    struct views views = views_of(&entry.request);
    if (request->body.size > FAULT_BODY_MAX) entry.request.body = VIEW_NULL;
    for (uint32_t i = 0; i < VIEW_COUNT; i++) {
        views.items[i]->size = MIN(views.items[i]->size, i < 3 ? TEXT_MAX : FAULT_BODY_MAX);
        entry.size_bytes += views.items[i]->size;
    }
    entry.position = atomic_fetch_add(&state->history_end, entry.size_bytes);
    uint8_t *first = state->history + entry.position % FAULT_HISTORY_BYTES;
    uint8_t *at = first + sizeof(entry);
    for (uint32_t i = 0; i < VIEW_COUNT; i++) {
        if (views.items[i]->size > 0) memcpy(at, views.items[i]->data, views.items[i]->size);
        at += views.items[i]->size;
        views.items[i]->data = NULL;
    }
    memcpy(first, &entry, sizeof(entry));
    entry.hash = hash_of(first, entry.size_bytes);
    memcpy(first, &entry.hash, sizeof(entry.hash));

    uint64_t sequence = ++state->last_sequence;
    state->index[sequence % FAULT_REQUESTS_MAX].position = entry.position;
    state->index[sequence % FAULT_REQUESTS_MAX].sequence = sequence;
}

enum fault_history_result fault_history_read(const struct fault_state *state,
                                             uint64_t sequence,
                                             uint8_t *buffer,
                                             struct fault_request *out)
{
    assert(sequence >= 1 && sequence <= state->last_sequence);
    bool published = state->index[sequence % FAULT_REQUESTS_MAX].sequence == sequence;
    uint64_t position = state->index[sequence % FAULT_REQUESTS_MAX].position;
    if (state->last_sequence - sequence >= FAULT_REQUESTS_MAX) return FAULT_HISTORY_DROPPED;
    if (!published) return FAULT_HISTORY_PENDING;
    if (state->history_end - position > FAULT_HISTORY_BYTES) return FAULT_HISTORY_DROPPED;

    const uint8_t *first = state->history + position % FAULT_HISTORY_BYTES;
    struct entry entry;
    memcpy(&entry, first, sizeof(entry));
    if (entry.position != position || entry.size_bytes < sizeof(entry) ||
        entry.size_bytes > FAULT_ENTRY_MAX)
        return FAULT_HISTORY_DROPPED;
    memcpy(buffer, &entry, sizeof(entry));
    memcpy(buffer + sizeof(entry), first + sizeof(entry), entry.size_bytes - sizeof(entry));
    if (hash_of(buffer, entry.size_bytes) != entry.hash) return FAULT_HISTORY_DROPPED;

    *out = entry.request;
    struct views views = views_of(out);
    const uint8_t *at = buffer + sizeof(entry);
    for (uint32_t i = 0; i < VIEW_COUNT; i++) {
        views.items[i]->data = at;
        at += views.items[i]->size;
    }
    return FAULT_HISTORY_OK;
}
