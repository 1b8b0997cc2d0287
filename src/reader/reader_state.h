/* reader_state.h - what the files behind topic_reader.h share. */
#pragma once

#include "client/frame_memory.h"
#include "gen/fetch_request.h"
#include "gen/fetch_response.h"
#include "gen/metadata_request.h"
#include "reader/topic_reader.h"
#include "record/legacy.h"

struct reader_partition {
    struct topic_reader_partition shown;
    struct reader_partition *next_in_response;
    struct reader_partition *next_notice;
    uint32_t number;
    struct uuid topic_id;
    int64_t start;
    int32_t leader, leader_epoch;
    int32_t broker; /* The leader, or the replica that it has named. -1: waits for metadata. */
    /* Metadata was requested since its leader last served it, or a follower sent it records. */
    bool was_looked_up;
    uint32_t denials;  /* Metadata responses in a row that lacked its topic, */
    int64_t denied_ms; /* and the time of the first. */
    bool is_fetching;
    bool is_out_of_range;
    bool has_wrong_offsets;
    uint64_t turn; /* The count of responses when it last got records. */
    struct fetch_response_partition_data *data; /* Its part of the current response, or NULL. */
    int64_t after_data;                         /* Where a search of `data` should end. */
    int64_t doubted_offset;                     /* See is_beyond_end(). */
    struct topic_reader_event notice;           /* Waits to be returned if it has a `partition`. */
};

/* The one Fetch that a broker has at a time. */
struct reader_fetch {
    struct reader_fetch *next;
    int32_t broker;
    int64_t resume_ms;  /* The end of a throttle time. */
    struct arena arena; /* For the request, `partitions` and the response. */
    struct frame_memory frames;
    struct fetch_request request;
    struct reader_partition **partitions; /* In the order of the request. */
    uint32_t count;                       /* 0: there is no request. */
    struct talk_call call;
};

/* A position in the `data` of a partition. */
struct reader_cursor {
    struct reader_partition *partition; /* NULL: none is being searched. */
    struct batch_scan batches;
    bool has_batches; /* One of this response has been searched. */
    bool in_batch, is_aborted;
    struct batch_header header;
    struct record_iter iter;
    struct legacy_iter legacy;
    struct record record;
    int64_t first_offset;   /* Records of the batch before it are not wanted. */
    int32_t previous_delta; /* Of the record before. */
    int64_t records_left;   /* In the batch, after `record`. */
    uint64_t skip_end;      /* The end of record_filter_skip()'s prefix, in the batch's records. */
};

struct topic_reader {
    struct talk *talk;
    struct topic_reader_options options;
    struct arena arena;
    struct reader_partition **partitions; /* By number. */
    uint32_t count, capacity;
    struct reader_partition *notices, **notices_end;
    struct reader_fetch *fetches;
    uint64_t response_count;
    int64_t waited_ms;       /* Since the last progress. */
    uint32_t throttle_count; /* Likewise. */
    char problem[TALK_PROBLEM_BYTES];

    struct arena response;              /* The one that is being searched, */
    struct reader_partition *remaining; /* and its partitions that are left. */
    struct frame_memory frames; /* The arenas of the responses swap places, with their memory. */
    struct reader_cursor cursor;
    struct compress_work work;
    uint64_t records, bytes, step_bytes;
    char fault[80];

    struct talk_call metadata_call;
    struct metadata_request metadata_request;
    struct arena metadata;
    int64_t metadata_due_ms;
    uint32_t retries;        /* Since the last progress. */
    uint32_t metadata_count; /* Of requests. */
    int32_t metadata_broker; /* That gets them. -1: any. */
    bool metadata_has_failed;
    int32_t *brokers; /* The ids in the last response. */
    uint32_t broker_count, broker_capacity;
};

/* Each queues an event; the second also ends the partition. A partition has room for one event, so
 * a later one replaces it. `problem` must last until the event is returned. */
void reader_notify(struct topic_reader *reader,
                   struct reader_partition *partition,
                   enum topic_reader_kind kind,
                   int64_t offset,
                   const char *problem);
void reader_give_up(struct topic_reader *reader,
                    struct reader_partition *partition,
                    int16_t error,
                    const char *problem);

/* ---- reader_search.c: no I/O ---- */

/* Goes on in the current response. Returns a record, or READER_STEP, also before a notice. */
struct topic_reader_event reader_search(struct topic_reader *reader);
/* Drops the rest of the cursor's partition. */
void reader_search_leave(struct topic_reader *reader);

/* ---- reader_fetch.c ---- */

/* Prepares an arena for responses. */
void reader_fetch_init_arena(struct topic_reader *reader,
                             struct frame_memory *frames,
                             struct arena *out);
/* Sends what can be sent. Returns when a throttled broker may be asked again, or INT64_MAX. */
int64_t reader_fetch_send(struct topic_reader *reader);
/* Makes a response the current one. False: no call has ended. */
bool reader_fetch_take(struct topic_reader *reader);
void reader_fetch_cancel(struct topic_reader *reader, struct reader_fetch *fetch);

/* ---- reader_metadata.c ---- */

void reader_metadata_init(struct topic_reader *reader);
/* Takes a response, and asks again if that is due. Returns when it is due, or INT64_MAX. */
int64_t reader_metadata_step(struct topic_reader *reader);
/* The partition waits for its leader to be looked up, after a pause. */
void reader_metadata_forget(struct topic_reader *reader, struct reader_partition *partition);
