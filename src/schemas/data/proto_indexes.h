/* proto_indexes.h - the messages that a record's Protobuf message indexes may mean.
 *
 * A descriptor has a nested entry type for each map field, and serializers count differently:
 *
 *   Java         the messages of the registered text, with the entries that it spells out
 *   JavaScript   no entries
 *   Python       all entries, in the order of the original source
 *
 * A stored text has its fields before its nested messages, so that order is lost unless the text
 * spells the entries out. Normalization removes them. Only the payload can then tell the type. */
#pragma once

#include "schemas/proto.h"

#define PROTO_CANDIDATES_MAX 64U

struct proto_candidates {
    uint32_t count;
    uint64_t steps; /* That the search took. */
    const struct proto_node *items[PROTO_CANDIDATES_MAX];
};

/* Finds up to `wanted` messages, the likeliest first, and never an entry type. `indexes` are as in
 * a record. There is none if they are malformed. O(declarations). */
void proto_indexes_resolve(const struct proto_node *file,
                           struct view indexes,
                           uint32_t wanted,
                           struct proto_candidates *out);

/* Whether a message of the file has both a map field and a nested message. */
bool proto_indexes_ambiguous(const struct proto_node *file);
