/* consume.h - what the files of `dohle consume` share. */
#pragma once

#include "admin/offsets.h"
#include "cli/client/client.h"
#include "cli/records/schemas.h"
#include "cli/stop.h"
#include "record/record.h"

/* ---- where to begin and end (consume_where.c)
 * -------------------------------------------------------- */

enum consume_where { CONSUME_BEGINNING, CONSUME_END, CONSUME_OFFSET, CONSUME_LAST, CONSUME_TIME };

struct consume_from {
    enum consume_where where;
    int64_t number; /* The offset, how many of the last, or milliseconds since 1970. */
};

/* An offset ("12"), a count from the end ("-10"), or a time as in timestamp.h, where only
 * milliseconds need the "@". False: invalid. */
MUST_USE bool consume_from_parse(const char *text, int64_t wall_ms, struct consume_from *out);

/* Sets `target` of each row to that position. `start` and `end` must be known. False: an error was
 * printed. */
MUST_USE bool consume_where(struct talk *talk,
                            struct offset_rows *rows,
                            const struct consume_from *where);

/* ---- how a record is printed (consume_print.c) ----------------------------------------------- */

enum consume_format { CONSUME_VALUE, CONSUME_FULL, CONSUME_JSON, CONSUME_HEX, CONSUME_TEMPLATE };

/* The key or the value of the current record. */
struct consume_field {
    struct view bytes;
    struct view json; /* Null: not decoded. */
    struct serde_decoded decoded;
    /* Of decoding without an option: the last id that failed, and how many did in a row. */
    struct serde_schema_id missed_id;
    uint32_t missed_count;
};

struct consume_printer {
    struct client *client;
    enum consume_format format;
    const char *pattern;           /* Of CONSUME_TEMPLATE. */
    const char *topic;             /* Of the current record. */
    struct record_header *headers; /* Of the current record, in the client's arena. */
    size_t header_count, header_capacity;
    struct consume_refetch *refetch; /* NULL until it is needed. */
    struct schemas schemas;
    struct consume_field key, value;
    uint64_t undecoded_count;
    struct serde_schema_id schema_id; /* The first that was printed as bytes. */
    bool schemas_unavailable;
    bool automatic; /* The output is decoded without an option if the cluster has a registry. */
    bool automatic_warned;
    /* Replaces `format` and all decoding, unless it is NULL. Returns as consume_print() does. */
    bool (*print)(void *context,
                  struct consume_printer *printer,
                  const rd_kafka_message_t *message);
    void *context;
};

/* Decodes the `bytes` of the fields that are printed (consume_decode.c). False: an error was
 * printed, and the record must not be. */
MUST_USE bool consume_decode(struct consume_printer *printer, const rd_kafka_message_t *message);
/* Prints a summary. False: a registry or a library was unavailable. */
MUST_USE bool consume_decode_report(struct consume_printer *printer);

#define CONSUME_FETCH_BYTES (256 * 1024) /* Of a Fetch for what librdkafka's API does not show. */

/* Sets `headers`, which are valid until the next call or the message's end. Errors are printed. */
MUST_USE bool consume_headers_load(struct consume_printer *printer,
                                   const rd_kafka_message_t *message);
/* Must precede client_close(). */
void consume_headers_close(struct consume_printer *printer);

/* Is the template sound? False: it was said. */
MUST_USE bool consume_template_check(struct cli *cli, const char *pattern);

/* False: an error was printed instead of the record. */
MUST_USE bool consume_print(struct consume_printer *printer, const rd_kafka_message_t *message);

/* ---- reading --------------------------------------------------------------------------------- */

struct consume_part {
    rd_kafka_topic_t *topic; /* Not NULL: fetching has started. Unused in a group. */
    int64_t stop;            /* The first offset that is not printed. */
    int64_t previous;        /* The row's `target` before the last record. */
    bool wrong_deltas; /* A producer has given records wrong offsets, so they prove nothing. */
    bool done;
    bool added;              /* To its topic while the command ran. */
    bool behind_transaction; /* `stop` is where an open transaction begins. */
    bool server_failed;      /* Its leader returned UNKNOWN_SERVER_ERROR. */
};

