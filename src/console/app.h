/* app.h - the interface between the HTTP listener and the web console (console/web). */
#pragma once

#include "net/shard.h"
#include "text/out.h"

#define CONSOLE_API             "/console/api/"
#define CONSOLE_PEER_BYTES      48
#define CONSOLE_BASE_PATH_BYTES 200

/* Has passed the peer, Host and Origin checks. Everything is borrowed until the handler returns. */
struct console_request {
    struct console *console;
    const char *path;              /* Not decoded, and without the base path. */
    const char *authorization;     /* The header, or "". */
    const char *origin;            /* The same. */
    char peer[CONSOLE_PEER_BYTES]; /* Numeric. Behind a trusted proxy, the user's address. */
    bool remote;                   /* The peer is not a loopback address. */
    bool maybe_remote; /* Or its listener is on no loopback address, and a sidecar may be the peer.
                        */
    bool peer_is_user; /* A trusted proxy vouches that `peer` is no further proxy. */
    struct mem mem;    /* Bounds this request's memory. */
    struct out body;

    int status; /* The response; 200 unless the handler changes it. */
    const char *type;
    struct out response;
    bool repeatable; /* After an error: nothing has changed, and another node may serve the call. */
};

struct console_app {
    /* GET of / or below /console/, on the listener's thread. Must not block. */
    void (*get)(struct console_request *request);
    /* POST below CONSOLE_API, on a thread of its own. May block. */
    void (*post)(void *context, struct console_request *request);
    void *context;
    /* `host` is numeric, or empty. Any thread. */
    bool (*is_trusted_proxy)(void *context, const char *host);
    struct view base_path; /* Such as "/kafka", or empty. Borrowed. */
};

/* Replaces the response with a plain text error. Returns false. */
bool console_fail(struct console_request *request, int status, const char *format, ...)
    PRINTF(3, 4);

/* Names the socket that `post` waits on, so that a shutdown can interrupt it. Pass -1 before
 * closing the socket. */
void console_watch(struct console_request *request, int fd);

/* Runs `fill` on a shard's thread and waits for it. False: there is no such shard or it did not
 * respond, and `fill` will never run. */
MUST_USE bool console_on_shard(struct console_request *request,
                               uint32_t index,
                               void (*fill)(struct shard *shard, void *argument),
                               void *argument);
