/* posix_test.c - what only the real world does: lanes, the page cache, limits of the process. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/device.h"
#include "io/io.h"
#include "io/posix/posix.h"
#include "io/posix/posix_inside.h"
#include "sys/memory.h"
#include "sys/say.h"

#define FILES 40

struct rig {
    struct mem mem;
    struct io *io;
    char dir[32];
    char path[64];
};

static int rig_open(void **state)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    memory_init(&rig->mem, 0);
    rig->io = posix_new(&rig->mem);
    (void)snprintf(rig->dir, sizeof(rig->dir), "/tmp/dohle-posix-XXXXXX");
    assert_non_null(mkdtemp(rig->dir));
    *state = rig;
    return rig->io == NULL;
}

static int rig_close(void **state)
{
    struct rig *rig = *state;
    if (rig->io != NULL) io_free(rig->io);
    assert_int_equal(rmdir(rig->dir), 0);
    free(rig);
    return 0;
}

static const char *path_of(struct rig *rig, const char *name)
{
    (void)snprintf(rig->path, sizeof(rig->path), "%s/%s", rig->dir, name);
    return rig->path;
}

static struct io_file *create(struct rig *rig, const char *name)
{
    struct io_file *file = NULL;
    int flags = IO_OPEN_WRITE | IO_OPEN_CREATE | IO_OPEN_EXCLUSIVE;
    assert_int_equal(io_disk_open(rig->io, path_of(rig, name), flags, &file), 0);
    return file;
}

struct waited {
    struct io_op op;
    bool done;
};

static void mark_done(struct io_op *op)
{
    container_of(op, struct waited, op)->done = true;
}

static void wait_for(struct rig *rig, struct waited *w)
{
    for (int i = 0; i < 1000 && !w->done; i++)
        io_turn(rig->io, io_now_us(rig->io) / 1000 + 1000);
    assert_true(w->done);
}

static int thread_count(void)
{
    int count = 0;
    FILE *status = fopen("/proc/self/status", "r");
    char line[256];
    while (fgets(line, sizeof(line), status) != NULL)
        (void)sscanf(line, "Threads: %d", &count);
    (void)fclose(status);
    return count;
}

/* A wall time reckoned from a monotonic one is the same whenever it is reckoned. */
static void test_clocks_in_step(void **state)
{
    struct rig *rig = *state;
    int steps = 0;
    for (int64_t i = 0, kept_ms = 0; i < 300; i++) {
        usleep(500 + (useconds_t)(i * 37 % 600));
        io_turn(rig->io, 0);
        int64_t ahead_ms = io_wall_ms(rig->io) - io_now_ms(rig->io);
        steps += i > 0 && ahead_ms != kept_ms;
        kept_ms = ahead_ms;
    }
    assert_in_range(steps, 0, 1); /* For a clock that is being set right. */
}

/* The first reading may fall in any part of a millisecond. */
static void test_clocks_start_in_step(void **state)
{
    struct rig *rig = *state;
    int steps = 0;
    for (int64_t i = 0, kept_ms = 0; i < 300; i++) {
        usleep((useconds_t)(i * 37 % 600));
        struct io *io = posix_new(io_mem(rig->io));
        int64_t ahead_ms = io_wall_ms(io) - io_now_ms(io);
        io_free(io);
        steps += i > 0 && ahead_ms != kept_ms;
        kept_ms = ahead_ms;
    }
    assert_in_range(steps, 0, 1);
}

