/* dial.c - see dial.h. */
#include "client/dial.h"
#include "sys/clock.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include "base/bytes.h"
#include "client/dial_connect.h"
#include "client/dial_peers.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/errors.h"
#include "sys/host_port.h"
#include "sys/platform/platform.h"
#include "text/frame.h"

#define API_VERSIONS_KEY 18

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
    int64_t limit_ms = clock_now_ms() + dial->timeout_ms;
    return dial->deadline_ms == 0 ? limit_ms : MIN(limit_ms, dial->deadline_ms);
}

int dial_open_reporting(struct dial *dial,
                        const struct dial_address *addresses,
                        uint32_t count,
                        int timeout_ms,
                        struct dial_report *report)
{
    assert(dial->fd < 0);
    dial->timeout_ms = timeout_ms;
    int fd =
        dial_connect_reporting(addresses, count, (int)clock_left_ms(dial_limit_ms(dial)), report);
    if (fd < 0) return fd;
    dial->fd = fd;
    dial->first_size = 0;
    dial->authenticate_ms = 0;
    memcpy(dial->host, addresses[report->index].host, sizeof(dial->host));
    for (uint32_t i = 0; i < DIAL_APIS_MAX; i++)
        dial->apis[i] = (struct dial_range){0, -1};
    return 0;
}

int dial_open(struct dial *dial, const struct dial_address *address, int timeout_ms)
{
    struct dial_report report;
    return dial_open_reporting(dial, address, 1, timeout_ms, &report);
}

static const char *open_failed(struct dial *dial, int code)
{
    dial->failure = code == -ETIMEDOUT ? DIAL_SILENT : DIAL_FAILED;
    return strerror(-code);
}

/* Connects to one of the host's addresses in `left`, and removes it from them. An address that
 * refuses is preferred too, because its server may be restarting. */
static int open_next(struct dial *dial,
                     const struct dial_host *host,
                     struct dial_addresses *left,
                     int timeout_ms)
{
    struct dial_report report;
    int code = dial_open_reporting(dial, left->items, left->count, timeout_ms, &report);
    uint32_t index = report.index;
    if (code == 0 || code == -ECONNREFUSED) dial_peers_prefer(host, &left->items[index]);
    left->count--;
    memmove(left->items + index, left->items + index + 1,
            (left->count - index) * sizeof(*left->items));
    return code;
}

const char *dial_open_host(struct dial *dial, const struct dial_host *host, int timeout_ms)
{
    struct dial_addresses addresses;
    int code = dial_peers_resolve(host, &addresses);
    if (code != 0) {
        dial->failure = DIAL_FAILED;
        return gai_strerror(code);
    }
    code = open_next(dial, host, &addresses, timeout_ms);
    return code == 0 ? NULL : open_failed(dial, code);
}

/* ---- frames ---------------------------------------------------------------------------------- */

static struct frame_header next_header(struct dial *dial)
{
    return (struct frame_header){
        ++dial->correlation_id,
        view_of_string(dial->client_id != NULL ? dial->client_id : "dohle")};
}

/* The next frame, in the arena. */
static enum dial_result receive_frame(struct dial *dial, struct arena *arena, struct view *out)
{
    int64_t limit_ms = dial_limit_ms(dial);
    uint8_t head[8];
    uint32_t got;

    enum dial_result result = dial_receive(dial, head, sizeof(head), limit_ms, &got);
    memcpy(dial->first, head, got);
    dial->first_size = got;
    if (result != DIAL_OK) return got > 0 && result != DIAL_FAILED ? DIAL_FOREIGN : result;
    uint32_t size = load_be32(head);
    bool ours = (int32_t)load_be32(head + 4) == dial->correlation_id - dial->unread_count;
    if (size < 4 || size > (dial->frame_max > 0 ? dial->frame_max : DIAL_FRAME_MAX) || !ours)
        return DIAL_FOREIGN;
    uint8_t *bytes = arena_take(arena, (size_t)size + 4);
    if (bytes == NULL) return DIAL_DAMAGED;
    memcpy(bytes, head, sizeof(head));
    result = dial_receive(dial, bytes + 8, size - 4, limit_ms, &got);
    *out = view_of(bytes, size + 4);
    return result;
}

