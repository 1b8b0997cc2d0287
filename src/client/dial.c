/* dial.c - see dial.h. */
#include "client/dial.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>

#include "client/dial_connect.h"
#include "client/dial_peers.h"
#include "sys/host_port.h"

/* ---- where to -------------------------------------------------------------------------------- */

bool dial_host_parse(const char *text, struct dial_host *out)
{
    static const char *const schemes[] = {"PLAINTEXT://", "SSL://", "SASL_PLAINTEXT://",
                                          "SASL_SSL://"};
    for (size_t i = 0; i < ARRAY_SIZE(schemes); i++)
        if (strncasecmp(text, schemes[i], strlen(schemes[i])) == 0) text += strlen(schemes[i]);
    struct host_port parts = host_port_split(view_of_string(text));
    if (text[0] == '[' && !parts.bracketed) return false;
    if (!parts.bracketed && strchr(text, ':') != strrchr(text, ':')) /* A bare IPv6 address. */
        parts = (struct host_port){.host = view_of_string(text), .port = VIEW_NULL};
    int32_t port = parts.port.null ? DIAL_PORT : host_port_number(parts.port);
    *out = (struct dial_host){.port = (uint16_t)port};
    if (port < 1 || parts.host.size == 0 || parts.host.size >= sizeof(out->name)) return false;
    memcpy(out->name, parts.host.data, parts.host.size);
    return true;
}

void dial_host_text(const struct dial_host *host, char out[DIAL_TEXT_BYTES])
{
    bool six = strchr(host->name, ':') != NULL;
    (void)snprintf(out, DIAL_TEXT_BYTES, six ? "[%s]:%u" : "%s:%u", host->name, host->port);
}

static void address_text(struct dial_address *address)
{
    char host[INET6_ADDRSTRLEN] = "?";
    const struct sockaddr_in *in = (const struct sockaddr_in *)&address->at;
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)&address->at;
    bool six = address->at.ss_family == AF_INET6;

    if (six) {
        inet_ntop(AF_INET6, &in6->sin6_addr, host, sizeof(host));
    } else {
        inet_ntop(AF_INET, &in->sin_addr, host, sizeof(host));
    }
    (void)snprintf(address->text, sizeof(address->text), six ? "[%s]:%u" : "%s:%u", host,
                   dial_port(address));
}

int dial_resolve(const struct dial_host *host, struct dial_addresses *out)
{
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char port[8];

    out->count = 0;
    (void)snprintf(port, sizeof(port), "%u", host->port);
    int code = getaddrinfo(host_port_lookup_name(host->name), port, &hints, &found);
    if (code != 0) return code;
    for (struct addrinfo *at = found; at != NULL && out->count < DIAL_ADDRESSES_MAX;
         at = at->ai_next) {
        if (at->ai_family != AF_INET && at->ai_family != AF_INET6) continue;
        struct dial_address *address = &out->items[out->count++];
        memset(address, 0, sizeof(*address));
        memcpy(&address->at, at->ai_addr, at->ai_addrlen);
        address->size = at->ai_addrlen;
        address_text(address);
        memcpy(address->host, host->name, sizeof(address->host));
    }
    freeaddrinfo(found);
    return out->count > 0 ? 0 : EAI_NONAME;
}

uint16_t dial_port(const struct dial_address *address)
{
    /* At one place in both forms. */
    return ntohs(((const struct sockaddr_in *)&address->at)->sin_port);
}

bool dial_same_host(const struct dial_address *a, const struct dial_address *b)
{
    if (a->at.ss_family != b->at.ss_family) return false;
    if (a->at.ss_family == AF_INET)
        return ((const struct sockaddr_in *)&a->at)->sin_addr.s_addr ==
               ((const struct sockaddr_in *)&b->at)->sin_addr.s_addr;
    return memcmp(&((const struct sockaddr_in6 *)&a->at)->sin6_addr,
                  &((const struct sockaddr_in6 *)&b->at)->sin6_addr, sizeof(struct in6_addr)) == 0;
}

bool dial_is_loopback(const struct dial_address *address)
{
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)&address->at;
    if (address->at.ss_family == AF_INET6) return IN6_IS_ADDR_LOOPBACK(&in6->sin6_addr);
    return ntohl(((const struct sockaddr_in *)&address->at)->sin_addr.s_addr) >> 24 == 127;
}

/* ---- the socket ------------------------------------------------------------------------------ */

int64_t dial_limit_ms(const struct dial *dial)
{
    int64_t limit_ms = dial_now_ms(dial) + dial->timeout_ms;
    return dial->deadline_ms == 0 ? limit_ms : MIN(limit_ms, dial->deadline_ms);
}

int dial_open(struct dial *dial, const struct dial_address *address, int timeout_ms)
{
    struct dial_report report;
    return dial_open_reporting(dial, address, 1, timeout_ms, &report);
}

