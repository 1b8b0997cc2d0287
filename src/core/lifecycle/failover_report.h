/* failover_report.h - what a broker knows and the controller needs to end a session early.
 *
 * It is tagged field 10028 of BrokerHeartbeat: the three fields below, as big-endian int32.
 *
 * Pure; allocates nothing. */
#pragma once

#include "base/view.h"

#define FAILOVER_REPORT_BYTES 15U

struct failover_report {
    int32_t min_insync; /* The broker's min.insync.replicas for topics without their own. */
    int32_t silent_id;  /* The active broker that has not responded for the longest time, or -1. */
    int32_t silent_ms;  /* That time. */
};

void failover_report_write(struct failover_report report, uint8_t out[FAILOVER_REPORT_BYTES]);

/* For a missing or malformed field, `silent_id` is -1 and the rest is 0. */
struct failover_report failover_report_read(struct view tags);
