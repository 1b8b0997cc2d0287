/* log_dirs.c - see log_dirs.h. */
#include "broker/shard/log_dirs.h"

#include <stdlib.h>

static int by_partition(const void *a, const void *b)
{
    const struct describe_log_dirs_response_describe_log_dirs_topic *x = a, *y = b;
    int order = view_compare(x->name, y->name);
    if (order != 0) return order;
    return x->partitions.items->partition_index - y->partitions.items->partition_index;
}

bool log_dirs_group(struct arena *arena,
                    struct describe_log_dirs_response_describe_log_dirs_result *dir)
{
    if (dir->topics.count <= 0) return true;
    size_t count = (size_t)dir->topics.count;
    struct describe_log_dirs_response_describe_log_dirs_topic *topics = dir->topics.items;
    struct describe_log_dirs_response_describe_log_dirs_partition *partitions =
        arena_take(arena, count * sizeof(*partitions));
    if (partitions == NULL) return false;
    qsort(topics, count, sizeof(*topics), by_partition);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        assert(topics[i].partitions.count == 1);
        partitions[i] = topics[i].partitions.items[0];
        if (kept > 0 && view_equal(topics[kept - 1].name, topics[i].name)) {
            topics[kept - 1].partitions.count++;
        } else {
            topics[kept] = topics[i];
            topics[kept++].partitions.items = &partitions[i];
        }
    }
    dir->topics.count = (int32_t)kept;
    return true;
}
