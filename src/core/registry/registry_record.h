/* registry_record.h - a record of the schema registry's topic, decoded. All views are borrowed.
 * broker/registry/record_json.h has the stored form. */
#pragma once

#include "base/view.h"

enum registry_kind {
    REGISTRY_SCHEMA,
    REGISTRY_CONFIG,
    REGISTRY_MODE,
    REGISTRY_DELETE_SUBJECT, /* Soft-deletes the versions up to `version`. */
    REGISTRY_CLEAR_SUBJECT,  /* Removes the soft-deleted versions of a subject or a context. */
    REGISTRY_CONTEXT,
    REGISTRY_RETIRED_ID, /* Keeps an id from being given out after its schema was compacted away. */
    REGISTRY_OTHER,      /* Changes nothing. */
};

enum registry_mode {
    REGISTRY_MODE_UNSET,
    REGISTRY_READWRITE,
    REGISTRY_READONLY,
    REGISTRY_READONLY_OVERRIDE,
    REGISTRY_IMPORT,
    REGISTRY_FORWARD, /* Only read from the topic; treated as read-only. */
    REGISTRY_MODES
};

struct registry_reference {
    struct view name, subject;
    int32_t version;
};

/* What an id stands for. */
struct registry_content {
    struct view type; /* "AVRO", "JSON", "PROTOBUF", or whatever another registry has stored. */
    struct view text;
    const struct registry_reference *references;
    uint32_t reference_count;
    struct view metadata, rule_set; /* JSON objects; empty: none. */
    struct uuid guid;               /* A digest of the fields above, except the type. */
};

/* One setting of a config. */
struct registry_member {
    struct view name;
    struct view value; /* JSON. In a command, the null view removes the setting. */
};

struct registry_record {
    enum registry_kind kind;
    bool tombstone;
    struct view key;     /* Its bytes if they are not the usual spelling; otherwise empty. */
    struct view subject; /* Empty: the default context. CONTEXT, RETIRED_ID: a context's name. */
    int32_t version, id;
    int64_t timestamp_ms;

    /* SCHEMA. RETIRED_ID has only the GUID and the type. */
    struct registry_content content;
    bool deleted;
    struct view extra; /* A JSON object with the members that Dohle does not know; or empty. */

    const struct registry_member *members; /* CONFIG */
    uint32_t member_count;
    enum registry_mode mode; /* MODE */
    bool mode_yields;        /* MODE: see struct registry_settings. */
};
