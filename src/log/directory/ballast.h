/* ballast.h - a file of reserved blocks that is released when the disk is full.
 *
 * Records that have been assigned offsets must fit on the disk. So each directory keeps one file
 * that is as large as its logs' unflushed bytes can be. When a write fails with ENOSPC, the ballast
 * is released and the write is repeated. Appends then get LOG_E_FULL until it can be reserved
 * again. Meanwhile a small ballast is kept for internal logs: groups must still commit, and a topic
 * deletion must still be recorded (log_append.last_room).
 *
 * The file is `.dohle-ballast`, or `.dohle-ballast-N` for shard N. Its size is 0: the blocks lie
 * beyond its end. Kafka ignores it, and a clean shutdown removes it. A file system that cannot
 * reserve blocks has none. Thread: the shard's. */
#pragma once

#include "log/directory/start_reserve.h"
#include "log/shard/shard.h"

struct log_ballast {
    struct log_directory *directory;
    struct io_op op;
    bool starting;                /* The first reservation is being made. */
    bool sized;                   /* unsynced_max has been reserved once, so it fits this disk. */
    int64_t next_ms;              /* Monotonic: the next attempt to reserve it. */
    uint32_t stop_attempts;       /* Attempts during shutdown. */
    _Atomic uint32_t full_shards; /* On the first shard: how many shards found the disk full. */

    /* On the first shard. */
    struct start_reserve start_reserve;
    int64_t release_ms;        /* Monotonic: no slice of it is released earlier. */
    _Atomic bool node_started; /* See logs_started(). */
};

/* On the first shard, before the startup's first write and after the shutdown's last: open the
 * start reserve, and refill it. Both block. */
void log_ballast_open_start_reserve(struct log_directory *directory);
void log_ballast_close_start_reserve(struct log_directory *directory);

/* At startup: reserve it. 0 or -errno. Blocks. */
MUST_USE int log_ballast_take(struct log_directory *directory);

/* At startup: remove the file `name` if it is another shard's ballast. False: the directory has
 * failed. Blocks. */
MUST_USE bool log_ballast_remove_leftover(struct log_directory *directory, const char *name);

/* At shutdown: remove it. Blocks. */
void log_ballast_free(struct log_directory *directory);

/* Mark the directory as full and release the ballast. */
void log_directory_full(struct log_directory *directory);

/* While full, try to reserve it again. Returns the next deadline, in monotonic milliseconds. */
int64_t log_ballast_turn(struct log_directory *directory, int64_t now_ms);
