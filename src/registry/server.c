/* server.c - listens, accepts and limits connections; see server.h.
 *
 * Each connection has a thread of the HTTP library, so a request may block. At the limit, a new
 * connection replaces the one that has kept the server waiting for the longest time. If all are
 * busy, it waits for a while and is then refused. */
#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "broker/registry/store.h"
#include "core/config.h"
#include "registry/server_inside.h"
#include "sys/clock.h"
#include "sys/descriptors.h"
#include "sys/host_port.h"

#define CONNECTIONS_MAX 1024u
#define BACKLOG         1024
#define RETRY_MS        10
#define EVICT_AFTER_MS  250 /* A client has this long to send its request. */
#define REFUSE_AFTER_MS 5000
/* Of dohle.memory.max. A connection's buffers and stack take about an eighth of this. */
#define NODE_BYTES_PER_CONNECTION (1024U * 1024U)

/* ---- tasks ----------------------------------------------------------------------------------- */

static void task_opened(void *shard, struct letter *letter)
{
    struct registry_task *task = container_of(letter, struct registry_task, letter);
    task->run(node_of(shard), task);
}

bool registry_task_run(struct registry_server *server, struct registry_task *task)
{
    task->letter = (struct letter){.open = task_opened};
    sem_init(&task->done, 0, 0);
    pthread_mutex_lock(&server->lock);
    bool posted = server->state == SERVER_RUNNING;
    if (posted) shard_post(server->process->shards[0], &task->letter);
    pthread_mutex_unlock(&server->lock);
    while (posted && sem_wait(&task->done) != 0)
        assert(errno == EINTR);
    sem_destroy(&task->done);
    return posted;
}

void registry_task_done(struct registry_task *task)
{
    sem_post(&task->done);
}

/* ---- connections ----------------------------------------------------------------------------- */

void registry_peer_log(struct registry_peer *peer, const char *what, const char *reason)
{
    struct registry_server *server = peer->server;
    char text[512];
    char note[SAY_DROPPED_NOTE_BYTES];
    uint32_t dropped = 0;
    pthread_mutex_lock(&server->lock);
    bool allowed = say_allowed(&server->failure_log, clock_now_ms(), &dropped);
    pthread_mutex_unlock(&server->lock);
    if (allowed)
        say(server->log, SAY_INFO, SAY_IN_NET, "schema registry: %s from %s: %s%s", what,
            peer->host, say_bytes(view_of_string(reason), text, sizeof(text)),
            say_dropped_note(dropped, note));
}

void registry_peer_set_state(struct registry_peer *peer, enum registry_peer_state state)
{
    pthread_mutex_lock(&peer->server->lock);
    if (peer->state != PEER_EVICTED) peer->state = state;
    peer->state_since_ms = clock_now_ms();
    list_remove(&peer->link);
    list_append(&peer->server->peers, &peer->link);
    pthread_mutex_unlock(&peer->server->lock);
}

/* Under the lock. */
static void peer_unreference(struct registry_peer *peer)
{
    if (--peer->references > 0) return;
    list_remove(&peer->link);
    peer->server->peer_count--;
    pthread_cond_broadcast(&peer->server->peer_closed);
    explicit_bzero(peer->verified, sizeof(peer->verified));
    free(peer);
}

/* Under the lock. */
static void peer_forget_http(struct registry_peer *peer)
{
    if (peer->client_fd == peer->http_fd) peer->client_fd = -1;
    peer->http_fd = -1;
    peer_unreference(peer);
}

static struct registry_peer *peer_find(struct registry_server *server, int fd)
{
    for (struct list *at = server->peers.previous; at != &server->peers; at = at->previous)
        if (container_of(at, struct registry_peer, link)->http_fd == fd)
            return container_of(at, struct registry_peer, link);
    return NULL;
}

void registry_peer_release(struct registry_peer *peer, bool close_client)
{
    struct registry_server *server = peer->server;
    pthread_mutex_lock(&server->lock);
    if (close_client) close(peer->client_fd);
    if (close_client) peer->client_fd = -1;
    peer_unreference(peer);
    pthread_mutex_unlock(&server->lock);
}

struct registry_peer *registry_peer_of(struct registry_server *server, int fd)
{
    pthread_mutex_lock(&server->lock);
    struct registry_peer *peer = peer_find(server, fd);
    pthread_mutex_unlock(&server->lock);
    return peer;
}

