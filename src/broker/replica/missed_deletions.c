/* missed_deletions.c - see missed_deletions.h. */
#include "broker/replica/missed_deletions.h"

#include <string.h>

#include "broker/broker.h"

struct missed_deletion {
    struct list link; /* In replicas.missed_deletions. */
    struct logs_replica replica;
    int64_t delay_ms; /* file.delete.delay.ms */
    uint8_t name[];
};

void missed_deletions_follow(struct node *node, const struct image_change *change)
{
    struct view name = change->topic->name;
    if (change->now != NULL || change->offset < 0 || node->options.controller_only) return;
    if (logs_find(node->logs, name, change->partition) == NULL &&
        logs_find_future(node->logs, name, change->partition) == NULL)
        return;
    struct missed_deletion *deletion = mem_get(node->mem, sizeof(*deletion) + name.size);
    if (deletion == NULL) return;
    memcpy(deletion->name, name.data, name.size);
    deletion->replica = (struct logs_replica){.topic = view_of(deletion->name, name.size),
                                              .partition = change->partition,
                                              .topic_id = change->topic->id};
    deletion->delay_ms = topic_setting_number(node, name, "file.delete.delay.ms");
    list_append(&node->replicas->missed_deletions, &deletion->link);
}

void missed_deletions_apply(struct node *node)
{
    list_foreach (link, &node->replicas->missed_deletions) {
        const struct missed_deletion *deletion = container_of(link, struct missed_deletion, link);
        /* A controller that was restored from an older copy can have the topic again. */
        if (image_topic_by_id(node->image, deletion->replica.topic_id) == NULL)
            logs_remove_if_of_topic(node->logs, &deletion->replica, deletion->delay_ms);
    }
    missed_deletions_free(node);
}

void missed_deletions_free(struct node *node)
{
    for (struct list *link; (link = list_pop(&node->replicas->missed_deletions)) != NULL;) {
        struct missed_deletion *deletion = container_of(link, struct missed_deletion, link);
        mem_put(node->mem, deletion, sizeof(*deletion) + deletion->replica.topic.size);
    }
}
