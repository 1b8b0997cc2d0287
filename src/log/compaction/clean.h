/* clean.h - one compaction pass over one log. Private to this folder.
 *
 * The job owns the struct while a slice runs. Between slices, the shard applies finished groups. */
#pragma once

#include "log/compaction/clean_map.h"
#include "log/format/scan.h"
#include "log/partition/partition.h"
#include "sys/memory.h"

/* A source segment, as it was when the pass began. */
struct clean_source {
    int64_t base;
    uint32_t bytes;
    uint64_t index_bytes;
    int64_t modified_wall_ms;
    struct log_range_epochs epochs; /* Zero if its batches are known to differ from them. */
    bool has_txns;
};

/* The last batch of an active producer. Compaction keeps it, if necessary as an empty batch. */
struct clean_active {
    int64_t producer_id;
    int64_t last_offset; /* Of its last data batch; -1: its last entry is a marker. */
    int16_t epoch;
};

enum clean_phase {
    CLEAN_MAP,  /* Reading the dirty segments into the map. */
    CLEAN_COPY, /* Copying a group to its .cleaned file. */
    CLEAN_SWAP, /* Renaming the group's finished files into place. */
    CLEAN_DONE,
};

/* A segment that replaces a group. */
struct clean_output {
    int64_t base;
    struct segment *added; /* Its entry for the log's list, unless it is the group's first. */
    struct io_file *file;
    uint64_t bytes;
    uint32_t since_index_bytes;
    int64_t last_offset; /* Of the last batch written; base - 1 if none. */
    struct index offsets;
    struct index times;
    struct index txns;
    struct segment_times max_time;
    int64_t first_timestamp_ms;
    struct sink buffer; /* Not written yet. */
};

#define CLEAN_KEPT_KEY_BITS 65536U

/* A batch can grow when it gets a delete horizon or is compressed again. So an output beyond this
 * size is split, before it reaches the 2 GiB that an index can address (KAFKA-20036). */
#define CLEAN_SPLIT_BYTES (UINT32_C(7) << 28U)
#define CLEAN_SPLITS_MAX  15U

struct clean {
    struct io_op op;
    struct log *log;
    struct memory_share memory;
    enum clean_phase phase;
    bool throttled; /* Its next slice waits for the rate limit. */
    uint64_t slice_bytes_max;
    uint64_t slice_bytes; /* Read and written by this slice. */

    struct clean_source *sources;
    uint32_t source_count;
    struct clean_aborted *aborted;
    uint32_t aborted_count;
    struct clean_active *active; /* By producer_id. */
    uint32_t active_count;
    uint32_t active_room;
    struct log_sweep active_sweep; /* The shard fills `active` in slices before the first job. */
    uint32_t active_buckets;       /* Of the producer map when that began. */
    struct log_config config;
    int64_t wall_ms;
    int64_t expiry_wall_ms; /* Delete horizons up to this time have passed. */
    bool keep_deletions;    /* No tombstone or marker expires in this pass. */
    int64_t watermark;
    int64_t dirty_from; /* First dirty offset. */
    int64_t dirty_end;  /* First uncleanable one: a segment's base. */
    uint64_t map_bytes;

    struct clean_map map;
    bool checks_before_mapping; /* The dirty segments have a malformed batch. */
    /* A Bloom filter of the keys in the malformed batches that were copied so far. */
    uint8_t kept_keys[CLEAN_KEPT_KEY_BITS / 8];
    struct clean_txns txns;
    struct scan scan;
    struct compress_work compress;
    struct io_file *file; /* Of the source that is being read. */
    uint32_t source;      /* Its index; during COPY: in the group. */
    int64_t next_offset;  /* The lowest base offset that the next batch may have. */
    uint32_t group_from;  /* Sources [from, to) are replaced together. */
    uint32_t group_to;
    struct clean_output out;
    struct clean_output split[CLEAN_SPLITS_MAX]; /* The group's outputs before `out`. */
    uint32_t split_count;
    uint32_t split_bytes;
    struct io *io;
    bool begun;          /* The phase's first slice is over. */
    bool committed;      /* SWAP: the output is named .swap, durably. */
    bool replaced;       /* SWAP: it is in place. */
    int64_t create_base; /* SWAP: of the segment after the group if that has no file; or -1. */
    uint32_t renamed;    /* SWAP: renames that are done. */
    uint32_t mapped_to;  /* Sources wholly or partly in the map. */
    int64_t failure;     /* Why it is being aborted. */
    uint32_t group_max;  /* Sources in one group: all are held open during its swap. */
};

void clean_free(struct clean *clean);

/* The group's outputs in the order of their offsets, up to and including `split_count`. */
static inline struct clean_output *clean_output_at(struct clean *clean, uint32_t i)
{
    return i < clean->split_count ? &clean->split[i] : &clean->out;
}

/* Bytes read and written in one slice: a few milliseconds' worth, so that other jobs can run. */
#define CLEAN_SLICE_BYTES (4u * 1024u * 1024u)

/* Output gathered before it is written: the map's limit, within these bounds. */
#define CLEAN_BUFFER_BYTES     (4u * 1024u * 1024u)
#define CLEAN_BUFFER_BYTES_MIN (64u * 1024u)

/* Append the retained part of the batch just scanned to out.buffer. If anything was appended,
 * `*kept` is true and `*header` is its header. 0 or -errno. */
MUST_USE int clean_filter_batch(struct clean *clean, struct batch_header *header, bool *kept);

/* Add a dirty batch's keys to the offset map. 0, -errno, or LOG_E_FULL: the map is full, and its
 * offset_end is the first record that did not fit. LOG_E_INVALID: the map may have got keys of a
 * malformed batch, and must be built again with `checks_before_mapping`. */
MUST_USE int clean_filter_map(struct clean *clean);
