/* platform.h - all that differs between operating systems. README.md names the implementations.
 *
 * Errors: as in the system's own calls, a failure is -1, false or NULL, with the reason in errno.
 * Every new descriptor is closed on exec.
 * Thread: any, unless a declaration says otherwise. */
#pragma once

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <time.h>

#include "base/base.h"

/* The result of `call`, which is repeated while it fails with EINTR. */
#define PLATFORM_RETRY(call)                                                                       \
    ({                                                                                             \
        long platform_result;                                                                      \
        do                                                                                         \
            platform_result = (long)(call);                                                        \
        while (platform_result == -1 && errno == EINTR);                                           \
        platform_result;                                                                           \
    })

/* ---- waiting and waking ---------------------------------------------------------------------- */

/* As poll(), also for terminals and named pipes. Input that has ended is reported as POLLIN,
 * POLLHUP or both. An entry without events may report nothing, not even an error. */
int platform_poll(struct pollfd *fds, nfds_t count, int timeout_ms);

/* Ends the wait of another thread. `fd` is readable from the first platform_waker_wake() on. */
struct platform_waker {
    int fd, write_fd;
};

/* After a failure, both descriptors are -1. platform_waker_close() accepts that. */
MUST_USE bool platform_waker_open(struct platform_waker *waker);
void platform_waker_wake(const struct platform_waker *waker);
void platform_waker_close(const struct platform_waker *waker);

/* The sockets that an event loop waits for. Level-triggered. For one thread, except to wake it. */
struct platform_poller;

enum platform_ready { PLATFORM_READABLE = 1, PLATFORM_WRITABLE = 2, PLATFORM_HANGUP = 4 };

#define PLATFORM_EVENTS_MAX 256

struct platform_event {
    void *owner; /* NULL: platform_poller_wake() was called. */
    int ready;   /* Of enum platform_ready. A hangup may be missed while nothing is wanted. */
};

struct platform_poller *platform_poller_new(void);
void platform_poller_free(struct platform_poller *poller);

/* `want` has PLATFORM_READABLE, PLATFORM_WRITABLE, both or none. `owner` is not NULL. */
bool platform_poller_add(struct platform_poller *poller, int fd, int want, void *owner);
bool platform_poller_change(struct platform_poller *poller, int fd, int want, void *owner);

/* Call it before `fd` is closed. */
void platform_poller_remove(struct platform_poller *poller, int fd);

/* Returns the number of events; 0 after a timeout or a signal. A `timeout_ms` of -1 is none. */
int platform_poller_wait(struct platform_poller *poller,
                         int timeout_ms,
                         struct platform_event events[PLATFORM_EVENTS_MAX]);

/* Ends the current wait, or else the next one. A signal handler may call it. */
void platform_poller_wake(struct platform_poller *poller);

/* ---- threads --------------------------------------------------------------------------------- */

#define PLATFORM_STACK_BYTES ((size_t)8 << 20) /* What the main thread usually has. */

/* As pthread_create(): 0 or an errno. The thread takes no signals except for its own faults.
 * `stack_bytes` is a multiple of 64 KiB. */
MUST_USE int platform_thread_start(pthread_t *thread,
                                   size_t stack_bytes,
                                   void *(*run)(void *),
                                   void *argument);

/* Adds to the calling thread's nice value, if the system has one for each thread. */
void platform_thread_lower_priority(int steps);

/* A condition variable for platform_condition_wait(). The other pthread_cond calls work on it. */
void platform_condition_init(pthread_cond_t *condition);

/* As pthread_cond_wait(). False: clock_now_ms() has reached `deadline_ms`. */
bool platform_condition_wait(pthread_cond_t *condition, pthread_mutex_t *lock, int64_t deadline_ms);

struct platform_semaphore {
    pthread_mutex_t lock;
    pthread_cond_t posted;
    uint32_t count;
};

void platform_semaphore_init(struct platform_semaphore *semaphore, uint32_t count);
void platform_semaphore_post(struct platform_semaphore *semaphore);

