/* posix_kernel_test.c - results that the manual pages allow but the test machine does not give.
 * The functions defined here replace libc's for this program. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <setjmp.h>

#include <cmocka.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "io/posix/posix_inside.h"
#include "sys/memory.h"

#define FILES 20

static struct kernel {
    const char *release;
    uint32_t filesystem;
    _Atomic int syncfs_calls, fdatasync_calls;
    _Atomic int fsync_calls; /* Includes fdatasync. */
    _Atomic int sync_error;  /* Of the next fsync or fdatasync. */
    int writeback_failed_fd, nowait_error, syncfs_error;
    pthread_barrier_t *barrier; /* Each fdatasync waits at it; or NULL. */
    bool resident, nowait_succeeds;
    int direct_flag_error, direct_write_error; /* Of setting O_DIRECT; of a write under it. */
    int direct_requests, direct_writes;
    bool direct;
} kernel;

static struct mem mem;
static struct io *io;
static struct io_file *files[FILES];

static int status(int error)
{
    errno = error;
    return error != 0 ? -1 : 0;
}

int uname(struct utsname *name)
{
    (void)snprintf(name->release, sizeof(name->release), "%s", kernel.release);
    return 0;
}

int fstatfs(int fildes, struct statfs *buf)
{
    buf->f_type = kernel.filesystem;
    return 0;
}

int syncfs(int fd)
{
    kernel.syncfs_calls++;
    return status(kernel.syncfs_error);
}

int fsync(int fd)
{
    kernel.fsync_calls++;
    return status(atomic_exchange(&kernel.sync_error, 0));
}

int fdatasync(int fildes)
{
    kernel.fdatasync_calls++;
    if (kernel.barrier != NULL) pthread_barrier_wait(kernel.barrier);
    return fildes == kernel.writeback_failed_fd ? status(EIO) : fsync(fildes);
}

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    return status(fd == kernel.writeback_failed_fd && flags != SYNC_FILE_RANGE_WRITE ? EIO : 0);
}

ssize_t preadv2(int fp, const struct iovec *iovec, int count, off_t offset, int flags)
{
    return kernel.nowait_succeeds ? preadv(fp, iovec, count, offset) : status(kernel.nowait_error);
}

int mincore(void *start, size_t len, unsigned char *vec)
{
    vec[0] = kernel.resident;
    return 0;
}

ssize_t sendfile(int out_fd, int in_fd, off_t *offset, size_t count)
{
    return status(EINVAL);
}

int fcntl(int fd, int cmd, ...)
{
    va_list rest;
    va_start(rest, cmd);
    long argument = va_arg(rest, long);
    va_end(rest);
    if (cmd != F_SETFL) return (int)syscall(SYS_fcntl, fd, cmd, argument);
    bool direct = (argument & O_DIRECT) != 0;
    kernel.direct_requests += direct;
    if (direct && kernel.direct_flag_error != 0) return status(kernel.direct_flag_error);
    kernel.direct = direct;
    return 0;
}

ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    if (kernel.direct && kernel.direct_write_error != 0) return status(kernel.direct_write_error);
    kernel.direct_writes += kernel.direct;
    return pwritev2(fd, iovec, count, offset, 0);
}

static int setup(void **state)
{
    kernel = (struct kernel){
        .release = "6.1.0", .filesystem = XFS_SUPER_MAGIC, .writeback_failed_fd = -1};
    memory_init(&mem, 0);
    io = posix_new(&mem);
    char path[] = "/tmp/dohle-kernel-XXXXXX";
    close(mkstemp(path));
    for (int i = 0; i < FILES; i++)
        assert_int_equal(io_disk_open(io, path, IO_OPEN_WRITE, &files[i]), 0);
    assert_int_equal(io_disk_write(io, files[0], "record", 6, 0), 6);
    return unlink(path);
}

static int teardown(void **state)
{
    for (int i = 0; i < FILES; i++)
        io_disk_close(io, files[i]);
    io_free(io);
    return 0;
}

static void expect_commit(const char *release,
                          uint32_t filesystem,
                          int syncfs_calls,
                          int file_calls)
{
    kernel.release = release;
    kernel.filesystem = filesystem;
    kernel.syncfs_calls = kernel.fdatasync_calls = 0;
    assert_int_equal(posix_durable(files, FILES, IO_DURABLE_PLAIN, &(int64_t){0}), 0);
    assert_int_equal(kernel.syncfs_calls, syncfs_calls);
    assert_int_equal(kernel.fdatasync_calls, file_calls);
}

