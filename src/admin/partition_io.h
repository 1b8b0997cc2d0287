/* partition_io.h - reads and writes the record batches of one partition, at its leader.
 *
 * The caller sets the options of `call`, such as its arena and its timeout, and finds the error or
 * the problem there. Nothing is reported. */
#pragma once

#include "admin/talk.h"
#include "gen/fetch_response.h"

struct partition_read {
    struct view topic;
    int32_t partition;
    int64_t offset;    /* Below the partition's end. */
    int32_t max_bytes; /* The first batch may be larger. */
    bool committed;    /* The isolation level read_committed. */
};

/* The partition's data with at least one batch, in the call's arena, or NULL. */
MUST_USE struct fetch_response_partition_data *partition_io_read(struct talk *talk,
                                                                 struct talk_call *call,
                                                                 const struct partition_read *read);

struct partition_write {
    struct view topic;
    int32_t partition;
    struct view batch;
    int16_t acks;
    int32_t timeout_ms; /* The broker's. */
};

/* After a lost response, the batch is sent again only with TALK_REPEAT_ALWAYS. */
MUST_USE bool partition_io_write(struct talk *talk,
                                 struct talk_call *call,
                                 const struct partition_write *write);
