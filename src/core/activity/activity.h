/* activity.h - what `dohle top` counts, and the report in which a broker sends it.
 *
 * The report is a sequence of rows in a DescribeCluster response (gen/tags/activity.h).
 * A reader skips unknown kinds, counters and trailing bytes. Counters only grow, so rates come from
 * two reports (activity_rates.h). Pure. */
#pragma once

#include "gen/tags/activity.h"

/* A broker counts for this long after the last request for its report. */
#define ACTIVITY_WATCH_MS        90000
#define ACTIVITY_INTERVAL_MAX_MS 60000 /* Between two requests of one reader. */

#define ACTIVITY_TOPICS_MAX 8U /* Whose clients a broker counts at one time. */

#define ACTIVITY_TEXT_BYTES_MAX 255U
#define ACTIVITY_ROW_BYTES_MAX  1024U

/* Bytes are those of record batches as the client sends or receives them. */
enum activity_counter {
    ACTIVITY_BYTES_IN,
    ACTIVITY_RECORDS_IN,
    ACTIVITY_BYTES_OUT,
    ACTIVITY_RECORDS_OUT,
    ACTIVITY_REQUESTS,
    ACTIVITY_CPU_US,
    ACTIVITY_THROTTLE_MS, /* In which a request was delayed. TOTAL has the sum of the clients. */
    ACTIVITY_COUNTERS
};

struct activity_counts {
    uint64_t values[ACTIVITY_COUNTERS];
    int64_t throttle_end_ms; /* The counter already has the delays until then. Not reported. */
};

/* Counts a delay that begins now, except where it overlaps earlier ones. Returns what it added. */
uint64_t activity_counts_throttle(struct activity_counts *counts, int64_t now_ms, int64_t delay_ms);

/* The counters for a report, without the part of a delay that is still to come. A throttled client
 * sends nothing, so this is all that shows it in the meantime. */
struct activity_counts activity_counts_at(struct activity_counts counts, int64_t now_ms);

/*   kind       serial                             number              texts
 *   SHARD      the serial of its next new row     ms since it began   an id of this period of
 *                                                 to count            counting
 *   TOTAL      0
 *   PARTITION  unique in the shard and period     the index           topic
 *   CLIENT     unique in the shard and period                         user, client id, address
 *   TOPIC      unique in the shard and period
 *
 * TOTAL is all clients of the shard, with the processor time of its whole event loop. TOPIC says
 * that the shard counts the clients of the requested topic. TOPIC_CLIENT is like CLIENT, with only
 * the traffic of that topic. */
enum activity_kind {
    ACTIVITY_SHARD,
    ACTIVITY_TOTAL,
    ACTIVITY_PARTITION,
    ACTIVITY_CLIENT,
    ACTIVITY_TOPIC,
    ACTIVITY_TOPIC_CLIENT,
    ACTIVITY_KINDS
};

enum activity_text { ACTIVITY_NAME, ACTIVITY_CLIENT_ID, ACTIVITY_ADDRESS, ACTIVITY_TEXTS };

struct activity_row {
    enum activity_kind kind;
    uint64_t serial;
    uint64_t number;
    struct activity_counts counts;
    struct view texts[ACTIVITY_TEXTS]; /* At most ACTIVITY_TEXT_BYTES_MAX each. */
};

/* Encodes the row into `out`, and returns the bytes. */
struct view activity_row_write(const struct activity_row *row, uint8_t out[ACTIVITY_ROW_BYTES_MAX]);

/* Reads the next row of a known kind; its texts are views of the report. False: the report has
 * ended, or it is malformed and `report->fault` is set. */
MUST_USE bool activity_row_read(struct reader *report, struct activity_row *out);
