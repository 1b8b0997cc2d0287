/* partition_client.h - a broker's own reader and writer of one partition, wherever its leader is.
 *
 * Each is embedded by the caller, and has one request in flight at most. Errors are Kafka error
 * codes. Whether to retry is up to the caller. A reader's `done` is called once: inside the call,
 * with an error, if nothing could be sent.
 *
 * Memory: the node's. Thread: the sending shard's. */
#pragma once

#include "broker/shard/rpc.h"
#include "core/replication/heal_plan.h"
#include "gen/fetch_request.h"
#include "gen/list_offsets_request.h"
#include "gen/produce_request.h"

enum { PARTITION_CLIENT_LEADER = -1 };
enum { PARTITION_CLIENT_LATEST = -1, PARTITION_CLIENT_EARLIEST = -2 };

struct partition_address {
    struct node *node;
    struct view topic; /* Borrowed while a request is in flight. */
    int32_t partition;
    struct uuid topic_id; /* Unless it is zero, Fetch and Produce name the topic by it. */
};

struct partition_reader;
struct partition_writer;
typedef void (*partition_list_done)(struct partition_reader *reader, int16_t error, int64_t offset);
typedef void (*partition_fetch_done)(struct partition_reader *reader,
                                     int16_t error,
                                     struct buf *buf);
typedef void (*partition_write_done)(struct partition_writer *writer, int16_t error);

struct partition_reader {
    struct partition_address address;
    int32_t leader_epoch; /* Fences a former leader, whose end offset may be out of date. */
    int32_t fetch_bytes;
    struct heal_peer peer; /* Set by partition_client_fetch_to_heal(). */

    /* Private. */
    partition_list_done listed;
    partition_fetch_done fetched;
    struct rpc_call rpc;
    struct list_offsets_request list;
    struct list_offsets_request_list_offsets_topic list_topic;
    struct list_offsets_request_list_offsets_partition list_partition;
    struct fetch_request fetch;
    struct fetch_request_fetch_topic fetch_topic;
    struct fetch_request_fetch_partition fetch_partition;
    struct buf *batches;
    struct io_op op;
    struct iovec iov;
};

/* Ask a broker, or PARTITION_CLIENT_LEADER, for the latest or earliest offset. */
void partition_client_list(struct partition_reader *reader,
                           int32_t broker_id,
                           int64_t timestamp,
                           partition_list_done done);

/* Fetch from `offset`. `last_epoch` is that of the batch before it, or -1; if the leader's log has
 * diverged from that, the error is OFFSET_OUT_OF_RANGE. UNKNOWN_SERVER_ERROR: no memory. `done`
 * takes over the batches in `buf`, which is NULL if there are none. */
void partition_client_fetch(struct partition_reader *reader,
                            int64_t offset,
                            int32_t last_epoch,
                            partition_fetch_done done);

/* The same from the replica of another broker, for a damaged range (core/replication/heal_plan.h).
 */
void partition_client_fetch_to_heal(struct partition_reader *reader,
                                    int32_t broker_id,
                                    int64_t offset,
                                    partition_fetch_done done);

struct partition_writer {
    struct partition_address address;
    struct view tags; /* The tagged fields of the request's partition; may be empty. */
    /* Valid only inside `done`. NULL: there is none. */
    const struct produce_response_partition_produce_response *response;

    /* Private. */
    partition_write_done done;
    struct rpc_call rpc;
    struct produce_request request;
    struct produce_request_topic_produce_data topic;
    struct produce_request_partition_produce_data partition;
};

/* Produce with acks=all. NONE: `done` is called later, and after an error there the batch may still
 * be written. Otherwise nothing was sent. Takes over `batch`, which a log on this node keeps and
 * changes; NULL counts as a failure to send. */
MUST_USE int16_t partition_client_produce(struct partition_writer *writer,
                                          struct buf *batch,
                                          partition_write_done done);
