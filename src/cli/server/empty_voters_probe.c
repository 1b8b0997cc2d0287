/* empty_voters_probe.c - see empty_voters_probe.h. */
#include "cli/server/empty_voters_probe.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "client/dial.h"
#include "gen/api_versions_request.h"
#include "gen/api_versions_response.h"
#include "gen/broker_heartbeat_request.h"
#include "gen/fetch_request.h"
#include "gen/request_header.h"
#include "gen/sasl_handshake_request.h"
#include "log/format/meta_properties.h"
#include "sys/clock.h"

#define STEP_MS       2000 /* For one connection, request or answer. */
#define PAUSE_MS      20
#define LISTEN_MS     1000 /* Dohle and Kafka reconnect to a voter at least every 500 ms. */
#define FRAME_BYTES   4096U
#define ANSWER_EMPTY  "dohle-empty"
#define ANSWER_AGREED "dohle-ready"
#define ANSWER_BYTES  (sizeof(ANSWER_EMPTY) + LOG_CLUSTER_ID_MAX + 16)

/* Size, API key 18, version 0, the prober's node id as correlation id, and the client id. */
static const uint8_t probe_template[] = "\0\0\0\x15"
                                        "\0\x12\0\0"
                                        "\0\0\0\0"
                                        "\0\x0b"
                                        "dohle-empty";
#define PROBE_BYTES (sizeof(probe_template) - 1)
#define PROBE_ID_AT 8

/* A handshake record with a ClientHello that is too short. It is as long as the other probe, so
 * that a waiting voter does not wait for more. */
static const uint8_t tls_probe[PROBE_BYTES] = {
    0x16, 3, 1, 0, PROBE_BYTES - 5, 1, 0, 0, PROBE_BYTES - 9, 3, 3};
#define TLS_ALERT     0x15
#define TLS_HANDSHAKE 0x16

static void write_probe(uint8_t probe[PROBE_BYTES], int32_t node_id)
{
    memcpy(probe, probe_template, PROBE_BYTES);
    store_be32(probe + PROBE_ID_AT, (uint32_t)node_id);
}

/* An id of -1 gives the part before the id. */
static struct view write_answer(char text[ANSWER_BYTES],
                                const char *state,
                                const struct node_options *options,
                                int32_t id)
{
    const char *cluster_id = options->cluster_id != NULL ? options->cluster_id : "";
    if (id < 0)
        (void)snprintf(text, ANSWER_BYTES, "%s %s ", state, cluster_id);
    else
        (void)snprintf(text, ANSWER_BYTES, "%s %s %d\n", state, cluster_id, id);
    return view_of_string(text);
}

/* ---- answering ------------------------------------------------------------------------------- */

static void answer_probe(struct probe_listener *listener, struct dial *link, int32_t from)
{
    char text[ANSWER_BYTES];
    uint8_t confirmation = 0;
    uint32_t size = 0;
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    struct view answer = write_answer(text, listener->agreed ? ANSWER_AGREED : ANSWER_EMPTY,
                                      listener->options, listener->options->node_id);
    if (dial_send(link, answer, limit_ms) != DIAL_OK ||
        dial_receive(link, &confirmation, 1, limit_ms, &size) != DIAL_OK)
        return;
    for (uint32_t i = 0; i < listener->broker_count; i++)
        if (listener->brokers[i].id == from) listener->brokers[i].empty = true;
}

/* A node sends its first real request only after this response. */
static bool answer_versions(struct dial *link, const struct request_header *header)
{
    struct api_versions_response_api_version ranges[DIAL_APIS_MAX] = {0};
    struct api_versions_response response;
    uint8_t frame[FRAME_BYTES];
    uint32_t count = 0;
    uint32_t gap_count = 0;
    const struct wire_api *apis = wire_apis(&count);
    const struct wire_form *form =
        wire_form(&wire_api_versions_response, header->request_api_version);
    if (form == NULL) return false;
    wire_defaults(&wire_api_versions_response, &response);
    response.api_keys.items = ranges;
    for (uint32_t i = 0; i < MIN(count, (uint32_t)DIAL_APIS_MAX); i++)
        if ((apis[i].listeners & WIRE_CONTROLLER) != 0 && apis[i].stable_max >= 0)
            ranges[response.api_keys.count++] =
                (struct api_versions_response_api_version){.api_key = apis[i].key,
                                                           .min_version = apis[i].served_min,
                                                           .max_version = apis[i].stable_max};
    assert(wire_size(form, &response) <= sizeof(frame) - 8);
    uint32_t size = (uint32_t)wire_encode(form, &response, frame + 8, NULL, 0, &gap_count);
    store_be32(frame, size + 4);
    store_be32(frame + 4, (uint32_t)header->correlation_id);
    return dial_send(link, view_of(frame, size + 8), clock_now_ms() + STEP_MS) == DIAL_OK;
}

