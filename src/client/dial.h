/* dial.h - a plain client of one connection, for the tools that look at a server from outside.
 *
 * Resolve, connect, ask: each step has a deadline and tells what went wrong as a value, so that the
 * caller can say what to change. With `security` set, the first request is preceded by the TLS
 * handshake and the first dial_ask() by SASL. Blocking; one thread. */
#pragma once

#include "base/arena.h"
#include "base/view.h"
#include "client/transport.h"
#include "security/tls/tls.h"
#include "wire/wire.h"

#include <sys/socket.h>

#define DIAL_PORT          9092
#define DIAL_ADDRESSES_MAX 16 /* Of one name; more are not tried. */
#define DIAL_FRAME_MAX     (64u * 1024u * 1024u)
#define DIAL_APIS_MAX      128

/* ---- where to ------------------------------------------------------------------------------- */

struct dial_host {
    char name[256];
    uint16_t port;
};

/* "HOST", "HOST:PORT", "[V6]:PORT" or a bare IPv6 address; the port is DIAL_PORT if none is given.
 * False: it is none of these. */
MUST_USE bool dial_host_parse(const char *text, struct dial_host *out);

/* "HOST:PORT", with brackets around an IPv6 address, for people and for configurations. */
#define DIAL_TEXT_BYTES 280
void dial_host_text(const struct dial_host *host, char out[DIAL_TEXT_BYTES]);

struct dial_address {
    struct sockaddr_storage at;
    socklen_t size;
    char host[256]; /* The name that was resolved, for TLS and Kerberos. */
    char text[64];  /* "127.0.0.1:9092", "[::1]:9092" */
};

struct dial_addresses {
    struct dial_address items[DIAL_ADDRESSES_MAX];
    uint32_t count;
};

/* All addresses of a host, in the resolver's order. 0, or a getaddrinfo() code. Blocks as long as
 * the resolver does. */
MUST_USE int dial_resolve(const struct dial_host *host, struct dial_addresses *out);

/* The same address with another port or host? Hosts compare by their bytes. */
MUST_USE bool dial_same_host(const struct dial_address *a, const struct dial_address *b);
MUST_USE uint16_t dial_port(const struct dial_address *address);
MUST_USE bool dial_is_loopback(const struct dial_address *address);

/* A connected socket, or -errno (-ETIMEDOUT after `timeout_ms`). The caller closes it. */
MUST_USE int dial_connect(const struct dial_address *address, int timeout_ms);

/* The same for the first of `count` addresses that accepts. The next one is tried after a failure
 * or DIAL_NEXT_ADDRESS_MS. `*index` is that of the address that has accepted or refused. */
#define DIAL_NEXT_ADDRESS_MS 250
MUST_USE int dial_connect_any(const struct dial_address *addresses,
                              uint32_t count,
                              int timeout_ms,
                              uint32_t *index);

/* ---- asking --------------------------------------------------------------------------------- */

/* Zeroed: plaintext. Threads may share it. */
struct client_security {
    struct tls_context *tls;
    struct sasl_login *login;
};

struct dial_range {
    int16_t min, max; /* max < min: not offered. */
};

enum dial_result {
    DIAL_OK,
    DIAL_CLOSED,  /* The other side closed the connection instead of an answer. */
    DIAL_SILENT,  /* No whole answer in time. */
    DIAL_FOREIGN, /* What came is no answer of this protocol. */
    DIAL_DAMAGED, /* It is an answer whose body cannot be read. */
    DIAL_LACKING, /* The server offers no version of this API that is in the range asked for. */
    DIAL_FAILED,  /* The socket failed: `error`. */
    DIAL_TLS_FAILED,
    DIAL_SASL_UNUSED,    /* The listener has no SASL. */
    DIAL_SASL_MECHANISM, /* The listener does not offer the mechanism. */
    DIAL_SASL_FAILED,
    DIAL_PENDING, /* Only in dial_step.h. */
};

