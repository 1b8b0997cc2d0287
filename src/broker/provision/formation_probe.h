/* formation_probe.h - asks another voter whether it is empty.
 *
 * The probe is an ApiVersions v0 request in plaintext, whatever the listener's protocol. A waiting
 * voter sends "dohle-empty CLUSTER-ID NODE-ID\n", or "dohle-ready ..." once it has agreed, and the
 * prober confirms with one byte. A running controller sends a response or a TLS alert. OpenSSL
 * sends no alert for input that does not look like TLS, so after silence the prober sends a
 * malformed ClientHello. */
#pragma once

#include "broker/provision/formation_link.h"
#include "broker/settings/settings.h"
#include "core/raft/formation.h"
#include "io/resolve.h"
#include "log/format/meta_properties.h"

#define FORMATION_PROBE_BYTES   25U /* Of both kinds of probe. */
#define FORMATION_ANSWER_BYTES  (LOG_CLUSTER_ID_MAX + 32U)
#define FORMATION_TLS_HANDSHAKE 0x16 /* The first byte that a TLS client sends. */

/* Whether the bytes are the request of a prober, whose node id is then in `from`. */
bool formation_probe_is_request(const uint8_t bytes[FORMATION_PROBE_BYTES], int32_t *from);

/* Whether the bytes are a prober's malformed ClientHello. */
bool formation_probe_is_hello(const uint8_t bytes[FORMATION_PROBE_BYTES]);

/* The answer of an empty voter, in `text`. An id of -1 gives the part before the id. */
struct view formation_probe_answer(const struct node_options *options,
                                   int32_t id,
                                   bool agreed,
                                   char text[FORMATION_ANSWER_BYTES]);

enum formation_probe_state {
    FORMATION_PROBE_DONE, /* Also the zeroed probe. */
    FORMATION_PROBE_RESOLVING,
    FORMATION_PROBE_ASKING,
    FORMATION_PROBE_CONFIRMING,
    FORMATION_PROBE_TRYING_TLS,
};

/* It must not be moved until it is done. */
struct formation_probe {
    enum formation_probe_state state;
    enum formation_voter answer; /* Once it is done. */
    bool connected;              /* One of the voter's addresses has accepted a connection. */

    /* Private: */
    const struct node_options *options;
    const struct settings_voter *voter;
    struct io_lookup *lookup;
    struct io_addresses addresses; /* Those that may still answer. */
    struct formation_link link;
};

/* Borrows `options` and `voter` until it is done. A voter id of -1 accepts any node. */
void formation_probe_start(struct formation_probe *probe,
                           const struct node_options *options,
                           const struct settings_voter *voter);

/* Call it after each io_turn(), and at least every few milliseconds. True: it is done. */
bool formation_probe_turn(struct formation_probe *probe);

/* Ends the probe with FORMATION_SILENT, unless it is done. */
void formation_probe_cancel(struct formation_probe *probe);
