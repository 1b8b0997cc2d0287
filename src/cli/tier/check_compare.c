/* check_compare.c - see check_compare.h.
 *
 * A compressed or encrypted segment is decoded as its manifest says. Any other object is compared
 * as it is, which also works for one whose upload ended before the manifest. */
#include "cli/tier/check_compare.h"

#include "record/batch.h"

enum {
    WINDOW_BYTES = 1024 * 1024,
    BATCH_PREFIX_BYTES = 12, /* An offset and a length. Nothing shorter holds a record. */
};

struct comparison {
    struct session *session;
    const struct remote_partition *partition;
    const char *key;
    struct remote_segment described; /* Without epochs. Only if `window` is NULL. */
    /* Of an object that is compared as it is: */
    uint8_t *window;
    uint64_t window_at, window_size, object_bytes;
    uint64_t position; /* The bytes before it have a copy. */
    /* Of a decoded one: */
    struct tier_batches batches;
    struct batch_scan scan;
    int64_t offset; /* The records before it have a copy. */
};

enum outcome { SAME, DIFFERENT, SAME_AND_LAST };

static bool load_window(struct comparison *c, uint64_t position)
{
    io_object_get(c->session->store.objects, &c->session->op, c->key, position, c->window,
                  WINDOW_BYTES);
    int64_t result = session_wait(c->session, 0);
    c->window_at = position;
    c->window_size = (uint64_t)MAX(result, 0);
    if (result >= 0) c->object_bytes = c->session->op.object_bytes;
    return result >= 0;
}

/* The object may end within the batch. */
static enum outcome compare_stored(struct comparison *c, struct view batch)
{
    if (c->object_bytes < BATCH_PREFIX_BYTES) return SAME_AND_LAST;
    uint64_t end = MIN(c->position + batch.size, c->object_bytes);
    for (uint64_t at = c->position; at < end;) {
        bool loaded = at >= c->window_at && at < c->window_at + c->window_size;
        if (!loaded && (!load_window(c, at) || c->window_size == 0)) return DIFFERENT;
        uint64_t size = MIN(end, c->window_at + c->window_size) - at;
        if (memcmp(c->window + (at - c->window_at), batch.data + (at - c->position), size) != 0)
            return DIFFERENT;
        at += size;
    }
    c->position = end;
    return end == c->object_bytes ? SAME_AND_LAST : SAME;
}

static void release(struct tier_batches *batches)
{
    batches->data.buf = buf_release(batches->data.buf);
}

static enum outcome compare_decoded(struct comparison *c, struct view batch)
{
    struct batch_header header;
    struct view own;
    if (c->batches.data.buf == NULL || !batch_next(&c->scan, &header, &own)) {
        release(&c->batches);
        if (session_read(c->session, (struct tier_ref){c->partition, &c->described}, c->offset,
                         &c->batches) != TIER_OK)
            return DIFFERENT;
        if (c->batches.data.buf == NULL) return SAME_AND_LAST;
        c->scan = batch_scan_of(c->batches.data.bytes);
        if (!batch_next(&c->scan, &header, &own)) return DIFFERENT;
    }
    if (!view_equal(own, batch)) return DIFFERENT;
    c->offset = batch_last_offset(&header) + 1;
    return c->offset >= c->described.offset_end ? SAME_AND_LAST : SAME;
}

/* Not every manifest states where its segment ends. */
static bool is_decoded_to_its_end(struct comparison *c)
{
    struct tier_batches rest;
    if (session_read(c->session, (struct tier_ref){c->partition, &c->described}, c->offset,
                     &rest) != TIER_OK)
        return false;
    bool none = rest.data.buf == NULL;
    release(&rest);
    return none;
}

static int64_t compare(void *context, const struct remote_segment *copy, int64_t offset)
{
    struct comparison *c = context;
    enum outcome outcome = SAME;
    while (outcome == SAME && offset < copy->offset_end) {
        struct tier_batches batches;
        if (session_read(c->session, (struct tier_ref){c->partition, copy}, offset, &batches) !=
            TIER_OK)
            break;
        if (batches.data.buf == NULL)
            offset = copy->offset_end; /* Compaction has removed the rest. */
        struct batch_scan scan = batch_scan_of(batches.data.bytes);
        struct batch_header header;
        struct view batch;
        while (outcome == SAME && batch_next(&scan, &header, &batch)) {
            outcome = c->window != NULL ? compare_stored(c, batch) : compare_decoded(c, batch);
            if (outcome == SAME) offset = batch_last_offset(&header) + 1;
        }
        release(&batches);
    }
    release(&c->batches);
    if (outcome == SAME && c->window == NULL && is_decoded_to_its_end(c)) outcome = SAME_AND_LAST;
    return outcome == SAME_AND_LAST ? REMOTE_ORPHAN_NONE : offset;
}

/* Whether `key` is the segment's own object, and its manifest says that it is encoded. */
static bool is_encoded(struct comparison *c, const struct remote_segment *segment)
{
    struct tier_description description;
    char own[IO_OBJECT_KEY_BYTES];
    tier_format_key(c->session->store.format, c->partition, segment, TIER_OBJECT_LOG, own);
    if (strcmp(own, c->key) != 0 ||
        session_describe(c->session, (struct tier_ref){c->partition, segment}, &description) !=
            TIER_OK)
        return false;
    c->described = description.segment;
    c->offset = segment->offset_first;
    c->described.epochs = NULL;
    c->described.epoch_count = 0;
    return description.compressed || description.encrypted;
}

int64_t check_compare_segment(struct session *session,
                              const struct remote_partition *partition,
                              const char *key,
                              const struct remote_orphan_query *query)
{
    struct comparison c = {.session = session, .partition = partition, .key = key};
    struct remote_orphan_query own = *query;
    own.compare = compare;
    own.context = &c;
    if (is_encoded(&c, query->segment)) return remote_orphan_needed_offset(&own);
    c.window = mem_take(session->cli->mem, WINDOW_BYTES);
    int64_t needed = c.window != NULL && load_window(&c, 0) ? remote_orphan_needed_offset(&own)
                                                            : query->segment->offset_first;
    mem_put(session->cli->mem, c.window, WINDOW_BYTES);
    return needed;
}
