/* logical.h - dates, times and decimals as text. */
#pragma once

#include "base/view.h"

#define LOGICAL_DECIMAL_BYTES 128 /* A longer decimal is shown as bytes. */
#define LOGICAL_DECIMAL_DIGITS                                                                     \
    300 /* The greatest scale and precision; they fit in those bytes.                              \
         */
#define LOGICAL_TEXT_BYTES 640

enum logical_kind {
    LOGICAL_DATE,            /* Days since 1970. */
    LOGICAL_TIME,            /* Since midnight. */
    LOGICAL_TIMESTAMP,       /* Since 1970 in UTC. */
    LOGICAL_LOCAL_TIMESTAMP, /* Likewise, in no particular time zone. */
};

struct logical_time {
    const char *name;
    enum logical_kind kind;
    int places; /* The unit as decimal places of a second. */
};

/* By Avro's logicalType, or by the connect.name of Kafka Connect and Debezium. NULL: unknown. */
const struct logical_time *logical_time_named(struct view name);

/* Each `out` has LOGICAL_TEXT_BYTES. */

/* ISO 8601. False: it is outside the day, or the years 1 to 9999. */
MUST_USE bool logical_format_time(const struct logical_time *type, int64_t value, char *out);

/* The reverse. A timestamp needs a time zone, and a local one must have none. False: the text is
 * invalid, or more precise than the unit. */
MUST_USE bool logical_parse_time(const struct logical_time *type, const char *text, int64_t *out);

/* `unscaled` is in big-endian two's complement. False: it exceeds a limit, or out of memory. */
MUST_USE bool logical_format_decimal(struct view unscaled, int32_t scale, char *out);