static void test_syncfs_only_where_known(void **state)
{
    expect_commit("5.17.0-1-amd64", XFS_SUPER_MAGIC, 1, 1);
    expect_commit("10.0", XFS_SUPER_MAGIC, 1, 1);
    expect_commit("5.16.20", XFS_SUPER_MAGIC, 0, FILES);
    expect_commit("5.4.0", XFS_SUPER_MAGIC, 0, FILES);
    expect_commit("6.1.0", OVERLAYFS_SUPER_MAGIC, 0, FILES);
    expect_commit("6.1.0", NFS_SUPER_MAGIC, 0, FILES);
    expect_commit("6.1.0", TMPFS_MAGIC, 0, FILES);
    files[7]->device++;
    expect_commit("6.1.0", XFS_SUPER_MAGIC, 1, 2);
    files[0]->device = 0; /* No journal can be found for it. */
    expect_commit("6.1.0", EXT4_SUPER_MAGIC, 0, FILES);
}

static void test_error_of_any_file_fails_the_commit(void **state)
{
    for (int i = 0; i < 2 * FILES; i++) {
        kernel.filesystem = i < FILES ? XFS_SUPER_MAGIC : OVERLAYFS_SUPER_MAGIC;
        kernel.writeback_failed_fd = files[i % FILES]->fd;
        assert_int_equal(posix_durable(files, FILES, IO_DURABLE_PLAIN, &(int64_t){0}), -EIO);
        assert_int_equal(
            posix_durable(files, FILES, IO_DURABLE_PLAIN, &(int64_t){POSIX_SLOW_SYNC_US}), -EIO);
        assert_int_equal(posix_durable(files, FILES, IO_DURABLE_BACKGROUND, &(int64_t){0}), -EIO);
    }
}

/* No sync returns before all have begun. */
static void test_slow_syncs_overlap(void **state)
{
    pthread_barrier_t barrier;
    for (uint32_t count = 2; count <= FILES; count += FILES - 2) {
        pthread_barrier_init(&barrier, NULL, count);
        kernel.barrier = &barrier;
        assert_int_equal(
            posix_durable(files, count, IO_DURABLE_PLAIN, &(int64_t){POSIX_SLOW_SYNC_US}), 0);
        pthread_barrier_destroy(&barrier);
    }
    assert_int_equal(kernel.fdatasync_calls, 2 + FILES);
    assert_int_equal(kernel.syncfs_calls, 0);
}

static void test_closed_files_need_a_witness(void **state)
{
    const char paths[] = "/tmp/dohle-kernel-gone\0/dev/null\0/dev/zero\0";
    assert_true(io_disk_watches(io, files[0], files[1]));
    files[1]->device++;
    assert_false(io_disk_watches(io, files[0], files[1]));
    assert_int_equal(io_disk_sync_closed(io, files[0], paths), 0);
    assert_int_equal(kernel.syncfs_calls, 1);
    assert_int_equal(kernel.fdatasync_calls, 1);
    kernel.sync_error = EIO; /* The file system is shut down. */
    assert_int_equal(io_disk_sync_closed(io, files[0], paths), -EIO);
    kernel.syncfs_error = ENOMEM;
    assert_int_equal(io_disk_sync_closed(io, files[0], paths), -EIO);

    kernel = (struct kernel){
        .release = "6.6.0", .filesystem = EXT4_SUPER_MAGIC, .writeback_failed_fd = -1};
    files[2]->device = 0; /* It has no journal. */
    assert_int_equal(io_disk_sync_closed(io, files[2], paths), 0);
    assert_int_equal(kernel.fdatasync_calls, 2);
    kernel.release = "5.4.0";
    assert_false(io_disk_watches(io, files[3], files[4]));
}

static void test_an_inaccessible_closed_file_spares_the_others(void **state)
{
    const uint32_t filesystems[] = {XFS_SUPER_MAGIC, EXT4_SUPER_MAGIC};
    kernel.release = "6.6.0";
    for (size_t i = 0; i < ARRAY_SIZE(filesystems); i++) {
        kernel.filesystem = filesystems[i];
        kernel.fdatasync_calls = 0;
        files[i]->device = 0;                      /* An ext4 has no journal. */
        kernel.writeback_failed_fd = files[i]->fd; /* That error is for the witness's owner. */
        assert_int_equal(io_disk_sync_closed(io, files[i], "/dev/null/x\0"), 0);
        assert_int_equal(kernel.fdatasync_calls, 1);
        assert_int_equal(io_disk_sync_closed(io, files[i], "/dev/null/x\0/dev/null\0"), 0);
        kernel.sync_error = EIO;
        assert_int_equal(io_disk_sync_closed(io, files[i], "/dev/null/x\0"), -EIO);
    }
}

