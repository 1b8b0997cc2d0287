/* posix_inside.h - shared by posix*.c only. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>

#include "io/backend.h"
#include "io/posix/posix.h"
#include "sys/platform/platform.h"

/* When a disk's thread has been in one sync for this long, writes to that disk may block too. */
#define POSIX_STALL_US 250000

/* From so many files on, one syncfs costs less than one fdatasync each (measured: 1,000 dirty files
 * 92 ms one by one, 2.7 ms by syncfs). */
#define POSIX_SYNCFS_FILES 8u

/* Threads of one sync of many files, the caller's among them: what waits at the same time shares a
 * commit of the filesystem, so more of them gain nothing. */
#define POSIX_SYNC_THREADS 4u

/* If one sync takes this long, a commit starts a thread for each file rather than wait for one
 * after the other. */
#define POSIX_SLOW_SYNC_US 2000

/* How long a listener rests that found no descriptor or memory for a connection. */
#define POSIX_MUTE_MS 100

/* Pieces of a vector that one system call takes; the rest goes with the next. */
#define POSIX_IOV_PART 64u

/* Neighbouring writes to one file that are made by one call. */
#define POSIX_WRITES_PER_CALL 64u

/* Reads that a shard has in progress on one disk. A cloud disk needs several at a time. */
#define POSIX_READ_LANES 8

/* Devices are hashed into this many slots; a prime. */
#define POSIX_DEVICE_SLOTS 61u

struct posix;

/* A thread that runs operations in the order they came. */
struct lane {
    struct posix *posix;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t more;
    struct list queue;
    bool started, stop;
    bool background;          /* Runs at low priority. */
    _Atomic int64_t began_us; /* Of the operation that it runs; 0: none. */
    _Atomic uint32_t pending; /* Operations that it has queued or runs. */
    int64_t sync_us;          /* Its thread's; see posix_durable(). */
};

enum posix_disk_lane {
    POSIX_LANE_WORK,
    POSIX_LANE_SYNC, /* This and the next three run syncs. */
    POSIX_LANE_COMMIT,
    POSIX_LANE_JOURNAL,
    POSIX_LANE_CHECKPOINT,
    POSIX_LANE_WRITE, /* Only while the disk stalls. */
    POSIX_LANE_READ,  /* The first of POSIX_READ_LANES. */
    POSIX_DISK_LANES = POSIX_LANE_READ + POSIX_READ_LANES
};

struct posix_disk {
    struct lane lanes[POSIX_DISK_LANES];
    uint32_t lane_writes; /* In flight in POSIX_LANE_WRITE; later ones must follow them. */
};

/* The writes of io_write_durable() that are in flight, by disk. */
struct posix_durable_writes {
    struct platform_writes *queue; /* Made at first use. */
    int64_t retry_ms;              /* None is started before this time. */
    struct io_op *ops[IO_DISKS_MAX];
    int64_t began_us[IO_DISKS_MAX]; /* 0: none. */
};

/* io_wake() makes a system call only if the event loop sleeps: in the poller while WAITING, and on
 * this state as a futex while DEFERRING. */
enum posix_loop { POSIX_LOOP_RUNNING, POSIX_LOOP_WAITING, POSIX_LOOP_DEFERRING, POSIX_LOOP_WOKEN };

/* See posix_defer.c. Times are monotonic. */
struct posix_deferral {
    bool requested;       /* For the next turn. */
    int64_t until_us;     /* Of the latest one; 0: it has been judged. */
    uint32_t ready_count; /* The streams that it has found. */
    uint32_t credit;      /* How many more may be in vain. */
    int64_t probe_ms;     /* Without credit, none is made before this time. */
};

