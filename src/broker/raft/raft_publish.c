/* raft_publish.c - applies committed batches to the images of the listener and of every shard, in
 * order. A batch that there is no memory for is retried. */
#include <errno.h>

#include "broker/raft/raft_inside.h"
#include "broker/raft/subscriber.h"
#include "log/format/scan.h"

#define READ_BYTES            (1u << 20)
#define PUBLISH_SLICE_RECORDS 1000 /* No further batch is begun in an iteration after so many. */

void raft_batches_free(struct raft *raft, struct raft_batches *batches)
{
    list_remove(&batches->link);
    subscribers_unpublish(raft->node, &batches->letters);
    raft->unpublished_bytes -= batches->size_bytes;
    buf_release(batches->buf);
    mem_put(raft->node->mem, batches, sizeof(*batches));
}

struct raft_batches *raft_batches_new(struct raft *raft, uint32_t size_bytes)
{
    struct node *node = raft->node;
    struct raft_batches *batches = mem_get(node->mem, sizeof(*batches));
    if (batches == NULL) return NULL;
    list_init(&batches->link);
    batches->buf = buf_new(node->mem, size_bytes);
    batches->size_bytes = size_bytes;
    raft->unpublished_bytes += size_bytes;
    if (subscribers_prepare(node, &batches->letters) && batches->buf != NULL) return batches;
    raft_batches_free(raft, batches);
    return NULL;
}

uint64_t raft_unpublished_bytes(const struct raft *raft)
{
    return raft->unpublished_bytes;
}

static int read_range(struct raft *raft, const struct log_range *range, struct raft_batches **out)
{
    if (range->size_bytes == 0) return -EBADMSG;
    *out = raft_batches_new(raft, range->size_bytes);
    if (*out == NULL) return LOG_E_MEMORY;
    int64_t got = io_disk_read(raft->node->io, range->file, (*out)->buf->data, range->size_bytes,
                               range->at_bytes);
    if (got == range->size_bytes &&
        scan_intact_bytes(view_of((*out)->buf->data, range->size_bytes), range) == got)
        return LOG_OK;
    raft_batches_free(raft, *out);
    return got < 0 ? (int)got : -EBADMSG;
}

int raft_batches_read(struct raft *raft,
                      int64_t offset,
                      int64_t offset_end,
                      struct raft_batches **out)
{
    struct log_read read = {
        .offset = offset, .offset_end = offset_end, .max_bytes = READ_BYTES, .min_one = true};
    struct log_range range = {0};
    int result = log_read(raft->log, &read, &range);
    if (result == LOG_OK) result = read_range(raft, &range, out);
    if (result == LOG_OK) {
        (*out)->offset = offset;
        (*out)->offset_end = range.offset_next;
    }
    log_range_release(&range);
    return result;
}

/* Forget the batches of the log that a bypass has published. */
static void drop_published(struct raft *raft)
{
    list_foreach (link, &raft->unpublished) {
        struct raft_batches *batches = container_of(link, struct raft_batches, link);
        if (batches->offset_end > raft->node->image_offset) return;
        raft_batches_free(raft, batches);
    }
}

/* The batches that begin where the published image ends. */
static int next_batches(struct raft *raft, struct raft_batches **out)
{
    int64_t offset = raft->node->image_offset, offset_end = raft->committed;
    *out = raft->bypass.next;
    if (*out != NULL) return LOG_OK;
    drop_published(raft);
    if (!list_empty(&raft->unpublished)) {
        *out = container_of(raft->unpublished.next, struct raft_batches, link);
        assert((*out)->offset >= offset || (*out)->snapshot);
        if ((*out)->offset <= offset) return LOG_OK;
        offset_end = MIN(offset_end, (*out)->offset);
    }
    if (raft->rewrite.state != REWRITE_NONE) return LOG_LATER;
    const struct process *process = raft->node->process;
    if (offset < process->disk_metadata_end && /* Stop there, for node.image_was_on_disk. */
        log_epoch_at(raft->log, process->disk_metadata_end - 1) == process->disk_metadata_epoch)
        offset_end = MIN(offset_end, process->disk_metadata_end);
    int result = raft_batches_read(raft, offset, offset_end, out);
    if (result == LOG_OK) list_prepend(&raft->unpublished, &(*out)->link);
    return result;
}