static enum dial_result read_version(struct dial *dial,
                                     const struct dial_question *question,
                                     struct arena *arena,
                                     void *response)
{
    const struct wire_api *api = question->api;
    int16_t version = question->version_max;
    struct view frame;
    enum dial_result result = receive_frame(dial, arena, &frame);
    if (result != DIAL_OK) return result;
    struct reader in = reader_of(view_of(frame.data + 8, frame.size - 8));
    if (wire_response_header_version(api, version) >= 1) {
        /* The header's tags: none that is known. */
        uint32_t tags = reader_u8(&in);
        if (tags != 0) return DIAL_DAMAGED;
    }
    bool fine = wire_decode(&in, wire_form(api->response, version), arena, response);
    return fine ? DIAL_OK : DIAL_DAMAGED;
}

static enum dial_result send_frame(struct dial *dial,
                                   struct view frame,
                                   const struct frame_gaps *gaps)
{
    int64_t limit_ms = dial_limit_ms(dial);
    uint32_t at = 0;
    for (uint32_t i = 0; i < gaps->count; i++) {
        const struct wire_gap *gap = &gaps->items[i];
        enum dial_result result = dial_send(dial, view_of(frame.data + at, gap->at - at), limit_ms);
        if (result == DIAL_OK) result = dial_send(dial, view_of(gap->token, gap->size), limit_ms);
        if (result != DIAL_OK) return result;
        at = gap->at;
    }
    return dial_send(dial, view_of(frame.data + at, frame.size - at), limit_ms);
}

/* Send a request in this version and read its answer into `response`. */
static enum dial_result ask_version(struct dial *dial,
                                    const struct dial_question *question,
                                    struct arena *arena,
                                    void *response)
{
    struct frame_kind kind = frame_kind_of(question->api->request, question->version_max);
    struct frame_header header = next_header(dial);
    struct frame_gaps gaps;
    struct view frame = frame_encode_external(&kind, &header, question->request, arena, &gaps);

    if (frame.null) return DIAL_DAMAGED;
    enum dial_result result = send_frame(dial, frame, &gaps);
    /* Who closes because of what was sent may still have said something. */
    if (response == NULL || (result != DIAL_OK && result != DIAL_CLOSED)) return result;
    return read_version(dial, question, arena, response);
}

static struct dial_question negotiate(const struct dial *dial, struct dial_question question)
{
    question.version_max = MIN(question.version_max, question.api->stable_max);
    question.version_max = MIN(question.version_max, dial->apis[question.api->key].max);
    return question;
}

enum dial_result dial_read_response(struct dial *dial,
                                    const struct dial_question *question,
                                    struct arena *arena,
                                    void *response)
{
    struct dial_question at = negotiate(dial, *question);
    return read_version(dial, &at, arena, response);
}

enum dial_result dial_ask(struct dial *dial,
                          const struct dial_question *question,
                          struct arena *arena,
                          void *response)
{
    assert(question->api->key >= 0 && question->api->key < DIAL_APIS_MAX);
    struct dial_range theirs = dial->apis[question->api->key];
    struct dial_question at = negotiate(dial, *question);

    if (at.version_max < theirs.min || at.version_max < question->api->served_min)
        return DIAL_LACKING;
    enum dial_result result = dial->unread_count > 0 ? DIAL_OK : dial_authenticate(dial);
    return result == DIAL_OK ? ask_version(dial, &at, arena, response) : result;
}

enum dial_result dial_versions(struct dial *dial,
                               struct arena *arena,
                               struct api_versions_response *out)
{
    struct api_versions_request request;
    struct dial_question question = {wire_api(API_VERSIONS_KEY), &request, 4};

