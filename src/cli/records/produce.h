/* produce.h - what the files of `dohle produce` share. */
#pragma once

#include "admin/offsets.h"
#include "base/list.h"
#include "cli/client/client.h"
#include "cli/records/schemas.h"
#include "record/record.h"

enum produce_format { PRODUCE_LINES, PRODUCE_JSON, PRODUCE_WHOLE };

struct produce_bytes {
    char *ptr; /* NULL: null. Only read. */
    size_t size;
};

static inline struct view produce_view(struct produce_bytes bytes)
{
    return bytes.ptr == NULL ? VIEW_NULL : view_of(bytes.ptr, (uint32_t)bytes.size);
}

struct produce_record {
    struct produce_bytes key, value;
    bool key_encoded, value_encoded; /* Its schema has been applied. */
    int32_t partition;               /* RD_KAFKA_PARTITION_UA: as the key says. */
    bool has_timestamp;              /* False: the current time. */
    int64_t timestamp_ms;
};

/* What may come next in JSON input, outside a record. */
enum produce_json_state {
    PRODUCE_JSON_TOP,         /* A record or an array. */
    PRODUCE_JSON_ARRAY_START, /* A record or ']'. */
    PRODUCE_JSON_AFTER_COMMA, /* A record. */
    PRODUCE_JSON_AFTER_RECORD /* ',' or ']'. */
};

/* A place in the input. Both count from 1. */
struct produce_position {
    uint64_t line, column;
};

struct produce_splitter {
    enum produce_json_state state;
    struct out record;             /* The text of the current record so far. */
    struct produce_position start; /* Of that record. */
    uint64_t depth;                /* Its open braces. 0: between records. */
};

struct produce {
    struct client client;
    enum produce_format format;
    const char *topic;
    rd_kafka_topic_t *handle;
    char separator[256];           /* Of key and value, unescaped. */
    size_t separator_size;         /* 0: none. */
    struct produce_bytes key;      /* Of records that bring none. */
    struct record_header *headers; /* Of the next record, those of --header first. */
    int32_t header_count, header_capacity;
    struct produce_direct *direct; /* Sends everything from the first timestamp 0 on. */
    int input_fd;
    int32_t partition;
    bool null_empty, raw;
    struct view source; /* The first topic that a record with an offset names; empty: none. */
    bool warned_separator, warned_windows, warned_blank, warned_cr, warned_unit;
    uint64_t line_number;
    struct produce_splitter splitter;
    int64_t oldest_ms; /* The lowest timestamp in the input that is not negative, or INT64_MAX. */
    uint64_t input_bytes;    /* 0: not known. */
    uint64_t size_max_bytes; /* Of a line, or of the whole input. */
    uint64_t unended_bytes;  /* Read since the last line feed. */
    uint64_t delivered, failed;
    bool idempotent;
    struct produce_partition *partitions; /* By index, in the client's arena. */
    size_t partition_count;
    struct list retries;     /* For produce_retry(). */
    int64_t ack_timeout_ms;  /* 0: message.timeout.ms alone applies. */
    int64_t active_ms;       /* The last acknowledgment, or when none was outstanding. */
    bool reported;           /* A delivery report has come since `active_ms` was set. */
    bool stalled;            /* ack_timeout_ms has passed; outstanding records count as failed. */
    struct offset_rows rows; /* The partitions that the topic had at the start, with errors. */
    rd_kafka_resp_err_t first_error;
    struct client_progress progress;
    struct schemas schemas;
    /* Replaces --format, and the progress and summary, unless it is NULL. It gets a line with its
     * ending, and calls produce_send(). False: as from that function. With it, --timeout does not
     * limit the wait for acknowledgments. */
    bool (*take_line)(struct produce *produce, struct view line);
};

extern const struct cli_command command_produce;

/* Runs the command. `produce` is zero but for `take_line` and what is set before client_open. */
int produce_run(struct cli *cli, struct produce *produce);

/* Waits until all that is queued is delivered or has failed. */
void produce_drain(struct produce *produce);

/* Appends to `headers`; the bytes are borrowed. False: out of memory. */
MUST_USE bool produce_add_header(struct produce *produce, struct record_header header);

/* librdkafka's delivery callback (produce_delivery.c). `opaque` is the `client` of a produce. */
void produce_on_delivery(rd_kafka_t *handle, const rd_kafka_message_t *message, void *opaque);

/* Queues the records of failed first batches again, as far as the library has room. */
void produce_retry(struct produce *produce);

/* One attempt to queue a record with the current `headers`. Its bytes are copied. */
MUST_USE rd_kafka_resp_err_t produce_try_enqueue(struct produce *produce,
                                                 const struct produce_record *record);

/* Counts the result for a queued record, whose key and value have this size. */
void produce_count(struct produce *produce, rd_kafka_resp_err_t error, size_t size_bytes);

/* Notes that records for this partition were not acknowledged. */
void produce_note_unavailable(struct produce *produce, int32_t partition);

/* Prints the error or warning of encoding a field, and returns `encoded`. Sets `out` to its buffer.
 */
bool produce_take_encoded(struct produce *produce,
                          struct schemas_field *field,
                          bool encoded,
                          const struct serde_error *error,
                          struct produce_bytes *out);

/* Apply --null-empty and the schemas, and queue the record; its bytes are copied. Waits while the
 * queue is full. False: it does not fit a schema, which was printed, or it was refused for good,
 * and is counted in `failed`. */
MUST_USE bool produce_send(struct produce *produce, struct produce_record *record);

/* Makes a record of a JSON object and sends it. False: it is invalid, which was printed, or it
 * could not be sent. `text` is NUL-terminated and is overwritten. */
MUST_USE bool produce_json(struct produce *produce,
                           struct produce_bytes text,
                           struct produce_position start);

/* Calls produce_json() for each record that ends in this line (produce_split.c), and fails as that
 * does. `line` is NUL-terminated and may be overwritten. */
MUST_USE bool produce_split_line(struct produce *produce, struct produce_bytes line);

/* At the end of the input. False: a record or an array is incomplete, which was printed. */
MUST_USE bool produce_split_end(struct produce *produce);

/* Warns if the topic's retention will delete records as old as `oldest_ms` (produce_retention.c).
 * Prints nothing if the topic's configs are unavailable. */
void produce_warn_about_retention(struct produce *produce);

/* ---- produce_direct.c ------------------------------------------------------------------------ */

/* Sets `direct`, which must be closed before the client. False: an error was printed or counted. */
MUST_USE bool produce_direct_open(struct produce *produce);
/* As produce_send(). */
MUST_USE bool produce_direct_add(struct produce *produce, const struct produce_record *record);

/* The rest also work while `direct` is NULL. */
void produce_direct_flush(struct produce *produce);
/* The time until a flush is due; -1: nothing is buffered. */
int produce_direct_linger_ms(const struct produce_direct *direct);
void produce_direct_close(struct produce_direct *direct);