static void read_fetch(struct probe_listener *listener, const struct fetch_request *fetch)
{
    for (int32_t i = 0; i < fetch->topics.count; i++)
        for (int32_t k = 0; k < fetch->topics.items[i].partitions.count; k++)
            if (fetch->topics.items[i].partitions.items[k].fetch_offset > 0)
                listener->member_id =
                    MAX(MAX(fetch->replica_id, fetch->replica_state.replica_id), 0);
}

/* Notes what the request shows about its sender. Returns whether to read another. */
static bool read_request(struct probe_listener *listener,
                         struct dial *link,
                         struct view frame,
                         struct arena *arena)
{
    struct reader in = reader_of(frame);
    struct request_header header;
    struct fetch_request fetch;
    struct broker_heartbeat_request heartbeat;
    const struct wire_api *api = wire_api((int16_t)load_be16(frame.data));
    int16_t version = (int16_t)load_be16(frame.data + 2);
    const struct wire_form *form = api != NULL ? wire_form(api->request, version) : NULL;
    if (form == NULL ||
        !wire_decode(&in,
                     wire_form(&wire_request_header, wire_request_header_version(api, version)),
                     arena, &header))
        return false;
    if (api->request == &wire_api_versions_request) return answer_versions(link, &header);
    if (api->request == &wire_sasl_handshake_request && listener->secured) listener->unknown = true;
    if (api->request == &wire_fetch_request && wire_decode(&in, form, arena, &fetch))
        read_fetch(listener, &fetch);
    if (api->request == &wire_broker_heartbeat_request && wire_decode(&in, form, arena, &heartbeat))
        listener->member_id = MAX(heartbeat.broker_id, 0);
    return false;
}

/* Returns whether to read another frame. */
static bool read_frame(struct probe_listener *listener, struct dial *link, struct arena *arena)
{
    uint8_t frame[FRAME_BYTES];
    uint8_t probe[PROBE_BYTES];
    uint32_t got = 0;
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    if (dial_receive(link, frame, PROBE_ID_AT + 4, limit_ms, &got) != DIAL_OK) return false;
    if (frame[0] == TLS_HANDSHAKE && listener->secured && memcmp(frame, tls_probe, got) != 0)
        listener->unknown = true;
    uint32_t size = load_be32(frame);
    if (size > FRAME_BYTES - 4 || size + 4 <= got ||
        dial_receive(link, frame + got, size + 4 - got, limit_ms, &got) != DIAL_OK)
        return false;
    int32_t from = (int32_t)load_be32(frame + PROBE_ID_AT);
    write_probe(probe, from);
    if (size + 4 != PROBE_BYTES || memcmp(frame, probe, PROBE_BYTES) != 0)
        return read_request(listener, link, view_of(frame + 4, size), arena);
    answer_probe(listener, link, from);
    return false;
}

static void *answer_callers(void *argument)
{
    struct probe_listener *listener = argument;
    struct arena arena;
    int64_t listened_ms = clock_now_ms() + LISTEN_MS;
    arena_init(&arena, io_mem(listener->options->io), 0);
    while (!listener->done) {
        /* Connections that wait for accept4() have not been heard yet. */
        if (!dial_wait(listener->fd, POLLIN, clock_now_ms() + 1) && clock_now_ms() >= listened_ms)
            listener->listened = true;
        if (!dial_wait(listener->fd, POLLIN, clock_now_ms() + PAUSE_MS)) continue;
        struct dial link = {.fd = accept4(listener->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)};
        if (link.fd < 0) continue;
        /* ApiVersions and the request after it. */
        if (read_frame(listener, &link, &arena)) (void)read_frame(listener, &link, &arena);
        dial_close(&link);
        arena_reset(&arena);
    }
    arena_free(&arena);
    return NULL;
}

