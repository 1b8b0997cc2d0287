/* produce_admission.c - what happens to a Produce request on its connection's shard, before its
 * partitions go to their owners: it is charged to its quota, and is made independent of its frame.
 * A request that then waits for followers holds none of the receive budget. */
#include "broker/produce/produce_internal.h"
#include "broker/quota/quotas.h"
#include "record/batch_count.h"

/* The work here is not sliced. A request with more names and partitions keeps its frame. */
#define DECODED_BYTES_MAX ((size_t)1024 * 1024)

/* False: no memory. */
static bool copy_text(struct arena *arena, struct view *text)
{
    struct view copy = arena_copy(arena, *text);
    if (!arena->failed) *text = copy;
    return !arena->failed;
}

/* Copy to the arena what the response, the request log and the activity counts read. */
static void copy_from_frame(struct request *request)
{
    struct arena *arena = &request->arena;
    const struct produce_request *in = request->message;
    uint32_t partition_count = 0;
    for (int32_t t = 0; t < in->topic_data.count; t++) {
        struct produce_request_topic_produce_data *topic = &in->topic_data.items[t];
        if (arena->used_bytes > DECODED_BYTES_MAX || !copy_text(arena, &topic->name)) return;
        partition_count += (uint32_t)MAX(topic->partition_data.count, 0);
    }
    struct produce_request *copy = arena_take(arena, sizeof(*copy));
    uint32_t *counts = arena_take(arena, partition_count * sizeof(*counts));
    if (copy == NULL || counts == NULL) return;
    *copy = *in;
    if (!copy_text(arena, &copy->transactional_id) || !copy_text(arena, &request->client_id))
        return;
    request->message = copy;
    request->record_counts = counts;
    for (int32_t t = 0; t < in->topic_data.count; t++)
        for (int32_t p = 0; p < in->topic_data.items[t].partition_data.count; p++)
            *counts++ =
                batch_count_records(in->topic_data.items[t].partition_data.items[p].records);
    request_allow_frame_release(request, partition_count);
}

void produce_admit_request(struct shard *shard, struct request *request)
{
    quotas_produce(node_of(shard), request);
    if (request->frame_bytes > NET_KEPT_FRAME_BYTES) copy_from_frame(request);
}
