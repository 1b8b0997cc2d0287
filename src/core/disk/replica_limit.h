/* replica_limit.h - how many bytes of replicas a broker with dohle.disk.max.bytes can hold before
 * it stops copying new ones.
 *
 * Such a broker sends the number with each DiskReport. The standard fields describe the file
 * system. Pure. */
#pragma once

#include "gen/tags/replica_limit.h"

/* `other_bytes`: of the journals and the metadata log, which DescribeLogDirs does not list. */
int64_t replica_limit_bytes(int64_t disk_max_bytes, uint32_t directories, int64_t other_bytes);