struct posix {
    struct io io;
    struct platform_poller *poller;
    _Atomic uint32_t loop; /* enum posix_loop */
    struct posix_deferral deferral;
    bool no_sync;             /* Files need not outlast the process. */
    const _Atomic int *space; /* See posix_limit_space(); or NULL. */
    int64_t now_ms;
    int64_t wall_ahead_ms; /* Wall clock less now_ms; kept while true within a millisecond. */
    struct list submitted; /* Handed over at the next turn. */
    struct list done;      /* Completed here, to be delivered. */
    struct list graves;    /* Streams and listeners closed in this turn: freed at its end. */
    struct list unwatched; /* Streams that the poller could not take: told that they hang up. */
    struct list muted;     /* Listeners that could not accept for want of descriptors or memory, */
    int64_t unmute_ms;     /* until then. */
    pthread_mutex_t lock;  /* Guards `finished`. */
    struct list finished;  /* Completed by lanes. */
    const struct say *say; /* NULL: no warnings. */
    int64_t next_warning_ms;
    struct posix_buffers buffers;
    struct lane compute[IO_COMPUTE_LANES];
    struct posix_disk *disks[IO_DISKS_MAX]; /* Made at first use, but for the first. */
    struct posix_disk first_disk;
    struct posix_durable_writes durable;
    _Atomic int64_t uncached_until_us[POSIX_DEVICE_SLOTS]; /* See posix_cache.c. */
    uint64_t random[IO_RANDOM_STREAMS][4];
};

/* Whether a descriptor bypasses the page cache. It does only between a direct call and the
 * next io_disk_read() or io_disk_write(). */
enum posix_direct { POSIX_DIRECT_OFF, POSIX_DIRECT_ON, POSIX_DIRECT_REFUSED };

struct io_file {
    int fd;
    uint8_t disk;
    uint32_t in_flight; /* Operations that hold it. Only the shard's thread counts. */
    bool closing;
    dev_t device;
    ino_t inode;
    enum posix_direct direct;
    uint8_t *blocks; /* The aligned buffer of its direct reads, or NULL. */
    size_t blocks_bytes;
    size_t unsynced_bytes; /* What background jobs have written since their last sync. */
    _Atomic int method;    /* Of a witness: its enum platform_sync_method + 1; 0: not known yet. */
    /* Shared by the shard and its jobs; see posix_cache.c. */
    _Atomic bool lacks_nowait;     /* The file system has no platform_read_cached(). */
    _Atomic bool lacks_cachestat;  /* Nor platform_range_is_cached(). */
    _Atomic bool has_missed;       /* Reads from the device may be in progress. */
    _Atomic bool retry_expected;   /* A job has read the missed range for the shard. */
    _Atomic uint32_t missed_bytes; /* The last cache miss; 0: none is pending. */
    _Atomic uint64_t missed_offset;
    struct io_device
        *_Atomic limit; /* See io_device_limit_reads(); NULL: the kernel reads ahead. */
};

/* What owns an event of the poller: the kind tells which of the two follows. */
enum posix_watched { POSIX_STREAM, POSIX_LISTENER };

struct io_stream {
    enum posix_watched watched;
    int fd;
    struct list grave; /* On `unwatched` while it is open. */
    bool closed, registered;
    int want;
    const struct io_stream_events *events;
    void *context;
};

struct io_listener {
    enum posix_watched watched;
    int fd;
    struct list grave; /* On `muted` while it is open. */
    bool closed;
    const struct io_accept_events *events;
    void *context;
    char path[108]; /* Of a Unix socket, to unlink; else empty. */
};

void posix_lane_init(struct lane *lane, struct posix *posix, bool background);
void posix_lane_push(struct lane *lane, struct io_op *op); /* Starts the thread if need be. */
void posix_lane_stop(struct lane *lane);

extern const struct io_backend posix_backend;

/* posix_budget.c; any thread. */
void posix_budget_join(void); /* Once per handle, before it opens anything. */
void posix_budget_leave(void);
uint32_t posix_files_max(struct io *io);
/* Whether one more connection leaves storage its share. See io_accept_events.low_priority. */
bool posix_socket_allowed(bool low_priority);
void posix_socket_opened(void);
void posix_socket_closed(void);

