/* declaration.h - the topics, schemas, users, ACLs and quotas that an application needs.
 *
 * A declaration owns all that it points to, and each of its views is followed by NUL. Without
 * memory the program exits, which is as harmless as a kill. Once it is complete, any number of
 * threads may read it. docs/reference/declare.md describes the file. */
#pragma once

#include "base/arena.h"

#define DECLARE_DEFAULT               (-1)        /* A number that the declaration leaves open. */
#define DECLARE_OPTION_PARTITIONS_MAX 10000       /* In declaration_add_topic(). */
#define DECLARE_TEXT_MAX_BYTES        (16U << 20) /* Of all files together. */
#define DECLARE_ERROR_BYTES           1024

#define DECLARE_LIST(type)                                                                         \
    struct {                                                                                       \
        __typeof__(type) *items;                                                                   \
        uint32_t count, capacity;                                                                  \
    }

struct declare_place {
    const char *source; /* A file, an option or a variable. */
    uint32_t line;      /* From 1. 0: the source has no lines. */
};

struct declare_pair {
    struct view name, value;
    struct declare_place place;
};
typedef DECLARE_LIST(struct declare_pair) declare_pairs;

/* A record's key or value. */
struct declare_payload {
    struct view bytes; /* May be null. */
    struct view json;  /* The input for a schema's encoder. Null: the bytes are final. */
};

struct declare_record {
    struct declare_place place;
    struct declare_payload key, value;
    declare_pairs headers;
    int32_t partition;    /* Or DECLARE_DEFAULT. */
    int64_t timestamp_ms; /* Or DECLARE_DEFAULT. */
};

struct declare_topic {
    struct view name;
    struct declare_place place;
    int32_t partitions, replicas; /* Or DECLARE_DEFAULT. */
    declare_pairs configs;
    struct declare_place empty_config; /* Of a key "config" without a value. */
    DECLARE_LIST(struct declare_record) records;
};

struct declare_reference {
    struct view name, subject;
    int32_t version; /* DECLARE_DEFAULT: the declared schema of the subject, or else its latest. */
};

struct declare_schema {
    struct view subject;
    struct declare_place place;
    const char *type; /* "AVRO", "PROTOBUF" or "JSON". */
    struct view text;
    const char *compatibility; /* Or NULL. */
    DECLARE_LIST(struct declare_reference) references;
};

/* A SCRAM user. */
struct declare_user {
    struct view name;
    struct declare_place place;
    uint32_t mechanisms;     /* Bits: 1 << enum sasl_mechanism. */
    struct view password;    /* May be null, which suffices for a user that exists. */
    const char *no_password; /* Then: how to provide it. */
    bool is_optional;        /* Without a password, it is skipped with a warning. */
    struct view secret; /* NAME/KEY in a Kubernetes Secret that has the password; may be empty. */
};

/* The numbers are the protocol's. */
struct declare_acl {
    struct view principal, host, resource;
    int8_t resource_type, pattern_type, operation, permission;
    struct declare_place place;
};

enum declare_entity { DECLARE_USER, DECLARE_CLIENT_ID, DECLARE_IP, DECLARE_ENTITY_TYPES };

struct declare_quota {
    struct view entity[DECLARE_ENTITY_TYPES]; /* Null: no such part. "<default>": the default. */
    struct view key;
    double value;
    struct declare_place place;
};

/* Finds the items of a list by name. */
struct declare_entry {
    struct view name;
    struct declare_place place;
    uint32_t position;
};
typedef DECLARE_LIST(struct declare_entry) declare_index;

/* Input that was not read, although it may have been meant to declare something. */
struct declare_skipped {
    struct declare_place place;
    const char *reason;
};

enum declare_gap_kind { DECLARE_GAP_TOPICS = 1, DECLARE_GAP_ACLS = 2, DECLARE_GAP_CONFIGS = 4 };

/* Input that declares nothing where something is expected, as after a template has failed. */
struct declare_gap {
    struct declare_place place;
    const char *text;
    uint32_t kinds; /* Bits of enum declare_gap_kind: what may be missing. */
};

struct declare_prefix {
    struct view name;
    struct declare_place place;
    uint32_t declared; /* Bits of enum declare_gap_kind: what the files have within it. */
};

struct declare_exclusion {
    struct view pattern;
    struct declare_place place;
};

struct declaration {
    struct arena arena;
    DECLARE_LIST(struct declare_prefix) prefixes;      /* Of the names that may be deleted. */
    DECLARE_LIST(struct declare_exclusion) exclusions; /* Of those that may not. */
    DECLARE_LIST(struct view) principals;      /* Sorted. Of the users, also those without SCRAM. */
    DECLARE_LIST(struct declare_topic) topics; /* In the order of their declaration. */
    DECLARE_LIST(struct declare_schema) schemas; /* Each after those that it references. */
    DECLARE_LIST(struct declare_user) users;
    DECLARE_LIST(struct declare_acl) acls;
    DECLARE_LIST(struct declare_quota) quotas;
    DECLARE_LIST(const char *) warnings; /* declare_apply() reports them. */
    /* After a function has returned false: "FILE:LINE: cause", without control characters. */
    char error[DECLARE_ERROR_BYTES];

    /* Private. */
    declare_pairs secrets;
    DECLARE_LIST(struct declare_skipped) skipped;
    DECLARE_LIST(struct declare_gap) gaps;
    struct declare_place first_secret, first_foreign; /* Of documents. Without a source: none. */
    bool has_own_document;                 /* One in Dohle's format, a KafkaTopic or a KafkaUser. */
    DECLARE_LIST(struct view) named_files; /* The identities of schema and password files. */
    declare_index topic_index, schema_index;
    DECLARE_LIST(struct view) acl_principals; /* Sorted. Those that a declared ACL names. */
    size_t read_bytes, expanded_bytes;
};

/* Begin with declaration_init(), add any sources, and end with declaration_complete(). */
void declaration_init(struct declaration *out, struct mem *mem);
void declaration_free(struct declaration *declaration); /* Accepts a zeroed one. */

/* Adds a file, the *.yaml, *.yml and *.json files in and below a folder, or standard input for "-".
 * Also reads the files and environment variables that these name. */
MUST_USE bool declare_load(struct declaration *declaration, const char *path);

/* The same for text. `path` is for messages, and the base of relative paths. */
MUST_USE bool declare_load_text(struct declaration *declaration,
                                const char *path,
                                struct view text);

/* Adds NAME[:PARTITIONS[:REPLICAS[:CLEANUP.POLICY]]]. `source`, such as "--topic", is borrowed. */
MUST_USE bool declaration_add_topic(struct declaration *declaration,
                                    const char *source,
                                    struct view text);

/* Checks the sources against each other. */
MUST_USE bool declaration_complete(struct declaration *declaration);

/* Before anything is deleted: fails if skipped input may have been meant to declare something. */
MUST_USE bool declare_check_nothing_skipped(struct declaration *declaration);

bool declaration_is_empty(const struct declaration *declaration);

/* In a complete declaration. NULL if there is none. O(log n). */
const struct declare_topic *declaration_find_topic(const struct declaration *declaration,
                                                   struct view name);
const struct declare_schema *declaration_find_schema(const struct declaration *declaration,
                                                     struct view subject);