struct dial {
    int fd;              /* -1: not connected. */
    int timeout_ms;      /* Of each step. */
    int64_t deadline_ms; /* No step waits beyond this dial_now_ms(). 0: no such bound. */
    int32_t correlation_id;
    const struct client_transport *transport; /* Borrowed. NULL: the system's. */
    short events;                             /* Of poll(), that the pending steps wait for. */
    uint64_t moved_bytes;                     /* Sent and received. */
    struct dial_setup *setup;                 /* During dial_reach(). */
    struct dial_login *login;                 /* During SASL. */
    struct mem *mem;
    const char *client_id;                 /* Borrowed. NULL: "dohle". */
    uint32_t frame_max;                    /* The largest response in bytes. 0: DIAL_FRAME_MAX. */
    struct dial_range apis[DIAL_APIS_MAX]; /* What dial_versions() learnt. */
    uint8_t first[16];                     /* The first bytes of what came last, */
    uint32_t first_size;                   /* for who must say what it was. */
    int error;                             /* With DIAL_FAILED: the errno. */

    const struct client_security *security; /* Borrowed. NULL: plaintext. */
    struct dial_tls *tls;
    const char *server_name; /* Borrowed. For TLS and Kerberos. NULL: the name that was resolved. */
    char host[256];
    int64_t authenticate_ms;      /* When SASL is next due. */
    enum tls_problem tls_problem; /* With DIAL_TLS_FAILED. */
    char reason[544];
    enum dial_result failure; /* Why dial_reach() failed. */
};

static inline const struct client_transport *dial_transport(const struct dial *dial)
{
    return dial->transport != NULL ? dial->transport : &client_transport_system;
}

static inline int64_t dial_now_ms(const struct dial *dial)
{
    return TRANSPORT(dial_transport(dial), now_ms);
}

/* What a result means, for a person, lower case, no full stop. May point into `dial`. */
const char *dial_result_text(const struct dial *dial, enum dial_result result);

/* The dial_now_ms() at which a step that starts now times out. */
int64_t dial_limit_ms(const struct dial *dial);

/* Connect `dial` (its fd is -1). 0 or -errno. */
MUST_USE int dial_open(struct dial *dial, const struct dial_address *address, int timeout_ms);
void dial_close(struct dial *dial);

/* As dial_open(), to any address of `host` (dial_peers.h). Returns NULL, or the error as constant
 * text, and then sets `failure`. */
MUST_USE const char *dial_open_host(struct dial *dial,
                                    const struct dial_host *host,
                                    int timeout_ms);

/* Connects to the first address of `host` that works, learns its versions and authenticates.
 * Returns NULL, or the error, which may point into `dial`. */
MUST_USE const char *dial_reach(struct dial *dial, const struct dial_host *host, int timeout_ms);

MUST_USE const char *dial_reach_address(struct dial *dial,
                                        const struct dial_address *address,
                                        int timeout_ms);

/* Whether `failure` shows wrong client settings, so that a retry is useless. */
bool dial_was_rejected(const struct dial *dial);

/* Single steps, without effect unless they are due. SASL needs dial_versions() first. */
MUST_USE enum dial_result dial_start_tls(struct dial *dial);
MUST_USE enum dial_result dial_authenticate(struct dial *dial);
const struct tls_session *dial_tls_session(const struct dial *dial); /* NULL: plaintext. */

/* Bytes, until a deadline of dial_now_ms(). `*got` is set in any case. */
MUST_USE enum dial_result dial_send(struct dial *dial, struct view bytes, int64_t limit_ms);
MUST_USE enum dial_result dial_receive(struct dial *dial,
                                       uint8_t *out,
                                       uint32_t size,
                                       int64_t limit_ms,
                                       uint32_t *got);

/* Ask for the server's versions (ApiVersions v4, or v0 where that is too new) and keep them for
 * dial_ask. `out`, a struct api_versions_response, is in the arena. */
struct api_versions_response;
MUST_USE enum dial_result dial_versions(struct dial *dial,
                                        struct arena *arena,
                                        struct api_versions_response *out);

/* Send a request in the highest version that both sides know and that is at most `version_max`, and
 * wait for its answer, whose arrays and views are in the arena. Records that are `external` are
 * sent without a copy. */
struct dial_question {
    const struct wire_api *api;
    const void *request; /* The message's struct. */
    int16_t version_max; /* INT16_MAX: whatever both know. */
};
MUST_USE enum dial_result dial_ask(struct dial *dial,
                                   const struct dial_question *question,
                                   struct arena *arena,
                                   void *response);

/* What else listens there, by what it says to a ClientHello of TLS or by `first`. */
enum dial_smell { DIAL_SMELLS_NOT, DIAL_SMELLS_TLS, DIAL_SMELLS_HTTP };
MUST_USE enum dial_smell dial_smell(const struct dial *dial,
                                    const struct dial_address *address,
                                    int timeout_ms);