/* posix_disk.c */
int posix_open(struct io *io, const char *path, int flags, struct io_file **out);
void posix_close_file(struct io *io, struct io_file *file);
void posix_file_put(struct io_file *file); /* Really close. */
int posix_stat(struct io *io, const char *path, struct io_stat *out);
int64_t posix_size(struct io *io, struct io_file *file);
int64_t posix_write(struct io *io,
                    struct io_file *file,
                    const void *bytes,
                    size_t size,
                    uint64_t offset);
int64_t posix_read_direct(struct io *io,
                          struct io_file *file,
                          void *out,
                          size_t size,
                          uint64_t offset);
int posix_write_direct(struct io *io,
                       struct io_file *file,
                       const struct iovec *iov,
                       uint32_t iov_count,
                       uint64_t offset);
int posix_end_direct(struct io_file *file); /* Use the page cache again. 0 or -errno. */
int posix_has_name(struct io *io, struct io_file *file, const char *path);
int posix_truncate(struct io *io, struct io_file *file, uint64_t size);
void posix_inodes(const char *path, struct io_inodes *out);
bool posix_lacks_blocks(const char *path);
uint32_t posix_shrink_unit_bytes(struct io *io);
bool posix_is_private(struct io *io, struct io_file *file);
void posix_set_modified(struct io_file *file, int64_t wall_ms);
void posix_set_checksum(struct io_file *file, uint32_t checksum);
bool posix_checksum(struct io_file *file, uint32_t *out);
int posix_reserve(struct io *io, struct io_file *file, uint64_t offset, uint64_t size);
/* A thread with a lane's stack that takes no signals. False: there is none to be had. */
bool posix_thread(pthread_t *thread, void *(*run)(void *), void *argument);
int posix_rename(struct io *io, const char *from, const char *to);
int posix_unlink(struct io *io, const char *path);
int posix_mkdir(struct io *io, const char *path);
int posix_rmdir(struct io *io, const char *path);
int posix_space(struct io *io, const char *path, struct io_space *out);
int posix_list(struct io *io, const char *path, bool (*each)(void *, const char *), void *context);
int posix_lock(struct io *io, const char *path, struct io_file **out);
/* 0 or -errno; `*done` bytes of it are written either way. */
int posix_writev_all(int fd,
                     const struct iovec *iov,
                     uint32_t count,
                     uint64_t offset,
                     int64_t *done);
/* Bytes read, fewer only at the end of the file. */
int64_t posix_readv(int fd, const struct iovec *iov, uint32_t count, uint64_t offset);

/* posix_defer.c */
bool posix_defer_input(struct io *io, int64_t until_us);
/* As platform_poller_wait(), for the turn that follows it. */
int posix_deferred_wait(struct posix *p, bool may_sleep, struct platform_event *events);

/* posix_durable_write.c */
bool posix_write_durable(struct io *io, struct io_op *op);
void posix_durable_writes_collect(struct posix *p); /* Moves those that have ended to `done`. */
void posix_durable_writes_close(struct posix *p);   /* Waits for those in flight. */

/* posix_device.c */
struct io_device *posix_device(struct io *io, const char *path);
void posix_write_back(struct io_file *file, uint64_t size);
void posix_limit_reads(struct io_file *file, struct io_device *device);
/* As posix_readv(), as a background task: of a file with a `limit`, and of one in direct mode. */
int64_t posix_read_limited(struct io_file *file, void *out, size_t size, uint64_t offset);
int64_t posix_read_blocks(const struct io_file *file, uint8_t *out, size_t size, uint64_t offset);
int64_t posix_run_job(struct io *io, const struct io_op *op);
/* As posix_read(), posix_write() and posix_sync(). In a background job, they keep to its share. */
int64_t posix_read_charged(struct io *io,
                           struct io_file *file,
                           void *out,
                           size_t size,
                           uint64_t offset);