    wire_defaults(&wire_api_versions_request, &request);
    request.client_software_name = VIEW("dohle");
    request.client_software_version = VIEW("1");
    /* A server that is older answers in v0 with its range and error 35: read that far. */
    struct frame_kind kind = frame_kind_of(question.api->request, 4);
    struct frame_header header = next_header(dial);
    struct view frame = frame_encode(&kind, &header, &request, arena);
    if (frame.null) return DIAL_DAMAGED;
    enum dial_result result = dial_send(dial, frame, dial_limit_ms(dial));
    if (result == DIAL_OK || result == DIAL_CLOSED) result = receive_frame(dial, arena, &frame);
    if (result != DIAL_OK) return result;
    if (frame.size >= 10 && load_be16(frame.data + 8) == KAFKA_UNSUPPORTED_VERSION) {
        question.version_max = 0;
        result = ask_version(dial, &question, arena, out);
        if (result != DIAL_OK) return result;
    } else {
        struct reader in = reader_of(view_of(frame.data + 8, frame.size - 8));
        if (!wire_decode(&in, wire_form(question.api->response, 4), arena, out))
            return DIAL_DAMAGED;
    }
    for (int32_t i = 0; i < out->api_keys.count; i++) {
        const struct api_versions_response_api_version *api = &out->api_keys.items[i];
        if (api->api_key < 0 || api->api_key >= DIAL_APIS_MAX) continue;
        dial->apis[api->api_key] = (struct dial_range){api->min_version, api->max_version};
    }
    return DIAL_OK;
}

const char *dial_result_text(const struct dial *dial, enum dial_result result)
{
    switch (result) {
    case DIAL_OK: return "answers";
    case DIAL_CLOSED: return "closed the connection without a response";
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

static const char *set_up(struct dial *dial)
{
    struct api_versions_response versions;
    struct arena arena;
    char text[sizeof(dial->reason)];
    arena_init(&arena, dial->mem, 0);
    enum dial_result result = dial_versions(dial, &arena, &versions);
    arena_free(&arena);
    if (result == DIAL_OK) result = dial_authenticate(dial);
    dial->failure = result;
    if (result == DIAL_OK) return NULL;
    (void)snprintf(text, sizeof(text), "%s%.520s", result == DIAL_FAILED ? "" : "the server ",
                   dial_result_text(dial, result));
    dial_close(dial);
    return memcpy(dial->reason, text, sizeof(text));
}

const char *dial_reach_address(struct dial *dial,
                               const struct dial_address *address,
                               int timeout_ms)
{
    int code = dial_open(dial, address, timeout_ms);
    return code == 0 ? set_up(dial) : open_failed(dial, code);
}

const char *dial_reach(struct dial *dial, const struct dial_host *host, int timeout_ms)
{
    struct dial_addresses addresses;
    int code = dial_peers_resolve(host, &addresses);
    dial->failure = DIAL_FAILED;
    if (code != 0) return gai_strerror(code);
    const char *error = NULL;
    while (addresses.count > 0) {
        code = open_next(dial, host, &addresses, timeout_ms);
        /* The error of a server that was reached says more than a refusal. */
        if (code != 0) return error != NULL ? error : open_failed(dial, code);
        error = set_up(dial);
        if (error == NULL) break;
        /* That server may have used up the deadline, so the next call begins with another. */
        if (addresses.count > 0) dial_peers_prefer(host, &addresses.items[0]);
        if (clock_now_ms() >= dial_limit_ms(dial)) break;
    }
    return error;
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
    int64_t limit_ms = clock_now_ms() + timeout_ms;
    if (dial_send(&other, view_of(client_hello, sizeof(client_hello)), limit_ms) == DIAL_OK &&
        dial_receive(&other, answer, sizeof(answer), limit_ms, &got) != DIAL_OK)
        got = 0;
    dial_close(&other);
    bool handshake_or_alert = answer[0] == 0x16 || answer[0] == 0x15;
    if (got == 2 && handshake_or_alert && answer[1] == 3) return DIAL_SMELLS_TLS;
    return got == 2 && memcmp(answer, "HT", 2) == 0 ? DIAL_SMELLS_HTTP : DIAL_SMELLS_NOT;
}