#define PARTS 100

/* Directories, with each file once from index `first_file` on. */
static int sync_parts(int first_file, const char *last_directory)
{
    struct io_sync parts[PARTS];
    for (int i = 0; i < PARTS; i++)
        parts[i] = (struct io_sync){.folder = i + 1 < PARTS ? "/tmp" : last_directory};
    for (int i = 0; i < FILES; i++)
        parts[first_file + i].file = files[i];
    kernel.syncfs_calls = kernel.fdatasync_calls = kernel.fsync_calls = 0;
    return io_disk_sync_all(io, parts, PARTS);
}

static void test_many_parts_share_a_syncfs(void **state)
{
    for (int first_file = 0; first_file < 2; first_file++) {
        assert_int_equal(sync_parts(first_file, "/proc"), 0);
        assert_int_equal(kernel.syncfs_calls, 1);
        assert_int_equal(kernel.fsync_calls, 2); /* The first part, and the other file system. */
    }
    assert_int_equal(sync_parts(0, "/proc/missing"), -ENOENT);
    for (int i = 0; i < FILES; i++) {
        kernel.writeback_failed_fd = files[i]->fd;
        assert_int_equal(sync_parts(0, "/tmp"), -EIO);
    }
}

static void test_a_denied_syncfs_is_replaced(void **state)
{
    static const int denials[] = {EPERM, ENOSYS, EACCES};
    for (size_t i = 0; i < ARRAY_SIZE(denials); i++) {
        kernel.syncfs_error = denials[i];
        kernel.writeback_failed_fd = -1;
        expect_commit("6.1.0", XFS_SUPER_MAGIC, 1, FILES);
        assert_int_equal(sync_parts(0, "/tmp"), 0);
        assert_int_equal(kernel.fsync_calls, PARTS);
        kernel.writeback_failed_fd = files[FILES - 1]->fd;
        assert_int_equal(sync_parts(0, "/tmp"), -EIO);
    }
}

static void test_each_part_is_synced_without_a_journal(void **state)
{
    kernel.filesystem = EXT4_SUPER_MAGIC;
    files[0]->device = 0;
    for (int recent = 0; recent < 2; recent++) {
        kernel.release = recent ? "6.12.0" : "6.1.0";
        assert_int_equal(sync_parts(0, "/tmp"), 0);
        assert_int_equal(kernel.syncfs_calls, recent);
        assert_int_equal(kernel.fsync_calls, PARTS);
    }
}

static void test_sync_errors(void **state)
{
    static const struct {
        int error, of_file, of_directory;
    } cases[] = {
        {EINTR,  0,       0      },
        {ENOMEM, -EIO,    -EIO   },
        {EINVAL, -EINVAL, 0      },
        {ENOSPC, -ENOSPC, -ENOSPC}
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        kernel.sync_error = cases[i].error;
        assert_int_equal(io_disk_sync(io, files[0]), cases[i].of_file);
        kernel.sync_error = cases[i].error;
        assert_int_equal(io_disk_sync_dir(io, "/tmp"), cases[i].of_directory);
    }
    assert_int_equal(io_sync_result(-EMFILE, -EIO), -EIO);
    assert_int_equal(io_sync_result(-EIO, -EMFILE), -EIO);
    assert_int_equal(io_sync_result(-EMFILE, 0), -EMFILE);
}

static void test_retry_succeeds_without_page_cache(void **state)
{
    static const int errors[] = {0, EAGAIN, EOPNOTSUPP, ENOSYS, EINVAL, EPERM};
    for (size_t i = 0; i < ARRAY_SIZE(errors); i++) {
        char bytes[8] = "";
        kernel.nowait_error = errors[i];
        files[i]->device = i;
        assert_int_equal(io_disk_read_cached(io, files[i], bytes, 8, 0), -EAGAIN);
        assert_int_equal(io_disk_read(io, files[i], bytes, 1, 0), 1);
        assert_int_equal(io_disk_read_cached(io, files[i], bytes, 8, 0), 6);
        assert_string_equal(bytes, "record");
    }
}

static void test_retry_succeeds_when_open_drops_the_cache(void **state)
{
    char bytes[8];
    kernel.nowait_error = EOPNOTSUPP;
    assert_int_equal(io_disk_read_cached(io, files[0], bytes, 8, 0), -EAGAIN);
    kernel.resident = true;
    assert_int_equal(io_disk_read(io, files[0], bytes, 8, 0), 6);
    kernel.resident = false; /* So far the cache works, and a miss does not block. */
    assert_int_equal(io_disk_read_cached(io, files[1], bytes, 8, 0), -EAGAIN);
    io_disk_close(io, files[0]);
    files[0] = NULL;
    assert_int_equal(io_disk_read_cached(io, files[1], bytes, 8, 0), 6);
}

