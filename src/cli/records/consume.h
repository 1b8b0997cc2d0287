/* consume.h - what the files of `dohle consume` share. */
#pragma once

#include <signal.h>

#include "cli/client/client.h"
#include "record/record.h"

#define CONSUME_PARTITIONS_MAX 10000

/* ---- where to begin (consume_where.c) -------------------------------------------------------- */

enum consume_where { CONSUME_BEGINNING, CONSUME_END, CONSUME_OFFSET, CONSUME_LAST, CONSUME_TIME };

struct consume_from {
    enum consume_where where;
    int64_t number; /* The offset, how many of the last, or milliseconds since 1970. */
};

/* An offset ("12"), a count from the end ("-10"), or a time as in timestamp.h, where only
 * milliseconds need the "@". False: invalid. */
MUST_USE bool consume_from_parse(const char *text, int64_t wall_ms, struct consume_from *out);

/* One partition's way: from the first to before the end. */
struct consume_part {
    int32_t id;
    bool started, done;
    int64_t low, next; /* What the partition held at the start. */
    int64_t at;        /* The next offset to come. */
};

/* Sets `low` and `next`, with two requests per leader. False if any partition failed; no error is
 * printed. */
MUST_USE bool consume_watermarks(struct client *client,
                                 const char *topic,
                                 struct consume_part *parts,
                                 uint32_t count);

/* Set `at` of all parts. CLI_OK, or it was said. */
MUST_USE enum cli_exit consume_where(struct client *client,
                                     const char *topic,
                                     const struct consume_from *from,
                                     struct consume_part *parts,
                                     uint32_t count);

/* ---- how a record is printed (consume_print.c) ----------------------------------------------- */

enum consume_format { CONSUME_VALUE, CONSUME_FULL, CONSUME_JSON, CONSUME_HEX, CONSUME_TEMPLATE };

struct consume_printer {
    struct client *client;
    enum consume_format format;
    const char *pattern; /* Of CONSUME_TEMPLATE. */
    char topic[256];
    struct record_header *headers; /* Of the current record, in the client's arena. */
    size_t header_count, header_capacity;
    struct consume_refetch *refetch; /* NULL until it is needed. */
};

/* Sets `headers`, which are valid until the next call or the message's end. Errors are printed. */
MUST_USE bool consume_headers_load(struct consume_printer *printer,
                                   const rd_kafka_message_t *message);
/* Must precede client_close(). */
void consume_headers_close(struct consume_printer *printer);

/* Is the template sound? False: it was said. */
MUST_USE bool consume_template_check(struct cli *cli, const char *pattern);

/* ---- as a member of a group (consume_group.c) ------------------------------------------------ */

struct consume_grouped {
    struct client *client; /* Open, with a group's settings. */
    struct consume_printer *printer;
    struct client_progress *progress;
    bool follow;
    uint64_t limit;                       /* Records; 0: no limit. */
    const sig_atomic_t volatile *stopped; /* Not 0: end. */
};

/* Join, print what comes, commit what was printed, leave. CLI_OK, or it was said. */
MUST_USE enum cli_exit consume_grouped(struct consume_grouped *grouped);

/* False: an error was printed instead of the record. */
MUST_USE bool consume_print(struct consume_printer *printer, const rd_kafka_message_t *message);