void registry_peer_ended(struct registry_peer *peer)
{
    struct registry_server *server = peer->server;
    pthread_mutex_lock(&server->lock);
    peer_forget_http(peer);
    pthread_mutex_unlock(&server->lock);
}

/* Without memory, the library closes a connection and does not tell. Its descriptor's next use
 * does. The lock keeps the library from stopping meanwhile. Its callbacks take the lock too, but
 * since version 0.9.72 this call only queues the connection for the library's own thread. */
void registry_peer_serve(struct registry_peer *peer, int fd)
{
    struct registry_server *server = peer->server;
    pthread_mutex_lock(&server->lock);
    struct registry_peer *lost = peer_find(server, fd);
    if (lost != NULL) peer_forget_http(lost);
    peer->http_fd = fd;
    peer->references++;
    bool running = server->state == SERVER_RUNNING;
    if (!running) close(fd);
    if (!running ||
        server->http.MHD_add_connection(server->daemon, fd, (struct sockaddr *)&peer->address,
                                        peer->address_size) != MHD_YES)
        peer_forget_http(peer);
    pthread_mutex_unlock(&server->lock);
}

/* Under the lock. A connection without a descriptor is about to end. */
static void evict(struct registry_peer *peer)
{
    peer->state = PEER_EVICTED;
    if (peer->client_fd >= 0) shutdown(peer->client_fd, SHUT_RDWR);
}

/* All together get an eighth of the process's descriptors and memory. A TLS connection takes three
 * descriptors and two threads. */
static uint32_t connections_max(const struct registry_server *server)
{
    bool tls = listener_uses_tls(server->security.protocol);
    uint64_t count = descriptors_limit() / (tls ? 24 : 8);
    if (server->node_max_bytes > 0)
        count = MIN(count, server->node_max_bytes / NODE_BYTES_PER_CONNECTION / (tls ? 2 : 1));
    return (uint32_t)MIN(MAX(count, 4U), CONNECTIONS_MAX);
}

/* False: no connection has ended yet. */
static bool make_room(struct registry_server *server)
{
    uint32_t limit = connections_max(server);
    pthread_mutex_lock(&server->lock);
    if (server->peer_count >= limit) {
        int64_t now_ms = clock_now_ms();
        int64_t until_ms = now_ms + RETRY_MS;
        list_foreach (link, &server->peers) {
            struct registry_peer *peer = container_of(link, struct registry_peer, link);
            if (peer->state != PEER_WAITING) continue;
            if (now_ms - peer->state_since_ms < EVICT_AFTER_MS) break;
            evict(peer);
            until_ms = now_ms + 1000;
            break;
        }
        struct timespec until = {until_ms / 1000, until_ms % 1000 * 1000000};
        (void)pthread_cond_clockwait(&server->peer_closed, &server->lock, CLOCK_MONOTONIC, &until);
    }
    bool room = server->peer_count < limit;
    pthread_mutex_unlock(&server->lock);
    return room;
}

static bool start_thread(pthread_t *thread, void *(*main)(void *), void *argument)
{
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, REGISTRY_STACK_BYTES);
    bool started = pthread_create(thread, &attributes, main, argument) == 0;
    pthread_attr_destroy(&attributes);
    return started;
}

/* False: there is a shortage. */
static bool accept_one(struct registry_server *server)
{
    const int one = 1;
    struct registry_peer *peer = malloc(sizeof(*peer));
    if (peer == NULL) return false;
    *peer = (struct registry_peer){.server = server,
                                   .address_size = sizeof(peer->address),
                                   .state_since_ms = clock_now_ms(),
                                   .references = 1,
                                   .http_fd = -1};
    int fd = accept4(server->listen_fd, (struct sockaddr *)&peer->address, &peer->address_size,
                     SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
        bool vanished = errno == EAGAIN || errno == ECONNABORTED;
        free(peer);
        return vanished;
    }
    peer->client_fd = fd;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    (void)getnameinfo((struct sockaddr *)&peer->address, peer->address_size, peer->host,
                      sizeof(peer->host), NULL, 0, NI_NUMERICHOST);
    pthread_mutex_lock(&server->lock);
    list_append(&server->peers, &peer->link);
    server->peer_count++;
    pthread_mutex_unlock(&server->lock);
    pthread_t thread;
    if (!listener_uses_tls(server->security.protocol)) {
        registry_peer_serve(peer, fd);
        registry_peer_release(peer, false);
    } else if (start_thread(&thread, registry_tls_relay, peer)) {
        pthread_detach(thread);
    } else {
        registry_peer_release(peer, true);
    }
    return true;
}

