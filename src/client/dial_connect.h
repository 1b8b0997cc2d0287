/* dial_connect.h - connects as dial_connect_any() does, and reports on each address. */
#pragma once

#include "client/dial.h"

struct dial_report {
    uint32_t index; /* Of the address that has accepted, or else of the error that is returned. */
    int errors[DIAL_ADDRESSES_MAX]; /* The errno of each address's last failure. 0: none. */
};

/* A connected socket, which the caller closes, or -errno. `report` is set in any case. */
MUST_USE int dial_connect_reporting(const struct dial_address *addresses,
                                    uint32_t count,
                                    int timeout_ms,
                                    struct dial_report *report);

/* The same for `dial`, whose fd is -1. 0 or -errno. */
MUST_USE int dial_open_reporting(struct dial *dial,
                                 const struct dial_address *addresses,
                                 uint32_t count,
                                 int timeout_ms,
                                 struct dial_report *report);
