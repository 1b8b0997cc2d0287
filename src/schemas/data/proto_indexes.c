/* proto_indexes.c - see proto_indexes.h. */
#include "schemas/data/proto_indexes.h"

#include "base/reader.h"

/* How an index selects a message, the likeliest first. */
enum rank { AS_DECLARED, MAPS_FIRST_OR_UNCOUNTED, BETWEEN_MAPS, NOT_SELECTED };

/* The declarations before a message in its parent. */
struct position {
    int32_t messages; /* Including `entries`. */
    int32_t entries, maps, groups;
};

struct search {
    int32_t indexes[SCHEMAS_PROTO_DEPTH_MAX];
    int32_t depth;
    uint32_t wanted;
    struct proto_candidates *out;
};

static void advance(struct position *position, const struct proto_node *node)
{
    position->messages += node->kind == PROTO_MESSAGE;
    position->entries += node->map_entry;
    position->maps += node->kind == PROTO_FIELD && node->key.name.size > 0;
    position->groups += node->kind == PROTO_GROUP;
}

/* `implied` counts the parent's map fields and groups, whose types only a descriptor declares. */
static enum rank rank_of(const struct proto_node *node,
                         struct position at,
                         int32_t implied,
                         int32_t index)
{
    int32_t shift = index - at.messages;
    if (node->kind == PROTO_GROUP && (shift == at.groups || shift == at.groups + at.maps))
        return MAPS_FIRST_OR_UNCOUNTED;
    if (node->kind != PROTO_MESSAGE || node->map_entry) return NOT_SELECTED;
    if (shift == 0) return AS_DECLARED;
    if (shift == implied || shift == -at.entries) return MAPS_FIRST_OR_UNCOUNTED;
    return shift > 0 && shift < implied ? BETWEEN_MAPS : NOT_SELECTED;
}

static void descend(struct search *search, const struct proto_node *parent, int32_t level)
{
    struct proto_candidates *out = search->out;
    int32_t implied = 0; /* The first rank does not need it. */
    if (level == search->depth) {
        out->items[out->count++] = parent;
        return;
    }
    for (enum rank rank = AS_DECLARED; rank < NOT_SELECTED; rank++) {
        struct position at = {0};
        work_foreach (struct proto_node, child, parent->children) {
            if (out->count == search->wanted) return;
            out->steps++;
            if (rank_of(child, at, implied, search->indexes[level]) == rank)
                descend(search, child, level + 1);
            advance(&at, child);
        }
        implied = at.maps + at.groups;
    }
}

void proto_indexes_resolve(const struct proto_node *file,
                           struct view indexes,
                           uint32_t wanted,
                           struct proto_candidates *out)
{
    struct reader in = reader_of(indexes);
    int32_t count = reader_varint(&in); /* 0 is short for one index of 0. */
    struct search search = {.depth = MAX(count, 1), .wanted = wanted, .out = out};
    assert(wanted <= PROTO_CANDIDATES_MAX);
    out->count = 0;
    out->steps = 0;
    if (count < 0 || count > SCHEMAS_PROTO_DEPTH_MAX) return;
    for (int32_t i = 0; i < count; i++) {
        search.indexes[i] = reader_varint(&in);
        if (search.indexes[i] < 0) return;
    }
    if (in.fault == READER_OK) descend(&search, proto_effective_file(file), 0);
}

static bool has_message_beside_map(const struct proto_node *parent)
{
    struct position all = {0};
    work_foreach (struct proto_node, child, parent->children) {
        if (has_message_beside_map(child)) return true;
        advance(&all, child);
    }
    return all.messages > all.entries && all.entries + all.maps > 0;
}

bool proto_indexes_ambiguous(const struct proto_node *file)
{
    return has_message_beside_map(proto_effective_file(file));
}
