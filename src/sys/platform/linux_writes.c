/* linux_writes.c - durable writes through io_uring. README.md says why they are made this way. */
#include "sys/platform/async_writes.h"

#include <dlfcn.h>
#include <linux/io_uring.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "sys/platform/platform_inside.h"

/* Older headers lack these. */
#define SETUP_COOP_TASKRUN   (1U << 8) /* Linux 5.19: a completion interrupts no running thread. */
#define REGISTER_MAX_WORKERS 19

struct platform_writes {
    int fd;
    struct io_uring_params layout;
    uint8_t *rings; /* Shared with the kernel, like `entry`. */
    size_t rings_bytes;
    struct io_uring_sqe *entry; /* One is enough, because the kernel copies it at once. */
    uint32_t in_flight;
};

static bool sandbox_may_kill;

/* Only a child can try the calls safely. Their arguments are invalid, so they have no effect. */
void platform_writes_check_sandbox(void)
{
    if (prctl(PR_GET_SECCOMP, 0L, 0L, 0L, 0L) == 0) return;
    pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_DUMPABLE, 0L, 0L, 0L, 0L);
        (void)syscall(SYS_io_uring_setup, 0L, NULL);
        (void)syscall(SYS_io_uring_register, -1L, REGISTER_MAX_WORKERS, NULL, 0L);
        (void)syscall(SYS_io_uring_enter, -1L, 0L, 0L, 0L, NULL, 0L);
        _exit(0);
    }
    int status = 0;
    sandbox_may_kill = child < 0 || PLATFORM_RETRY(waitpid(child, &status, 0)) < 0 || status != 0;
}

static _Atomic uint32_t *counter(const struct platform_writes *writes, uint32_t offset)
{
    return (void *)(writes->rings + offset);
}

/* A preloaded library that delays, fails or skips syncs must see all of them. */
static bool syncs_are_intercepted(void)
{
    Dl_info sync_library, c_library;
    return dladdr(__extension__(void *) fdatasync, &sync_library) != 0 &&
           dladdr(__extension__(void *) getpgrp, &c_library) != 0 &&
           sync_library.dli_fbase != c_library.dli_fbase;
}

static void *map_shared(const struct platform_writes *writes, size_t size, off_t part)
{
    void *map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, writes->fd, part);
    return map == MAP_FAILED ? NULL : map;
}

static bool set_up(struct platform_writes *writes)
{
    struct io_uring_params *layout = &writes->layout;
    layout->flags = SETUP_COOP_TASKRUN | IORING_SETUP_CQSIZE;
    layout->cq_entries = PLATFORM_WRITES_MAX;
    writes->fd = (int)syscall(SYS_io_uring_setup, 1L, layout);
    if (writes->fd < 0) return false;
    writes->rings_bytes =
        MAX(layout->sq_off.array + sizeof(uint32_t),
            layout->cq_off.cqes + layout->cq_entries * sizeof(struct io_uring_cqe));
    writes->rings = map_shared(writes, writes->rings_bytes, IORING_OFF_SQ_RING);
    writes->entry = map_shared(writes, sizeof(*writes->entry), IORING_OFF_SQES);
    uint32_t workers[2] = {PLATFORM_WRITES_MAX, 0};
    return writes->rings != NULL && writes->entry != NULL &&
           syscall(SYS_io_uring_register, writes->fd, REGISTER_MAX_WORKERS, workers, 2L) == 0;
}

struct platform_writes *platform_writes_new(struct platform_poller *poller, uint32_t count)
{
    assert(count <= PLATFORM_WRITES_MAX);
    /* Older kernels start writes one after the other if their files have the same hash. */
    if (sandbox_may_kill || syncs_are_intercepted() ||
        (count > 1 && !platform_kernel_at_least("6.4"))) {
        errno = ENOSYS;
        return NULL;
    }
    struct platform_writes *writes = calloc(1, sizeof(*writes));
    if (writes == NULL) return NULL;
    if (set_up(writes) && platform_poller_add(poller, writes->fd, PLATFORM_READABLE, NULL))
        return writes;
    int error = errno;
    platform_writes_free(writes);
    errno = error;
    return NULL;
}

void platform_writes_free(struct platform_writes *writes)
{
    uint32_t id = 0;
    int result = 0;
    while (writes->in_flight > 0)
        if (!platform_writes_take(writes, &id, &result))
            (void)poll(&(struct pollfd){writes->fd, POLLIN, 0}, 1, -1);
    if (writes->entry != NULL) munmap(writes->entry, sizeof(*writes->entry));
    if (writes->rings != NULL) munmap(writes->rings, writes->rings_bytes);
    if (writes->fd >= 0) close(writes->fd);
    free(writes);
}

bool platform_writes_start(struct platform_writes *writes, const struct platform_write *write)
{
    assert(writes->in_flight < PLATFORM_WRITES_MAX);
    *writes->entry = (struct io_uring_sqe){
        .opcode = IORING_OP_WRITE,
        .flags = IOSQE_ASYNC, /* This thread does not enter the file system. */
        .fd = write->fd,
        .off = write->offset,
        .addr = (uintptr_t)write->bytes.iov_base,
        .len = (uint32_t)write->bytes.iov_len,
        .rw_flags = RWF_DSYNC,
        .user_data = write->id,
    };
    _Atomic uint32_t *tail = counter(writes, writes->layout.sq_off.tail);
    uint32_t position = atomic_fetch_add(tail, 1);
    (void)syscall(SYS_io_uring_enter, writes->fd, 1L, 0L, 0L, NULL, 0L);
    if (*counter(writes, writes->layout.sq_off.head) == position) {
        *tail = position;
        return false;
    }
    writes->in_flight++;
    return true;
}

bool platform_writes_take(struct platform_writes *writes, uint32_t *id, int *result)
{
    const struct io_uring_params *layout = &writes->layout;
    _Atomic uint32_t *head = counter(writes, layout->cq_off.head);
    uint32_t position = *head;
    if (position == *counter(writes, layout->cq_off.tail)) return false;
    const struct io_uring_cqe *ended = (void *)(writes->rings + layout->cq_off.cqes);
    ended += position % layout->cq_entries;
    *id = (uint32_t)ended->user_data;
    *result = ended->res;
    *head = position + 1;
    writes->in_flight--;
    return true;
}
