/* share_window.c - see share_window.h. Splitting a range changes no record's state, so whatever
 * allocates is done before a change. */
#include "core/share/share_window.h"

enum write_phase { WRITE_NONE, WRITE_QUEUED, WRITE_SENT };

struct share_range {
    struct list link;
    int64_t first, last;
    int64_t delivered_with; /* The size of its first delivery, for throttling. */
    uint64_t member;        /* These two only while it is acquired. */
    int64_t expires_ms;
    int16_t deliveries;
    enum share_delivery state;
    uint8_t write;        /* enum write_phase of an acknowledgement, */
    uint8_t acknowledged; /* and the state that it leads to. */
    bool dirty;
    bool rejected;
};

static struct share_range *range_at(const struct share_window *w, struct list *link)
{
    return link == &w->ranges ? NULL : container_of(link, struct share_range, link);
}

/* The range after `r`; the first for NULL. */
static struct share_range *after(const struct share_window *w, const struct share_range *r)
{
    return range_at(w, r == NULL ? w->ranges.next : r->link.next);
}

static int64_t size_of(const struct share_range *r)
{
    return r->last - r->first + 1;
}

static bool is_final(uint8_t state)
{
    return state == SHARE_ACKNOWLEDGED || state == SHARE_ARCHIVED;
}

static struct share_range *insert(struct share_window *w,
                                  struct list *before,
                                  struct share_range value)
{
    struct share_range *r =
        w->range_count < SHARE_BATCHES_MAX ? mem_take(w->mem, sizeof(*r)) : NULL;
    if (r == NULL) return NULL;
    assert(value.first <= value.last);
    *r = value;
    list_add_before(before, &r->link);
    w->range_count++;
    return r;
}

static void discard(struct share_window *w, struct share_range *r)
{
    list_remove(&r->link);
    w->range_count--;
    mem_put(w->mem, r, sizeof(*r));
}

/* Make the range end at `last` if it holds that offset. False: no memory. */
static bool split(struct share_window *w, struct share_range *r, int64_t last)
{
    if (last < r->first || last >= r->last) return true;
    struct share_range *rest = insert(w, r->link.next, *r);
    if (rest == NULL) return false;
    rest->first = last + 1;
    r->last = last;
    return true;
}

/* Add available records up to `last`. False: no memory. */
static bool extend(struct share_window *w, int64_t last)
{
    if (last < w->end) return true;
    if (insert(w, &w->ranges, (struct share_range){.first = w->end, .last = last}) == NULL)
        return false;
    w->end = last + 1;
    return true;
}

static void change(struct share_window *w, struct share_range *r, uint8_t state)
{
    assert(!is_final(r->state) && r->write == WRITE_NONE);
    r->state = state;
    r->dirty = w->dirty = true;
}

static void advance(struct share_window *w)
{
    struct share_range *r;
    while ((r = after(w, NULL)) != NULL && is_final(r->state)) {
        assert(r->first == w->start);
        w->start = r->last + 1;
        discard(w, r);
    }
    assert(w->start == (r == NULL ? w->end : r->first));
}

void share_window_init(struct share_window *w, struct mem *mem, const struct share_limits *limits)
{
    *w = (struct share_window){
        .mem = mem, .limits = limits, .start = -1, .end = -1, .deadline_ms = INT64_MAX};
    list_init(&w->ranges);
}

void share_window_free(struct share_window *w)
{
    share_window_skip_to(w, w->end);
    assert(w->range_count == 0);
}

bool share_window_load(struct share_window *w, int64_t start, struct share_batches batches)
{
    assert(w->range_count == 0 && start >= 0);
    w->start = w->end = start;
    for (int32_t i = 0; i < batches.count; i++) {
        const share_batch *batch = &batches.items[i];
        assert(batch->first_offset >= w->end);
        if (!extend(w, batch->first_offset - 1) || !extend(w, batch->last_offset)) return false;
        struct share_range *r = container_of(w->ranges.previous, struct share_range, link);
        if (batch->delivery_state != SHARE_ACQUIRED) r->state = (uint8_t)batch->delivery_state;
        r->deliveries = (int16_t)MIN(batch->delivery_count, INT16_MAX - 1);
        r->delivered_with = size_of(r);
        r->rejected = r->state == SHARE_ARCHIVING && r->deliveries < w->limits->deliveries_max;
    }
    advance(w);
    return true;
}