/* A TLS client only sees its connection end, because a handshake would need a thread. */
static void refuse_one(struct registry_server *server)
{
    static const char response[] =
        "HTTP/1.1 503 Service Unavailable\r\nContent-Type: " REGISTRY_MEDIA_TYPE
        "\r\nRetry-After: 1\r\nConnection: close\r\n\r\n"
        "{\"error_code\":503,\"message\":\"All of the registry's connections are busy; try again\"}";
    char request[16 * 1024];
    uint32_t dropped = 0;
    int fd = accept4(server->listen_fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) return;
    (void)recv(fd, request, sizeof(request), 0); /* Unread data would reset the connection. */
    if (!listener_uses_tls(server->security.protocol))
        (void)send(fd, response, strlen(response), MSG_NOSIGNAL);
    close(fd);
    registry_store_count_request(server->process->registry, MHD_HTTP_SERVICE_UNAVAILABLE);
    pthread_mutex_lock(&server->lock);
    bool allowed = say_allowed(&server->failure_log, clock_now_ms(), &dropped);
    pthread_mutex_unlock(&server->lock);
    if (allowed)
        say(server->log, SAY_WARN, SAY_IN_NET,
            "schema registry: refused a connection, because all %u are busy; dohle.memory.max and "
            "the limit of open files set that number",
            connections_max(server));
}

static void *acceptor_main(void *argument)
{
    struct registry_server *server = argument;
    struct pollfd fds[] = {
        {.fd = server->listen_fd, .events = POLLIN},
        {.fd = server->stop_fd,   .events = POLLIN}
    };
    int64_t full_since_ms = INT64_MAX; /* Since when a new connection has found no room. */
    for (;;) {
        int ready = poll(fds, ARRAY_SIZE(fds), full_since_ms == INT64_MAX ? -1 : 0);
        if (ready == 0) full_since_ms = INT64_MAX;
        if (ready <= 0) continue;
        if (fds[1].revents != 0) return NULL;
        if (make_room(server)) {
            full_since_ms = INT64_MAX;
            if (!accept_one(server)) (void)poll(&fds[1], 1, RETRY_MS);
            continue;
        }
        full_since_ms = MIN(full_since_ms, clock_now_ms());
        if (clock_now_ms() - full_since_ms >= REFUSE_AFTER_MS) refuse_one(server);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void log_listen_error(const struct say *log, const char *address, int error)
{
    say(log, SAY_ERROR, SAY_IN_NET, "could not listen on dohle.registry.listener = %s: %s%s",
        address, error == EINVAL ? "expected IP-ADDRESS:PORT" : strerror(error),
        error == EADDRINUSE ? "; stop the other registry, or choose another port" : "");
}

/* Sets the URL. 0 or an errno. */
static int bind_address(struct registry_server *server, const char *text)
{
    const int one = 1;
    struct sockaddr_storage address;
    socklen_t size = 0;
    char host[INET6_ADDRSTRLEN];
    char port[8];
    if (host_port_address(text, &address, &size) < 0) return EINVAL;
    int fd = socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    server->listen_fd = fd;
    if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one)) != 0 ||
        bind(fd, (struct sockaddr *)&address, size) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &size) != 0)
        return errno;
    if (getnameinfo((struct sockaddr *)&address, size, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return EINVAL;
    bool six = address.ss_family == AF_INET6;
    (void)snprintf(server->url, sizeof(server->url), "%s://%s%s%s:%s",
                   listener_uses_tls(server->security.protocol) ? "https" : "http", six ? "[" : "",
                   host, six ? "]" : "", port);
    server->loopback = strcmp(host, "::1") == 0 || strncmp(host, "127.", 4) == 0 ||
                       strncmp(host, "::ffff:127.", 11) == 0;
    return 0;
}

static bool load_library(struct registry_server *server)
{
    static const char *const files[] = {"libmicrohttpd.so.12", "libmicrohttpd.so", NULL};
    static const struct library_symbol symbols[] = {REGISTRY_HTTP_FUNCTIONS(LIBRARY_SYMBOL)};
    const char *error = library_load_any(files, symbols, ARRAY_SIZE(symbols), &server->http);
    if (error != NULL) {
        say(server->log, SAY_ERROR, SAY_IN_NET,
            "dohle.registry.listener needs libmicrohttpd, which cannot be loaded: %s", error);
        return false;
    }
    const char *version = server->http.MHD_get_version();
    if (strverscmp(version, "0.9.72") >= 0) return true; /* See registry_peer_serve(). */
    say(server->log, SAY_ERROR, SAY_IN_NET,
        "dohle.registry.listener needs libmicrohttpd 0.9.72 or later, but %s is installed",
        version);
    return false;
}

struct registry_server *registry_server_open(const char *address,
                                             const struct node_listener *security,
                                             const char *version,
                                             const struct say *log)
{
    static const unsigned slots[SLOTS_KINDS] = {4, 2, 2};
    struct registry_server *server = malloc(sizeof(*server));
    if (server == NULL) {
        log_listen_error(log, address, ENOMEM);
        return NULL;
    }
    *server = (struct registry_server){.log = log,
                                       .security = *security,
                                       .version = version,
                                       .listen_fd = -1,
                                       .stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK),
                                       .lock = PTHREAD_MUTEX_INITIALIZER,
                                       .peer_closed = PTHREAD_COND_INITIALIZER};
    int error = server->stop_fd < 0 ? errno : bind_address(server, address);
    list_init(&server->peers);
    for (size_t i = 0; i < SLOTS_KINDS; i++)
        sem_init(&server->slots[i], 0, slots[i]);
    for (size_t i = 0; i < REGISTRY_SUBJECT_LOCKS; i++)
        pthread_mutex_init(&server->subject_locks[i], NULL);
    if (error != 0) log_listen_error(log, address, error);
    return error == 0 && load_library(server) ? server : registry_server_close(server);
}

