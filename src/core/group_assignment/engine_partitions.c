/* engine_partitions.c - sets of partitions to and from the lists of requests and records. */
#include "core/group_assignment/engine_internal.h"
#include "core/metadata/image.h"
#include "gen/consumer_group_describe_response.h"
#include "gen/share_group_describe_response.h"

typedef struct consumer_group_describe_response_topic_partitions described_topic;
_Static_assert(sizeof(described_topic) ==
                   sizeof(struct share_group_describe_response_topic_partitions),
               "same layout");

struct partition_set engine_partitions_read(struct arena *arena, const void *items, int32_t count)
{
    struct engine_topic_partitions topic;
    struct partition_set set = {0};
    size_t room = 0;
    for (int32_t i = 0; i < count; i++) {
        memcpy(&topic, (const uint8_t *)items + (size_t)i * sizeof(topic), sizeof(topic));
        room += (size_t)MAX(topic.partitions.count, 0);
    }
    if (room == 0 || !partition_set_room(&set, arena, room)) return (struct partition_set){0};
    for (int32_t i = 0; i < count; i++) {
        memcpy(&topic, (const uint8_t *)items + (size_t)i * sizeof(topic), sizeof(topic));
        for (int32_t p = 0; p < topic.partitions.count; p++)
            set.items[set.count++] =
                (struct partition_item){topic.topic_id, topic.partitions.items[p], 0};
    }
    partition_set_sort(&set);
    return set;
}

void *engine_partitions_write(struct arena *arena, const struct partition_set *set, int32_t *count)
{
    struct engine_topic_partitions *topics =
        group_array(arena, partition_set_topics(set), sizeof(*topics));
    int32_t *numbers = group_array(arena, set->count, sizeof(*numbers));
    *count = 0;
    if (topics == NULL || numbers == NULL) return NULL;
    for (uint32_t i = 0; i < set->count; i++) {
        if (i == 0 || !uuid_equal(set->items[i].topic, set->items[i - 1].topic))
            topics[(*count)++] = (struct engine_topic_partitions){.topic_id = set->items[i].topic,
                                                                  .partitions.items = numbers + i};
        numbers[i] = set->items[i].partition;
        topics[*count - 1].partitions.count++;
    }
    return topics;
}

void *engine_partitions_describe(const struct groups *groups,
                                 struct arena *arena,
                                 const struct partition_set *set,
                                 int32_t *count)
{
    int32_t all;
    const struct engine_topic_partitions *topics = engine_partitions_write(arena, set, &all);
    described_topic *out = group_array(arena, all, sizeof(*out));
    *count = 0;
    for (int32_t i = 0; out != NULL && groups->image != NULL && i < all; i++) {
        const struct image_topic *topic = image_topic_by_id(groups->image, topics[i].topic_id);
        if (topic == NULL) continue;
        out[(*count)++] = (described_topic){
            .topic_id = topic->id,
            .topic_name = arena_copy(arena, topic->name),
            .partitions = {topics[i].partitions.items, topics[i].partitions.count},
        };
    }
    return out;
}