/* Bytes that left the page cache are not waited for by the shard; the lane brings them. */
static void test_cold_read(void **state)
{
    struct rig *rig = *state;
    enum { SIZE = 1 << 20 };
    struct io_file *file = create(rig, "cold");
    uint8_t *bytes = malloc(SIZE), *back = calloc(1, SIZE);
    for (size_t i = 0; i < SIZE; i++)
        bytes[i] = (uint8_t)(i * 31 >> 3);
    assert_int_equal(io_disk_write(rig->io, file, bytes, SIZE, 0), SIZE);
    assert_int_equal(io_disk_read_cached(rig->io, file, back, SIZE, 0), SIZE);
    assert_memory_equal(back, bytes, SIZE);
    assert_int_equal(io_disk_read_cached(rig->io, file, back, SIZE, SIZE - 10), 10);
    assert_int_equal(io_disk_read_cached(rig->io, file, back, SIZE, SIZE), 0);
    assert_int_equal(io_disk_cached(rig->io, file, 0, SIZE), SIZE);
    assert_int_equal(io_disk_cached(rig->io, file, 5000, 10000), 10000);
    assert_int_equal(io_disk_cached(rig->io, file, SIZE - 10, SIZE), 10);
    assert_int_equal(io_disk_cached(rig->io, file, SIZE + 4096, 10), 0);

    assert_int_equal(io_disk_sync(rig->io, file), 0);
    assert_int_equal(posix_fadvise(posix_fd(file), 0, 0, POSIX_FADV_DONTNEED), 0);
    size_t resident = io_disk_cached(rig->io, file, 4096, SIZE); /* A read starts readahead. */
    int64_t cached = io_disk_read_cached(rig->io, file, back, SIZE, 0);
    bool cold = cached == -EAGAIN; /* A file system in memory is never cold. */
    if (!cold) assert_int_equal(cached, SIZE);
    if (cold) assert_int_equal(resident, 0);
    assert_int_equal(posix_fadvise(posix_fd(file), 0, 0, POSIX_FADV_DONTNEED), 0);
    int before = thread_count();

    struct waited read = {.op.done = mark_done};
    memset(back, 0, SIZE);
    struct iovec halves[] = {
        {back,            SIZE / 2},
        {back + SIZE / 2, SIZE / 2}
    };
    io_read(rig->io, &read.op, file, halves, 2, 0);
    wait_for(rig, &read);
    assert_int_equal(read.op.result, SIZE);
    assert_memory_equal(back, bytes, SIZE);
    assert_true(thread_count() <= before + 1); /* The kernel may have read ahead: no lane then. */
    io_disk_close(rig->io, file);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "cold")), 0);
    free(bytes);
    free(back);
}

/* Neighbours are written by one call, whatever their vectors are, and each is told its own size. */
static void test_neighbours(void **state)
{
    struct rig *rig = *state;
    enum { OPS = 300 };
    struct io_file *file = create(rig, "joined"), *other = create(rig, "other");
    static char digits[] = "0123456789abcdef";
    struct waited ops[OPS];
    struct iovec iov[OPS][3];
    uint64_t at = 0;
    for (int i = 0; i < OPS; i++) {
        size_t size = (size_t)i % 5 + 1;
        for (int k = 0; k < 3; k++)
            iov[i][k] = (struct iovec){digits + (i + k) % 10, size};
        ops[i] = (struct waited){.op.done = mark_done};
        io_write(rig->io, &ops[i].op, i % 50 == 49 ? other : file, iov[i], 3, at);
        at += 3 * size;
    }
    wait_for(rig, &ops[OPS - 1]);
    at = 0;
    for (int i = 0; i < OPS; i++) {
        size_t size = (size_t)i % 5 + 1;
        char back[8];
        assert_true(ops[i].done);
        assert_int_equal(ops[i].op.result, 3 * size);
        for (int k = 0; k < 3; k++) {
            struct io_file *from = i % 50 == 49 ? other : file;
            assert_int_equal(io_disk_read(rig->io, from, back, size, at), size);
            assert_memory_equal(back, digits + (i + k) % 10, size);
            at += size;
        }
    }
    io_disk_close(rig->io, file);
    io_disk_close(rig->io, other);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "joined")), 0);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "other")), 0);
}

