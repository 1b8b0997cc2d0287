/* traffic.c - see traffic.h. */
#include "broker/replica/traffic.h"

struct traffic_topic *traffic_topic_get(struct traffic *traffic, struct uuid id)
{
    struct map_node *found = map_find(&traffic->topics, view_of(&id, sizeof(id)));
    if (found != NULL) return container_of(found, struct traffic_topic, by_id);
    struct traffic_topic *topic = mem_get(traffic->topics.mem, sizeof(*topic));
    if (topic == NULL) return NULL;
    topic->id = id;
    topic->by_id.key = view_of(&topic->id, sizeof(id));
    if (map_insert(&traffic->topics, &topic->by_id)) return topic;
    return mem_put(traffic->topics.mem, topic, sizeof(*topic));
}

static void remove_topic(struct traffic *traffic, struct map_node *entry)
{
    traffic->last = NULL;
    map_remove(&traffic->topics, entry);
    mem_put(traffic->topics.mem, container_of(entry, struct traffic_topic, by_id),
            sizeof(struct traffic_topic));
}

void traffic_topic_deleted(struct traffic *traffic, struct uuid id)
{
    struct map_node *found = map_find(&traffic->topics, view_of(&id, sizeof(id)));
    if (found != NULL) remove_topic(traffic, found);
}

void traffic_free(struct traffic *traffic)
{
    for (struct map_node *entry = map_next(&traffic->topics, NULL), *next; entry != NULL;
         entry = next) {
        next = map_next(&traffic->topics, entry);
        remove_topic(traffic, entry);
    }
    map_free(&traffic->topics);
}
