/* index_loader.h - loads and verifies the offset and time index of an inactive segment, and
 * rebuilds them from the batches if necessary. For jobs: every call may block. */
#pragma once

#include "log/format/scan.h"
#include "log/segment/file_cache.h"

struct index_loader {
    /* Input. */
    struct log_file *file;
    int64_t base;
    uint32_t bytes;          /* Of the batches. */
    uint32_t interval_bytes; /* index.interval.bytes */
    bool rebuild;            /* The index files are known to be wrong. */
    struct disk_path offsets_path;
    struct disk_path times_path;

    /* Output. */
    struct index offsets;
    struct index times;
    struct segment_times max_time; /* Also input: as far as it is known, else -1. */
    int64_t first_timestamp_ms;    /* Set by log_times_load() only. */
    bool rebuilt;                  /* The index files were wrong. They were replaced, unless: */
    bool is_short;                 /* they show that the segment has lost its end. */
    bool is_corrupt;               /* Rebuilding has met a damaged batch. */
};

/* 0 or -errno. The indexes take the scan's memory. */
MUST_USE int index_loader_run(struct index_loader *loader, struct scan *scan);

/* `*valid`: the batch of the last time entry has that timestamp, and no later batch has a larger
 * one. Then it also sets `max_time`. 0 or -errno. */
MUST_USE int index_loader_verify_times(struct index_loader *loader,
                                       struct io_file *file,
                                       struct scan *scan,
                                       bool *valid);

/* Free the indexes. */
void index_loader_free(struct index_loader *loader, struct mem *mem);

/* Record the segment's size and largest timestamp in the checksum (io/file_checksum.h) of its
 * stored time index. While they match, the batches after that timestamp need not be read. Best
 * effort. */
void index_loader_mark_times(struct io *io, const char *times_path, const struct segment *segment);
