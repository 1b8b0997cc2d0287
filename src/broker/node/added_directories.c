/* added_directories.c - see added_directories.h. */
#include "broker/node/added_directories.h"

#include "broker/broker.h"
#include "broker/replica/replica.h"
#include "log/replica/auto_format.h"

#define CHECK_INTERVAL_MS 1000 /* A check visits every replica of the cluster. */

static bool has_directory(const struct node *node, struct uuid id)
{
    for (uint32_t i = 0; i < logs_dir_count(node->logs); i++) {
        struct log_dir_info info;
        logs_dir_info(node->logs, i, &info);
        if (uuid_equal(info.directory_id, id)) return true;
    }
    return false;
}

/* Whether the partition's only replica is this broker's, in a log directory that is not here. */
static bool awaits_disk(const struct node *node, const struct image_partition *partition)
{
    struct image_ids replicas = image_list(partition, IMAGE_REPLICAS);
    if (replicas.count != 1 || replicas.items[0] != node->options.node_id) return false;
    struct uuid id = image_directory(partition, 0);
    return !image_uuid_reserved(id) && !has_directory(node, id);
}

static bool any_awaits_disk(const struct node *node)
{
    for (const struct image_object *object = NULL;
         (object = image_next(node->image, IMAGE_TOPIC, object)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)object;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct image_partition *partition = image_partition(topic, i);
            if (partition != NULL && awaits_disk(node, partition)) return true;
        }
    }
    return false;
}

int64_t added_directories_turn(struct node *node, struct added_directories *added)
{
    if (added->image_offset == node->image_offset || !replicas_registered(node) ||
        process_closing(node->process))
        return INT64_MAX;
    int64_t now_ms = io_now_ms(node->io);
    if (now_ms < added->next_ms) return added->next_ms;
    added->image_offset = node->image_offset;
    added->next_ms = now_ms + CHECK_INTERVAL_MS;
    if (!auto_format_is_marked(node->logs)) {
        added->settled = true;
        return INT64_MAX;
    }
    added->settled = !any_awaits_disk(node) && auto_format_unmark(node->logs);
    return added->settled ? now_ms : INT64_MAX; /* The logs' next turn removes the files. */
}
