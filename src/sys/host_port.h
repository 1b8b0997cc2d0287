/* host_port.h - parses HOST:PORT and [IPV6]:PORT. */
#pragma once

#include <sys/socket.h>

#include "base/view.h"

/* Views of the text. */
struct host_port {
    struct view host; /* Without brackets. May be empty. */
    struct view port; /* Null: the text has no port. */
    bool bracketed;
};

/* Splits at the last colon outside brackets. Neither part is checked. */
struct host_port host_port_split(struct view text);

/* The port as a decimal number from 0 to 65535, or -1. */
int32_t host_port_number(struct view port);

/* Parses an IP address or "localhost", with a port, without a name lookup. Returns the port, or -1
 * if the text is anything else. */
MUST_USE int32_t host_port_address(const char *text, struct sockaddr_storage *out, socklen_t *size);

/* The name to give to getaddrinfo(): `host` itself, or the literal "127.0.0.1" for "localhost" on a
 * system without /etc/hosts, where the C library would ask DNS for it. */
const char *host_port_lookup_name(const char *host);
