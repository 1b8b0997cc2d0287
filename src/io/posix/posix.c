/* posix.c - one shard's event loop, and its lanes.
 *
 * Writes are made by the shard itself, when it asks for them or at the start of a turn, in the
 * order of submission: into the page cache they do not block. Reads are tried without waiting and
 * go to a read lane when the page cache has not got them. *Make durable* goes to the sync lane,
 * jobs to the work lane; each disk has its own. While a sync stalls, writes to that disk get a lane
 * too. Lanes hand back through a locked list and wake the poller. */
#include "io/posix/posix_inside.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "io/posix/object/pool.h"
#include "sys/clock.h"
#include "sys/platform/futex.h"

/* A job may run a decompressor or sort a directory; sanitizers widen every frame. */
#define POSIX_LANE_STACK_BYTES (1024 * 1024)

#define CLOCK_ATTEMPTS 3

static struct posix *posix_of(struct io *io)
{
    return container_of(io, struct posix, io);
}

/* ---- clocks and randomness ------------------------------------------------------------------- */

int64_t posix_monotonic_us(void)
{
    return clock_now_us();
}

/* The two clocks' milliseconds do not begin together: read apart, their distance would flicker by
 * one and with it every wall time that is reckoned from a monotonic one. So the distance is kept
 * until it is wrong by more, or would lead; nor is it taken from readings between which this thread
 * did not run. It is rounded down from microseconds, so that it does not have to settle. */
static void posix_clocks(struct posix *p)
{
    p->now_ms = clock_now_us() / 1000;
    int64_t behind_ms = clock_us(CLOCK_REALTIME) / 1000 - p->now_ms - p->wall_ahead_ms;
    if (behind_ms == 0 || behind_ms == 1) return;
    for (uint32_t i = 0; i < CLOCK_ATTEMPTS; i++) {
        int64_t before_us = clock_now_us(), wall_us = clock_us(CLOCK_REALTIME);
        int64_t least_ms = (wall_us - clock_now_us()) / 1000;
        bool together = (wall_us - before_us) / 1000 == least_ms;
        if (together || p->wall_ahead_ms == 0) p->wall_ahead_ms = least_ms;
        if (together) return;
    }
}

static int64_t posix_now_ms(struct io *io)
{
    return posix_of(io)->now_ms;
}

static int64_t posix_now_us(struct io *io)
{
    (void)io;
    return clock_now_us();
}

