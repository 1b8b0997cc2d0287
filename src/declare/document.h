/* document.h - YAML as a tree in which each scalar stays text, and each node knows its line. */
#pragma once

#include "declare/support.h"

#define DECLARE_DEPTH_MAX          64
#define DECLARE_TAG_DIRECTIVES_MAX 1000 /* In a file. libyaml compares each with all others. */
/* Of all files with their aliases written out. A node counts its text and DECLARE_NODE_BYTES. */
#define DECLARE_EXPANDED_MAX_BYTES (64U << 20)
#define DECLARE_NODE_BYTES         64

enum declare_node_type {
    DECLARE_NULL,
    DECLARE_PLAIN, /* A scalar without quotes, which may stand for a number or a boolean. */
    DECLARE_STRING,
    DECLARE_BINARY, /* Decoded from !!binary. */
    DECLARE_SEQUENCE,
    DECLARE_MAPPING,
    DECLARE_INVALID, /* `text` says why. It is an error only in a document that is read. */
};

struct declare_member {
    struct view key; /* Empty in a sequence. */
    struct declare_place place;
    const struct declare_node *value;
    bool has_literal_key; /* As `is_literal` of a node. */
};
typedef DECLARE_LIST(struct declare_member) declare_members;

struct declare_node {
    enum declare_node_type type;
    bool has_braces; /* A mapping in the flow style. */
    bool is_literal; /* It has the tag !!str, so it is no template's slip. */
    uint32_t height;
    size_t expanded_bytes;
    struct declare_place place;
    struct view text;        /* NUL follows. */
    declare_members members; /* Of a mapping: with those of its merge key (<<). */
};

/* The documents of `text`, in the arena of `d`, which also gets the error. `path` is borrowed. */
declare_members declare_parse(struct declaration *d, const char *path, struct view text);

/* The key for a message: without a value that a missing space has made a part of it. */
const char *declare_key_text(struct arena *arena, struct view key);

/* Whether YAML reads this text, without quotes, as null. */
bool declare_spells_null(struct view text);
