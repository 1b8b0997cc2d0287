/* format.h - how remote segments are named and encoded. Kafka leaves that to its storage plugin;
 * two plugins' layouts are supported. README.md describes them.
 *
 * Thread: any. A format and its key ring do not change after startup, and all shards share them. */
#pragma once

#include "base/buf.h"
#include "core/tier/remote_segment.h"
#include "io/object.h"

#define TIER_ERROR_BYTES      (IO_OBJECT_KEY_BYTES + IO_OBJECT_ERROR_BYTES + 128U)
#define TIER_PREFIX_BYTES_MAX 512U
#define TIER_CHUNK_BYTES      (4U * 1024U * 1024U) /* The size that Aiven recommends. */
#define TIER_CHUNK_BYTES_MAX  (1024U * 1024U * 1024U - 1U)

enum tier_layout {
    TIER_LAYOUT_AIVEN, /* Aiven's plugin: .log, .indexes and .rsm-manifest. */
    TIER_LAYOUT_LOCAL, /* Kafka's LocalTieredStorage: a copy of each file of the segment. */
};

/* Aiven's custom.metadata.fields.include. */
enum tier_custom_field {
    TIER_CUSTOM_REMOTE_SIZE = 1,
    TIER_CUSTOM_OBJECT_PREFIX = 2,
    TIER_CUSTOM_OBJECT_KEY = 4,
};

struct tier_keyring; /* keyring.h */

struct tier_format {
    enum tier_layout layout;
    /* Of every key, without an implied separator; at most TIER_PREFIX_BYTES_MAX. Not NULL. For
     * TIER_LAYOUT_LOCAL it is empty, and the store's root is DIR/kafka-tiered-storage. */
    const char *prefix;
    /* The rest is for TIER_LAYOUT_AIVEN. */
    const struct tier_keyring *keyring; /* NULL: encrypted segments cannot be read. */
    /* These apply to uploads; a segment is read as its manifest says. */
    uint32_t chunk_bytes;       /* 1 to TIER_CHUNK_BYTES_MAX. */
    bool compress;              /* With zstd. */
    bool compress_heuristic;    /* Not if the segment's first batch is compressed. */
    const char *encrypt_key_id; /* A key pair of `keyring`. NULL: no encryption. */
    uint8_t custom_fields;      /* A set of enum tier_custom_field. */
};

/* What the operations on a segment need. They borrow it until they are done. */
struct tier_store {
    struct io *io;
    struct io_object_store *objects;
    const struct tier_format *format;
};

enum tier_result {
    TIER_OK,
    TIER_LATER,         /* A download has started or is running. */
    TIER_BUSY,          /* The cache is full of data that others need; try again shortly. */
    TIER_E_MISSING,     /* An object does not exist. */
    TIER_E_DAMAGED,     /* An object is truncated or corrupt. */
    TIER_E_UNSUPPORTED, /* A manifest of another version, or a key pair that is not configured. */
    TIER_E_STORE,       /* The store has failed or refused; see the message. */
    TIER_E_LOCAL,       /* The local segment could not be read. */
    TIER_E_MEMORY,
    TIER_E_CANCELED,
};

/* The indexes, in the order of Aiven's .indexes object. */
enum tier_index {
    TIER_INDEX_OFFSET,
    TIER_INDEX_TIME,
    TIER_INDEX_PRODUCERS, /* The producer snapshot at the segment's end. */
    TIER_INDEX_EPOCHS,    /* The leader epoch checkpoint. */
    TIER_INDEX_TXN,
    TIER_INDEX_COUNT,
};

enum tier_object {
    TIER_OBJECT_LOG,
    TIER_OBJECT_INDEXES,     /* Aiven's layout only. */
    TIER_OBJECT_MANIFEST,    /* Likewise. It is uploaded last. */
    TIER_OBJECT_FIRST_INDEX, /* LocalTieredStorage only: add an enum tier_index. */
    TIER_OBJECT_COUNT = TIER_OBJECT_FIRST_INDEX + TIER_INDEX_COUNT,
};

/* Whether the layout has this kind of object. A segment has each of them, except that
 * LocalTieredStorage's transaction index is optional. */
bool tier_format_has(const struct tier_format *format, enum tier_object object);

/* The key of one of a segment's objects. Uses the segment's id, first offset and custom metadata.
 * Always terminated; a key that would be too long is cut. */
void tier_format_key(const struct tier_format *format,
                     const struct remote_partition *partition,
                     const struct remote_segment *segment,
                     enum tier_object object,
                     char key[IO_OBJECT_KEY_BYTES]);

struct tier_parsed_key {
    struct remote_partition partition; /* `topic` is a view of the key. */
    struct uuid segment_id;
    int64_t offset_first;
    enum tier_object object;
};

/* The reverse. False: the key does not belong to a segment in this format. */
MUST_USE bool tier_format_parse_key(const struct tier_format *format,
                                    const char *key,
                                    struct tier_parsed_key *out);

/* The most bytes that tier_format_custom_metadata() writes. */
#define TIER_CUSTOM_METADATA_BYTES 1024U

/* The custom metadata for a segment whose objects total `stored_bytes`, in `room`. The null view
 * if the format asks for none. */
struct view tier_format_custom_metadata(const struct tier_format *format,
                                        const struct remote_partition *partition,
                                        const struct remote_segment *segment,
                                        uint64_t stored_bytes,
                                        uint8_t room[TIER_CUSTOM_METADATA_BYTES]);
