/* audit_writer.h - what the function of an audited API (api_auditor) works with.
 *
 * The function first notes the response's results, and then writes a line for each item of the
 * request. It names every field itself, so that a new field with a secret is never logged. */
#pragma once

#include "broker/audit/audit_line.h"
#include "broker/audit/audit_trail.h"

#define AUDIT_UNKNOWN INT16_MIN /* An outcome: the response does not have the item. */

/* Declares `item`, which points to each element of a message's array in turn. */
#define audit_foreach(item, array)                                                                 \
    for (const __typeof__(*(array).items) *(item) = (array).items;                                 \
         (array).count > 0 && (item) < (array).items + (array).count; (item)++)

struct audit_result {
    struct view name;
    int32_t number;
    int16_t error;
    int64_t value; /* Anything else that the line needs from the response, such as an offset. */
};

struct audit_writer {
    struct node *node;
    const struct audit_event *event;
    struct say log;
    int16_t error; /* The function sets the response's top-level error, which overrides results. */
    struct audit_line line;    /* Add the item's fields to it after audit_begin(). */
    struct audit_line context; /* Fields that every line has after its outcome. */

    /* Private. */
    struct audit_result *results;
    uint32_t result_count, result_room, next_result;
    bool sorted;
    bool from_mirror;     /* See audit_note_mirror(). */
    uint32_t head_bytes;  /* Of what a continuation of `line` repeats; 0: it has no detail yet. */
    int16_t outcome;      /* Of `line` or `counter`. */
    uint64_t *counter;    /* Of failures that are no longer logged, or NULL. */
    const uint8_t *topic; /* The name for which audit_partition() has begun `line`, or NULL. */
};

/* Notes the result of the item with this name and number, such as a topic and a partition. */
void audit_result(struct audit_writer *w, struct view name, int32_t number, int16_t error);
void audit_result_with_value(struct audit_writer *w, struct audit_result result);

/* -1: the response does not have the item. */
int64_t audit_value(struct audit_writer *w, struct view name, int32_t number);

/* Kafka's error code, or AUDIT_UNKNOWN. */
int16_t audit_outcome(struct audit_writer *w, struct view name, int32_t number);

/* Logs the previous line and begins another. False: the item was only counted, so add nothing. */
MUST_USE bool audit_begin(struct audit_writer *w, int16_t outcome);

/* Logs the present line, so that no further partition joins it. */
void audit_end(struct audit_writer *w);

/* Call it before each of any number of fields. A long line is logged, and continued on another that
 * repeats all before the first such field. */
void audit_detail(struct audit_writer *w);

/* Adds a partition to a list "topic=NAME LIST=0,1", to which the caller may append ":VALUE".
 * Partitions of one topic with the same outcome share a line. Returns as audit_begin(). */
bool audit_partition(struct audit_writer *w,
                     struct view topic,
                     int32_t partition,
                     const char *list);

/* Call it first if the request says that it is a mirror's. If the user is an administrator,
 * audit_partition() then only counts the partitions of mirror topics. */
void audit_note_mirror(struct audit_writer *w);

/* True: this client commits to the group so often that the request was only counted. */
bool audit_count_commit(struct audit_writer *w, struct view group);

/* The topic's name if it is known, else the bytes of `id`. */
struct view audit_topic_name(const struct audit_writer *w, const struct uuid *id);

/* Adds " NAME=ID" with an id as Kafka prints it, unless that is zero. */
void audit_id(struct audit_writer *w, const char *name, struct uuid id);

/* audit_configs.c: adds the detail " VERB=NAME=VALUE", without a value that could be a secret. */
struct audit_config {
    int8_t resource_type;
    const char *verb;
    struct view name, value;
};
void audit_config(struct audit_writer *w, const struct audit_config *config);

/* Which of the configs that a request stores its own line does not show. */
enum audit_unnamed_configs {
    AUDIT_UNNAMED_NONE,
    AUDIT_UNNAMED_DELETIONS,
    AUDIT_UNNAMED_LISTS,
    AUDIT_UNNAMED_ALL,
};
enum audit_unnamed_configs audit_unnamed_configs(const struct request *request);

/* Adds the record's resource and change to `out`, if it is one of those. */
struct config_record;
void audit_config_effect(struct audit_line *out,
                         const struct config_record *record,
                         enum audit_unnamed_configs unnamed);
