/* device.h - what a storage device's operations and bytes cost, and who may have how many in
 * flight.
 *
 * All shards and log directories on one file system share one. Their syncs measure it.
 *
 * Operations: a commit takes the latency once, and then some time for each file. On a local disk
 * that is less than writing a small batch twice takes. On a cloud disk it is more, so the journal
 * should take every small write. That ends the commits that can be measured, so the result expires.
 *
 * Bytes: a commit queues behind what background tasks have in flight. So they divide a budget that
 * keeps the device busy for only a few milliseconds beyond its latency. No task waits for another,
 * so a read that hangs on a bad sector stops nothing else.
 *
 * A job with `io_op.background` is such a task in all its io_disk_*() reads, writes and syncs. The
 * files that it reads get io_device_limit_reads(). A file that it writes is synced whenever it has
 * a share of unsynced bytes, so a write can fail with the error of a sync.
 *
 * Times are monotonic. Zeroed, nothing is known. Thread: any. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct io;
struct io_file;

struct io_device {
    _Atomic int64_t latency_us;      /* Most small syncs take longer. */
    _Atomic int64_t mib_us;          /* The mean time of a mebibyte in large syncs. */
    _Atomic int64_t scarce_until_ms; /* See io_device_lacks_operations(). */
    _Atomic uint32_t tasks;          /* Background tasks with bytes in flight. */
    _Atomic uint32_t delayed_syncs;  /* Counts small syncs that took far longer than usual. */

    _Atomic bool observing; /* A thread owns the fields below. */
    int64_t shortest_us;    /* Of all syncs. */
    int64_t files_us;       /* What commits of many small writes have taken beyond that, */
    uint64_t files;         /* and for how many files, since the last result. */
};

struct io_device_sync {
    uint32_t files;
    uint64_t bytes;
    int64_t took_us;
    bool background; /* The caller is one of the device's tasks. */
};

/* The device of `path`, or of its nearest ancestor that exists. It outlives `io`, and is never
 * NULL. May block as io_disk_stat() does. */
struct io_device *io_device_of(struct io *io, const char *path);

/* `now_ms` matters only for a sync of several files. */
void io_device_observe(struct io_device *device, struct io_device_sync sync, int64_t now_ms);

static inline bool io_device_lacks_operations(const struct io_device *device, int64_t now_ms)
{
    return now_ms < device->scarce_until_ms;
}

/* A local disk commits sooner, and reads megabytes in the time that a producer would notice. */
static inline bool io_device_is_slow(const struct io_device *device)
{
    return device->latency_us >= 500;
}

/* How many bytes one more background task may have in flight: a multiple of IO_SHARE_BYTES_MIN. The
 * task then transfers them between io_device_begin() and io_device_end(). */
#define IO_SHARE_BYTES_MIN (64U * 1024U)
uint32_t io_device_share_bytes(const struct io_device *device);
void io_device_begin(struct io_device *device);
void io_device_end(struct io_device *device);

/* If the device is slow, make each later read of `file` that misses the page cache a background
 * task, including its readahead. The kernel's own readahead can be many megabytes. If it is not, or
 * `device` is NULL, end that. Cheap to repeat. */
void io_device_limit_reads(struct io *io, struct io_device *device, struct io_file *file);
