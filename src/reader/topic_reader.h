/* topic_reader.h - reads and filters ranges of partitions, as a consumer without a group.
 *
 * The caller finds the offsets (admin/offsets.h), adds the partitions, and takes one event after
 * another. It may stop after any event: a new reader that begins at each partition's `next` then
 * continues without a gap or a duplicate. Nothing is reported to the client's `report`.
 *
 * Memory: one Fetch response for each broker and one more, and the largest record. One thread. */
#pragma once

#include "admin/talk.h"
#include "reader/record_filter.h"
#include "record/batch.h"

#define TOPIC_READER_NO_END INT64_MAX

struct topic_reader_options {
    struct record_filter *filter; /* Borrowed. NULL: every record matches. */
    /* Only records with from_ms <= timestamp < until_ms match. Each is unused if it is 0. */
    int64_t from_ms, until_ms;
    bool uncommitted;   /* The isolation level read_uncommitted. */
    bool shows_aborted; /* With read_committed: returns aborted records too, and marks them. */
    bool ignores_crcs;
    bool by_time; /* Fetches the partitions with the lowest `time_ms` first, and not in turn. */
    /* Reads the partitions that a topic gains, from their start up to this offset. The reader asks
     * for metadata every few seconds. 0: they are left out. */
    int64_t new_partitions_end;
    /* The unfinished partitions fail after the reader has waited this long without any progress.
     * 0: it waits and retries forever. */
    int64_t patience_ms;
    int32_t fetch_bytes;     /* Of a response, whose first batch may be larger. 0: 1 MiB. */
    int32_t partition_bytes; /* Of each partition in a response. 0: `fetch_bytes`. */
    int32_t fetch_min_bytes; /* 0: 1. */
    int32_t fetch_wait_ms;   /* 0: 500. */
    struct view rack;        /* Borrowed. Lets a leader name a nearer replica. May be empty. */
};

struct topic_reader_partition {
    struct view topic; /* NUL follows it. */
    int32_t index;
    int64_t next; /* All offsets from the start up to this one have been searched. */
    int64_t end;  /* The first offset that is not read, or TOPIC_READER_NO_END. */
    /* The greatest timestamp before `next`, also of records that did not match; -1 at first. If the
     * partition's timestamps are in order, no record from `next` on is earlier. */
    int64_t time_ms;
    int64_t first_time_ms; /* Of the first record that was searched; -1 at first. */
    int64_t available; /* Where the last response says that readable records end; -1 at first. */
    /* With OFFSET_OUT_OF_RANGE: the leader's log start offset and high watermark. */
    int64_t log_start, log_end;
    bool done;     /* It has reached `end`, or has failed. The caller may set it to true. */
    bool paused;   /* For the caller to set: no more is fetched, but what was is returned. */
    int16_t error; /* Why it has failed. KAFKA_NONE: it has not. */
};

enum topic_reader_kind {
    READER_MATCH,     /* `record` matches. */
    READER_UNDECIDED, /* `record` might match, but the filter could not decode it. */
    /* The offsets from `offset` up to the partition's `next` were deleted before they were read. */
    READER_DELETED,
    READER_WRONG_OFFSETS, /* A producer has numbered records near `offset` wrongly. Comes once. */
    /* The partition ends at `offset` with its `error`, and `problem` may say more:
     *   CORRUPT_MESSAGE             a damaged batch
     *   REQUEST_TIMED_OUT           `patience_ms` has passed
     *   UNKNOWN_TOPIC_OR_PARTITION  the topic was deleted
     *   INCONSISTENT_TOPIC_ID       the topic was deleted and created again
     * or any other error of a broker that a retry would not end. */
    READER_FAILED,
    READER_STEP, /* It has searched a response or 256 KiB of records since the last such event. */
    READER_IDLE, /* Nothing has arrived within the time. */
    READER_END,  /* Every partition is done or paused. */
};

/* Valid until the next call of the reader. */
struct topic_reader_event {
    enum topic_reader_kind kind;
    struct topic_reader_partition *partition; /* NULL for the last three kinds. */
    const struct record *record;              /* These three belong to the first two kinds. */
    const struct batch_header *batch;
    bool aborted;
    int64_t offset;
    const char *problem; /* Never NULL. */
    /* The offset at which a reader finds `record`. It rises within the partition's range, even if a
     * producer has given the record another offset. */
    int64_t position;
};

struct topic_reader_progress {
    uint64_t records, bytes; /* That were searched. The bytes are those after decompression. */
    uint64_t offsets_done, offsets_total; /* Of the partitions that have an end. */
    /* The lowest `time_ms` of the partitions that are not done, or INT64_MAX if all are. */
    int64_t time_ms;
};

struct topic_reader;

/* `talk` must have metadata, and outlive the reader. NULL: out of memory. */
MUST_USE struct topic_reader *topic_reader_new(struct talk *talk,
                                               const struct topic_reader_options *options);
void topic_reader_free(struct topic_reader *reader); /* Accepts NULL. */

/* Adds the offsets from `next` up to `end` of a partition, which must not be added twice. The
 * result lasts as long as the reader. NULL: out of memory. */
MUST_USE struct topic_reader_partition *topic_reader_add(struct topic_reader *reader,
                                                         struct view topic,
                                                         int32_t index,
                                                         int64_t next,
                                                         int64_t end);

/* Gives a partition another range, as if it had just been added. */
void topic_reader_seek(struct topic_reader *reader,
                       struct topic_reader_partition *partition,
                       int64_t next,
                       int64_t end);

/* Waits for a response for at most `wait_ms`, and less after a stop signal. */
struct topic_reader_event topic_reader_next(struct topic_reader *reader, int64_t wait_ms);

/* In the order in which they were added. NULL: there are no more. */
struct topic_reader_partition *topic_reader_partition(const struct topic_reader *reader,
                                                      uint32_t number);

/* Linear in the number of partitions. */
struct topic_reader_progress topic_reader_progress(const struct topic_reader *reader);

/* Why the last request failed, or "" if a Fetch has succeeded since. */
const char *topic_reader_problem(const struct topic_reader *reader);
