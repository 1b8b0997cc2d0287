/* formation_probe.c - see formation_probe.h. */
#include "broker/provision/formation_probe.h"

#include <errno.h>
#include <stdio.h>

#define ANSWER_EMPTY  "dohle-empty"
#define ANSWER_AGREED "dohle-ready"
#define REQUEST_ID_AT 8
#define TLS_ALERT     0x15

/* Size, API key 18, version 0, the prober's node id as correlation id, and the client id. */
static const uint8_t request_template[FORMATION_PROBE_BYTES + 1] = "\0\0\0\x15"
                                                                   "\0\x12\0\0"
                                                                   "\0\0\0\0"
                                                                   "\0\x0b"
                                                                   "dohle-empty";

/* A handshake record with a ClientHello that is too short. It is as long as the other probe, so
 * that a waiting voter does not wait for more. */
static const uint8_t hello[FORMATION_PROBE_BYTES] = {FORMATION_TLS_HANDSHAKE,   3, 1, 0,
                                                     FORMATION_PROBE_BYTES - 5, 1, 0, 0,
                                                     FORMATION_PROBE_BYTES - 9, 3, 3};

static struct view write_request(int32_t node_id, uint8_t bytes[FORMATION_PROBE_BYTES])
{
    memcpy(bytes, request_template, FORMATION_PROBE_BYTES);
    store_be32(bytes + REQUEST_ID_AT, (uint32_t)node_id);
    return view_of(bytes, FORMATION_PROBE_BYTES);
}

bool formation_probe_is_request(const uint8_t bytes[FORMATION_PROBE_BYTES], int32_t *from)
{
    uint8_t expected[FORMATION_PROBE_BYTES];
    *from = (int32_t)load_be32(bytes + REQUEST_ID_AT);
    return view_equal(write_request(*from, expected), view_of(bytes, FORMATION_PROBE_BYTES));
}

bool formation_probe_is_hello(const uint8_t bytes[FORMATION_PROBE_BYTES])
{
    return memcmp(bytes, hello, FORMATION_PROBE_BYTES) == 0;
}

struct view formation_probe_answer(const struct node_options *options,
                                   int32_t id,
                                   bool agreed,
                                   char text[FORMATION_ANSWER_BYTES])
{
    const char *state = agreed ? ANSWER_AGREED : ANSWER_EMPTY;
    const char *cluster_id = options->cluster_id != NULL ? options->cluster_id : "";
    if (id < 0)
        (void)snprintf(text, FORMATION_ANSWER_BYTES, "%s %s ", state, cluster_id);
    else
        (void)snprintf(text, FORMATION_ANSWER_BYTES, "%s %s %d\n", state, cluster_id, id);
    return view_of_string(text);
}

static void finish(struct formation_probe *probe, enum formation_voter answer)
{
    formation_link_free(&probe->link);
    probe->lookup = io_resolve_free(probe->options->io, probe->lookup);
    probe->answer = answer;
    probe->state = FORMATION_PROBE_DONE;
}

/* Sends the probe that belongs to `state` to the first address that accepts. */
static void connect_and_send(struct formation_probe *probe, enum formation_probe_state state)
{
    uint8_t request[FORMATION_PROBE_BYTES];
    formation_link_free(&probe->link);
    formation_link_connect(&probe->link, probe->options->io, &probe->addresses, probe->voter->port);
    formation_link_send(&probe->link, state == FORMATION_PROBE_ASKING
                                          ? write_request(probe->options->node_id, request)
                                          : view_of(hello, sizeof(hello)));
    probe->state = state;
}

static void try_next_address(struct formation_probe *probe)
{
    struct io_addresses *left = &probe->addresses;
    if (!probe->link.connected || --left->count == 0) {
        finish(probe, FORMATION_SILENT);
        return;
    }
    left->items[formation_link_address(&probe->link)] = left->items[left->count];
    connect_and_send(probe, FORMATION_PROBE_ASKING);
}

