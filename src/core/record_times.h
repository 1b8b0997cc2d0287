/* record_times.h - the values of the private field RecordTimes, from which lag in seconds is
 * computed. Pure.
 *
 * The record of an offset is the first one at or after it that is below the high watermark, and is
 * neither a transaction marker nor aborted. Records from the last stable offset on count, because
 * consumers wait for them. */
#pragma once

#include "base/base.h"

/* In place of a timestamp. */
#define RECORD_TIME_UNKNOWN (-1) /* The record has none, or cannot be read. */
#define RECORD_TIME_NONE    (-2) /* There is no such record. */
#define RECORD_TIME_PENDING (-3) /* Tiered storage has not responded within the timeout. */

/* A leader looks up so many offsets of one partition in one request. */
#define RECORD_TIMES_MAX 4096U

/* 0 without a record, and for a timestamp in the future. -1: unknown. */
static inline int64_t record_times_age_ms(int64_t timestamp_ms, int64_t wall_ms)
{
    if (timestamp_ms < 0) return timestamp_ms == RECORD_TIME_NONE ? 0 : -1;
    return MAX(wall_ms - timestamp_ms, 0);
}
