/* fetch_old.c - see fetch_old.h. Conversion runs as a series of jobs on the short compute lane, so
 * other clients' jobs run in between. A partition's records end where the work budget does, and the
 * client fetches the rest later. A first batch that exceeds the budget goes to the long lane. */
#include "broker/fetch/fetch_old.h"

#include "broker/replica/replica.h"
#include "broker/response_memory.h"
#include "log/format/scan.h"
#include "record/legacy.h"

/* No further partition is converted once the response has this size. */
#define RESPONSE_BYTES_MAX (64u * 1024u * 1024u)

/* Budget units (record/compress.h). */
#define BYTE_UNITS 4u
#define JOB_UNITS  (COMPRESS_BUDGET_SHORT / 10) /* A job starts no further item after this. */

struct message_set {
    struct net_range range;
    struct sink sink;
    int16_t error;
    bool in_response;
};

/* In the request's arena. While a job runs, the shard touches only `gone`, and no item. */
struct fetch_old {
    struct io_op op;
    struct fetch *fetch;
    enum io_compute_lane lane;
    uint32_t next; /* Item. */
    uint64_t response_bytes;
    bool gone;                 /* The connection has closed. */
    struct message_set sets[]; /* One for each item. */
};

/* A length that no message has: the client sees that something is there which it cannot take,
 * instead of asking for ever. */
static const uint8_t nothing_left[] = {255, 255, 255, 255, 255, 255, 255, 255, 0, 0, 0, 0x3d};

int16_t fetch_old_check(struct node *node, const struct image_topic *topic)
{
    struct view codec = topic_setting(node, topic->name, VIEW("compression.type"));
    return view_is(codec, "zstd") ? KAFKA_UNSUPPORTED_COMPRESSION_TYPE : KAFKA_NONE;
}

static int16_t turn_error(enum record_fault fault)
{
    switch (fault) {
    case RECORD_OK: return KAFKA_NONE;
    case RECORD_ZSTD_OLD: return KAFKA_UNSUPPORTED_COMPRESSION_TYPE;
    case RECORD_MEMORY: return KAFKA_UNKNOWN_SERVER_ERROR;
    default: return KAFKA_CORRUPT_MESSAGE;
    }
}

/* Convert batches until the budget ends, or on the long lane until there is a message. A batch that
 * cannot be converted is an error only if no message precedes it. */
static enum record_fault convert_batches(struct fetch_old *old,
                                         struct compress_work *work,
                                         struct view batches)
{
    struct sink *out = &old->sets[old->next].sink;
    int64_t offset = old->fetch->items[old->next]->wanted.fetch_offset;
    int8_t magic = old->fetch->request->version < 2 ? 0 : 1;
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (batch_next(&scan, &header, &batch)) {
        uint32_t before = out->size_bytes;
        if (before > 0 && old->lane == IO_COMPUTE_LONG) break;
        if (!compress_work_spend(work, (uint64_t)batch.size * BYTE_UNITS)) break;
        enum record_fault fault = legacy_downgrade(work, batch, magic, offset, out);
        if (work->over_budget || (fault != RECORD_OK && before > 0)) {
            out->size_bytes = before;
            break;
        }
        if (fault != RECORD_OK) return fault;
    }
    return scan.fault;
}

static int16_t convert_item(struct io *io, struct fetch_old *old, struct compress_work *work)
{
    const struct fetch_item *item = old->fetch->items[old->next];
    const struct log_range *range = &item->range;
    struct tier_bytes remote = item->remote.data;
    if (remote.buf != NULL)
        return turn_error(convert_batches(old, work, view_of(remote.bytes.data, item->size_bytes)));
    uint8_t *bytes = mem_take(work->mem, range->size_bytes);
    if (bytes == NULL) return KAFKA_UNKNOWN_SERVER_ERROR;
    int64_t got = io_disk_read(io, range->file, bytes, range->size_bytes, range->at_bytes);
    int16_t error = KAFKA_KAFKA_STORAGE_ERROR;
    if (got == (int64_t)range->size_bytes) {
        uint32_t intact = scan_intact_bytes(view_of(bytes, range->size_bytes), range);
        error = intact == 0 ? KAFKA_CORRUPT_MESSAGE
                            : turn_error(convert_batches(old, work, view_of(bytes, intact)));
    }
    mem_put(work->mem, bytes, range->size_bytes);
    return error;
}