void share_window_skip_to(struct share_window *w, int64_t offset)
{
    struct share_range *r;
    if (offset <= w->start) return;
    while ((r = after(w, NULL)) != NULL && r->last < offset)
        discard(w, r);
    if (r != NULL) r->first = offset;
    w->start = offset;
    w->end = MAX(w->end, offset);
    w->dirty = true;
    advance(w);
}

/* The first offset below `offset` that has a dead letter coming, or may get one; else `offset`. */
static int64_t first_unsettled(const struct share_window *w, int64_t offset)
{
    for (struct share_range *r = after(w, NULL); r != NULL && r->first < offset; r = after(w, r)) {
        bool rejectable = w->limits->dead_letters || r->acknowledged == SHARE_ARCHIVING;
        if (r->state == SHARE_ARCHIVING || (r->state == SHARE_ACQUIRED && rejectable))
            return r->first;
    }
    return offset;
}

bool share_window_follow_log_start(struct share_window *w, int64_t offset)
{
    if (offset <= w->start) return true;
    share_window_skip_to(w, first_unsettled(w, offset));
    if (offset <= w->start) return true;
    if (!extend(w, offset - 1)) return false;
    for (struct share_range *r = after(w, NULL); r != NULL && r->first < offset; r = after(w, r)) {
        if (r->state != SHARE_AVAILABLE) continue;
        if (!split(w, r, offset - 1)) return false;
        change(w, r, SHARE_ARCHIVED);
    }
    return true;
}

static bool is_full(const struct share_window *w)
{
    return w->end - w->start >= w->limits->locks_max;
}

int64_t share_window_next(const struct share_window *w)
{
    for (const struct share_range *r = after(w, NULL); r != NULL; r = after(w, r))
        if (r->state == SHARE_AVAILABLE) return r->first;
    return is_full(w) ? INT64_MAX : w->end;
}

int64_t share_window_lag(const struct share_window *w, int64_t end)
{
    int64_t lag = end - w->start;
    for (const struct share_range *r = after(w, NULL); r != NULL; r = after(w, r))
        if (is_final(r->state)) lag -= size_of(r);
    return MAX(lag, 0);
}

bool share_window_busy(const struct share_window *w)
{
    for (const struct share_range *r = after(w, NULL); r != NULL; r = after(w, r))
        if (r->state == SHARE_ACQUIRED || r->state == SHARE_ARCHIVING) return true;
    return false;
}

/* ---- acquiring ------------------------------------------------------------------------------- */

/* Records that keep failing are delivered in ever smaller sets, and alone on their last attempt, so
 * that one that crashes its consumer does not take others with it. False: not in this fetch. */
static bool throttle(const struct share_window *w,
                     struct share_acquisition *a,
                     const struct share_range *r)
{
    int32_t limit = w->limits->deliveries_max, excess = r->deliveries - MAX(2, (limit + 1) / 2);
    if (a->throttled) return a->acquired[0].delivery_count == r->deliveries + 1;
    if (excess < 0) return true;
    if (a->records > 0) return false;
    int64_t most = r->deliveries >= limit - 1 ? 1 : r->delivered_with >> MIN(excess + 1, 62);
    a->records_max = MIN(a->records_max, MAX(most, 1));
    a->throttled = a->exact = true;
    return true;
}

static bool continues_entry(const struct share_acquisition *a, const struct share_range *r)
{
    if (a->acquired_count == 0) return false;
    const struct share_fetch_response_acquired_records *entry = &a->acquired[a->acquired_count - 1];
    return entry->last_offset + 1 == r->first && entry->delivery_count == r->deliveries + 1 &&
           (a->exact || r->first - entry->first_offset < a->batch_size);
}

