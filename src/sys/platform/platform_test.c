/* platform_test.c - what platform.h promises. test/node/platform runs it on the POSIX build too. */
#include "sys/platform/platform.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include "sys/clock.h"

#define PATIENCE_MS 60000

static struct platform_event events[PLATFORM_EVENTS_MAX];

/* A socket on a free port of 127.0.0.1 that does not listen yet. */
static int bind_free_port(struct sockaddr_in *address)
{
    socklen_t size = sizeof(*address);
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_NONBLOCKING);
    assert_int_equal(bind(fd, (struct sockaddr *)address, size), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)address, &size), 0);
    return fd;
}

/* `ends[0]` is the accepted one. Both block. */
static void connect_pair(int ends[2])
{
    struct sockaddr_in address;
    int listener = bind_free_port(&address);
    assert_int_equal(listen(listener, 1), 0);
    ends[1] = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING);
    assert_int_equal(connect(ends[1], (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(platform_poll(&(struct pollfd){listener, POLLIN, 0}, 1, PATIENCE_MS), 1);
    ends[0] = platform_accept(listener, NULL, NULL, PLATFORM_BLOCKING);
    assert_int_equal(fcntl(ends[0], F_GETFL) & O_NONBLOCK, 0);
    assert_int_equal(fcntl(ends[0], F_GETFD), FD_CLOEXEC);
    close(listener);
}

/* Waits for one event of `fd`, and returns what is ready. */
static int await_ready(int fd, int want)
{
    struct platform_poller *poller = platform_poller_new();
    assert_true(platform_poller_add(poller, fd, want, &fd));
    assert_int_equal(platform_poller_wait(poller, PATIENCE_MS, events), 1);
    assert_ptr_equal(events[0].owner, &fd);
    platform_poller_free(poller);
    return events[0].ready;
}

/* A hangup would discard the requests of a producer that closes at once after acks=0. */
static void the_end_of_input_is_no_hangup(void **state)
{
    int ends[2];
    connect_pair(ends);
    assert_false(platform_peer_has_closed(ends[0]));
    assert_int_equal(platform_send(ends[1], &(struct iovec){ends, 1}, 1, false), 1);
    assert_int_equal(shutdown(ends[1], SHUT_WR), 0);
    for (int64_t until_ms = clock_now_ms() + PATIENCE_MS; !platform_peer_has_closed(ends[0]);)
        assert_true(clock_now_ms() < until_ms);
    assert_int_equal(await_ready(ends[0], PLATFORM_READABLE), PLATFORM_READABLE);
    int both = PLATFORM_READABLE | PLATFORM_WRITABLE;
    assert_int_equal(await_ready(ends[0], both), both);
    close(ends[0]);
    close(ends[1]);
}

static void a_reset_and_a_refusal_are_hangups(void **state)
{
    int ends[2];
    connect_pair(ends);
    const struct linger at_once = {.l_onoff = 1};
    assert_int_equal(setsockopt(ends[1], SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)), 0);
    close(ends[1]);
    assert_true(await_ready(ends[0], PLATFORM_READABLE) & PLATFORM_HANGUP);
    for (int i = 0; i < 2; i++) /* The second would raise SIGPIPE. */
        assert_int_equal(platform_send(ends[0], &(struct iovec){ends, 1}, 1, false), -1);
    close(ends[0]);

    struct sockaddr_in address;
    platform_offer_port(bind_free_port(&address));
    int fd = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_NONBLOCKING);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), -1);
    assert_true(await_ready(fd, PLATFORM_WRITABLE) & PLATFORM_HANGUP);
    assert_true(await_ready(fd, PLATFORM_READABLE | PLATFORM_WRITABLE) & PLATFORM_HANGUP);
    close(fd);
}

static void a_poller_follows_changes_and_wakes(void **state)
{
    int ends[2];
    assert_true(platform_socket_pair(ends, PLATFORM_NONBLOCKING));
    struct platform_poller *poller = platform_poller_new();
    assert_true(platform_poller_add(poller, ends[0], PLATFORM_READABLE, ends));
    assert_int_equal(platform_poller_wait(poller, 0, events), 0);
    assert_true(platform_poller_change(poller, ends[0], PLATFORM_WRITABLE, ends));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(platform_poller_wait(poller, 0, events), 1);
        assert_int_equal(events[0].ready, PLATFORM_WRITABLE);
    }
    platform_poller_remove(poller, ends[0]);
    for (int i = 0; i < 2; i++) {
        platform_poller_wake(poller);
        platform_poller_wake(poller);
        assert_int_equal(platform_poller_wait(poller, -1, events), 1);
        assert_null(events[0].owner);
        assert_int_equal(platform_poller_wait(poller, 0, events), 0);
    }
    platform_poller_free(poller);
    close(ends[0]);
    close(ends[1]);
}

