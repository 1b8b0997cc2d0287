/* timestamp.h - the parser for every option and form that takes a point in time. */
#pragma once

#include "base/base.h"

/* As in ListOffsets. */
#define TIMESTAMP_LATEST   (-1)
#define TIMESTAMP_EARLIEST (-2)

#define TIMESTAMP_EXAMPLES                                                                         \
    "2026-11-30, 2026-11-30T10:00:00+01:00, -10m, now, earliest, latest, or epoch milliseconds"

/* Parse one of TIMESTAMP_EXAMPLES, with an optional '@' in front, into milliseconds since 1970 or
 * one of the constants above. A time without a zone is local. False: invalid. */
MUST_USE bool timestamp_parse(const char *text, int64_t now_ms, int64_t *out_ms);

/* The same, but a time without a zone is in UTC, as in Kafka's tools. */
MUST_USE bool timestamp_parse_utc(const char *text, int64_t now_ms, int64_t *out_ms);

/* An ISO 8601 duration in days and less, such as PT1H30M or P2DT0.5S. False: invalid. */
MUST_USE bool timestamp_parse_iso_duration(const char *text, int64_t *out_ms);

/* timestamp_parse without earliest and latest. A time before 1970 is negative. */
MUST_USE bool timestamp_parse_instant(const char *text, int64_t now_ms, int64_t *out_ms);

/* The same for a user whose zone is unknown here. It reads a time without a zone as UTC, and sets
 * `lacks_zone`. */
MUST_USE bool timestamp_parse_elsewhere(const char *text,
                                        int64_t now_ms,
                                        int64_t *out_ms,
                                        bool *lacks_zone);

/* A duration in its two largest units, such as "6 minutes" or "1 year and 2 months", in `out`. */
#define TIMESTAMP_WORDS_BYTES 64
const char *timestamp_duration_words(int64_t duration_ms, char out[TIMESTAMP_WORDS_BYTES]);

/* If seconds, microseconds or YYYYMMDD were probably meant: static text that follows "timestamp N".
 * Otherwise NULL. */
const char *timestamp_unit_mistake(int64_t time_ms);