static bool add_entry(struct share_acquisition *a, const struct share_range *r)
{
    size_t count = (size_t)a->acquired_count;
    if ((count & (count - 1)) == 0) {
        void *grown = arena_get(a->arena, MAX(2 * count, 1) * sizeof(*a->acquired));
        if (grown == NULL) return false;
        if (count > 0) memcpy(grown, a->acquired, count * sizeof(*a->acquired));
        a->acquired = grown;
    }
    a->acquired[count].first_offset = r->first;
    a->acquired[count].delivery_count = (int16_t)(r->deliveries + 1);
    a->acquired_count++;
    return true;
}

static void lock(struct share_window *w, struct share_range *r, int64_t now_ms)
{
    r->expires_ms = now_ms + w->limits->lock_ms;
    w->deadline_ms = MIN(w->deadline_ms, r->expires_ms);
}

/* Acquire the available range after the cursor, up to `last`. False: the acquisition stops. */
static bool take(struct share_window *w,
                 struct share_acquisition *a,
                 struct share_range *r,
                 int64_t last)
{
    if (!throttle(w, a, r)) return false;
    if (a->exact) last = MIN(last, r->first + (a->records_max - a->records) - 1);
    bool joined = continues_entry(a, r);
    if (last < r->first || !split(w, r, last) || (!joined && !add_entry(a, r))) return false;
    a->acquired[a->acquired_count - 1].last_offset = r->last;
    a->records += size_of(r);
    if (joined) {
        a->cursor->last = r->last;
        a->cursor->dirty |= r->dirty;
        discard(w, r);
    } else {
        r->state = SHARE_ACQUIRED;
        r->deliveries++;
        r->member = a->member;
        lock(w, r, a->now_ms);
        a->cursor = r;
    }
    a->cursor->delivered_with = MAX(a->cursor->delivered_with, size_of(a->cursor));
    return true;
}

static bool archive_before(struct share_window *w, struct share_acquisition *a, int64_t offset)
{
    for (struct share_range *r; (r = after(w, a->cursor)) != NULL && r->first < offset;
         a->cursor = r) {
        if (r->state != SHARE_AVAILABLE) continue;
        if (!split(w, r, offset - 1)) return false;
        change(w, r, SHARE_ARCHIVED);
    }
    return true;
}

void share_window_acquire(struct share_window *w,
                          struct share_acquisition *a,
                          int64_t first,
                          int64_t last)
{
    assert(!a->stopped && a->records < a->records_max);
    bool covered = last < w->end || (!is_full(w) && extend(w, last));
    a->stopped = true;
    if (!archive_before(w, a, first)) return;
    for (struct share_range *r; (r = after(w, a->cursor)) != NULL && r->first <= last;) {
        if (r->state != SHARE_AVAILABLE)
            a->cursor = r;
        else if (!take(w, a, r, last))
            return;
    }
    a->stopped = !covered || a->records >= a->records_max;
}

void share_window_acquire_end(struct share_window *w)
{
    advance(w);
}

/* ---- acknowledging --------------------------------------------------------------------------- */

bool share_acks_valid(struct share_acks acks, enum share_ack type_max)
{
    int64_t previous = -1;
    for (int32_t i = 0; i < acks.count; i++) {
        const struct share_fetch_request_acknowledgement_batch *batch = &acks.items[i];
        int32_t count = batch->acknowledge_types.count;
        if (batch->first_offset > batch->last_offset || batch->first_offset < previous || count < 1)
            return false;
        if (count > 1 && batch->last_offset - (count - 1) != batch->first_offset) return false;
        for (int32_t t = 0; t < count; t++)
            if ((uint8_t)batch->acknowledge_types.items[t] > type_max) return false;
        previous = batch->last_offset;
    }
    return true;
}

