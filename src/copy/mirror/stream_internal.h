/* stream_internal.h - what the fetching and the writing half of streams.h share. */
#pragma once

#include "copy/mirror/streams.h"
#include "copy/mirror/transfer_size.h"
#include "copy/span.h"
#include "gen/fetch_request.h"

/* Each broker has a connection for either, so a backlog does not delay the other partitions. */
enum stream_channel { STREAM_SESSION = 1, STREAM_BACKLOG };

/* Holds a Fetch response and the Produce requests that point into it. */
struct stream_buffer {
    struct frame_memory frames;
    struct arena arena;
    uint32_t references;
    struct list link;
};

struct stream_fetch {
    struct talk_call call;
    struct fetch_request request;
    struct stream_buffer *buffer; /* NULL: no request is in flight. */
    struct stream_round round;
    int64_t sent_ms, due_ms; /* Monotonic. */
    int64_t sent_wall_ms;
    uint64_t count; /* Of the requests so far. */
};

struct stream_leader {
    int32_t id;
    struct list partitions[STREAM_RUNNING_STATES];
    struct stream_fetch session, backlog;
    int32_t session_id, session_epoch;
    struct arena forgotten_arena;
    BACKUP_LIST(struct fetch_request_forgotten_topic) forgotten; /* For the next request. */
    struct transfer_size size;
    bool cuts_batches;     /* One of its responses has ended inside a batch. */
    uint32_t served_count; /* Partitions with records in the last backlog response. */
};

/* The Produce requests on one connection. */
struct stream_writer {
    int32_t broker;
    enum stream_channel channel;
    struct list requests; /* In the order of their responses. */
    uint32_t request_count;
    int64_t due_ms, responded_ms; /* Monotonic. */
    struct transfer_size size;
};

/* ---- streams.c ------------------------------------------------------------------------------- */

/* Like streams_find(), but by the id if the name is empty, as in later versions of Fetch. */
struct stream_partition *streams_find_fetched(const struct streams *streams,
                                              struct view topic,
                                              struct uuid id,
                                              int32_t index);

/* Moves a partition to the end of its leader's list for a running state. */
void streams_move(struct stream_partition *partition, enum stream_state state);

/* Call it when `acknowledged` has risen. */
void streams_check_goal(struct stream_partition *partition);

/* Both stop a running partition and note the reason. The second takes a cluster's error code. */
PRINTF(3, 4)
void streams_fail(struct streams *streams,
                  struct stream_partition *partition,
                  const char *format,
                  ...);
struct stream_error {
    enum brokers_role cluster;
    int16_t code;
    struct view message; /* May be empty. */
};
void streams_fail_with(struct streams *streams,
                       struct stream_partition *partition,
                       struct stream_error error);

/* Warns of a quota. Returns when the connection may take the next request; monotonic. */
int64_t streams_throttle(struct streams *streams, enum brokers_role cluster, int32_t throttle_ms);

/* A buffer starts with one reference. */
struct stream_buffer *streams_new_buffer(struct streams *streams);
void streams_release(struct streams *streams, struct stream_buffer *buffer);

/* ---- stream_fetch.c, stream_response.c ------------------------------------------------------- */

/* Starts the fetches that are due. Returns when the next one is; monotonic. */
int64_t stream_fetch_send(struct streams *streams, struct stream_leader *leader);

/* If the fetch has ended, passes its records to the writers. */
void stream_response_take(struct streams *streams,
                          struct stream_leader *leader,
                          struct stream_fetch *fetch);

/* ---- stream_write.c -------------------------------------------------------------------------- */

/* The one that takes the partition's next append. That of `channel`, unless another is in use. */
struct stream_writer *stream_writer_for(struct streams *streams,
                                        const struct stream_partition *partition,
                                        enum stream_channel channel);

/* Whether no more records should be fetched for it now. */
bool stream_writer_is_busy(const struct streams *streams, const struct stream_writer *writer);

/* Queues the offsets up to `copy.end` for `partition->writer`. It may overwrite the span's batches,
 * which are in the buffer. */
void stream_write(struct streams *streams,
                  struct stream_partition *partition,
                  const struct span *span,
                  struct stream_buffer *buffer);

/* Starts the queued requests. Returns when a quota lets it continue; monotonic. */
int64_t stream_writer_send(struct streams *streams, struct stream_writer *writer);
void stream_writer_receive(struct streams *streams, struct stream_writer *writer);
void stream_writer_cancel(struct streams *streams, struct stream_writer *writer);