static void a_device_can_be_polled(void **state)
{
    int before = dup(STDIN_FILENO), device = open("/dev/null", O_RDONLY), ends[2];
    assert_true(platform_pipe(ends));
    assert_int_equal(dup2(device, STDIN_FILENO), STDIN_FILENO);
    struct pollfd fds[] = {
        {ends[0],      POLLIN, 0},
        {-1,           POLLIN, 0},
        {STDIN_FILENO, POLLIN, 0}
    };
    assert_int_equal(platform_poll(fds, ARRAY_SIZE(fds), PATIENCE_MS), 1);
    assert_int_equal(fds[0].revents | fds[1].revents, 0);
    assert_int_equal(fds[2].revents, POLLIN);
    (void)dup2(before, STDIN_FILENO);
    close(before);
    close(device);
    close(ends[0]);
    close(ends[1]);
}

static void a_listener_gets_an_offered_port(void **state)
{
    struct sockaddr_in address;
    platform_offer_port(bind_free_port(&address));
    int fd = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING);
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(listen(fd, 1), 0);
    close(fd);
}

/* SO_REUSEPORT lets darwin_rules.c imitate the overlap. */
static void a_port_is_refused_until_its_listener_closes(void **state)
{
    for (int wildcard_first = 0; wildcard_first < 2; wildcard_first++) {
        struct sockaddr_in address = {.sin_family = AF_INET};
        struct sockaddr *any = (struct sockaddr *)&address;
        socklen_t size = sizeof(address);
        int other = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING);
        address.sin_addr.s_addr = htonl(wildcard_first ? INADDR_ANY : INADDR_LOOPBACK);
        assert_int_equal(setsockopt(other, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int)), 0);
        assert_int_equal(platform_bind(other, any, size), 0);
        assert_int_equal(listen(other, 4), 0);
        assert_int_equal(getsockname(other, any, &size), 0);

        int client = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING);
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        assert_int_equal(connect(client, any, size), 0);
        close(platform_accept(other, NULL, NULL, PLATFORM_BLOCKING)); /* It stays in TIME_WAIT. */
        close(client);

        int fd = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING);
        address.sin_addr.s_addr = htonl(wildcard_first ? INADDR_LOOPBACK : INADDR_ANY);
        assert_int_equal(platform_bind(fd, any, size), -1);
        assert_int_equal(errno, EADDRINUSE);
        close(other);
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        assert_int_equal(platform_bind(fd, any, size), 0);
        close(fd);
    }
}

static void the_end_of_a_named_pipe_is_reported(void **state)
{
    char directory[] = "/tmp/dohle-platform-XXXXXX", path[64];
    assert_non_null(mkdtemp(directory));
    (void)snprintf(path, sizeof(path), "%s/pipe", directory);
    assert_int_equal(mkfifo(path, 0600), 0);
    struct pollfd input = {open(path, O_RDONLY | O_NONBLOCK), POLLIN, 0};
    int output = open(path, O_WRONLY);
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(directory), 0);
    assert_int_equal(platform_poll(&input, 1, 0), 0);
    close(output);
    assert_int_equal(platform_poll(&input, 1, PATIENCE_MS), 1);
    assert_int_equal(read(input.fd, path, 1), 0);
    close(input.fd);
}

static void *post_from_a_deep_stack(void *semaphore)
{
    volatile uint8_t frame[1u << 20];
    sigset_t blocked;
    for (size_t at = sizeof(frame); at > 0; at -= 1024)
        frame[at - 1] = 1;
    pthread_sigmask(SIG_BLOCK, NULL, &blocked);
    platform_semaphore_post(semaphore);
    return sigismember(&blocked, SIGTERM) && !sigismember(&blocked, SIGSEGV) ? semaphore : NULL;
}

static void a_semaphore_counts_and_times_out(void **state)
{
    struct platform_semaphore semaphore;
    platform_semaphore_init(&semaphore, 1);
    assert_true(platform_semaphore_wait(&semaphore, 0));
    assert_false(platform_semaphore_wait(&semaphore, 0));
    int64_t deadline_ms = clock_now_ms() + 20;
    assert_false(platform_semaphore_wait(&semaphore, deadline_ms));
    assert_true(clock_now_ms() >= deadline_ms);
    pthread_t thread;
    void *result = NULL;
    assert_int_equal(
        platform_thread_start(&thread, PLATFORM_STACK_BYTES, post_from_a_deep_stack, &semaphore),
        0);
    assert_true(platform_semaphore_wait(&semaphore, INT64_MAX));
    platform_semaphore_destroy(&semaphore);
    pthread_join(thread, &result);
    assert_non_null(result);
}

static void a_lock_excludes_other_descriptors(void **state)
{
    char path[] = "/tmp/dohle-platform-XXXXXX";
    int first = mkstemp(path), second = open(path, O_RDWR);
    assert_int_equal(unlink(path), 0);
    assert_true(platform_lock_file(first));
    assert_false(platform_lock_file(second));
    assert_int_equal(errno, EWOULDBLOCK);
    close(first);
    assert_true(platform_lock_file(second));
    close(second);
}