/* A call that fails midway: whole writes before the place are done, the others are not. */
static void test_failing_neighbours(void **state)
{
    struct rig *rig = *state;
    struct io_file *file = create(rig, "full");
    char bytes[1000];
    memset(bytes, 'x', sizeof(bytes));
    struct rlimit before, small;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    small = (struct rlimit){2500, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    struct waited ops[4];
    struct iovec iov = {bytes, sizeof(bytes)};
    for (uint64_t i = 0; i < 4; i++) {
        ops[i] = (struct waited){.op.done = mark_done};
        io_write(rig->io, &ops[i].op, file, &iov, 1, i * sizeof(bytes));
    }
    wait_for(rig, &ops[3]);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    int64_t expected[] = {1000, 1000, -EFBIG, -EFBIG};
    for (int i = 0; i < 4; i++)
        assert_int_equal(ops[i].op.result, expected[i]);
    assert_int_equal(io_disk_size(rig->io, file), 2500);
    assert_int_equal(io_counts(rig->io).failures, 2);
    io_disk_close(rig->io, file);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "full")), 0);
}

/* One file, a few and many: each way of making durable says yes, and is in order with its writes.
 */
static void test_many_durable(void **state)
{
    struct rig *rig = *state;
    struct io_file *files[FILES];
    char name[16];
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "f%d", i);
        files[i] = create(rig, name);
        assert_int_equal(io_disk_write(rig->io, files[i], name, 3, 0), 3);
    }
    uint32_t counts[] = {1, 3, FILES};
    for (size_t i = 0; i < ARRAY_SIZE(counts); i++) {
        struct waited sync = {.op.done = mark_done};
        io_durable(rig->io, &sync.op, files, counts[i]);
        wait_for(rig, &sync);
        assert_int_equal(sync.op.result, 0);
    }
    for (int i = 0; i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "f%d", i);
        io_disk_close(rig->io, files[i]);
        assert_int_equal(io_disk_unlink(rig->io, path_of(rig, name)), 0);
    }
}

/* Writes need not wait for a turn; all else does, whatever was submitted between them. */
static void test_writes_now(void **state)
{
    struct rig *rig = *state;
    struct io_file *file = create(rig, "now");
    struct waited first = {.op.done = mark_done}, second = first, sync = first;
    char back[4];
    assert_int_equal(io_writes_now(rig->io), 0);
    io_write(rig->io, &first.op, file, &(struct iovec){"ab", 2}, 1, 0);
    io_durable(rig->io, &sync.op, &file, 1);
    io_write(rig->io, &second.op, file, &(struct iovec){"cd", 2}, 1, 2);
    assert_false(first.done);
    assert_int_equal(io_writes_now(rig->io), 2);
    assert_true(first.done);
    assert_true(second.done);
    assert_int_equal(second.op.result, 2);
    assert_int_equal(io_disk_read_cached(rig->io, file, back, sizeof(back), 0), 4);
    assert_memory_equal(back, "abcd", 4);
    assert_false(sync.done);
    assert_int_equal(io_writes_now(rig->io), 0);
    wait_for(rig, &sync);
    assert_int_equal(sync.op.result, 0);
    io_disk_close(rig->io, file);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "now")), 0);
}

/* What cannot be synced says so. */
static void test_durable_fails(void **state)
{
    struct rig *rig = *state;
    int full = open("/dev/full", O_RDWR);
    if (full < 0) skip();
    struct io_file *file = create(rig, "full");
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "full")), 0);
    assert_int_equal(dup2(full, posix_fd(file)), posix_fd(file));
    close(full);
    struct waited sync = {.op.done = mark_done}, write = sync;
    char byte[] = "x";
    io_write(rig->io, &write.op, file, &(struct iovec){byte, 1}, 1, 0);
    io_durable(rig->io, &sync.op, &file, 1);
    io_disk_close(rig->io, file);
    wait_for(rig, &sync);
    assert_int_equal(write.op.result, -ENOSPC);
    assert_int_equal(sync.op.result, -EINVAL); /* A device of characters has nothing to sync. */
}

