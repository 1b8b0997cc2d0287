/* fault_message.h - find, select and merge the groups, topics and partitions of any message, by its
 * schema.
 *
 * All functions are O(items) and run without yielding. Thread: the shard that owns `image`. */
#pragma once

#include "broker/fault/fault.h"
#include "text/out.h"
#include "wire/wire.h"

struct image;

struct fault_message {
    const struct wire_message *type;
    int16_t version;
    const void *value;         /* The type's struct. */
    const struct image *image; /* Has the names of topic ids. */
};

/* The set of enum fault_name_kind that some version of the API's request has. */
uint32_t fault_message_kinds(const struct wire_api *api);

/* Append what a request names, in the format of fault_name_next(). Check `names->failed`. */
void fault_message_names(const struct fault_message *request, struct out *names);

/* Does this version of the response have an error code for each topic or partition? */
bool fault_message_has_topic_errors(const struct wire_message *response, int16_t version);

/* Does the message have a list of groups or transactional ids, each with its own result? */
bool fault_message_lists_ids(const struct fault_message *message);

/* The parts of a message that a rule is about: those that match in each of the chosen ways. */
struct fault_target {
    const struct fault_match *match;
    bool by_id; /* Requires fault_message_lists_ids(). */
    bool by_topic;
};

struct fault_selection {
    void *value;    /* In the arena; it borrows from the original. NULL: no memory. */
    uint32_t count; /* 0: nothing was selected. */
};

/* A copy with only the target, or, unless `matching`, without it. */
MUST_USE struct fault_selection fault_message_select(const struct fault_message *message,
                                                     const struct fault_target *target,
                                                     bool matching,
                                                     struct arena *arena);

/* A copy of the response, in the arena, with the target added from `more`, a response of the same
 * type. It borrows from both. NULL: no memory. O(items of both, multiplied). */
MUST_USE void *fault_message_merge(const struct fault_message *response,
                                   const void *more,
                                   const struct fault_target *target,
                                   struct arena *arena);
