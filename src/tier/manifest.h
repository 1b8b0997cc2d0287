/* manifest.h - Aiven's .rsm-manifest: where a segment's chunks and indexes are, and how they are
 * encoded. README.md has the format. Private to this folder.
 *
 * Thread: any. Both directions may use RSA and zstd, so they belong in a job. */
#pragma once

#include "text/out.h"
#include "tier/chunk.h"

#define TIER_MANIFEST_BYTES_MAX (16U * 1024U * 1024U)
#define TIER_CHUNKS_MAX         (2U * 1024U * 1024U) /* A largest segment in 1 KiB chunks. */
#define TIER_INDEX_BYTES_MAX    (256U * 1024U * 1024U)

/* Stored bytes in the .indexes object. */
struct tier_extent {
    uint32_t position, size_bytes;
};

struct tier_manifest {
    uint32_t size_bytes;  /* Of the segment. */
    uint32_t chunk_bytes; /* Before encoding; the last chunk may be shorter. */
    uint32_t chunk_count;
    /* Where each stored chunk ends. NULL: none is compressed, so the positions follow. */
    const uint64_t *chunk_ends;
    bool compressed, encrypted;
    struct tier_secret secret;
    struct tier_extent indexes[TIER_INDEX_COUNT];
    bool has_checksums;                   /* Only Dohle writes them. */
    uint32_t checksums[TIER_INDEX_COUNT]; /* CRC-32C of each decoded index. */
    bool described;
    struct remote_segment description;
    int64_t upload_wall_ms; /* As read. 0: not stated. */
};

/* The position of a chunk in the .log object; for `chunk_count`, the object's size. */
uint64_t tier_manifest_chunk_at(const struct tier_manifest *manifest, uint32_t chunk);

/* Parse and check a manifest. TIER_OK: `*out` is a new buffer that starts with a struct
 * tier_manifest and holds its arrays. TIER_E_DAMAGED or TIER_E_UNSUPPORTED: see `why`. Or
 * TIER_E_MEMORY. */
MUST_USE enum tier_result tier_manifest_read(struct mem *mem,
                                             const struct tier_keyring *keyring,
                                             struct view text,
                                             struct buf **out,
                                             char why[IO_OBJECT_ERROR_BYTES]);

struct tier_manifest_origin {
    const struct remote_partition *partition;
    int32_t broker_id;
    int64_t wall_ms;
};

/* Append the manifest, which must be described. False: no memory, or a library has failed. */
MUST_USE bool tier_manifest_write(const struct tier_manifest *manifest,
                                  const struct tier_format *format,
                                  const struct tier_manifest_origin *origin,
                                  struct out *out);
