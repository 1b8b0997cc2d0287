/* archive_source.h - reads the chunks of a restore point. */
#pragma once

#include "copy/archive/archive.h"

struct archive_source {
    struct archive *archive;
    const struct archive_entry *point;
    struct backup_state *state; /* The point's, or a selection of its topics. */
    uint64_t size_bytes;        /* Of the chunks that the last call needed. */
    archive_entries manifests;  /* That have the state's chunks; in the job's arena. */

    /* Chooses the chunks to read, in each partition's order. NULL: those that end above their
     * partition's `position`. */
    bool (*wants)(struct archive_source *from, const struct backup_chunk *chunk);
    /* Whether to continue without a damaged chunk. For offsets that no manifest has, it is called
     * ahead of their turn, and `records` is -1. NULL: never. */
    bool (*accepts_loss)(struct archive_source *from, const struct backup_chunk *chunk);
};

/* Sets `manifests`. False: the store has failed, which was reported. */
MUST_USE bool archive_source_select(struct archive_source *from);

/* Passes on the wanted chunks. It fails before it would leave out an offset whose loss is not
 * accepted. With a NULL copier it only checks that, and reads no data object. */
MUST_USE enum copy_result archive_source_copy(struct archive_source *from, struct copier *copier);
