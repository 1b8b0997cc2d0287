/* dial_connect.h - connects as dial_connect_any() does, and reports on each address. */
#pragma once

#include "client/dial.h"

struct dial_report {
    uint32_t index; /* Of the address that has accepted, or else of the error that is returned. */
    int errors[DIAL_ADDRESSES_MAX]; /* The errno of each address's last failure. 0: none. */
};

/* The attempts at several addresses, without waiting. Zeroed: there are none. */
struct dial_connector {
    const struct client_transport *transport;
    const struct dial_address *addresses; /* Borrowed. */
    uint32_t count;
    int sockets[DIAL_ADDRESSES_MAX]; /* By address; -1: no attempt is pending. */
    uint32_t pending;
    uint32_t next; /* The index of the next address, modulo their count. */
    int64_t next_ms;
    int64_t round_ms, round_end_ms; /* After each round, the sockets are replaced. */
    int error; /* The errno of the first refusal, or else of the last failure. */
    struct dial_report report;
};

void dial_connector_begin(const struct client_transport *transport,
                          const struct dial_address *addresses,
                          uint32_t count,
                          struct dial_connector *out);

/* A connected socket, which the caller closes, -EINPROGRESS or another -errno. */
MUST_USE int dial_connector_step(struct dial_connector *all);

/* As dial_sockets(). */
uint32_t dial_connector_sockets(const struct dial_connector *all,
                                struct pollfd out[DIAL_ADDRESSES_MAX],
                                int64_t *until_ms);

/* Both close the pending sockets. The first returns the -errno to report. */
MUST_USE int dial_connector_time_out(struct dial_connector *all);
void dial_connector_cancel(struct dial_connector *all);

/* Gives a socket that is connected to `address` to a closed dial. */
void dial_adopt(struct dial *dial, int fd, const struct dial_address *address);

/* Connects `dial`, whose fd is -1, and waits. 0 or -errno. `report` is set in any case. */
MUST_USE int dial_open_reporting(struct dial *dial,
                                 const struct dial_address *addresses,
                                 uint32_t count,
                                 int timeout_ms,
                                 struct dial_report *report);
