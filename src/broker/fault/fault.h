/* fault.h - the state of fault injection (`dohle start --test`): rules and received requests.
 *
 * One `struct fault_state` serves all shards of all nodes of a test cluster, which map it as shared
 * memory. So counts are exact across nodes and outlast a restart. A node may be paused or killed at
 * any instruction, so the state has no locks and no pointers. All zero is the empty state.
 *
 * Thread: one controlling thread changes rules and reads requests; any shard may do the rest. */
#pragma once

#include <stdatomic.h>

#include "base/view.h"

#define FAULT_RULES_MAX      256u
#define FAULT_TEXT_MAX       255u
#define FAULT_NODES_MAX      9u
#define FAULT_REQUESTS_MAX   16384u
#define FAULT_HISTORY_BYTES  (16u << 20)
#define FAULT_BODY_MAX       (256u << 10) /* Also the limit of a request's names. */
#define FAULT_ENTRY_MAX      (3 * FAULT_BODY_MAX)
#define FAULT_CONTROL_CLIENT "dohle-test-control" /* Its requests are neither matched nor kept. */

struct fault_text {
    bool given;
    uint8_t size;
    uint8_t bytes[FAULT_TEXT_MAX];
};

/* Null if it is not given. */
static inline struct view fault_text_view(const struct fault_text *text)
{
    return text->given ? view_of(text->bytes, text->size) : VIEW_NULL;
}

/* ---- what a request names -------------------------------------------------------------------- */

enum fault_name_kind {
    FAULT_TOPIC = 1,
    FAULT_PARTITION = 2, /* Of the topic before it. Its name is a big-endian int32. */
    FAULT_GROUP = 4,
    FAULT_TRANSACTIONAL_ID = 8,
};

struct fault_name {
    enum fault_name_kind kind;
    struct view name;
};

/* Take the first of a list of names: a kind byte, a big-endian uint16 size and the bytes, each.
 * A group or transactional id precedes its topics. False: no whole name is left. */
MUST_USE bool fault_name_next(struct view *names, struct fault_name *out);

/* A request, as it is matched and kept. */
struct fault_request {
    int64_t wall_ms;
    uint64_t rule; /* That fired; 0: none. */
    int32_t node_id;
    int32_t correlation_id;
    int16_t api_key;
    int16_t version;
    bool from_node;
    bool no_place; /* For the error of a rule that is per topic; such a rule does not match. */
    struct view client_id, principal_type, principal_name;
    struct view names;
    struct view body; /* Encoded; null: too large to keep. */
};

/* ---- rules ----------------------------------------------------------------------------------- */

/* Numbers that are -1 and texts that are not given match everything. */
struct fault_match {
    int16_t api_key;
    int32_t node_id, partition;
    bool from_node;
    struct fault_text client_id, topic, group, transactional_id;
};

struct fault_action {
    int16_t error; /* 0: none. */
    int32_t delay_ms, throttle_ms;
    bool disconnect, lose_response;
    bool apply; /* The error and the delay concern only the response. */
};

struct fault_rule {
    struct fault_match match;
    struct fault_action action;
    uint64_t times; /* UINT64_MAX: no limit. */
    uint64_t skip, seed;
    double probability;
};

struct fault_slot {
    _Atomic uint64_t id; /* 0: free. */
    _Atomic uint64_t matched, fired;
    struct fault_rule rule;
};

/* ---- the state ------------------------------------------------------------------------------- */

struct fault_node {
    _Atomic bool fenced; /* The broker is to ask the controller to fence it. */
    _Atomic int disk;    /* An enum posix_space. */
};

struct fault_state {
    struct fault_node nodes[FAULT_NODES_MAX];
    uint64_t last_id;
    _Atomic uint32_t rule_count;
    struct fault_slot slots[FAULT_RULES_MAX]; /* By id, modulo their number. */

    _Atomic uint64_t last_sequence, history_end;
    struct {
        _Atomic uint64_t sequence, position;
    } index[FAULT_REQUESTS_MAX];
    uint8_t history[FAULT_HISTORY_BYTES + FAULT_ENTRY_MAX]; /* An entry is never wrapped. */
};

/* Returns the rule's id, which is higher than all before; 0: there are FAULT_RULES_MAX already. */
uint64_t fault_rule_add(struct fault_state *state, const struct fault_rule *rule);

/* NULL: there is no such rule. */
struct fault_slot *fault_rule_find(struct fault_state *state, uint64_t id);

/* The slot's counts and rule stay readable until the next fault_rule_add(). */
void fault_rule_remove(struct fault_state *state, struct fault_slot *slot);

/* The rule with the lowest id above `*id`, which is set to it. NULL: none. O(FAULT_RULES_MAX). */
struct fault_slot *fault_rule_next(struct fault_state *state, uint64_t *id);

/* Count the request in the rules that it matches, in order, until one fires. Returns that one's id
 * and copies it to `out`; 0: none fired. */
uint64_t fault_rule_fire(struct fault_state *state,
                         const struct fault_request *request,
                         struct fault_rule *out);

/* Do clients ignore, or misread, most errors at the top level of this API's responses? */
bool fault_has_only_topic_errors(int16_t api_key);

/* Does the rule concern single topics or partitions, rather than the request as a whole? */
bool fault_rule_is_per_topic(const struct fault_rule *rule);

/* Could such a rule fire for the request, if it named them? */
bool fault_rule_needs_topics(struct fault_state *state, const struct fault_request *request);

bool fault_matches(const struct fault_match *match, const struct fault_request *request);

/* `partition` is -1 for a topic as a whole. */
bool fault_matches_partition(const struct fault_match *match, struct view topic, int32_t partition);

static inline bool fault_has_topic(const struct fault_match *match)
{
    return match->topic.given || match->partition >= 0;
}

/* ---- received requests ----------------------------------------------------------------------- */

/* Keep a copy under the next sequence number, in place of the oldest ones. */
void fault_history_add(struct fault_state *state, const struct fault_request *request);

enum fault_history_result {
    FAULT_HISTORY_OK,
    FAULT_HISTORY_DROPPED,
    FAULT_HISTORY_PENDING, /* A shard is about to publish it, unless its node has stopped. */
};

/* `sequence` is from 1 to `last_sequence`. The views of `out` point into `buffer`, which has
 * FAULT_ENTRY_MAX bytes. */
MUST_USE enum fault_history_result fault_history_read(const struct fault_state *state,
                                                      uint64_t sequence,
                                                      uint8_t *buffer,
                                                      struct fault_request *out);
