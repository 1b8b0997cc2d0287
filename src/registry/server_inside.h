/* server_inside.h - the listener, its connections, and what their threads share. */
#pragma once

#include <microhttpd.h>
#include <netinet/in.h>
#include <pthread.h>
#include <semaphore.h>

#include "broker/broker.h"
#include "net/transport/transport.h"
#include "registry/server.h"
#include "security/tls/tls.h"
#include "sys/library.h"
#include "sys/memory.h"

#define REGISTRY_MEDIA_TYPE    "application/vnd.schemaregistry.v1+json"
#define REGISTRY_IDLE_S        120
#define REGISTRY_STACK_BYTES   (1024u * 1024u)
#define REGISTRY_SUBJECT_LOCKS 64u

#define REGISTRY_HTTP_FUNCTIONS(X)                                                                 \
    X(MHD_get_version)                                                                             \
    X(MHD_start_daemon)                                                                            \
    X(MHD_stop_daemon)                                                                             \
    X(MHD_add_connection)                                                                          \
    X(MHD_get_connection_info)                                                                     \
    X(MHD_get_connection_values)                                                                   \
    X(MHD_lookup_connection_value)                                                                 \
    X(MHD_create_response_from_buffer)                                                             \
    X(MHD_add_response_header)                                                                     \
    X(MHD_queue_response)                                                                          \
    X(MHD_destroy_response)

struct functions {
    REGISTRY_HTTP_FUNCTIONS(LIBRARY_POINTER)
};

enum registry_peer_state {
    PEER_WAITING, /* For the client. */
    PEER_WORKING,
    PEER_EVICTED,
};

/* One connection. The HTTP library and the TLS relay each hold a reference. */
struct registry_peer {
    struct list link; /* In `peers`, least recently used first. */
    struct registry_server *server;
    struct sockaddr_storage address;
    socklen_t address_size;
    char host[64];
    enum registry_peer_state state; /* These five: under the server's lock. */
    int64_t state_since_ms;
    uint32_t references;
    int client_fd; /* -1 once it is closed. */
    int http_fd;   /* The library's: `client_fd`, or one end of the relay's socket pair; or -1. */
    char certificate_user[TLS_NAME_BYTES]; /* Empty without TLS. */
    uint8_t verified[32];                  /* A digest of the last password that was right. */
};

/* Parsing takes one of a few slots. Large requests have their own, and so delay only each other. */
enum registry_slots { SLOTS_SMALL, SLOTS_LARGE, SLOTS_LOGIN, SLOTS_KINDS };

struct registry_server {
    const struct say *log;
    struct node_listener security;
    const char *version;
    struct view origins; /* The web pages that may call, as a list. */
    bool anonymous_reads;
    char url[96];
    bool loopback;
    int listen_fd, stop_fd;
    struct process *process;
    struct functions http;
    struct MHD_Daemon *daemon;
    pthread_t acceptor;
    sem_t slots[SLOTS_KINDS];
    pthread_mutex_t subject_locks[REGISTRY_SUBJECT_LOCKS];
    uint64_t node_max_bytes;     /* dohle.memory.max; 0: unlimited. */
    struct memory_share memory;  /* Of all requests together. */
    _Atomic uint64_t bulk_bytes; /* Of large bodies that are being received or sent. */

    pthread_mutex_t lock; /* For the rest. */
    pthread_cond_t peer_closed;
    enum { SERVER_BOUND, SERVER_RUNNING, SERVER_STOPPED } state;
    struct list peers;
    uint32_t peer_count;
    struct say_limit failure_log;
};

/* Work for the first shard. `run` calls registry_task_done(), at once or later. */
struct registry_task {
    struct letter letter;
    void (*run)(struct node *first, struct registry_task *task);
    sem_t done;
};

/* Blocks until the task is done. False: the node is stopping, and it has not run. */
MUST_USE bool registry_task_run(struct registry_server *server, struct registry_task *task);
void registry_task_done(struct registry_task *task);

/* Logs a client's failure, rate-limited. `reason` is escaped. */
void registry_peer_log(struct registry_peer *peer, const char *what, const char *reason);

/* A connection that is not WORKING may be closed to make room for a new one. */
void registry_peer_set_state(struct registry_peer *peer, enum registry_peer_state state);

/* Gives `fd` to the HTTP library, which closes it even if this fails. */
void registry_peer_serve(struct registry_peer *peer, int fd);

/* Drops a reference. With `close_client`, closes `client_fd` first. */
void registry_peer_release(struct registry_peer *peer, bool close_client);

/* The connection that the library has on `fd`, or NULL. */
struct registry_peer *registry_peer_of(struct registry_server *server, int fd);

/* The library is about to close the connection. */
void registry_peer_ended(struct registry_peer *peer);

/* tls_relay.c: the thread of a TLS connection. Takes a reference to its registry_peer. */
void *registry_tls_relay(void *peer);

/* http.c. NULL: the library could not start. */
struct MHD_Daemon *registry_http_start(struct registry_server *server);