/* Walks over the runs of one type in a request. */
struct run {
    struct share_acks rest;
    int32_t index; /* In the types of its first batch. */
    int64_t first, last;
    int8_t type;
};

static bool next_run(struct run *run)
{
    if (run->rest.count <= 0) return false;
    const struct share_fetch_request_acknowledgement_batch *batch = run->rest.items;
    run->first = batch->first_offset + run->index;
    run->type = batch->acknowledge_types.items[run->index];
    while (++run->index < batch->acknowledge_types.count) {
        if (batch->acknowledge_types.items[run->index] == run->type) continue;
        run->last = batch->first_offset + run->index - 1;
        return true;
    }
    run->last = batch->last_offset;
    run->rest = (struct share_acks){batch + 1, run->rest.count - 1};
    run->index = 0;
    return true;
}

/* Validate a run and split ranges at its ends. `*cursor` is the last range of the previous run. */
static enum kafka_error prepare(struct share_window *w,
                                uint64_t member,
                                const struct run *run,
                                struct share_range **cursor)
{
    /* Its lock has ended, so it would get no dead letter. */
    if (run->first < w->start && run->type == SHARE_ACK_REJECT && w->limits->dead_letters)
        return KAFKA_INVALID_RECORD_STATE;
    if (run->last < w->start) return KAFKA_NONE;
    if (w->range_count == 0 || (*cursor != NULL && (*cursor)->last >= run->first) ||
        (run->type == SHARE_ACK_RENEW && !w->limits->renewable))
        return KAFKA_INVALID_RECORD_STATE;
    if (run->last >= w->end) return KAFKA_INVALID_REQUEST;
    for (struct share_range *r; (r = after(w, *cursor)) != NULL && r->first <= run->last;
         *cursor = r) {
        if (r->last < run->first) continue;
        if (r->state != SHARE_ACQUIRED || r->member != member || r->write != WRITE_NONE)
            return KAFKA_INVALID_RECORD_STATE;
        int64_t last = r->first < run->first ? run->first - 1 : run->last;
        if (!split(w, r, last)) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    }
    return KAFKA_NONE;
}

static uint8_t state_after(struct share_window *w, struct share_range *r, int8_t type)
{
    r->rejected = type == SHARE_ACK_REJECT;
    if (type == SHARE_ACK_GAP) return SHARE_ARCHIVED;
    if (type == SHARE_ACK_ACCEPT) return SHARE_ACKNOWLEDGED;
    if (!r->rejected && r->deliveries < w->limits->deliveries_max) return SHARE_AVAILABLE;
    if (!r->rejected) w->exhausted += (uint64_t)size_of(r);
    return w->limits->dead_letters ? SHARE_ARCHIVING : SHARE_ARCHIVED;
}

enum kafka_error share_window_acknowledge(struct share_window *w,
                                          uint64_t member,
                                          struct share_acks acks,
                                          int64_t now_ms)
{
    struct share_range *r = NULL;
    for (struct run run = {.rest = acks}; next_run(&run);) {
        enum kafka_error error = prepare(w, member, &run, &r);
        if (error != KAFKA_NONE) return error;
    }
    r = after(w, NULL);
    for (struct run run = {.rest = acks}; next_run(&run);) {
        /* Ignored, but the start offset may not be persisted yet, and the member relies on it. */
        w->dirty |= run.first < w->start;
        for (; r != NULL && r->last <= run.last; r = after(w, r)) {
            if (r->first < run.first) continue;
            if (run.type == SHARE_ACK_RENEW) {
                lock(w, r, now_ms);
                continue;
            }
            r->acknowledged = state_after(w, r, run.type);
            r->write = WRITE_QUEUED;
            w->dirty = true;
        }
    }
    return KAFKA_NONE;
}

void share_window_release(struct share_window *w, uint64_t member)
{
    for (struct share_range *r = after(w, NULL); r != NULL; r = after(w, r)) {
        if (r->state != SHARE_ACQUIRED || r->member != member) continue;
        r->expires_ms = 0; /* In case its acknowledgement fails. */
        if (r->write == WRITE_NONE) change(w, r, state_after(w, r, SHARE_ACK_RELEASE));
    }
    advance(w);
}