/* A listening socket, or -errno. */
static int listen_at(const char *host_name, uint16_t port)
{
    struct dial_host host = {.port = port};
    struct dial_addresses addresses;
    (void)snprintf(host.name, sizeof(host.name), "%s", host_name);
    if (dial_resolve(&host, &addresses) != 0) return -EADDRNOTAVAIL;
    const struct dial_address *address = &addresses.items[0];
    int fd = socket(address->at.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -errno;
    const int on = 1;
    const int off = 0;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
    if (bind(fd, (const struct sockaddr *)&address->at, address->size) == 0 &&
        listen(fd, SOMAXCONN) == 0)
        return fd;
    int error = -errno;
    close(fd);
    return error;
}

int empty_voters_listen(struct probe_listener *listener, uint16_t port)
{
    const struct node_listener *chosen = NULL;
    for (uint32_t i = 0; i < listener->options->listener_count; i++) {
        const struct node_listener *each = &listener->options->listeners[i];
        if (each->controller && (chosen == NULL || each->port == port)) chosen = each;
    }
    if (chosen == NULL || chosen->port == 0) return -EADDRNOTAVAIL;
    listener->member_id = -1;
    listener->secured = chosen->protocol != LISTENER_PLAINTEXT;
    listener->fd = listen_at(chosen->host[0] != '\0' ? chosen->host : "::", chosen->port);
    if (listener->fd < 0 && chosen->host[0] == '\0')
        listener->fd = listen_at("0.0.0.0", chosen->port);
    if (listener->fd < 0) return listener->fd;
    int error = pthread_create(&listener->thread, NULL, answer_callers, listener);
    if (error != 0) close(listener->fd);
    return -error;
}

void empty_voters_close(struct probe_listener *listener)
{
    listener->done = true;
    pthread_join(listener->thread, NULL);
    close(listener->fd);
}

/* ---- probing --------------------------------------------------------------------------------- */

static enum formation_voter probe_link(const struct node_options *options,
                                       int32_t id,
                                       struct dial *link)
{
    uint8_t probe[PROBE_BYTES];
    uint8_t received[ANSWER_BYTES];
    char text[ANSWER_BYTES];
    uint32_t size = 0;
    struct view expected = write_answer(text, ANSWER_EMPTY, options, id);
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    write_probe(probe, options->node_id);
    if (dial_send(link, view_of(probe, PROBE_BYTES), limit_ms) != DIAL_OK) return FORMATION_SILENT;
    (void)!dial_receive(link, received, expected.size, limit_ms, &size);
    if (size == 0)
        return FORMATION_SILENT; /* A proxy accepts connections before its target does. */
    if (received[0] != ANSWER_EMPTY[0]) return FORMATION_RUNNING;
    bool agreed = memcmp(received, ANSWER_AGREED, MIN(size, sizeof(ANSWER_AGREED) - 1)) == 0;
    if (agreed) expected = write_answer(text, ANSWER_AGREED, options, id);
    if (memcmp(received, expected.data, size) != 0) return FORMATION_FOREIGN;
    if (size < expected.size || dial_send(link, VIEW("\n"), limit_ms) != DIAL_OK)
        return FORMATION_SILENT;
    return agreed ? FORMATION_AGREED : FORMATION_EMPTY;
}

static bool speaks_tls(const struct dial_address *address)
{
    struct dial link = {.fd = -1};
    uint8_t type = 0;
    uint32_t size = 0;
    if (dial_open(&link, address, STEP_MS) != 0) return false;
    int64_t limit_ms = clock_now_ms() + STEP_MS;
    if (dial_send(&link, view_of(tls_probe, PROBE_BYTES), limit_ms) == DIAL_OK)
        (void)!dial_receive(&link, &type, 1, limit_ms, &size);
    dial_close(&link);
    return size == 1 && type == TLS_ALERT;
}

enum formation_voter empty_voters_probe(const struct node_options *options,
                                        const struct settings_voter *voter)
{
    struct dial_host host = {.port = voter->port};
    struct dial_addresses addresses;
    (void)snprintf(host.name, sizeof(host.name), "%s", voter->host);
    if (dial_resolve(&host, &addresses) != 0) return FORMATION_SILENT;
    enum formation_voter answer = FORMATION_SILENT;
    for (uint32_t i = 0; i < addresses.count && answer == FORMATION_SILENT; i++) {
        struct dial link = {.fd = -1};
        if (dial_open(&link, &addresses.items[i], STEP_MS) != 0) continue;
        answer = probe_link(options, voter->id, &link);
        dial_close(&link);
        if (answer == FORMATION_SILENT && speaks_tls(&addresses.items[i]))
            answer = FORMATION_RUNNING;
    }
    return answer;
}