int64_t posix_write_charged(struct io *io,
                            struct io_file *file,
                            const void *bytes,
                            size_t size,
                            uint64_t offset);
int posix_sync_charged(struct io *io, struct io_file *file);

/* posix_cache.c */
int64_t posix_read(struct io *io, struct io_file *file, void *out, size_t size, uint64_t offset);
int64_t posix_read_cached(struct io *io,
                          struct io_file *file,
                          void *out,
                          size_t size,
                          uint64_t offset);
size_t posix_cached(struct io *io, struct io_file *file, uint64_t offset, size_t size);
/* As posix_readv, or -EAGAIN unless all of it is known to be in the page cache. */
int64_t posix_readv_cached(struct io_file *file,
                           const struct iovec *iov,
                           uint32_t count,
                           uint64_t offset);
void posix_cache_closing(struct io *io, const struct io_file *file);

/* posix_sync.c */
int posix_sync(struct io *io, struct io_file *file);
int posix_sync_dir(struct io *io, const char *path);
int posix_sync_all(struct io *io, const struct io_sync *parts, uint32_t count);
int posix_parallel(struct io *io,
                   int (*run)(const void *items, uint32_t index),
                   const void *items,
                   uint32_t count);
/* `*sync_us` is how long the sync of one file took in the caller's previous call. It is updated. */
int64_t posix_durable(struct io_file **files,
                      uint32_t count,
                      enum io_durable_mode mode,
                      int64_t *sync_us);
bool posix_watches(struct io *io, struct io_file *witness, const struct io_file *file);
int posix_sync_closed(struct io *io, struct io_file *witness, const char *paths);
int64_t posix_monotonic_us(void);
enum io_filesystem posix_filesystem(struct io *io, const char *path);
/* 0 or -errno. A file system that has no such operation succeeds. */
int posix_sync_directory(const char *path);

/* posix_resolve.c */
int posix_resolve(struct io *io, const char *host, struct io_lookup **out);
int posix_resolve_result(struct io *io, struct io_lookup *lookup, struct io_addresses *out);
void posix_resolve_free(struct io *io, struct io_lookup *lookup);

/* posix_stream.c */
int posix_listen(struct io *io,
                 const struct io_address *address,
                 const struct io_accept_events *events,
                 void *context,
                 struct io_listener **out,
                 struct io_address *bound);
void posix_unlisten(struct io *io, struct io_listener *listener);
int posix_connect(struct io *io, const struct io_address *address, struct io_stream **out);
void posix_watch(struct io *io,
                 struct io_stream *stream,
                 int want,
                 const struct io_stream_events *events,
                 void *context);
void posix_want(struct io *io, struct io_stream *stream, int want);
int64_t posix_recv(struct io *io, struct io_stream *stream, void *out, size_t size);
int64_t posix_send(struct io *io,
                   struct io_stream *stream,
                   const struct iovec *iov,
                   uint32_t count,
                   bool more);
int64_t posix_send_file(struct io *io,
                        struct io_stream *stream,
                        struct io_file *file,
                        uint64_t offset,
                        size_t size);
void posix_local(struct io *io, struct io_stream *stream, struct io_address *out);
void posix_peer(struct io *io, struct io_stream *stream, struct io_address *out);
uint32_t posix_retransmits(struct io *io, struct io_stream *stream);
void posix_retransmit_evenly(struct io *io, struct io_stream *stream);
void posix_close_stream(struct io *io, struct io_stream *stream);
void posix_give_stream(struct io *io, struct io_stream *stream);
void posix_take_stream(struct io *io, struct io_stream *stream);
void posix_half_close(struct io *io, struct io_stream *stream);
void posix_abandon(struct io *io, struct io_stream *stream);
void posix_accept_ready(struct posix *p, struct io_listener *listener);
void posix_unmute(struct posix *p); /* Listen again where it was given up for a while. */
uint32_t posix_hang_up_unwatched(struct posix *p);
void posix_bury(struct posix *p);
