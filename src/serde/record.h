/* record.h - how a key or value names its schema, and one conversion of it. */
#pragma once

#include "serde/schema.h"

/* A record names its schema in a prefix of its bytes, or in a header. Either is a zero byte and an
 * int32 id, or in a header also the byte 1 and a GUID. Protobuf's message indexes follow. */
struct serde_frame {
    enum { SERDE_UNFRAMED, SERDE_IN_PREFIX, SERDE_IN_HEADER } place;
    struct serde_schema_id id;
    struct view indexes; /* In a header. */
    struct view payload; /* After a prefix, it begins with the indexes. */
};

/* False: the header is invalid. Data that begins like a prefix is taken for one. */
MUST_USE bool serde_frame_of(const struct serde_record *record, struct serde_frame *out);

/* As serde_decode(), with exactly this schema and frame. */
void serde_decode_frame(const struct serde *serde,
                        const struct serde_choice *choice,
                        const struct serde_frame *frame,
                        struct out *json,
                        struct serde_decoded *out);
