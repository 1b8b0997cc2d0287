/* commit_origin.c - see commit_origin.h. */
#include "broker/shard/commit_origin.h"

#include "base/copy_ranges.h"
#include "core/metadata/copies.h"
#include "gen/api/keys.h"
#include "gen/offset_commit_request.h"
#include "gen/tags/mirrored.h"
#include "gen/txn_offset_commit_request.h"

static const struct image_topic *find_mirror(const struct image *image,
                                             struct view name,
                                             struct uuid id)
{
    const struct image_topic *topic =
        name.size > 0 ? image_topic(image, name) : image_topic_by_id(image, id);
    return topic != NULL && copies_state(image, topic->name) == COPIES_MIRRORING ? topic : NULL;
}

static void mark(const struct image_topic *topic, int32_t index, int32_t *epoch)
{
    const struct image_partition *partition = image_partition(topic, index);
    if (partition != NULL && copy_range_of(*epoch) < copy_range_of(partition->leader_epoch))
        *epoch = partition->leader_epoch;
}

static void mark_commit(const struct image *image, const struct request *request)
{
    const struct offset_commit_request *in = request->message;
    if (mirrored_commit_present(in->tags)) return;
    for (int32_t t = 0; t < in->topics.count; t++) {
        const struct offset_commit_request_offset_commit_request_topic *topic =
            &in->topics.items[t];
        const struct image_topic *copy = find_mirror(image, topic->name, topic->topic_id);
        for (int32_t p = 0; copy != NULL && p < topic->partitions.count; p++)
            mark(copy, topic->partitions.items[p].partition_index,
                 &topic->partitions.items[p].committed_leader_epoch);
    }
}

static void mark_transactional(const struct image *image,
                               const struct txn_offset_commit_request *in)
{
    for (int32_t t = 0; t < in->topics.count; t++) {
        const struct txn_offset_commit_request_txn_offset_commit_request_topic *topic =
            &in->topics.items[t];
        const struct image_topic *copy = find_mirror(image, topic->name, topic->topic_id);
        for (int32_t p = 0; copy != NULL && p < topic->partitions.count; p++)
            mark(copy, topic->partitions.items[p].partition_index,
                 &topic->partitions.items[p].committed_leader_epoch);
    }
}

void commit_origin_mark(const struct image *image, struct request *request)
{
    if (request->api->key != API_OFFSET_COMMIT && request->api->key != API_TXN_OFFSET_COMMIT)
        return;
    if (request->connection == NULL || image == NULL || !copies_have_existed(image)) return;
    if (request->api->key == API_OFFSET_COMMIT)
        mark_commit(image, request);
    else
        mark_transactional(image, request->message);
}