static void files_and_directories_can_share_a_flush(void **state)
{
    char directory[] = "/tmp/dohle-platform-XXXXXX", path[64];
    assert_non_null(mkdtemp(directory));
    (void)snprintf(path, sizeof(path), "%s/file", directory);
    int file = open(path, O_WRONLY | O_CREAT, 0600), names = open(directory, O_RDONLY);
    assert_int_equal(write(file, "x", 1), 1);
    assert_int_equal(platform_write_to_device(names), 0);
    assert_int_equal(platform_sync_file(file), 0);
    assert_int_equal(platform_write_to_device(file), 0);
#ifdef __APPLE__
    assert_int_equal(platform_filesystem_journal(directory), PLATFORM_JOURNAL_PRESENT);
    assert_int_not_equal(fcntl(names, F_FULLFSYNC), -1);
#endif
    assert_int_equal(unlink(path), 0);
    assert_int_equal(rmdir(directory), 0);
    assert_int_equal(platform_sync_directory(names), 0);
    close(file);
    close(names);
    assert_int_equal(platform_write_to_device(file), -1);
}

static pid_t start_shell(const char *script, struct platform_launch launch)
{
    const char *const words[] = {"sh", "-c", script, NULL};
    launch.program = "/bin/sh";
    launch.words = words;
    pid_t child = platform_child_start(&launch);
    assert_true(child > 0);
    return child;
}

static void a_child_gets_only_what_it_is_given(void **state)
{
    int output[2], memory = platform_shared_memory(4096);
    char script[128], text[32] = "";
    assert_true(platform_pipe(output));
    (void)snprintf(script, sizeof(script),
                   "test -e /dev/fd/%d && test ! -e /dev/fd/%d && echo $BIRD; exit 7", memory,
                   output[0]);
    pid_t child =
        start_shell(script, (struct platform_launch){
                                .variable = "BIRD=jackdaw", .output = output[1], .kept = {memory}});
    close(output[1]);
    assert_int_equal(platform_child_wait(child).code, 7);
    assert_int_equal(read(output[0], text, sizeof(text) - 1), 8);
    assert_string_equal(text, "jackdaw\n");
    close(output[0]);
    close(memory);

    const char *const words[] = {"missing", NULL};
    assert_int_equal(
        platform_child_start(&(struct platform_launch){.program = "/nonexistent", .words = words}),
        -1);
    assert_int_equal(errno, ENOENT);
}

static void a_child_can_be_paused_and_ended(void **state)
{
    pid_t child = start_shell("exec sleep 600", (struct platform_launch){0});
    platform_child_order(child, PLATFORM_ORDER_PAUSE);
    assert_true(platform_child_await_pause(child));
    platform_child_order(child, PLATFORM_ORDER_STOP);
    struct platform_exit ended = platform_child_wait(child);
    assert_true(ended.code == 128 + SIGTERM && ended.signal == SIGTERM && !ended.crashed);

    child = start_shell("ulimit -c 0; kill -ABRT $$", (struct platform_launch){0});
    assert_false(platform_child_await_pause(child));
    assert_true(platform_child_wait(child).crashed);
}

static void an_attribute_is_read_back_if_it_was_set(void **state)
{
    FILE *file = tmpfile();
    char value[4] = "";
    assert_non_null(file);
    assert_false(platform_get_attribute(fileno(file), "user.test", value, sizeof(value)));
    bool is_set = platform_set_attribute(fileno(file), "user.test", "abc", sizeof(value));
    assert_int_equal(platform_get_attribute(fileno(file), "user.test", value, sizeof(value)),
                     is_set);
    assert_string_equal(value, is_set ? "abc" : "");
    assert_int_equal(fclose(file), 0);
}

static void keepalive_can_be_turned_on(void **state)
{
    int fd = platform_socket(AF_INET, SOCK_STREAM, PLATFORM_BLOCKING), on = 0;
    socklen_t size = sizeof(on);
    platform_keep_alive(fd);
    assert_int_equal(getsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, &size), 0);
    assert_int_not_equal(on, 0);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_end_of_input_is_no_hangup),
        cmocka_unit_test(a_reset_and_a_refusal_are_hangups),
        cmocka_unit_test(a_poller_follows_changes_and_wakes),
        cmocka_unit_test(a_device_can_be_polled),
        cmocka_unit_test(a_listener_gets_an_offered_port),
        cmocka_unit_test(a_port_is_refused_until_its_listener_closes),
        cmocka_unit_test(keepalive_can_be_turned_on),
        cmocka_unit_test(the_end_of_a_named_pipe_is_reported),
        cmocka_unit_test(a_semaphore_counts_and_times_out),
        cmocka_unit_test(a_lock_excludes_other_descriptors),
        cmocka_unit_test(files_and_directories_can_share_a_flush),
        cmocka_unit_test(an_attribute_is_read_back_if_it_was_set),
        cmocka_unit_test(a_child_gets_only_what_it_is_given),
        cmocka_unit_test(a_child_can_be_paused_and_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
