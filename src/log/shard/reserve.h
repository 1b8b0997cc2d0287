/* reserve.h - the disk space and the inodes that a log directory holds back for a full disk.
 *
 * The rule: the reserve has a fixed size, and the directory is full while any of it is missing.
 * A write that finds no space gets some of the reserve, and the reserve takes back what is free.
 * Each kind of write may draw it down to a level of its own:
 *
 *   a producer's new records                            not at all
 *   records that have offsets, also a follower's        to a half
 *   internal logs, transaction markers, other files     to an eighth
 *   a start                                             all of it
 *
 * It consists of equal files, named `.dohle-ballast*`. Their size is 0: the blocks lie beyond the
 * end. Emptying a file frees blocks, and removing it frees an inode. Only what a write needs is
 * released, because the program that has filled the disk may take the rest.
 *
 * The files stay after a shutdown, and Kafka ignores them. Without logs_options.start_reserve there
 * is one file, which a shutdown removes. directory/ballast.c runs the jobs.
 * Thread: any. All shards share it. */
#pragma once

#include <pthread.h>

#include "io/io.h"

/* What a directory that is full keeps free, so that most small writes need no release. */
#define RESERVE_SLACK_BYTES (UINT64_C(64) << 10U)

/* Enough for the files of a new partition, or for replacing all checkpoint files at once. */
#define RESERVE_SLACK_INODES 8U

enum reserve_phase { RESERVE_STARTING, RESERVE_SERVING, RESERVE_STOPPING };

/* The lowest level to which a release may draw the reserve. */
enum reserve_level { RESERVE_KEEP_START, RESERVE_KEEP_NOTHING };

struct reserve {
    /* Fixed by reserve_open(). */
    const char *directory; /* Borrowed. */
    uint64_t file_bytes;
    uint32_t file_count;
    uint32_t start_count; /* The first files are for a start. */
    bool ignores_inodes;

    pthread_mutex_t lock; /* Held during the disk calls that change the files. */
    /* Each counts from the first file. After a start, no file is known to be whole. */
    uint32_t whole_count, filled_count, existing_count;

    _Atomic enum reserve_phase phase;
    _Atomic bool full;
    _Atomic uint64_t room_bytes;    /* While full: what is free or may be released, at most. */
    _Atomic uint64_t claimed_bytes; /* Appends that were admitted against free space or room. */
    _Atomic uint64_t refused_bytes; /* An append that did not fit, and is being retried; or 0. */
    _Atomic int64_t refused_ms;     /* Monotonic: its latest attempt. */
    _Atomic int64_t released_ms;    /* Monotonic: the latest release. */
};

struct reserve_options {
    const char *directory;
    uint64_t max_bytes;       /* A small file system gets less. */
    uint32_t directory_count; /* Of the node. They may share the file system. */
    bool for_start;
};

/* Before the startup's first write: size the reserve, find its files, and make room for that write.
 * Blocks. */
void reserve_open(struct reserve *reserve, struct io *io, const struct reserve_options *options);

/* After the shutdown's last write: take back all that is free. Blocks. */
void reserve_close(struct reserve *reserve, struct io *io);

static inline uint64_t reserve_size_bytes(const struct reserve *reserve)
{
    return reserve->file_bytes * reserve->file_count;
}

/* A write has found no space: free `bytes` more, or inodes if those are what it lacks. False:
 * nothing was left to release. Blocks. */
bool reserve_release(struct reserve *reserve,
                     struct io *io,
                     uint64_t bytes,
                     enum reserve_level level);

/* The same for a start that has found no space. */
bool reserve_release_for_start(struct reserve *reserve, struct io *io);

/* Take back what is free. 1: the reserve is whole, and `wanted_bytes` are free beside it. 0: the
 * disk is full. Or -errno. Blocks. */
int reserve_refill(struct reserve *reserve, struct io *io, uint64_t wanted_bytes);

/* Before the logs are closed: release blocks for their indexes and snapshots. These get no inodes,
 * which they would keep for good. Without them, the next start recovers the logs. Blocks. */
void reserve_prepare_shutdown(struct reserve *reserve, struct io *io);

/* UINT64_MAX if that is unknown. */
uint64_t reserve_free_bytes(const struct reserve *reserve, struct io *io);
uint64_t reserve_free_inodes(const struct reserve *reserve, struct io *io);