static bool convert_finished(const struct fetch_old *old)
{
    return old->next == old->fetch->item_count || old->response_bytes >= RESPONSE_BYTES_MAX ||
           old->response_bytes >= response_memory_for_consumer(old->fetch->node);
}

/* Returns the lane for the next job. */
static int64_t convert_run(struct io *io, void *argument)
{
    struct fetch_old *old = argument;
    bool unlimited = old->lane == IO_COMPUTE_LONG;
    enum io_compute_lane next_lane = IO_COMPUTE_SHORT;
    struct compress_work work;
    compress_work_init(&work, old->fetch->node->mem);
    for (uint64_t spent = 0; spent < JOB_UNITS && !convert_finished(old); old->next++) {
        struct message_set *set = &old->sets[old->next];
        if (old->fetch->items[old->next]->size_bytes == 0) continue;
        if (!unlimited) compress_work_budget(&work, COMPRESS_BUDGET_SHORT);
        set->error = convert_item(io, old, &work);
        if (work.over_budget && set->sink.size_bytes == 0) {
            next_lane = IO_COMPUTE_LONG;
            break;
        }
        if (set->error != KAFKA_NONE) sink_free(&set->sink);
        old->response_bytes += set->sink.size_bytes;
        spent += unlimited ? JOB_UNITS : COMPRESS_BUDGET_SHORT - work.budget;
    }
    compress_work_free(&work);
    return next_lane;
}

static void convert_done(struct io_op *op)
{
    struct fetch_old *old = container_of(op, struct fetch_old, op);
    struct fetch *fetch = old->fetch;
    if (old->gone) {
        fetch_gone(fetch->request);
        return;
    }
    if (!convert_finished(old)) {
        old->lane = (enum io_compute_lane)op->result;
        io_compute(fetch->node->io, op, old->lane, convert_run, old);
        return;
    }
    for (uint32_t i = 0; i < fetch->item_count; i++) {
        if (i >= old->next)
            fetch->items[i]->size_bytes = 0;
        else if (old->sets[i].error != KAFKA_NONE)
            fetch_item_fail(fetch->items[i], old->sets[i].error);
    }
    fetch->request->gone = fetch_gone;
    fetch_respond(fetch);
}

static void convert_gone(struct request *request)
{
    struct fetch *fetch = request->parked;
    fetch->old->gone = true; /* The request ends when the job has finished. */
}

bool fetch_old_begin(struct fetch *fetch)
{
    struct request *request = fetch->request;
    if (fetch->budget.bytes == 0 || fetch->old != NULL) return false;
    struct fetch_old *old =
        broker_array(request, 1, sizeof(*old) + fetch->item_count * sizeof(old->sets[0]));
    if (old == NULL) return false;
    for (uint32_t i = 0; i < fetch->item_count; i++)
        sink_init(&old->sets[i].sink, fetch->node->mem, RECORD_INFLATED_MAX);
    old->fetch = fetch;
    old->lane = IO_COMPUTE_SHORT;
    old->op.done = convert_done;
    fetch->old = old;
    request->gone = convert_gone;
    request_rest(request);
    io_compute(fetch->node->io, &old->op, old->lane, convert_run, old);
    return true;
}

static void set_sent(struct net_range *range)
{
    sink_free(&container_of(range, struct message_set, range)->sink);
}

struct view fetch_old_records(struct fetch *fetch, uint32_t index)
{
    struct message_set *set = &fetch->old->sets[index];
    if (set->sink.size_bytes == 0) return view_of(nothing_left, sizeof(nothing_left));
    set->in_response = true;
    set->range = (struct net_range){
        .bytes = set->sink.data, .size_bytes = set->sink.size_bytes, .release = set_sent};
    return request_ranges(fetch->request, &set->range);
}

void fetch_old_end(struct fetch_old *old)
{
    for (uint32_t i = 0; old != NULL && i < old->fetch->item_count; i++)
        if (!old->sets[i].in_response) sink_free(&old->sets[i].sink);
}
