/* workers.c - see workers.h. */
#include "broker/validation/workers.h"

#include "record/compress.h"

#define NO_LANE (-1)
/* Half of the usual budget, because decompression and the payloads each get this much. */
#define TOPIC_BUDGET (COMPRESS_BUDGET_SHORT / 2)

struct workers_topic {
    struct map_node by_id;
    struct uuid id;
    _Atomic uint32_t job_count;
    int lane; /* An index into `topic_counts`, or NO_LANE. */
};

struct workers_topic *workers_join(struct workers *workers, struct uuid topic_id)
{
    struct map_node *node = map_find(&workers->topics, view_of(&topic_id, sizeof(topic_id)));
    struct workers_topic *topic = node != NULL ? container_of(node, struct workers_topic, by_id)
                                               : mem_get(workers->mem, sizeof(*topic));
    if (topic == NULL || topic->job_count++ > 0) return topic;
    topic->id = topic_id;
    topic->by_id.key = view_of(&topic->id, sizeof(topic->id));
    topic->lane = NO_LANE;
    if (map_insert(&workers->topics, &topic->by_id)) return topic;
    return mem_put(workers->mem, topic, sizeof(*topic));
}

void workers_leave(struct workers *workers, struct workers_topic *topic)
{
    if (topic == NULL || --topic->job_count > 0) return;
    if (topic->lane != NO_LANE) workers->topic_counts[topic->lane]--;
    map_remove(&workers->topics, &topic->by_id);
    mem_put(workers->mem, topic, sizeof(*topic));
}

uint64_t workers_short_budget(const struct workers_topic *topic)
{
    return TOPIC_BUDGET / topic->job_count;
}

enum io_compute_lane workers_lane(struct workers *workers, struct workers_topic *topic)
{
    if (topic->lane == NO_LANE) {
        topic->lane = 0;
        for (int i = 1; i < WORKERS_LANES; i++)
            if (workers->topic_counts[i] < workers->topic_counts[topic->lane]) topic->lane = i;
        workers->topic_counts[topic->lane]++;
    }
    return (enum io_compute_lane)(IO_COMPUTE_SCHEMA + topic->lane);
}