struct consume {
    struct client client;
    struct consume_printer printer;
    struct client_progress progress;
    struct offset_rows rows;    /* `target` is the next offset to read. */
    struct consume_part *parts; /* In the order of `rows`. */
    rd_kafka_queue_t *queue;    /* For records, or in a group for the results of commits. */
    bool follow;
    uint64_t limit;      /* Records; 0: no limit. */
    int64_t deadline_ms; /* Of --wait, on clock_now_ms(); 0: none. */
    bool hinted_at_wait;
    int64_t active_ms;      /* When the last record or end of a partition was handled. */
    int64_t warning_due_ms; /* The earliest time for another warning about connections. */
    int64_t idle_limit_ms;  /* --follow ends when nothing has arrived for so long. 0: never. */
    bool idled_out;
    bool never_commits;
    /* A group also commits its position in the partitions from which nothing was printed. */
    bool commits_positions;
    struct offset_rows starts; /* Of such partitions, in `target`. -1: unknown, or not needed. */
};

extern const struct cli_command command_consume;

/* Runs the command. `consume` is zero but for the printer's `print` and `context`, `idle_limit_ms`,
 * `never_commits`, `commits_positions` and `client.default_id`. */
int consume_run(struct cli *cli, struct consume *consume);

/* The message's partition; NULL if it is not in `rows`. */
struct consume_part *consume_part_of(struct consume *consume, const rd_kafka_message_t *message);

/* Whether the time of --wait or `idle_limit_ms` has passed. */
bool consume_is_overdue(const struct consume *consume);

/* Whether nothing has arrived for --timeout. Never with --follow. */
bool consume_is_stalled(const struct consume *consume);

/* Prints the partitions whose rows have REQUEST_TIMED_OUT. */
void consume_report_stalled(struct consume *consume);

/* While no record arrives: notices a closed output. --follow never gives up, so it also warns once
 * a minute while secured connections fail. */
void consume_idle(struct consume *consume);

/* Prints the error that `message` carries, and sets it in the partition's row. */
void consume_report_error(struct consume *consume,
                          struct consume_part *part,
                          const rd_kafka_message_t *message);

/* The same for a corrupt batch at `offset`. */
void consume_report_corrupt(struct consume *consume,
                            struct offset_row *row,
                            int64_t offset,
                            const char *detail);

/* Read `rows` without a group (consume_partitions.c), up to `until` if it is not NULL, or as a
 * member (consume_group.c). Errors are printed; those of single partitions are left in the rows. */
MUST_USE enum cli_exit consume_partitions(struct consume *consume,
                                          const struct consume_from *from,
                                          const struct consume_from *until);
MUST_USE enum cli_exit consume_grouped(struct consume *consume);

/* For `commits_positions` (consume_positions.c). The first call precedes the subscription. The
 * others store offsets for the next commit: that of an end-of-partition event, and those of all
 * assigned partitions that have had neither a record nor such an event. */
void consume_positions_begin(struct consume *consume);
void consume_positions_take_end(struct consume *consume, const rd_kafka_message_t *end);
MUST_USE rd_kafka_resp_err_t consume_positions_store(struct consume *consume);

/* Adds the partitions that the topics have gained to `rows` and `parts`, unless --partition is
 * given (consume_metadata.c). False: a topic has been deleted, or there is no memory; printed. */
MUST_USE bool consume_metadata_check(struct consume *consume);

/* Moves each row's `target` back from the Nth offset before the end to the Nth record that will be
 * printed (consume_tail.c). It warns if that is not possible. */
void consume_tail(struct consume *consume, int64_t count);

/* Whether isolation.level hides open transactions. */
bool consume_reads_committed(const struct consume *consume);