/* False: clock_now_ms() has reached `deadline_ms`. With 0 it only tries; INT64_MAX is never. */
bool platform_semaphore_wait(struct platform_semaphore *semaphore, int64_t deadline_ms);

/* The last waiter may call it as soon as its wait has returned. */
void platform_semaphore_destroy(struct platform_semaphore *semaphore);

/* ---- sockets --------------------------------------------------------------------------------- */

enum platform_mode { PLATFORM_BLOCKING, PLATFORM_NONBLOCKING };

/* `type` is SOCK_STREAM or SOCK_DGRAM. */
int platform_socket(int family, int type, enum platform_mode mode);

/* Two connected stream sockets. */
MUST_USE bool platform_socket_pair(int ends[2], enum platform_mode mode);

/* As bind(), for a TCP socket that will listen. Connections in TIME_WAIT are no obstacle.
 * EADDRINUSE: another socket listens there, even if only one of the two addresses is a wildcard. */
MUST_USE int platform_bind(int fd, const struct sockaddr *address, socklen_t size);

/* As accept(). `peer` may be NULL. */
int platform_accept(int listener, struct sockaddr *peer, socklen_t *size, enum platform_mode mode);

/* Turns on TCP keepalive. The first probe follows the system's idle time, or at most 120 s.
 * Accepted sockets inherit it from their listener. No effect on a Unix socket. */
void platform_keep_alive(int fd);

/* Raises no SIGPIPE. With `more`, the system may hold the bytes back until the next call. */
ssize_t platform_send(int fd, const struct iovec *iov, uint32_t count, bool more);

/* Sends from a file without a copy. EOPNOTSUPP: not on this system or file system. */
ssize_t platform_send_file(int fd, int file_fd, uint64_t offset, size_t size);

/* Whether the peer has closed or reset the connection, even if some of its bytes are unread. */
bool platform_peer_has_closed(int fd);

/* Whether the peer of a Unix socket has the effective user id of this process. */
bool platform_peer_is_same_user(int fd);

/* Takes a socket that is only bound, and lets a listener with SO_REUSEADDR have its address. If the
 * system allows it, the port is not given out as a free one until this process exits. */
void platform_offer_port(int fd);

/* ---- files ----------------------------------------------------------------------------------- */

/* Makes a file's contents and size durable, or a directory's names. Both repeat after EINTR. */
int platform_sync_file(int fd);
int platform_sync_directory(int fd);

/* Whether each of those flushes the whole device, so that several files should share one. */
bool platform_shares_flushes(void);

/* Writes a file or a directory to its device, and reports write errors. It is durable once a later
 * sync of another one with the same st_dev has succeeded. It repeats after EINTR. */
int platform_write_to_device(int fd);

/* What a sync of the whole file system is good for. */
enum platform_sync_method {
    PLATFORM_SYNC_EACH_FILE,  /* Nothing, or that cannot be determined. */
    PLATFORM_SYNC_FILESYSTEM, /* It is known to flush and to report errors. */
    PLATFORM_SYNC_BOTH,       /* It writes faster, but each file still needs its own sync. */
    PLATFORM_SYNC_IN_MEMORY   /* Any sync returns at once, so threads gain nothing. */
};

/* `device` is that of `fd`. */
enum platform_sync_method platform_sync_method(int fd, dev_t device);

/* Syncs the file system of `fd`. ENOSYS: the system lacks the call, or a sandbox denies it. */
int platform_sync_filesystem(int fd);

/* False if that would fail with ENOSYS. It syncs nothing. */
bool platform_can_sync_filesystem(void);

/* A hint to begin writing a range; a `size` of 0 is the rest of the file. It consumes no error. */
void platform_start_writeback(int fd, uint64_t offset, uint64_t size);

/* Hints: read only what is asked for through this descriptor; undo that; begin reading a range. */
void platform_disable_readahead(int fd);
void platform_enable_readahead(int fd);
void platform_start_read(int fd, uint64_t offset, uint64_t size);