const char *registry_server_url(const struct registry_server *server)
{
    return server->url;
}

static void read_settings(struct registry_server *server, const struct node *node)
{
    server->node_max_bytes = (uint64_t)broker_setting_number(node, "dohle.memory.max");
    server->origins = broker_setting(node, VIEW("dohle.registry.access.control.allow.origin"));
    if (!config_parse_bool(broker_setting(node, VIEW("dohle.registry.anonymous.read.enable")),
                           &server->anonymous_reads))
        server->anonymous_reads = false;
}

bool registry_server_start(struct registry_server *server, struct process *process)
{
    assert(process->registry != NULL);
    server->process = process;
    read_settings(server, process->peers[0]);
    memory_share(&server->memory, process->peers[0]->mem, server->node_max_bytes / 4);
    if (listen(server->listen_fd, BACKLOG) != 0) {
        log_listen_error(server->log, strstr(server->url, "//") + 2, errno);
        return false;
    }
    struct registry_listener *listener = registry_store_listener(process->registry);
    listener->security = server->security;
    (void)snprintf(listener->url, sizeof(listener->url), "%s", server->url);
    server->daemon = registry_http_start(server);
    server->state = SERVER_RUNNING;
    if (server->daemon != NULL && start_thread(&server->acceptor, acceptor_main, server))
        return true;
    server->state = SERVER_BOUND;
    say(server->log, SAY_ERROR, SAY_IN_NET, "could not create the schema registry's threads");
    return false;
}

void registry_server_stop(struct registry_server *server)
{
    if (server == NULL || server->state != SERVER_RUNNING) return;
    pthread_mutex_lock(&server->lock);
    server->state = SERVER_STOPPED;
    pthread_cond_broadcast(&server->peer_closed);
    pthread_mutex_unlock(&server->lock);
    (void)eventfd_write(server->stop_fd, 1);
    pthread_join(server->acceptor, NULL);
    close(server->listen_fd);
    server->listen_fd = -1;
}

struct registry_server *registry_server_close(struct registry_server *server)
{
    if (server == NULL) return NULL;
    assert(server->state != SERVER_RUNNING);
    if (server->daemon != NULL) server->http.MHD_stop_daemon(server->daemon);
    pthread_mutex_lock(&server->lock);
    list_foreach (link, &server->peers) {
        struct registry_peer *peer = container_of(link, struct registry_peer, link);
        if (peer->client_fd != peer->http_fd) evict(peer);
        if (peer->http_fd >= 0) peer_forget_http(peer);
    }
    while (server->peer_count > 0)
        pthread_cond_wait(&server->peer_closed, &server->lock);
    pthread_mutex_unlock(&server->lock);
    if (server->listen_fd >= 0) close(server->listen_fd);
    if (server->stop_fd >= 0) close(server->stop_fd);
    free(server);
    return NULL;
}