static void test_pages_being_read_are_not_cached(void **state)
{
    char byte;
    kernel.nowait_error = EAGAIN;
    assert_int_equal(io_disk_read_cached(io, files[0], &byte, 1, 0), -EAGAIN);
    kernel.nowait_succeeds = true; /* The end of the range has arrived first. */
    assert_int_equal(io_disk_cached(io, files[0], 0, 6), 0);
    kernel.resident = true;
    assert_int_equal(io_disk_cached(io, files[0], 0, 6), 6);
}

static void test_send_without_sendfile(void **state)
{
    int pair[2];
    char bytes[8] = "";
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
    struct io_stream stream = {.fd = pair[0]};
    assert_int_equal(io_stream_send_file(io, &stream, files[0], 2, 100), 4);
    assert_int_equal(io_stream_send_file(io, &stream, files[0], 6, 100), 0);
    assert_int_equal(read(pair[1], bytes, sizeof(bytes)), 4);
    assert_string_equal(bytes, "cord");
    close(pair[0]);
    close(pair[1]);
}

/* Write a block of `byte` directly, and check that the file has it after a success. */
static int write_block(struct io_file *file, char byte)
{
    static _Alignas(IO_DIRECT_BYTES) char block[IO_DIRECT_BYTES];
    static char stored[IO_DIRECT_BYTES];
    memset(block, byte, sizeof(block));
    int error = io_disk_write_direct(io, file, &(struct iovec){block, sizeof(block)}, 1, 0);
    if (error < 0) return error;
    assert_int_equal(pread(file->fd, stored, sizeof(stored), 0), sizeof(stored));
    assert_memory_equal(stored, block, sizeof(block));
    return 0;
}

static void test_direct_mode_ends_before_a_buffered_write(void **state)
{
    assert_int_equal(write_block(files[0], 'a'), 0);
    assert_int_equal(write_block(files[0], 'b'), 0);
    assert_int_equal(kernel.direct_requests, 1);
    assert_int_equal(io_disk_write(io, files[0], "record", 6, 0), 6);
    assert_int_equal(kernel.direct_writes, 2);
    assert_int_equal(write_block(files[0], 'c'), 0);
    assert_int_equal(kernel.direct_writes, 3);
}

static void test_refused_direct_writes_use_the_page_cache(void **state)
{
    kernel.direct_flag_error = EINVAL;
    assert_int_equal(write_block(files[0], 'a'), 0);
    assert_int_equal(write_block(files[0], 'b'), 0);
    assert_int_equal(kernel.direct_requests, 1);

    kernel.direct_flag_error = 0;
    kernel.direct_write_error = EINVAL; /* The device has larger blocks. */
    assert_int_equal(write_block(files[1], 'c'), 0);
    assert_int_equal(write_block(files[1], 'd'), 0);
    assert_int_equal(kernel.direct_requests, 2);
    assert_int_equal(kernel.direct_writes, 0);

    kernel.direct_write_error = EIO;
    assert_int_equal(write_block(files[2], 'e'), -EIO);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_syncfs_only_where_known, setup, teardown),
        cmocka_unit_test_setup_teardown(test_error_of_any_file_fails_the_commit, setup, teardown),
        cmocka_unit_test_setup_teardown(test_slow_syncs_overlap, setup, teardown),
        cmocka_unit_test_setup_teardown(test_closed_files_need_a_witness, setup, teardown),
        cmocka_unit_test_setup_teardown(test_an_inaccessible_closed_file_spares_the_others, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_many_parts_share_a_syncfs, setup, teardown),
        cmocka_unit_test_setup_teardown(test_each_part_is_synced_without_a_journal, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_a_denied_syncfs_is_replaced, setup, teardown),
        cmocka_unit_test_setup_teardown(test_sync_errors, setup, teardown),
        cmocka_unit_test_setup_teardown(test_retry_succeeds_without_page_cache, setup, teardown),
        cmocka_unit_test_setup_teardown(test_retry_succeeds_when_open_drops_the_cache, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_pages_being_read_are_not_cached, setup, teardown),
        cmocka_unit_test_setup_teardown(test_send_without_sendfile, setup, teardown),
        cmocka_unit_test_setup_teardown(test_direct_mode_ends_before_a_buffered_write, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(test_refused_direct_writes_use_the_page_cache, setup,
                                        teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