static void test_only_regular_files_open(void **state)
{
    struct rig *rig = *state;
    struct io_file *file;
    struct io_stat info;
    assert_int_equal(mkfifo(path_of(rig, "fifo"), 0600), 0);
    assert_int_equal(symlink("fifo", path_of(rig, "link")), 0);
    assert_int_equal(io_disk_open(rig->io, rig->path, IO_OPEN_READ, &file), -ENXIO);
    assert_int_equal(io_disk_lock(rig->io, rig->path, &file), -ENXIO);
    assert_int_equal(io_disk_sync_dir(rig->io, rig->path), -ENOTDIR);
    assert_int_equal(io_disk_open(rig->io, rig->dir, IO_OPEN_READ, &file), -EISDIR);
    assert_int_equal(io_disk_stat(rig->io, rig->path, &info), 0);
    assert_true(info.is_link && info.is_special && !info.is_directory);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "fifo")), 0);
    assert_int_equal(io_disk_stat(rig->io, path_of(rig, "link"), &info), -ENOENT);
    assert_int_equal(io_disk_unlink(rig->io, rig->path), 0);
}

static void *wake_later(void *io)
{
    usleep(20000);
    io_wake(io);
    return NULL;
}

static void test_wake(void **state)
{
    struct rig *rig = *state;
    pthread_t thread;
    int64_t began_us = io_now_us(rig->io);
    assert_int_equal(pthread_create(&thread, NULL, wake_later, rig->io), 0);
    io_turn(rig->io, INT64_MAX);
    assert_true(io_now_us(rig->io) - began_us >= 15000);
    pthread_join(thread, NULL);
    began_us = io_now_us(rig->io);
    io_turn(rig->io, io_now_us(rig->io) / 1000 + 20); /* Awake once, not for ever. */
    assert_true(io_now_us(rig->io) - began_us >= 15000);
}

#define WAKE_ROUNDS 2000u

struct waker {
    struct io *io, *peer;
    _Atomic uint32_t *round;
    uint32_t first;
};

static void *wake_in_turns(void *argument)
{
    struct waker *waker = argument;
    for (uint32_t round = waker->first; round < WAKE_ROUNDS; round += 2) {
        while (*waker->round != round)
            io_turn(waker->io, INT64_MAX);
        *waker->round = round + 1;
        io_wake(waker->peer);
    }
    return NULL;
}

/* Wake-ups arrive before and during the wait. If one is lost, the alarm ends the program. */
static void test_no_wake_is_lost(void **state)
{
    struct rig *rig = *state;
    struct io *peer = posix_new(io_mem(rig->io));
    assert_non_null(peer);
    alarm(120);
    io_wake(peer);
    io_turn(peer, INT64_MAX);
    _Atomic uint32_t round = 0;
    struct waker even = {rig->io, peer, &round, 0}, odd = {peer, rig->io, &round, 1};
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, wake_in_turns, &odd), 0);
    wake_in_turns(&even);
    pthread_join(thread, NULL);
    alarm(0);
    assert_int_equal(round, WAKE_ROUNDS);
    io_free(peer);
}

static int64_t slow_job(struct io *io, void *argument)
{
    usleep(2000);
    (*(int *)argument)++;
    return 7;
}

/* The handle's end waits for the jobs that were handed over. */
static void test_free_waits(void **state)
{
    struct rig *rig = *state;
    int ran = 0;
    struct waited jobs[5];
    for (int i = 0; i < 5; i++) {
        jobs[i] = (struct waited){.op.done = mark_done};
        io_job(rig->io, &jobs[i].op, slow_job, &ran);
    }
    io_turn(rig->io, 0);
    io_free(rig->io);
    rig->io = NULL;
    assert_int_equal(ran, 5);
    assert_false(jobs[4].done);
}