static int apply(struct raft *raft, struct image *image, const struct raft_batches *batches)
{
    struct view bytes = view_of(batches->buf->data, batches->buf->size_bytes);
    struct node *node = raft->node;
    enum follow_result result =
        batches->snapshot
            ? follow_snapshot(node->mem, image, bytes, io_random(node->io, IO_RANDOM_HASH))
            : follow_batches(node->mem, image, bytes,
                             image == node->image ? &node->image_undone : NULL);
    if (result == FOLLOW_FAULT && image_fault(image) != NULL)
        say(node->say, SAY_ERROR, SAY_IN_CONTROLLER,
            "the metadata between offsets %lld and %lld has %s", (long long)batches->offset,
            (long long)batches->offset_end, image_fault(image));
    if (result != FOLLOW_DONE) return result == FOLLOW_MEMORY ? LOG_E_MEMORY : -ECANCELED;
    image_commit(image, batches->offset_end);
    return LOG_OK;
}

static int32_t last_epoch_of(const struct raft_batches *batches)
{
    struct batch_scan scan = batch_scan_of(view_of(batches->buf->data, batches->buf->size_bytes));
    struct batch_header header;
    struct view batch;
    int32_t epoch = batches->last_epoch;
    while (!batches->snapshot && batch_next(&scan, &header, &batch))
        epoch = header.leader_epoch;
    return epoch;
}

/* Up to where there is something to publish. */
static int64_t publishable_end(const struct raft *raft)
{
    return raft->bypass.next != NULL ? raft->bypass.next->offset_end : raft->committed;
}

static int publish_next(struct raft *raft)
{
    struct node *node = raft->node;
    struct raft_batches *batches = NULL;
    int result = next_batches(raft, &batches);
    if (result != LOG_OK) return result;
    if (batches->offset_end > publishable_end(raft))
        return LOG_LATER; /* Only from a faulty leader. */
    if (raft->listener != NULL && !batches->listener_applied) {
        result = apply(raft, raft->listener->image, batches);
        if (result != LOG_OK) return result;
        batches->listener_applied = true;
    }
    result = apply(raft, node->image, batches);
    if (result != LOG_OK) return result;
    struct view bytes = view_of(batches->buf->data, batches->buf->size_bytes);
    if (batches->snapshot) {
        node->image_snapshot_end = batches->offset_end;
        raft_history_snapshot(
            raft, (struct metadata_checkpoint){batches->offset_end, batches->last_epoch}, bytes);
    } else {
        raft_history_published(raft, bytes);
    }
    broker_set_image_offset(node, batches->offset_end);
    raft->published_epoch = last_epoch_of(batches);
    node->kraft_version = quorum_kraft_version(raft->quorum);
    subscribers_publish(node, &batches->letters, batches->buf, batches->offset_end,
                        batches->snapshot);
    if (raft->state == RAFT_JOINED && !batches->snapshot)
        raft->snapshot_bytes += batches->buf->size_bytes;
    if (batches == raft->bypass.next) raft->bypass.next = NULL;
    raft_batches_free(raft, batches);
    return LOG_OK;
}

int64_t raft_publish(struct raft *raft)
{
    struct node *node = raft->node;
    drop_published(raft);
    if (node->image_offset >= publishable_end(raft)) return INT64_MAX;
    int64_t now_ms = io_now_ms(node->io);
    if (raft->behind.at_ms > now_ms) return raft->behind.at_ms;
    int64_t slice_end = MIN(publishable_end(raft), node->image_offset + PUBLISH_SLICE_RECORDS);
    int result = LOG_OK;
    while (result == LOG_OK && node->image_offset < slice_end)
        result = publish_next(raft);
    if (result == LOG_E_MEMORY && raft->state == RAFT_JOINED) {
        if (follow_again_set(&raft->behind, now_ms))
            say(node->say, SAY_WARN, SAY_IN_CONTROLLER,
                "not enough memory to apply metadata from offset %lld; retrying (see dohle.memory.max%s)",
                (long long)node->image_offset, node->count > 1 ? ", or lower dohle.shards" : "");
        return raft->behind.at_ms;
    }
    if (result != LOG_OK) {
        if (result != LOG_LATER) raft_fail(raft, raft_error_text(result));
        return INT64_MAX;
    }
    if (raft->behind.at_ms != 0)
        say(node->say, SAY_INFO, SAY_IN_CONTROLLER, "applying metadata resumed after %lld ms",
            (long long)(now_ms - raft->behind.since_ms));
    raft->behind.at_ms = 0;
    return node->image_offset < raft->committed ? now_ms : INT64_MAX;
}
