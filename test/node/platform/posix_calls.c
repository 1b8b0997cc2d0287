/* posix_calls.c - the POSIX build's order of syncs, and its handling of errors that no system
 * produces on demand. run-test links it so that each call of X reaches __wrap_X. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>
#include <fcntl.h>
#include <unistd.h>

#include "io/posix/posix_inside.h"

#define FILES 300

#define WRAP(type, name, ...)                                                                      \
    type __wrap_##name(__VA_ARGS__);                                                               \
    type __wrap_##name(__VA_ARGS__)

/* The files' descriptors are only numbers, from this one on. */
#define FIRST_FD 1000

static struct device {
    _Atomic int writes, flushes;
    _Atomic int unflushed; /* Writes since the last flush. */
    _Atomic int calls[FILES];
    int failing_fd;
} device;

static struct io_file files[FILES];
static struct posix posix;
static int send_error;

static int result_for(int fd)
{
    if (fd >= FIRST_FD) device.calls[fd - FIRST_FD]++;
    errno = EIO;
    return fd == device.failing_fd ? -1 : 0;
}

WRAP(int, platform_write_to_device, int fd)
{
    device.writes++;
    device.unflushed++;
    return result_for(fd);
}

WRAP(int, platform_sync_file, int fd)
{
    device.flushes++;
    device.unflushed = 0;
    return result_for(fd);
}

WRAP(int, platform_sync_directory, int fd)
{
    return __wrap_platform_sync_file(fd);
}

WRAP(int64_t, posix_monotonic_us, void)
{
    return 0;
}

WRAP(ssize_t, send, int fd, const void *bytes, size_t size, int flags)
{
    errno = send_error;
    return -1;
}

WRAP(int, accept, int listener, struct sockaddr *peer, socklen_t *size)
{
    *size = 0;
    return open("/dev/null", O_RDONLY);
}

/* The files are on the device of the working directory. */
static void reset(int failing_fd)
{
    struct stat info;
    assert_int_equal(stat(".", &info), 0);
    device = (struct device){.failing_fd = failing_fd};
    for (int i = 0; i < FILES; i++)
        files[i] = (struct io_file){.fd = FIRST_FD + i, .device = info.st_dev};
}

static void expect_calls(int writes, int flushes)
{
    assert_int_equal(device.writes, writes);
    assert_int_equal(device.flushes, flushes);
    assert_int_equal(device.unflushed, 0);
    reset(-1);
}

static int64_t commit(enum io_durable_mode mode)
{
    struct io_file *list[FILES];
    for (int i = 0; i < FILES; i++)
        list[i] = &files[i];
    int64_t result = posix_durable(list, FILES, mode, &(int64_t){0});
    for (int i = 0; i < FILES; i++)
        assert_int_equal(device.calls[i], 1);
    return result;
}

static void a_commit_ends_with_one_flush(void **state)
{
    reset(-1);
    for (enum io_durable_mode mode = IO_DURABLE_PLAIN; mode <= IO_DURABLE_BACKGROUND; mode++) {
        assert_int_equal(commit(mode), 0);
        expect_calls(FILES - 1, 1);
    }
    files[7].device++;
    assert_int_equal(commit(IO_DURABLE_PLAIN), 0);
    expect_calls(FILES - 2, 2);
}

static void directories_share_the_flush(void **state)
{
    const struct io_sync here = {.folder = "."}, elsewhere = {.folder = "/proc"};
    const struct io_sync gone = {.folder = "/nonexistent/dohle", .gone_ok = true};
    const struct io_sync first = {.file = &files[0]}, second = {.file = &files[1]};
    reset(-1);
    assert_int_equal(posix_sync_all(&posix.io, (struct io_sync[]){here, first, second}, 3), 0);
    expect_calls(2, 1);
    assert_int_equal(posix_sync_all(&posix.io, (struct io_sync[]){here, gone, here}, 3), 0);
    expect_calls(1, 1);
    assert_int_equal(posix_sync_all(&posix.io, (struct io_sync[]){first, elsewhere, here}, 3), 0);
    expect_calls(1, 2);
    assert_int_equal(posix_sync_all(&posix.io, (struct io_sync[]){gone, here, here}, 3), 0);
    expect_calls(0, 2);
    const struct io_sync needed = {.folder = gone.folder};
    assert_int_equal(posix_sync_all(&posix.io, (struct io_sync[]){here, needed}, 2), -ENOENT);
}

static void the_error_of_any_file_is_reported(void **state)
{
    const struct io_sync parts[] = {{.file = &files[0]}, {.file = &files[1]}, {.file = &files[2]}};
    for (int i = 0; i < 3; i++) {
        reset(FIRST_FD + i);
        assert_int_equal(commit(IO_DURABLE_PLAIN), -EIO);
        assert_int_equal(posix_sync_all(&posix.io, parts, 3), -EIO);
    }
}

static int error_of_send(int error)
{
    send_error = error;
    assert_int_equal(platform_send(0, &(struct iovec){&error, 1}, 1, false), -1);
    return errno;
}

static void socket_errors_get_their_usual_numbers(void **state)
{
    struct sockaddr peer;
    assert_int_equal(error_of_send(ENOBUFS), EAGAIN);
    assert_int_equal(error_of_send(EPROTOTYPE), ECONNRESET);
    assert_int_equal(error_of_send(EPIPE), EPIPE);
    assert_int_equal(platform_accept(0, &peer, &(socklen_t){sizeof(peer)}, PLATFORM_BLOCKING), -1);
    assert_int_equal(errno, ECONNABORTED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_commit_ends_with_one_flush),
        cmocka_unit_test(directories_share_the_flush),
        cmocka_unit_test(the_error_of_any_file_is_reported),
        cmocka_unit_test(socket_errors_get_their_usual_numbers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