/* After a read at `offset` has failed, removes the pages around it that have no data from the page
 * cache. The others stay, because they may be the last intact copy. False: nothing was done. */
bool platform_drop_failed_pages(int fd, uint64_t offset);

/* Waits for the writes in progress and reports their error, without a flush of the device.
 * ENOSYS as above. */
int platform_await_writeback(int fd);

/* Whether the file system of `path` is known to have a journal, or known to have none. The
 * checkpoints of APFS count as a journal. */
enum platform_journal { PLATFORM_JOURNAL_UNKNOWN, PLATFORM_JOURNAL_NONE, PLATFORM_JOURNAL_PRESENT };
enum platform_journal platform_filesystem_journal(const char *path);

/* Whether the file is on a mount that is known to ignore every sync. */
bool platform_ignores_syncs(int fd);

/* Turns direct I/O, which bypasses the page cache, on or off. EINVAL: the file system refuses it.
 * EOPNOTSUPP: the system has none. */
MUST_USE bool platform_set_direct(int fd, bool on);

/* An extended attribute of exactly `size` bytes. False: the file lacks it, or the system or the
 * file system has none. */
bool platform_set_attribute(int fd, const char *name, const void *value, size_t size);
MUST_USE bool platform_get_attribute(int fd, const char *name, void *value, size_t size);

/* Clears O_NONBLOCK of a regular file, and turns its access times off where that is allowed. */
MUST_USE bool platform_prepare_file(int fd);

/* Allocates blocks without changing the file's size. EOPNOTSUPP: not on this (file) system. */
int platform_preallocate(int fd, uint64_t offset, uint64_t size);

/* A truncation to a multiple of this zeroes no byte that a socket still has to send. 0: this system
 * has no private files. */
uint32_t platform_shrink_unit_bytes(void);

/* Whether the file has no name, and `fd` is its only descriptor or mapping. False if the system
 * cannot tell. `fd` is open for writing. */
MUST_USE bool platform_file_is_private(int fd);

/* Locks a whole file until `fd` is closed, also against Java's locks. EWOULDBLOCK: it is locked. */
MUST_USE bool platform_lock_file(int fd);

/* As preadv(), but only the leading bytes that are in the page cache. EAGAIN: none are.
 * EOPNOTSUPP: the system, the file system or a sandbox does not allow such a read. */
ssize_t platform_read_cached(int fd, const struct iovec *iov, uint32_t count, uint64_t offset);

/* How many leading bytes of a range are in the page cache; it may stop counting at 1 MiB. A system
 * that cannot tell returns `size`. */
size_t platform_resident_bytes(int fd, uint64_t offset, size_t size);

/* Cheaper, but includes pages that are still being read, and sees none on a stacked file system.
 * 1: the page cache has the whole range; 0: it has not; -1: the system cannot tell. `size` > 0. */
int platform_range_is_cached(int fd, uint64_t offset, size_t size);

/* When a file's contents were last modified, and when its contents or attributes were. */
struct timespec platform_modified_time(const struct stat *status);
struct timespec platform_changed_time(const struct stat *status);

/* Whether `error` is one of the system's own numbers for a corrupt file system. */
bool platform_is_corruption(int error);

struct platform_reader {
    ssize_t (*read)(void *context, char *buffer, size_t size); /* As read(). */
    void *context;
};

/* A stream that reads through `reader`, which is borrowed until fclose(). */
FILE *platform_open_reader(struct platform_reader *reader);

/* ---- processes ------------------------------------------------------------------------------- */

enum platform_bond {
    PLATFORM_CHILD_PLAIN,
    PLATFORM_CHILD_DETACHED, /* It has its own session, so no signal of the terminal reaches it. */
    PLATFORM_CHILD_DEPENDENT /* It calls platform_exit_at_end_of(). That works even if paused. */
};