void share_window_expire(struct share_window *w, int64_t now_ms)
{
    if (now_ms < w->deadline_ms) return;
    w->deadline_ms = INT64_MAX;
    for (struct share_range *r = after(w, NULL); r != NULL; r = after(w, r)) {
        if (r->state != SHARE_ACQUIRED || r->write != WRITE_NONE) continue;
        if (r->expires_ms > now_ms) {
            w->deadline_ms = MIN(w->deadline_ms, r->expires_ms);
            continue;
        }
        w->expired += (uint64_t)size_of(r);
        change(w, r, state_after(w, r, SHARE_ACK_RELEASE));
    }
    advance(w);
}

/* ---- persisting ------------------------------------------------------------------------------ */

static share_batch persisted_as(const struct share_range *r)
{
    share_batch batch = {
        .first_offset = r->first, .last_offset = r->last, .delivery_count = r->deliveries};
    batch.delivery_state = (int8_t)(r->write != WRITE_NONE ? r->acknowledged : r->state);
    if (batch.delivery_state == SHARE_ACQUIRED) { /* As it was before this delivery. */
        batch.delivery_state = SHARE_AVAILABLE;
        batch.delivery_count--;
    }
    return batch;
}

void share_window_write_begin(struct share_window *w, struct arena *arena, struct share_state *out)
{
    struct share_batches batches = {arena_take(arena, (size_t)w->range_count * sizeof(share_batch)),
                                    0};
    int64_t complete = 0;
    out->start_offset = w->start;
    for (struct share_range *r = after(w, NULL); r != NULL; r = after(w, r)) {
        share_batch batch = persisted_as(r);
        bool changed = r->dirty || r->write == WRITE_QUEUED,
             final = is_final((uint8_t)batch.delivery_state);
        assert(r->write != WRITE_SENT);
        if (r->write == WRITE_QUEUED) r->write = WRITE_SENT;
        r->dirty = false;
        if (final && r->first == out->start_offset) {
            out->start_offset = r->last + 1;
            continue;
        }
        if (final) complete += size_of(r);
        if (changed && batches.items != NULL) batches.items[batches.count++] = batch;
    }
    out->state_batches = batches;
    out->delivery_complete_count = (int32_t)MIN(complete, INT32_MAX);
    w->dirty = false;
}

void share_window_write_end(struct share_window *w, bool persisted)
{
    for (struct share_range *r = after(w, NULL); r != NULL; r = after(w, r)) {
        if (r->write != WRITE_SENT) continue;
        assert(r->state == SHARE_ACQUIRED);
        r->write = WRITE_NONE;
        if (persisted)
            r->state = r->acknowledged;
        else
            w->deadline_ms = MIN(w->deadline_ms, r->expires_ms);
    }
    advance(w);
}

/* ---- dead letters ---------------------------------------------------------------------------- */

int32_t share_window_dead_letters(const struct share_window *w,
                                  struct share_dead_letter *out,
                                  int32_t room)
{
    int32_t count = 0;
    for (const struct share_range *r = after(w, NULL); r != NULL && count < room; r = after(w, r)) {
        if (r->state != SHARE_ARCHIVING) continue;
        for (int64_t offset = r->first; offset <= r->last && count < room; offset++)
            out[count++] = (struct share_dead_letter){offset, r->deliveries, r->rejected};
    }
    return count;
}

void share_window_archive(struct share_window *w,
                          const struct share_dead_letter *letters,
                          int32_t count)
{
    int32_t i = 0;
    for (struct share_range *r = after(w, NULL); r != NULL; r = after(w, r)) {
        while (i < count && letters[i].offset < r->first)
            i++;
        if (i < count && letters[i].offset == r->first && split(w, r, letters[count - 1].offset))
            change(w, r, SHARE_ARCHIVED);
    }
    advance(w);
}