static int64_t meet(struct io *io, void *barrier)
{
    pthread_barrier_wait(barrier);
    return 0;
}

/* The three jobs end only if they run at the same time. */
static void test_compute_lanes_are_independent(void **state)
{
    struct rig *rig = *state;
    pthread_barrier_t barrier;
    pthread_barrier_init(&barrier, NULL, 3);
    struct waited disk = {.op.done = mark_done}, brief = disk, lengthy = disk;
    io_job(rig->io, &disk.op, meet, &barrier);
    io_compute(rig->io, &lengthy.op, IO_COMPUTE_LONG, meet, &barrier);
    io_compute(rig->io, &brief.op, IO_COMPUTE_SHORT, meet, &barrier);
    wait_for(rig, &disk);
    wait_for(rig, &lengthy);
    wait_for(rig, &brief);
    pthread_barrier_destroy(&barrier);
}

/* The first disk's threads are blocked until those of the second have run. */
static void test_disks_are_independent(void **state)
{
    struct rig *rig = *state;
    pthread_barrier_t barrier;
    pthread_barrier_init(&barrier, NULL, 4);
    struct waited jobs[4];
    for (uint8_t i = 0; i < 4; i++) {
        jobs[i] = (struct waited){.op.done = mark_done, .op.disk = i / 2};
        if (i % 2 == 0)
            io_job(rig->io, &jobs[i].op, meet, &barrier);
        else
            io_compute(rig->io, &jobs[i].op, IO_COMPUTE_COMMIT, meet, &barrier);
    }
    assert_int_equal(io_disk_job_count(rig->io, 1), 2);
    for (size_t i = 0; i < ARRAY_SIZE(jobs); i++)
        wait_for(rig, &jobs[i]);
    assert_int_equal(io_disk_job_count(rig->io, 1), 0);
    pthread_barrier_destroy(&barrier);
}

static void refuse(void *context, struct io_stream *stream, const struct io_address *peer)
{
    struct rig *rig = ((void **)context)[0];
    (*(int *)((void **)context)[1])++;
    io_stream_close(rig->io, stream);
}