/* A descriptor of 0 means none. */
struct platform_launch {
    const char *program;      /* A path; NULL: this program. */
    const char *const *words; /* Its argv, ended by NULL. */
    const char *variable;     /* NAME=VALUE to add to its environment; or NULL. */
    int input, output;        /* Instead of this process's own. */
    int kept[4];              /* It gets these under the same numbers. */
    enum platform_bond bond;
};

/* A path with which this program can be executed again. */
MUST_USE bool platform_own_program(char path[static PATH_MAX]);

/* Executes a program. Returns the child's id. A dependent child needs the calling thread to live.
 * The variable DOHLE_PROGRAM overrides the path of this program, for emulators. */
MUST_USE pid_t platform_child_start(const struct platform_launch *launch);

enum platform_order {
    PLATFORM_ORDER_STOP, /* Shut down cleanly, even if paused. */
    PLATFORM_ORDER_KILL,
    PLATFORM_ORDER_PAUSE,
    PLATFORM_ORDER_RESUME
};

void platform_child_order(pid_t child, enum platform_order order);

/* After PLATFORM_ORDER_PAUSE. False: it has exited instead. */
MUST_USE bool platform_child_await_pause(pid_t child);

struct platform_exit {
    int code;     /* As a shell reports it: 128 + `signal` after a signal. -1: it is no child. */
    int signal;   /* The one that ended it, or 0. */
    bool crashed; /* That signal came from a fault or an assertion. */
};

/* Waits until the child has ended. Its id is invalid afterwards. */
struct platform_exit platform_child_wait(pid_t child);

/* Runs a command from PATH as if the caller had run it instead of this process: the command gets
 * each signal once, and SIGTERM if this process is killed. The process must have one thread.
 * Returns platform_exit.code, or -1 if the command could not be executed. */
int platform_run_command(char *const *words);

MUST_USE bool platform_pipe(int ends[2]);

/* Starts a thread that ends this process at once when the pipe `fd` has no writer any more. */
MUST_USE bool platform_exit_at_end_of(int fd);

/* A descriptor that becomes readable when `parent`, this process's parent, has exited. Keep it open
 * until the exit. */
int platform_watch_parent(pid_t parent);

/* A descriptor that becomes readable at SIGTERM or SIGINT, which then have no other effect. Call it
 * once, from the only thread that takes signals. */
int platform_watch_stop_signals(void);

/* A descriptor of `size_bytes` of zeroed memory, which several processes can map. */
int platform_shared_memory(size_t size_bytes);

/* ---- the machine ----------------------------------------------------------------------------- */

/* Fills `out` from the system's generator. At most 256 bytes. */
MUST_USE bool platform_random(void *out, size_t size);

/* The CPUs that the calling thread may run on; at least 1. */
uint64_t platform_cpu_count(void);

/* The machine's memory. 0: unknown. */
uint64_t platform_memory_bytes(void);

/* Of this process. What the system does not count is 0. */
struct platform_usage {
    uint64_t resident_bytes;
    uint64_t disk_read_bytes, disk_written_bytes;
};

struct platform_usage platform_usage(void);

/* The most descriptors that a process can use, whatever its limit of open files says. */
uint32_t platform_descriptors_max(void);

/* Only glibc's malloc() keeps much free memory, so these two calls do nothing elsewhere. */
struct platform_heaps {
    uint32_t count;        /* The threads share so many heaps, each with one lock. */
    uint32_t mapped_bytes; /* A block of this size or more is in no heap. At most 32 MiB. */
    uint32_t spare_bytes;  /* The free memory that a heap may keep at its end. */
};

/* Call it before other threads start. */
void platform_limit_heaps(struct platform_heaps heaps);

/* Returns the free pages between the heaps' blocks to the kernel. It visits every free block. */
void platform_trim_heaps(void);

/* Directories in which the system describes itself, in Linux's formats. NULL: it has none. */
struct platform_directories {
    const char *processes;   /* A directory for each process id, and `self`. */
    const char *descriptors; /* An entry for each open descriptor of this process. Never NULL. */
    const char *network;     /* The limits of socket buffers. */
};

extern const struct platform_directories platform_directories;
