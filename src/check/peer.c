/* peer.c - connect, send, receive; every wait ends at a deadline. */
#include "check/peer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "client/dial.h"
#include "client/dial_peers.h"
#include "sys/clock.h"

/* A connection that is not there after this is not there. */
#define PEER_CONNECT_MS 10000

int64_t peer_now_ms(void)
{
    return clock_now_ms();
}

const char *peer_words(enum peer_result result)
{
    switch (result) {
    case PEER_OK: return "answered";
    case PEER_UNREACHABLE: return "cannot be reached";
    case PEER_CLOSED: return "closed the connection";
    case PEER_SILENT: return "did not respond";
    case PEER_STRANGE: return "sent a malformed response";
    }
    return "";
}

static enum peer_result result_of(enum dial_result result)
{
    if (result == DIAL_OK) return PEER_OK;
    return result == DIAL_SILENT ? PEER_SILENT : PEER_CLOSED;
}

const char *peer_connect(const struct check_target *target, struct dial *out)
{
    const struct client_security *security = target->security;
    char *end = NULL;
    unsigned long port = strtoul(target->port, &end, 10);
    struct dial_host host = {.port = (uint16_t)port};
    struct dial_addresses addresses;
    (void)snprintf(host.name, sizeof(host.name), "%s", target->host);
    *out = (struct dial){.fd = -1, .mem = target->mem, .security = security};
    if (*end != '\0' || port > UINT16_MAX) return "invalid port";
    if (security != NULL) return dial_reach(out, &host, PEER_CONNECT_MS);
    if (dial_peers_resolve(&host, &addresses) != 0) return "unknown host";
    return dial_open_host(out, &host, PEER_CONNECT_MS) == NULL ? NULL
                                                               : peer_words(PEER_UNREACHABLE);
}

enum peer_result peer_open(struct check_peer *peer, const struct check_target *target)
{
    *peer = (struct check_peer){.dial = mem_get(target->mem, sizeof(*peer->dial))};
    if (peer->dial != NULL && peer_connect(target, peer->dial) == NULL) return PEER_OK;
    peer_close(peer);
    return PEER_UNREACHABLE;
}

void peer_close(struct check_peer *peer)
{
    if (peer->dial == NULL) return;
    dial_close(peer->dial);
    peer->dial = mem_put(peer->dial->mem, peer->dial, sizeof(*peer->dial));
}

enum peer_result peer_send(struct check_peer *peer, struct view frame)
{
    if (peer->dial == NULL) return PEER_CLOSED;
    return result_of(dial_send(peer->dial, frame, peer_now_ms() + PEER_CONNECT_MS));
}

static enum peer_result read_all(struct check_peer *peer,
                                 uint8_t *out,
                                 uint32_t size,
                                 int64_t deadline_ms)
{
    uint32_t at = 0, got;
    if (peer->peeked) out[at++] = peer->next_byte;
    peer->peeked = false;
    return result_of(dial_receive(peer->dial, out + at, size - at, deadline_ms, &got));
}

bool peer_readable(struct check_peer *peer, int64_t deadline_ms)
{
    if (peer->dial == NULL) return false;
    enum peer_result result = read_all(peer, &peer->next_byte, 1, deadline_ms);
    peer->peeked = result == PEER_OK;
    return result != PEER_SILENT;
}

enum peer_result peer_receive(struct check_peer *peer,
                              struct arena *arena,
                              int64_t deadline_ms,
                              struct view *frame)
{
    uint8_t head[4];

    if (peer->dial == NULL) return PEER_CLOSED;
    enum peer_result result = read_all(peer, head, sizeof(head), deadline_ms);
    if (result != PEER_OK) return result;
    uint32_t size = load_be32(head);
    if (size < 4 || size > WIRE_FRAME_MAX) return PEER_STRANGE;
    uint8_t *bytes = arena_get(arena, size + sizeof(head));
    if (bytes == NULL) return PEER_STRANGE;
    memcpy(bytes, head, sizeof(head));
    result = read_all(peer, bytes + sizeof(head), size, deadline_ms);
    *frame = view_of(bytes, size + (uint32_t)sizeof(head));
    return result;
}

bool peer_ended(const struct check_peer *peer)
{
    return !peer->peeked;
}