/* FORMATION_SILENT while the answer is incomplete. */
static enum formation_voter read_answer(const struct formation_probe *probe)
{
    char text[FORMATION_ANSWER_BYTES];
    struct view received = sink_view(&probe->link.in);
    if (received.size == 0) return FORMATION_SILENT;
    if (received.data[0] != (uint8_t)ANSWER_EMPTY[0]) return FORMATION_RUNNING;
    bool agreed =
        memcmp(received.data, ANSWER_AGREED, MIN(received.size, sizeof(ANSWER_AGREED) - 1)) == 0;
    struct view expected = formation_probe_answer(probe->options, probe->voter->id, agreed, text);
    if (memcmp(received.data, expected.data, MIN(received.size, expected.size)) != 0)
        return FORMATION_FOREIGN;
    if (received.size < expected.size) return FORMATION_SILENT;
    return agreed ? FORMATION_AGREED : FORMATION_EMPTY;
}

/* A closed connection is no answer: a proxy accepts connections before its target does. */
static void turn_asking(struct formation_probe *probe)
{
    probe->answer = read_answer(probe);
    if (probe->answer == FORMATION_EMPTY || probe->answer == FORMATION_AGREED) {
        formation_link_send(&probe->link, VIEW("\n"));
        formation_link_pump(&probe->link);
        probe->state = FORMATION_PROBE_CONFIRMING;
    } else if (probe->answer != FORMATION_SILENT) {
        finish(probe, probe->answer);
    } else if (probe->link.state == FORMATION_LINK_CLOSED && probe->link.connected) {
        connect_and_send(probe, FORMATION_PROBE_TRYING_TLS);
    } else if (probe->link.state == FORMATION_LINK_CLOSED) {
        try_next_address(probe);
    }
}

static void turn_confirming(struct formation_probe *probe)
{
    if (formation_link_has_sent_all(&probe->link))
        finish(probe, probe->answer);
    else if (probe->link.state == FORMATION_LINK_CLOSED)
        try_next_address(probe);
}

static void turn_trying_tls(struct formation_probe *probe)
{
    struct view received = sink_view(&probe->link.in);
    if (received.size > 0 && received.data[0] == TLS_ALERT)
        finish(probe, FORMATION_RUNNING);
    else if (received.size > 0 || probe->link.state == FORMATION_LINK_CLOSED)
        try_next_address(probe);
}

static void turn_resolving(struct formation_probe *probe)
{
    int result = io_resolve_result(probe->options->io, probe->lookup, &probe->addresses);
    if (result == 0)
        connect_and_send(probe, FORMATION_PROBE_ASKING);
    else if (result != -EINPROGRESS)
        finish(probe, FORMATION_SILENT);
}

void formation_probe_start(struct formation_probe *probe,
                           const struct node_options *options,
                           const struct settings_voter *voter)
{
    assert(probe->state == FORMATION_PROBE_DONE);
    *probe = (struct formation_probe){
        .state = FORMATION_PROBE_RESOLVING, .options = options, .voter = voter};
    if (io_resolve(options->io, voter->host, &probe->lookup) == 0)
        turn_resolving(probe);
    else
        finish(probe, FORMATION_SILENT);
}

bool formation_probe_turn(struct formation_probe *probe)
{
    formation_link_pump(&probe->link);
    probe->connected |= probe->link.connected;
    switch (probe->state) {
    case FORMATION_PROBE_DONE: break;
    case FORMATION_PROBE_RESOLVING: turn_resolving(probe); break;
    case FORMATION_PROBE_ASKING: turn_asking(probe); break;
    case FORMATION_PROBE_CONFIRMING: turn_confirming(probe); break;
    case FORMATION_PROBE_TRYING_TLS: turn_trying_tls(probe); break;
    }
    return probe->state == FORMATION_PROBE_DONE;
}

void formation_probe_cancel(struct formation_probe *probe)
{
    if (probe->state != FORMATION_PROBE_DONE) finish(probe, FORMATION_SILENT);
}