/* Without descriptors a listener rests, and the shard does not spin; later it takes who waited. */
static void test_no_descriptors(void **state)
{
    struct rig *rig = *state;
    static const struct io_accept_events events = {.accepted = refuse};
    int accepted = 0;
    void *context[] = {rig, &accepted};
    struct io_address address = {.host = "127.0.0.1"}, bound;
    struct io_listener *listener;
    struct io_stream *client;
    assert_int_equal(io_listen(rig->io, &address, &events, context, &listener, &bound), 0);
    assert_int_equal(io_connect(rig->io, &bound, &client), 0);

    struct rlimit before, none;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    none = (struct rlimit){3, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    int turns = 0;
    int64_t until_us = io_now_us(rig->io) + 50000;
    for (; io_now_us(rig->io) < until_us; turns++)
        io_turn(rig->io, until_us / 1000 + 1);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(accepted, 0);
    assert_true(turns < 5);
    for (int i = 0; i < 100 && accepted == 0; i++)
        io_turn(rig->io, io_now_us(rig->io) / 1000 + 100);
    assert_int_equal(accepted, 1);
    io_stream_close(rig->io, client);
    io_unlisten(rig->io, listener);
    io_turn(rig->io, 0);
}

struct end {
    struct rig *rig;
    int ready;
    int64_t answer;
};

static void note_end(void *context, struct io_stream *stream, int ready)
{
    struct end *end = context;
    char byte;
    end->ready |= ready;
    if (ready & IO_HANGUP) {
        end->answer = io_stream_recv(end->rig->io, stream, &byte, 1);
        io_stream_close(end->rig->io, stream); /* In its own callback. */
    }
}

struct taken {
    struct rig *rig;
    struct io_stream *stream;
};

static void take(void *context, struct io_stream *stream, const struct io_address *peer)
{
    ((struct taken *)context)->stream = stream;
}

/* Bytes and file ranges for a peer that is gone: an answer, not a signal that ends the process. */
static void test_peer_gone(void **state)
{
    struct rig *rig = *state;
    static const struct io_accept_events events = {.accepted = take};
    struct taken taken = {.rig = rig};
    struct io_address address = {.host = "127.0.0.1"}, bound;
    struct io_listener *listener;
    struct io_stream *client;
    struct io_file *file = create(rig, "range");
    assert_int_equal(io_disk_write(rig->io, file, "range", 5, 0), 5);
    for (int with_file = 0; with_file < 2; with_file++) {
        assert_int_equal(io_listen(rig->io, &address, &events, &taken, &listener, &bound), 0);
        assert_int_equal(io_connect(rig->io, &bound, &client), 0);
        taken.stream = NULL;
        for (int i = 0; i < 100 && taken.stream == NULL; i++)
            io_turn(rig->io, io_now_us(rig->io) / 1000 + 100);
        assert_non_null(taken.stream);
        io_stream_close(rig->io, client);
        io_turn(rig->io, 0);
        int64_t sent = 0;
        for (int i = 0; i < 100 && sent >= 0; i++)
            sent = with_file
                       ? io_stream_send_file(rig->io, taken.stream, file, 0, 5)
                       : io_stream_send(rig->io, taken.stream, &(struct iovec){"x", 1}, 1, false);
        assert_true(sent == -EPIPE || sent == -ECONNRESET);
        io_stream_close(rig->io, taken.stream);
        io_unlisten(rig->io, listener);
        io_turn(rig->io, 0);
    }
    io_disk_close(rig->io, file);
    assert_int_equal(io_disk_unlink(rig->io, path_of(rig, "range")), 0);
}

static void test_refused(void **state)
{
    struct rig *rig = *state;
    static const struct io_accept_events accept_events = {.accepted = refuse};
    static const struct io_stream_events events = {note_end};
    struct io_address address = {.host = "127.0.0.1"}, bound;
    struct io_listener *listener;
    assert_int_equal(io_listen(rig->io, &address, &accept_events, NULL, &listener, &bound), 0);
    io_unlisten(rig->io, listener); /* Now nobody listens on that port. */
    struct end end = {.rig = rig};
    struct io_stream *stream;
    assert_int_equal(io_connect(rig->io, &bound, &stream), 0);
    io_stream_watch(rig->io, stream, IO_WRITABLE, &events, &end);
    for (int i = 0; i < 100 && !(end.ready & IO_HANGUP); i++)
        io_turn(rig->io, io_now_us(rig->io) / 1000 + 100);
    assert_int_equal(end.answer, -ECONNREFUSED);
    struct io_address wrong = {.host = "not an address", .port = 1};
    assert_int_equal(io_connect(rig->io, &wrong, &stream), -EINVAL);
    assert_int_equal(io_listen(rig->io, &wrong, &accept_events, NULL, &listener, &bound), -EINVAL);
}

static void write_sysctl(struct rig *rig, const char *name, const char *value)
{
    FILE *file = fopen(path_of(rig, name), "we");
    assert_non_null(file);
    assert_true(fputs(value, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static void count_line(void *context, const char *line, size_t size)
{
    assert_non_null(memmem(line, size, "net.core.wmem_max", strlen("net.core.wmem_max")));
    ++*(uint32_t *)context;
}

static void test_buffers_never_shrink_below_automatic_tuning(void **state)
{
    enum { MIB = 1024 * 1024 };
    static const struct {
        const char *wmem_max;
        int32_t wanted, chosen;
        uint32_t lines;
    } cases[] = {
        {"16777216\n", -1,       0,        0},
        {"16777216\n", 102400,   0,        0},
        {"16777216\n", 2 * MIB,  0,        0},
        {"16777216\n", 8 * MIB,  8 * MIB,  0},
        {"16777216\n", 32 * MIB, 16 * MIB, 1},
        {"212992\n",   1 * MIB,  0,        0},
        {"212992\n",   8 * MIB,  0,        1},
    };
    static const char *const names[] = {"ipv4", "core", "tcp_wmem", "wmem_max"};
    struct rig *rig = *state;
    for (int i = 0; i < 2; i++)
        assert_int_equal(symlink(".", path_of(rig, names[i])), 0);
    write_sysctl(rig, "tcp_wmem", "4096\t16384\t4194304\n");
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        uint32_t lines = 0;
        struct say log = {.fd = -1, .sink = count_line, .context = &lines};
        struct posix_buffer_setting setting = {"socket.send.buffer.bytes", cases[i].wanted, true};
        write_sysctl(rig, "wmem_max", cases[i].wmem_max);
        assert_int_equal(posix_buffer_size(&setting, rig->dir, &log), cases[i].chosen);
        assert_int_equal(lines, cases[i].lines);
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++)
        assert_int_equal(unlink(path_of(rig, names[i])), 0);
    struct posix_buffer_setting huge = {"socket.send.buffer.bytes", INT32_MAX, true};
    assert_in_range(posix_buffer_size(&huge, rig->dir, &(struct say){.fd = -1}), 0, INT32_MAX / 2);
}

#define JOB_BYTES (2U * 1024U * 1024U + 100U)

static int64_t write_and_read(struct io *io, void *file)
{
    uint8_t *bytes = malloc(2 * (size_t)JOB_BYTES);
    for (uint32_t i = 0; i < JOB_BYTES; i++)
        bytes[i] = (uint8_t)(i / 1000);
    bool same = io_disk_write(io, file, bytes, JOB_BYTES, 0) == JOB_BYTES &&
                io_disk_read(io, file, bytes + JOB_BYTES, JOB_BYTES, 0) == JOB_BYTES &&
                memcmp(bytes, bytes + JOB_BYTES, JOB_BYTES) == 0;
    free(bytes);
    return same;
}

static void test_only_a_background_job_keeps_to_its_share(void **state)
{
    struct rig *rig = *state;
    struct io_device *device = io_device_of(rig->io, rig->dir);
    /* It is slow, and no measurement can change that. */
    *device = (struct io_device){.latency_us = 1000, .observing = true};
    for (int background = 1; background >= 0; background--) {
        struct io_file *file = create(rig, "job");
        struct waited job = {
            .op = {.done = mark_done, .background = background}
        };
        io_job(rig->io, &job.op, write_and_read, file);
        wait_for(rig, &job);
        assert_true(job.op.result);
        assert_int_equal(file->unsynced_bytes,
                         background ? JOB_BYTES % io_device_share_bytes(device) : 0);
        assert_ptr_equal(file->limit, background ? device : NULL);
        int64_t latency_us = device->latency_us;
        device->latency_us = 100;
        io_device_limit_reads(rig->io, device, file);
        assert_null(file->limit);
        device->latency_us = latency_us;
        assert_int_equal(device->tasks, 0);
        io_disk_close(rig->io, file);
        assert_int_equal(unlink(path_of(rig, "job")), 0);
    }
    *device = (struct io_device){0};
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_cold_read, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_neighbours, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_failing_neighbours, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_many_durable, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_writes_now, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_durable_fails, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_only_regular_files_open, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_disks_are_independent, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_compute_lanes_are_independent, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_only_a_background_job_keeps_to_its_share, rig_open,
                                        rig_close),
        cmocka_unit_test_setup_teardown(test_wake, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_no_wake_is_lost, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_free_waits, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_clocks_in_step, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_clocks_start_in_step, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_no_descriptors, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_peer_gone, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_refused, rig_open, rig_close),
        cmocka_unit_test_setup_teardown(test_buffers_never_shrink_below_automatic_tuning, rig_open,
                                        rig_close),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
