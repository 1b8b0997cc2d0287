/* partition_io.h - reads and writes the record batches of one partition, at its leader.
 *
 * The caller sets the options of `call`, such as its arena and its timeout, and finds the error or
 * the problem there. Nothing is reported. */
#pragma once

#include "admin/talk.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"

/* For a caller that sends its own Fetch, of any number of partitions. Both arrays are borrowed, and
 * have room for an item for each partition, and for at least one. */
void partition_io_begin_fetch(struct fetch_request *out,
                              struct fetch_request_fetch_topic *topics,
                              struct fetch_request_fetch_partition *partitions);

struct partition_fetch {
    struct view topic; /* Borrowed. */
    struct uuid topic_id;
    int32_t partition;
    int32_t leader_epoch; /* -1: any. */
    int64_t offset;
    int32_t max_bytes;
};

void partition_io_add_fetch(struct fetch_request *request, struct partition_fetch wanted);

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