static int64_t posix_cpu_ns(struct io *io)
{
    struct timespec t;
    (void)io;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static int64_t posix_wall_ms(struct io *io)
{
    return posix_of(io)->now_ms + posix_of(io)->wall_ahead_ms;
}

static uint64_t rotate(uint64_t x, int by)
{
    return (x << by) | (x >> (64 - by));
}

/* xoshiro256**, seeded from the kernel. Ids and hash seeds only; keys and salts come from OpenSSL.
 */
static uint64_t posix_random(struct io *io, enum io_random stream)
{
    uint64_t *s = posix_of(io)->random[stream];
    uint64_t result = rotate(s[1] * 5, 7) * 9, t = s[1] << 17;
    s[2] ^= s[0];
    s[3] ^= s[1];
    s[1] ^= s[2];
    s[0] ^= s[3];
    s[2] ^= t;
    s[3] = rotate(s[3], 45);
    return result;
}

/* ---- lanes ----------------------------------------------------------------------------------- */

void posix_lane_init(struct lane *lane, struct posix *posix, bool background)
{
    *lane = (struct lane){.posix = posix, .background = background, .sync_us = POSIX_SLOW_SYNC_US};
    list_init(&lane->queue);
    pthread_mutex_init(&lane->lock, NULL);
    pthread_cond_init(&lane->more, NULL);
}

static void posix_wake(struct io *io)
{
    struct posix *p = posix_of(io);
    uint32_t loop = atomic_exchange(&p->loop, POSIX_LOOP_WOKEN);
    if (loop == POSIX_LOOP_WAITING) platform_poller_wake(p->poller);
    if (loop == POSIX_LOOP_DEFERRING) platform_futex_wake(&p->loop);
}

void posix_finish(struct posix *p, struct io_op *op)
{
    pthread_mutex_lock(&p->lock);
    list_append(&p->finished, &op->link);
    pthread_mutex_unlock(&p->lock);
    platform_poller_wake(p->poller);
    if (p->loop == POSIX_LOOP_DEFERRING) posix_wake(&p->io);
}

/* Even an attempt to read it from the page cache would have the device read all of it. */
static bool is_limited_read(const struct io_op *op)
{
    return op->rw.file->limit != NULL && op->rw.iov_count == 1 &&
           op->rw.iov->iov_len > (size_t)IO_SHARE_BYTES_MIN;
}

static int64_t read_blocking(const struct io_op *op)
{
    const struct io_rw *rw = &op->rw;
    if (!is_limited_read(op)) return posix_readv(rw->file->fd, rw->iov, rw->iov_count, rw->offset);
    return posix_read_limited(rw->file, rw->iov->iov_base, rw->iov->iov_len, rw->offset);
}

static void lane_run(struct lane *lane, struct io_op *op)
{
    struct posix *p = lane->posix;
    int64_t began_us = clock_now_us(), written;
    atomic_store_explicit(&lane->began_us, began_us, memory_order_relaxed);
    switch ((enum io_kind)op->kind) {
    case IO_READ: op->result = read_blocking(op); break;
    case IO_DURABLE:
        op->result = posix_durable(op->durable.files, op->durable.file_count, op->durable.mode,
                                   &lane->sync_us);
        break;
    case IO_JOB: op->result = posix_run_job(&p->io, op); break;
    case IO_WRITE:
        op->result = posix_writev_all(op->rw.file->fd, op->rw.iov, op->rw.iov_count, op->rw.offset,
                                      &written);
        if (op->result == 0) op->result = written;
        break;
    }
    op->took_us = MAX(clock_now_us() - began_us, 1);
    atomic_store_explicit(&lane->began_us, 0, memory_order_relaxed);
    lane->pending--;
    posix_finish(p, op);
}

static void *lane_main(void *argument)
{
    struct lane *lane = argument;
    if (lane->background) platform_thread_lower_priority(10);
    for (;;) {
        pthread_mutex_lock(&lane->lock);
        while (list_empty(&lane->queue) && !lane->stop)
            pthread_cond_wait(&lane->more, &lane->lock);
        struct list *node = list_pop(&lane->queue);
        pthread_mutex_unlock(&lane->lock);
        if (node == NULL) return NULL;
        lane_run(lane, container_of(node, struct io_op, link));
    }
}

bool posix_thread(pthread_t *thread, void *(*run)(void *), void *argument)
{
    return platform_thread_start(thread, POSIX_LANE_STACK_BYTES, run, argument) == 0;
}

void posix_lane_push(struct lane *lane, struct io_op *op)
{
    lane->pending++;
    pthread_mutex_lock(&lane->lock);
    list_append(&lane->queue, &op->link);
    pthread_mutex_unlock(&lane->lock);
    pthread_cond_signal(
        &lane->more); /* After the unlock, or the thread would wake only to block. */
    if (lane->started) return;

    lane->started = posix_thread(&lane->thread, lane_main, lane);
    if (!lane->started) { /* No thread to be had: the shard does it itself, slowly. */
        list_remove(&op->link);
        lane_run(lane, op);
    }
}

void posix_lane_stop(struct lane *lane)
{
    if (lane->started) {
        pthread_mutex_lock(&lane->lock);
        lane->stop = true;
        pthread_cond_signal(&lane->more);
        pthread_mutex_unlock(&lane->lock);
        pthread_join(lane->thread, NULL);
    }
    pthread_cond_destroy(&lane->more);
    pthread_mutex_destroy(&lane->lock);
}

static void disk_init(struct posix_disk *disk, struct posix *p)
{
    for (uint32_t i = 0; i < POSIX_DISK_LANES; i++)
        posix_lane_init(&disk->lanes[i], p, false);
}

/* Without memory, it shares the threads of the first disk for good. */
static struct posix_disk *disk_of(struct posix *p, const struct io_op *op)
{
    if (p->disks[op->disk] != NULL) return p->disks[op->disk];
    struct posix_disk *disk = calloc(1, sizeof(*disk));
    if (disk != NULL) disk_init(disk, p);
    p->disks[op->disk] = disk != NULL ? disk : &p->first_disk;
    return p->disks[op->disk];
}

static void disk_stop(struct posix_disk *disk)
{
    for (uint32_t i = 0; i < POSIX_DISK_LANES; i++)
        posix_lane_stop(&disk->lanes[i]);
}

static bool sync_stalls(const struct posix *p, int64_t began_us)
{
    return began_us != 0 && p->now_ms * 1000 - began_us >= POSIX_STALL_US;
}

static bool disk_stalls(const struct posix *p, uint8_t index)
{
    const struct posix_disk *disk = p->disks[index];
    if (sync_stalls(p, p->io.awaits_sync_ms[index] * 1000) ||
        sync_stalls(p, p->durable.began_us[index]))
        return true;
    for (uint32_t i = POSIX_LANE_SYNC; i <= POSIX_LANE_CHECKPOINT; i++)
        if (sync_stalls(p, atomic_load_explicit(&disk->lanes[i].began_us, memory_order_relaxed)))
            return true;
    return false;
}

/* The first of the least busy, so that a thread starts only while all others are in use. */
static struct lane *read_lane(struct posix_disk *disk)
{
    struct lane *best = &disk->lanes[POSIX_LANE_READ];
    for (uint32_t i = POSIX_LANE_READ + 1; i < POSIX_DISK_LANES; i++)
        if (disk->lanes[i].pending < best->pending) best = &disk->lanes[i];
    return best;
}

static struct lane *job_lane(struct posix *p, const struct io_op *op)
{
    switch (op->job.lane) {
    case IO_COMPUTE_LANES: return &disk_of(p, op)->lanes[POSIX_LANE_WORK];
    case IO_COMPUTE_COMMIT: return &disk_of(p, op)->lanes[POSIX_LANE_COMMIT];
    case IO_COMPUTE_JOURNAL: return &disk_of(p, op)->lanes[POSIX_LANE_JOURNAL];
    case IO_COMPUTE_CHECKPOINT: return &disk_of(p, op)->lanes[POSIX_LANE_CHECKPOINT];
    case IO_COMPUTE_READ: return read_lane(disk_of(p, op));
    default: return &p->compute[op->job.lane];
    }
}

static uint8_t posix_file_disk(struct io *io, const struct io_file *file)
{
    (void)io;
    return file->disk;
}

/* ---- submissions and completions ------------------------------------------------------------- */

static void op_hold(struct io_op *op, int by)
{
    if (op->kind == IO_WRITE || op->kind == IO_READ) {
        op->rw.file->in_flight += (uint32_t)by;
        if (op->rw.file->in_flight == 0 && op->rw.file->closing) posix_file_put(op->rw.file);
    } else if (op->kind == IO_DURABLE) {
        for (uint32_t i = 0; i < op->durable.file_count; i++) {
            struct io_file *file = op->durable.files[i];
            file->in_flight += (uint32_t)by;
            if (file->in_flight == 0 && file->closing) posix_file_put(file);
        }
    }
}

static void posix_submit(struct io *io, struct io_op *op)
{
    op_hold(op, 1);
    list_append(&posix_of(io)->submitted, &op->link);
}

static uint64_t write_size(const struct io_op *op)
{
    uint64_t size = 0;
    for (uint32_t i = 0; i < op->rw.iov_count; i++)
        size += op->rw.iov[i].iov_len;
    return size;
}

/* The op that follows `last` in the queue, if it is a write that continues it in the file. */
static struct io_op *write_neighbour(struct posix *p, const struct io_op *last, uint64_t end)
{
    if (list_empty(&p->submitted)) return NULL;
    struct io_op *next = container_of(p->submitted.next, struct io_op, link);
    bool joins = next->kind == IO_WRITE && next->rw.file == last->rw.file && next->rw.offset == end;
    return joins ? next : NULL;
}

/* Make a write, and with it those behind it that continue where it ends. When the call fails
 * midway, those written in full are done, all others failed: no hole is left between them. */
static void hand_over_writes(struct posix *p, struct io_op *first)
{
    struct posix_disk *disk = disk_of(p, first);
    if (disk->lane_writes > 0 || disk_stalls(p, first->disk)) {
        disk->lane_writes++;
        posix_lane_push(&disk->lanes[POSIX_LANE_WRITE], first);
        return;
    }
    struct io_op *ops[POSIX_WRITES_PER_CALL] = {first};
    struct iovec iov[POSIX_WRITES_PER_CALL];
    uint32_t op_count = 0, iov_count = 0;
    uint64_t end = first->rw.offset;
    struct io_op *next = first;
    if (first->rw.iov_count <= ARRAY_SIZE(iov)) {
        do {
            if (next != first) list_remove(&next->link);
            memcpy(&iov[iov_count], next->rw.iov, next->rw.iov_count * sizeof(*iov));
            iov_count += next->rw.iov_count;
            ops[op_count++] = next;
            end += write_size(next);
            next = write_neighbour(p, next, end);
        } while (next != NULL && op_count < ARRAY_SIZE(ops) &&
                 iov_count + next->rw.iov_count <= ARRAY_SIZE(iov));
    }
    int64_t done;
    int result = op_count == 0 ? posix_writev_all(first->rw.file->fd, first->rw.iov,
                                                  first->rw.iov_count, first->rw.offset, &done)
                               : posix_writev_all(first->rw.file->fd, iov, iov_count,
                                                  first->rw.offset, &done);
    for (uint32_t i = 0; i < MAX(op_count, 1u); i++) {
        int64_t size = (int64_t)write_size(ops[i]);
        ops[i]->result = size <= done ? size : result;
        done = MAX(done - size, 0);
        list_append(&p->done, &ops[i]->link);
    }
}

static void hand_over(struct posix *p, struct io_op *op)
{
    switch ((enum io_kind)op->kind) {
    case IO_WRITE: hand_over_writes(p, op); break;
    case IO_READ:
        op->result = is_limited_read(op) ? -EAGAIN
                                         : posix_readv_cached(op->rw.file, op->rw.iov,
                                                              op->rw.iov_count, op->rw.offset);
        if (op->result == -EAGAIN)
            posix_lane_push(read_lane(disk_of(p, op)), op);
        else
            list_append(&p->done, &op->link);
        break;
    case IO_DURABLE:
        op->result = 0;
        if (p->no_sync)
            list_append(&p->done, &op->link);
        else if (op->durable.mode == IO_DURABLE_BACKGROUND)
            posix_lane_push(&disk_of(p, op)->lanes[POSIX_LANE_CHECKPOINT], op);
        else
            posix_lane_push(&disk_of(p, op)->lanes[POSIX_LANE_SYNC], op);
        break;
    case IO_JOB: posix_lane_push(job_lane(p, op), op); break;
    }
}

static void hand_over_all(struct posix *p)
{
    struct list *node;
    while ((node = list_pop(&p->submitted)) != NULL)
        hand_over(p, container_of(node, struct io_op, link));
}

static void collect_finished(struct posix *p)
{
    pthread_mutex_lock(&p->lock);
    struct list *node;
    while ((node = list_pop(&p->finished)) != NULL) {
        const struct io_op *op = container_of(node, struct io_op, link);
        if (op->kind == IO_WRITE) disk_of(p, op)->lane_writes--;
        list_append(&p->done, node);
    }
    pthread_mutex_unlock(&p->lock);
}

/* Only what is there now: what a callback submits waits for the next turn. */
static uint32_t deliver(struct posix *p)
{
    struct list batch;
    list_init(&batch);
    struct list *node;
    while ((node = list_pop(&p->done)) != NULL)
        list_append(&batch, node);
    uint32_t count = 0;
    while ((node = list_pop(&batch)) != NULL) {
        struct io_op *op = container_of(node, struct io_op, link);
        op->in_flight = false;
        io_count_done(&p->io, op);
        op_hold(op, -1);
        count++;
        op->done(op);
    }
    return count;
}

static uint32_t posix_writes_now(struct io *io)
{
    struct posix *p = posix_of(io);
    assert(list_empty(&p->done)); /* A turn delivers all that it has. */
    struct list others;
    list_init(&others);
    struct list *node;
    while ((node = list_pop(&p->submitted)) != NULL) {
        struct io_op *op = container_of(node, struct io_op, link);
        if (op->kind == IO_WRITE)
            hand_over_writes(p, op);
        else
            list_append(&others, node);
    }
    while ((node = list_pop(&others)) != NULL)
        list_append(&p->submitted, node);
    return deliver(p);
}

/* ---- the turn -------------------------------------------------------------------------------- */

_Static_assert((int)PLATFORM_READABLE == (int)IO_READABLE &&
                   (int)PLATFORM_WRITABLE == (int)IO_WRITABLE &&
                   (int)PLATFORM_HANGUP == (int)IO_HANGUP,
               "they are passed on unchanged");

static uint32_t dispatch(struct posix *p, const struct platform_event *event)
{
    const enum posix_watched *watched = event->owner;
    if (watched == NULL) {
        collect_finished(p);
        return 0;
    }
    if (*watched == POSIX_LISTENER) {
        struct io_listener *listener = event->owner;
        if (!listener->closed) posix_accept_ready(p, listener);
        return 1;
    }
    struct io_stream *stream = event->owner;
    if (stream->closed || stream->events == NULL) return 0;
    stream->events->ready(stream->context, stream, event->ready);
    return 1;
}

static int wait_ms(struct posix *p, int64_t until_ms)
{
    if (!list_empty(&p->done) || !list_empty(&p->unwatched)) return 0;
    if (!list_empty(&p->muted)) until_ms = MIN(until_ms, p->unmute_ms);
    if (until_ms == INT64_MAX) return -1;
    int64_t left = until_ms - clock_now_us() / 1000;
    return left <= 0 ? 0 : (int)MIN(left, INT_MAX);
}

static int wait_for_events(struct posix *p, int timeout_ms, struct platform_event *events)
{
    if (p->deferral.requested) return posix_deferred_wait(p, timeout_ms != 0, events);
    uint32_t running = POSIX_LOOP_RUNNING;
    if (timeout_ms != 0 && !atomic_compare_exchange_strong(&p->loop, &running, POSIX_LOOP_WAITING))
        timeout_ms = 0;
    return platform_poller_wait(p->poller, timeout_ms, events);
}

static uint32_t posix_turn(struct io *io, int64_t until_ms)
{
    struct posix *p = posix_of(io);
    hand_over_all(p);
    struct platform_event events[PLATFORM_EVENTS_MAX];
    int count = wait_for_events(p, wait_ms(p, until_ms), events);
    (void)atomic_exchange(&p->loop, POSIX_LOOP_RUNNING); /* Acquires what a waker wrote. */
    posix_clocks(p);
    /* Also without an event, because the end of such a write interrupts the wait. */
    if (p->durable.queue != NULL) posix_durable_writes_collect(p);
    uint32_t called = 0;
    for (int i = 0; i < count; i++)
        called += dispatch(p, &events[i]);
    if (!list_empty(&p->muted)) posix_unmute(p);
    if (!list_empty(&p->unwatched)) called += posix_hang_up_unwatched(p);
    called += deliver(p);
    posix_bury(p);
    return called;
}

/* ---- the handle ------------------------------------------------------------------------------ */

static void posix_free(struct io *io)
{
    struct posix *p = posix_of(io);
    for (uint32_t i = 0; i < IO_COMPUTE_LANES; i++)
        posix_lane_stop(&p->compute[i]);
    for (uint32_t i = 0; i < IO_DISKS_MAX; i++) {
        if (p->disks[i] == NULL || p->disks[i] == &p->first_disk) continue;
        disk_stop(p->disks[i]);
        free(p->disks[i]);
    }
    disk_stop(&p->first_disk);
    posix_durable_writes_close(p);
    posix_bury(p);
    platform_poller_free(p->poller);
    pthread_mutex_destroy(&p->lock);
    free(p);
    posix_budget_leave();
}

const struct io_backend posix_backend = {
    .now_ms = posix_now_ms,
    .now_us = posix_now_us,
    .cpu_ns = posix_cpu_ns,
    .wall_ms = posix_wall_ms,
    .random = posix_random,
    .turn = posix_turn,
    .writes_now = posix_writes_now,
    .wake = posix_wake,
    .defer_input = posix_defer_input,
    .submit = posix_submit,
    .write_durable = posix_write_durable,
    .free = posix_free,
    .files_max = posix_files_max,
    .open = posix_open,
    .close = posix_close_file,
    .file_disk = posix_file_disk,
    .stat = posix_stat,
    .size = posix_size,
    .read = posix_read_charged,
    .read_cached = posix_read_cached,
    .cached = posix_cached,
    .write = posix_write_charged,
    .read_direct = posix_read_direct,
    .write_direct = posix_write_direct,
    .has_name = posix_has_name,
    .truncate = posix_truncate,
    .shrink_unit_bytes = posix_shrink_unit_bytes,
    .is_private = posix_is_private,
    .device = posix_device,
    .limit_reads = posix_limit_reads,
    .set_modified = posix_set_modified,
    .set_checksum = posix_set_checksum,
    .checksum = posix_checksum,
    .reserve = posix_reserve,
    .write_back = posix_write_back,
    .sync = posix_sync_charged,
    .sync_dir = posix_sync_dir,
    .sync_all = posix_sync_all,
    .parallel = posix_parallel,
    .rename = posix_rename,
    .unlink = posix_unlink,
    .mkdir = posix_mkdir,
    .rmdir = posix_rmdir,
    .space = posix_space,
    .inodes = posix_inodes,
    .lacks_blocks = posix_lacks_blocks,
    .filesystem = posix_filesystem,
    .watches = posix_watches,
    .sync_closed = posix_sync_closed,
    .list = posix_list,
    .lock = posix_lock,
    .resolve = posix_resolve,
    .resolve_result = posix_resolve_result,
    .resolve_free = posix_resolve_free,
    .listen = posix_listen,
    .unlisten = posix_unlisten,
    .connect = posix_connect,
    .watch = posix_watch,
    .want = posix_want,
    .recv = posix_recv,
    .send = posix_send,
    .send_file = posix_send_file,
    .local = posix_local,
    .peer = posix_peer,
    .retransmits = posix_retransmits,
    .retransmit_evenly = posix_retransmit_evenly,
    .close_stream = posix_close_stream,
    .give_stream = posix_give_stream,
    .take_stream = posix_take_stream,
    .half_close = posix_half_close,
    .abandon = posix_abandon,
    .object_open = object_pool_open,
};

void posix_set_log(struct io *io, const struct say *say)
{
    posix_of(io)->say = say;
}

void posix_forgo_sync(struct io *io)
{
    posix_of(io)->no_sync = true;
}

/* sendfile to a connection that is gone raises SIGPIPE (it knows no MSG_NOSIGNAL), a write beyond
 * RLIMIT_FSIZE SIGXFSZ; both end the process unless somebody wants them. As answers they do. */
static void ignore_unless_wanted(int number)
{
    struct sigaction now;
    if (sigaction(number, NULL, &now) != 0 || now.sa_handler != SIG_DFL) return;
    struct sigaction ignore = {.sa_handler = SIG_IGN};
    (void)sigaction(number, &ignore, NULL);
}

struct io *posix_new(struct mem *mem)
{
    struct posix *p = calloc(1, sizeof(*p));
    if (p == NULL) return NULL;
    p->io = (struct io){.backend = &posix_backend, .mem = mem};
    posix_budget_join();
    if (platform_random(p->random, sizeof(p->random))) p->poller = platform_poller_new();
    if (p->poller == NULL) {
        int reason = errno;
        free(p);
        posix_budget_leave();
        errno = reason;
        return NULL;
    }
    ignore_unless_wanted(SIGPIPE);
    ignore_unless_wanted(SIGXFSZ);
    list_init(&p->submitted);
    list_init(&p->done);
    list_init(&p->graves);
    list_init(&p->unwatched);
    list_init(&p->muted);
    list_init(&p->finished);
    pthread_mutex_init(&p->lock, NULL);
    for (uint32_t i = 0; i < IO_COMPUTE_LANES; i++)
        posix_lane_init(&p->compute[i], p,
                        i == IO_COMPUTE_LONG ||
                            (i >= IO_COMPUTE_SCHEMA && i <= IO_COMPUTE_SCHEMA_LAST));
    disk_init(&p->first_disk, p);
    p->disks[0] = &p->first_disk;
    posix_clocks(p);
    return &p->io;
}
