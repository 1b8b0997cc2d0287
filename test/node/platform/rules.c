/* rules.c - exits with 0 if the rules of darwin_rules.c hold, and names each that does not. On
 * Linux it checks the imitation. On a Mac it checks that Darwin has those rules. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef __APPLE__
#include <sys/sysctl.h>
#endif

#define DARWIN_OPEN_MAX    10240
#define LINUX_SOCK_CLOEXEC 02000000

static int missing;

static void expect(const char *rule, bool holds)
{
    if (!holds) missing += printf("missing: %s\n", rule) > 0;
}

static bool binds_twice(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(address);
    for (int i = 0; i < 2; i++) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        if (bind(fd, (struct sockaddr *)&address, size) != 0) return i == 0;
        (void)getsockname(fd, (struct sockaddr *)&address, &size);
    }
    return true;
}

static int poll_one(int fd, short events)
{
    struct pollfd entry = {fd, events, 0};
    (void)poll(&entry, 1, 0);
    return entry.revents;
}

static bool overlaps_a_wildcard(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t size = sizeof(address);
    int first = socket(AF_INET, SOCK_STREAM, 0), second = socket(AF_INET, SOCK_STREAM, 0);
#ifndef __APPLE__ /* The imitation needs it. */
    (void)setsockopt(first, SOL_SOCKET, SO_REUSEPORT, &(int){1}, sizeof(int));
#endif
    if (bind(first, any, size) != 0 || listen(first, 1) != 0) return false;
    (void)getsockname(first, any, &size);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    (void)setsockopt(second, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    return bind(second, any, size) == 0;
}

static bool misses_the_end_of_a_named_pipe(void)
{
    if (mkfifo("pipe", 0600) != 0) return false;
    int input = open("pipe", O_RDONLY | O_NONBLOCK);
    close(open("pipe", O_WRONLY));
    return unlink("pipe") == 0 && poll_one(input, POLLIN) == 0;
}

static bool limits_socket_paths(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (sizeof(address.sun_path) == 104) return true;
    memset(address.sun_path, 'x', 104);
    return bind(socket(AF_UNIX, SOCK_STREAM, 0), (struct sockaddr *)&address, sizeof(address)) != 0;
}

static bool limits_poll(void)
{
    static struct pollfd entries[DARWIN_OPEN_MAX + 1];
    return poll(entries, DARWIN_OPEN_MAX + 1, 0) < 0 && errno == EINVAL;
}

static int send_buffer_bytes(int fd)
{
    int bytes = 0;
    (void)getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, &(socklen_t){sizeof(bytes)});
    return bytes;
}

static void *drain(void *fd)
{
    char bytes[256];
    while (read(*(int *)fd, bytes, sizeof(bytes)) > 0)
        continue;
    return NULL;
}

static bool send_waits_for_room(void)
{
    static char bytes[1 << 20];
    int ends[2];
    pthread_t reader;
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return false;
    if (pthread_create(&reader, NULL, drain, &ends[1]) != 0) return false;
    ssize_t sent = send(ends[0], bytes, sizeof(bytes), MSG_DONTWAIT);
    close(ends[0]);
    pthread_join(reader, NULL);
    return sent == sizeof(bytes);
}

static void *lower_priority(void *unused)
{
    (void)setpriority(PRIO_PROCESS, 0, 19);
    return NULL;
}

/* The imitation aborts instead. */
static bool threads_share_their_priority(void)
{
    int status = 0;
    pid_t child = fork();
    if (child == 0) {
        pthread_t thread;
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0});
        if (pthread_create(&thread, NULL, lower_priority, NULL) == 0) pthread_join(thread, NULL);
        _exit(getpriority(PRIO_PROCESS, 0) != 19);
    }
    return waitpid(child, &status, 0) == child &&
           (status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT));
}

/* An administrator can raise these limits, so a Mac must allow at least what the imitation does. */
static void check_limits(void)
{
    struct rlimit limit = {0};
    (void)getrlimit(RLIMIT_NOFILE, &limit);
#ifdef __APPLE__
    int backlog = 0;
    expect("256 open files", limit.rlim_cur >= 256);
    limit.rlim_cur = DARWIN_OPEN_MAX;
    expect("OPEN_MAX", setrlimit(RLIMIT_NOFILE, &limit) == 0);
    (void)sysctlbyname("kern.ipc.somaxconn", &backlog, &(size_t){sizeof(backlog)}, NULL, 0);
    expect("a backlog of 128", backlog >= 128);
#else
    struct tcp_info info = {0}; /* For a listener, `tcpi_sacked` is the backlog. */
    expect("256 open files", limit.rlim_cur == 256);
    limit.rlim_cur = DARWIN_OPEN_MAX + 1;
    expect("OPEN_MAX", setrlimit(RLIMIT_NOFILE, &limit) != 0);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    (void)listen(fd, 4096);
    (void)getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)});
    expect("a backlog of 128", info.tcpi_sacked == 128);
#endif
}

int main(void)
{
    int ends[2];
    sem_t semaphore;
    pthread_attr_t attributes;
    size_t stack_bytes = 0;
    char directory[] = "/tmp/dohle-rules-XXXXXX";
    if (mkdtemp(directory) == NULL || chdir(directory) != 0) return 1;
    expect("no SOCK_SEQPACKET", socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0);
    expect("no SOCK_CLOEXEC", socket(AF_INET, SOCK_STREAM | LINUX_SOCK_CLOEXEC, 0) < 0);
    expect("no unnamed semaphores", sem_init(&semaphore, 0, 0) != 0);
    check_limits();
    expect("one priority", threads_share_their_priority());
    pthread_attr_init(&attributes);
    pthread_attr_getstacksize(&attributes, &stack_bytes);
    expect("small stacks", stack_bytes == 512 << 10);
    expect("EPERM for a directory", unlink(directory) != 0 && errno == EPERM);
    expect("no second bind", !binds_twice());
    expect("a bind beside a wildcard", overlaps_a_wildcard());
    expect("short socket paths", limits_socket_paths());
    expect("no MSG_DONTWAIT for send", send_waits_for_room());
    expect("socket pairs", socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
    expect("small socket buffers", send_buffer_bytes(ends[0]) == 8192);
    (void)shutdown(ends[1], SHUT_WR);
    expect("the end of input is POLLHUP",
           poll_one(ends[0], POLLIN | POLLOUT) == (POLLIN | POLLHUP));
    close(ends[1]);
    expect("no hangup without events", poll_one(ends[0], 0) == 0);
    (void)dup2(open("/dev/null", O_RDONLY), STDIN_FILENO);
    expect("no poll of a device", poll_one(STDIN_FILENO, POLLIN) == POLLNVAL);
    expect("no end of a named pipe", misses_the_end_of_a_named_pipe());
    expect("no poll beyond OPEN_MAX", limits_poll());
    (void)rmdir(directory);
    return missing;
}
