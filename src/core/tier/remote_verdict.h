/* remote_verdict.h - how far a broker trusts one remote copy, and what it may do with it.
 *
 * Offsets and leader epochs do not prove that a copy has the log's records, because a restored
 * controller uses them again. And a store can lose or damage objects. The broker gathers evidence
 * about both; remote_verdict.c has the table of what each verdict permits.
 *
 * Pure, and without state of its own. */
#pragma once

#include "core/tier/remote_segment.h"

/* The result of the last check of a copy's objects. */
enum remote_objects : uint8_t {
    REMOTE_OBJECTS_UNCHECKED,
    REMOTE_OBJECTS_FOUND,
    REMOTE_OBJECTS_CORRUPT,    /* All exist, but one fails a check or lacks aborted transactions. */
    REMOTE_OBJECTS_INCOMPLETE, /* The log object exists, but one object is missing or truncated. */
    REMOTE_OBJECTS_GONE,       /* The log object does not exist. */
};

/* The result of the last comparison with the local log. */
enum remote_records : uint8_t {
    REMOTE_RECORDS_NOT_COMPARED,
    REMOTE_RECORDS_EQUAL,
    REMOTE_RECORDS_UNEQUAL, /* The copy lacks a local batch. */
    REMOTE_RECORDS_UNREADABLE,
};

/* What this process knows about a copy. */
struct remote_evidence {
    enum remote_origin origin;
    enum remote_objects objects;
    enum remote_records records;
    bool unfinished; /* Its upload never ended, so no read uses it. */
    bool repeated;   /* A finished copy with the same batches was found. */
};

enum remote_verdict {
    REMOTE_VERDICT_UNCHECKED,
    REMOTE_VERDICT_SAME,      /* It has the log's records. */
    REMOTE_VERDICT_DIFFERENT, /* It lacks records of the log, and may have others. */
    REMOTE_VERDICT_BROKEN,    /* It is unfinished, or an object is missing or corrupt. */
    REMOTE_VERDICTS,
};

enum remote_use {
    REMOTE_USE_COUNT_AS_COPIED, /* The leader does not upload its offsets again. */
    REMOTE_USE_COMPARE, /* The local segments at its offsets are compared, to delete them. */
    REMOTE_USE_DECIDE_RETENTION, /* Its size and age count, whatever other copies say. */
    REMOTE_USE_DELETE_LOCAL,     /* Every copy of a local segment's offsets must permit this. */
    REMOTE_USE_REPLACE_COPY,     /* It holds the offsets of a broken copy that is to be deleted. */
    REMOTE_USE_DELETE_COPY,      /* As a duplicate, once other copies replace it. */
    REMOTE_USES,
};

enum remote_verdict remote_verdict_of(struct remote_evidence copy);
bool remote_verdict_permits(struct remote_evidence copy, enum remote_use use);

/* Of several copies of an offset, reads use the one with the highest rank. */
uint32_t remote_verdict_read_rank(struct remote_evidence copy);

/* Whether this process has uploaded the copy, or found the log's records in it. */
bool remote_verdict_knows_records(struct remote_evidence copy);

enum remote_method { REMOTE_METHOD_NONE, REMOTE_METHOD_CRC, REMOTE_METHOD_DOWNLOAD };

enum remote_role {
    REMOTE_ROLE_FOLLOWER,
    REMOTE_ROLE_LEADER,
    REMOTE_ROLE_LEADER_OF_COPY, /* In the leader epoch in which the copy was made. */
};

/* How to compare a copy with the local log. `has_crc`: its metadata has a CRC of the batches that
 * may equal that of the log's. */
enum remote_method remote_verdict_method(struct remote_evidence copy,
                                         enum remote_role role,
                                         bool has_crc);