const char *dial_open_host(struct dial *dial, const struct dial_host *host, int timeout_ms)
{
    struct dial_addresses addresses;
    int code = dial_peers_resolve(host, &addresses);
    if (code != 0) {
        dial->failure = DIAL_FAILED;
        return gai_strerror(code);
    }
    struct dial_report report;
    code = dial_open_reporting(dial, addresses.items, addresses.count, timeout_ms, &report);
    if (code == 0 || code == -ECONNREFUSED) dial_peers_prefer(host, &addresses.items[report.index]);
    if (code == 0) return NULL;
    dial->failure = code == -ETIMEDOUT ? DIAL_SILENT : DIAL_FAILED;
    return strerror(-code);
}

const char *dial_result_text(const struct dial *dial, enum dial_result result)
{
    switch (result) {
    case DIAL_OK: return "answers";
    case DIAL_CLOSED: return "closed the connection without a response";
    case DIAL_PENDING:
    case DIAL_SILENT: return "timed out";
    case DIAL_FOREIGN: return "responded with something other than the Kafka protocol";
    case DIAL_DAMAGED: return "sent a malformed response";
    case DIAL_LACKING: return "supports no compatible version of this API";
    case DIAL_SASL_UNUSED: return "does not use SASL on this listener; check security.protocol";
    case DIAL_TLS_FAILED:
    case DIAL_SASL_MECHANISM:
    case DIAL_SASL_FAILED: return dial->reason;
    case DIAL_FAILED: return strerror(dial->error);
    }
    return "?";
}

bool dial_was_rejected(const struct dial *dial)
{
    switch (dial->failure) {
    case DIAL_FOREIGN:
    case DIAL_SASL_UNUSED:
    case DIAL_SASL_MECHANISM:
    case DIAL_SASL_FAILED: return true;
    /* A port forwarder also closes the connection while its broker is starting. */
    case DIAL_TLS_FAILED: return dial->tls_problem != TLS_PROBLEM_NOT_TLS;
    default: return false;
    }
}

/* ---- what else it may be --------------------------------------------------------------------- */

/* A ClientHello of TLS 1.2 that offers a few suites: enough for an answer, be it an alert. */
static const uint8_t client_hello[] = {
    0x16, 0x03, 0x01, 0x00, 0x4f,                              /* Handshake record, 79 bytes. */
    0x01, 0x00, 0x00, 0x4b, 0x03, 0x03,                        /* ClientHello, TLS 1.2. */
    'd',  'o',  'h',  'l',  'e',  ' ',  'a',  's',  'k',  's', /* 32 bytes of "random". */
    ' ',  'w',  'h',  'e',  't',  'h',  'e',  'r',  ' ',  'T',  'L',  'S',
    ' ',  'i',  's',  ' ',  's',  'p',  'o',  'k',  'e',  'n',  0x00, /* No session. */
    0x00, 0x06, 0xc0, 0x2f, 0xc0, 0x2b, 0x00, 0x9c,             /* Three suites, AES-128-GCM. */
    0x01, 0x00,                                                 /* No compression. */
    0x00, 0x1c,                                                 /* 28 bytes of extensions: */
    0x00, 0x0a, 0x00, 0x06, 0x00, 0x04, 0x00, 0x17, 0x00, 0x1d, /* groups: P-256, X25519; */
    0x00, 0x0d, 0x00, 0x08, 0x00, 0x06, 0x04, 0x01, 0x04, 0x03, /* signatures: RSA, ECDSA, */
    0x08, 0x04,                                                 /* RSA-PSS with SHA-256; */
    0x00, 0x0b, 0x00, 0x02, 0x01, 0x00,                         /* points: uncompressed. */
};
_Static_assert(sizeof(client_hello) == 5 + 79, "the record says its size");

enum dial_smell dial_smell(const struct dial *dial,
                           const struct dial_address *address,
                           int timeout_ms)
{
    if (dial->first_size >= 4 && memcmp(dial->first, "HTTP", 4) == 0) return DIAL_SMELLS_HTTP;
    struct dial other = {.fd = -1};
    uint8_t answer[2] = {0};
    uint32_t got = 0;
    if (dial_open(&other, address, timeout_ms) != 0) return DIAL_SMELLS_NOT;
    int64_t limit_ms = dial_now_ms(dial) + timeout_ms;
    if (dial_send(&other, view_of(client_hello, sizeof(client_hello)), limit_ms) == DIAL_OK &&
        dial_receive(&other, answer, sizeof(answer), limit_ms, &got) != DIAL_OK)
        got = 0;
    dial_close(&other);
    bool handshake_or_alert = answer[0] == 0x16 || answer[0] == 0x15;
    if (got == 2 && handshake_or_alert && answer[1] == 3) return DIAL_SMELLS_TLS;
    return got == 2 && memcmp(answer, "HT", 2) == 0 ? DIAL_SMELLS_HTTP : DIAL_SMELLS_NOT;
}
