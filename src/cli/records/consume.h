/* consume.h - what the files of `dohle consume` share. */
#pragma once

#include "admin/offsets.h"
#include "cli/client/client.h"
#include "cli/records/schemas.h"
#include "cli/stop.h"
#include "reader/topic_reader.h"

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

struct consume_record {
    struct view topic; /* NUL follows it. */
    int32_t partition;
    bool has_append_time; /* The timestamp's type is LogAppendTime. */
    /* Of a group's record, only the offset, the timestamp, the key, the value and the headers. */
    const struct record *data;
};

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
    struct schemas schemas;
    struct consume_field key, value;
    struct consume_field searched_key, searched_value; /* As a filter has decoded them. */
    struct serde_error search_problem;                 /* The last of those two. */
    uint64_t undecoded_count;
    struct serde_schema_id schema_id; /* The first that was printed as bytes. */
    bool schemas_unavailable;
    bool automatic; /* The output is decoded without an option if the cluster has a registry. */
    bool automatic_warned;
    /* Replaces `format` and all decoding, unless it is NULL. Returns as consume_print() does. */
    bool (*print)(void *context, const struct consume_record *record);
    void *context;
    bool prints_headers; /* `print` does. */
};

/* Decodes the `bytes` of the fields that are printed (consume_decode.c). False: an error was
 * printed, and the record must not be. */
MUST_USE bool consume_decode(struct consume_printer *printer, const struct consume_record *record);
/* The `decode` of struct record_filter_decoder, with the printer as its context. */
enum record_filter_decoding consume_decode_for_filter(void *context,
                                                      const struct record_filter_field *field,
                                                      struct view *json);
/* Reports the record on which the filter is undecided. False: the command must end. */
MUST_USE bool consume_decode_undecided(struct consume_printer *printer,
                                       const struct consume_record *record);
/* Prints a summary. False: a registry or a library was unavailable. */
MUST_USE bool consume_decode_report(struct consume_printer *printer);

/* Is the template sound? False: it was said. */
MUST_USE bool consume_template_check(struct cli *cli, const char *pattern);

/* False: an error was printed instead of the record. */
MUST_USE bool consume_print(struct consume_printer *printer, const struct consume_record *record);
bool consume_print_ends_lines(const struct consume_printer *printer);
bool consume_print_needs_headers(const struct consume_printer *printer);

/* ---- reading --------------------------------------------------------------------------------- */

struct consume_part {
    int64_t stop;            /* The first offset that is not printed. */
    bool done;
    bool behind_transaction; /* `stop` is where an open transaction begins. */
    bool server_failed;      /* Its leader returned UNKNOWN_SERVER_ERROR. */
};

struct consume {
    struct client client;
    struct consume_printer printer;
    struct client_progress progress; /* Counts the records that were read. */
    uint64_t printed_count;
    struct record_filter *filter; /* NULL: no option asks for one. */
    struct offset_rows rows;    /* `target` is the first offset to read. */
    struct consume_part *parts; /* In the order of `rows`. */
    rd_kafka_queue_t *queue;    /* For the results of a group's commits. */
    struct consume_headers *headers; /* Of a group's records. NULL until it is needed. */
    bool follow;
    int64_t from_ms, until_ms; /* As in struct topic_reader_options. Only if --until is a time. */
    uint64_t limit;      /* Records; 0: no limit. */
    int64_t deadline_ms; /* Of --wait, on clock_now_ms(); 0: none. */
    bool hinted_at_wait;
    int64_t active_ms;      /* When the last record or end of a partition was handled. */
    int64_t warned_ms; /* Of the last warning about connections, or 0. */
    uint64_t warned_hash; /* Of its text. */
    int64_t idle_limit_ms;  /* --follow ends when nothing has arrived for so long. 0: never. */
    bool idled_out;
    bool never_commits;
    /* A group also commits its position in the partitions from which nothing was printed. */
    bool commits_positions;
    struct offset_rows starts; /* Of such partitions, in `target`. -1: unknown, or not needed. */
};

extern const struct cli_command command_consume;

/* Runs the command. `consume` is zero but for the printer's `print`, `context` and `prints_headers`, `idle_limit_ms`,
 * `never_commits`, `commits_positions` and `client.default_id`. */
int consume_run(struct cli *cli, struct consume *consume);

/* Whether the time of --wait or `idle_limit_ms` has passed. */
bool consume_is_overdue(const struct consume *consume);

/* Whether neither a signal, --count nor the time ends the command. */
bool consume_wants_more(const struct consume *consume);

/* Prints a record that matches, or reports one that is undecided. False: the command must end. */
MUST_USE bool consume_take(struct consume *consume,
                           const struct consume_record *record,
                           enum record_filter_result result);

/* Flushes the output, which must not follow the progress line on a terminal. */
MUST_USE enum cli_exit consume_flush(struct consume *consume);

/* Prints the partitions whose rows have REQUEST_TIMED_OUT. `reason` may be empty. */
void consume_report_stalled(struct consume *consume, const char *reason);

/* While no record arrives: notices a closed output. --follow never gives up, so it also warns once
 * a minute while secured connections fail. `problem` is their error, or empty. */
void consume_idle(struct consume *consume, const char *problem);

/* Prints why a partition ends at an offset, and sets the error in its row. `detail` may be empty. */
struct consume_failure {
    struct view topic;
    int32_t partition;
    int64_t offset;
    rd_kafka_resp_err_t error;
    const char *detail;
};
void consume_report_error(struct consume *consume, struct consume_failure failure);

/* For a reader without a filter, from the client properties. */
struct topic_reader_options consume_reader_options(struct consume *consume);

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

/* The client's `on_assignment`. All records of a partition that was added since the start are new,
 * so it is read from its beginning, unless the group has an offset. */
void consume_positions_assign(struct client *client, rd_kafka_topic_partition_list_t *assigned);

/* Sets the headers of `out` to those of a group's message, until the next call (consume_headers.c).
 * Errors are printed. */
MUST_USE bool consume_headers_load(struct consume *consume,
                                   const rd_kafka_message_t *message,
                                   struct record *out);
/* Must precede client_close(). */
void consume_headers_close(struct consume *consume);

/* Sets `filter` from the options (consume_filter.c). Errors are printed. */
MUST_USE enum cli_exit consume_filter_open(struct consume *consume, struct cli *cli);
/* Refuses a missing topic that seems to be a filter's value, as in `--field id 42`. */
MUST_USE enum cli_exit consume_filter_check_topics(struct consume *consume);
/* Prints how much was searched. `code` is the result of reading. False: matches may be missing. */
MUST_USE bool consume_filter_report(struct consume *consume, enum cli_exit code);

/* Moves each row's `target` back from the Nth offset before the end to the Nth record that will be
 * printed (consume_tail.c). It warns if that is not possible. */
void consume_tail(struct consume *consume, int64_t count);

/* Whether isolation.level hides open transactions. */
bool consume_reads_committed(const struct consume *consume);
