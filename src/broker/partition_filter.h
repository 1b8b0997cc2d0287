/* partition_filter.h - lets fault injection fail partitions inside a handler.
 *
 * That is for ShareFetch, whose failing partitions cannot be left out of the request: they must
 * stay in the share session. Every request_filter of the broker is one of these. */
#pragma once

#include "net/request.h"

struct partition_filter {
    struct request_filter filter;
    int16_t (*error)(struct partition_filter *filter, struct view topic, int32_t partition);
};

/* The error that the partition is to fail with, or 0. Thread: the shard of the connection. */
static inline int16_t partition_filter_error(const struct request *request,
                                             struct view topic,
                                             int32_t partition)
{
    if (request->filter == NULL) return 0;
    struct partition_filter *filter =
        container_of(request->filter, struct partition_filter, filter);
    return filter->error(filter, topic, partition);
}
