/* archive.h - the objects of an archive in a directory or S3, and the list of its manifests.
 *
 * A name is relative to the archive, and has NUL after it. Every failure is printed. Blocking. */
#pragma once

#include "copy/copier.h"
#include "copy/job.h"
#include "io/object.h"

#define ARCHIVE_NAME_BYTES 96

enum archive_result {
    ARCHIVE_OK,
    ARCHIVE_DAMAGED, /* This object is missing or corrupt; others may be intact. */
    ARCHIVE_FAILED,
};

struct archive_entry {
    struct view name;
    int64_t sequence, time_ms;
    bool is_point;    /* It is a restore point, and has not been pruned. */
    bool is_unneeded; /* Set by a command: archive_source_copy() leaves it out. */
};

enum archive_mode {
    ARCHIVE_EXISTING,
    ARCHIVE_CREATE, /* It may be new. */
    ARCHIVE_APPEND, /* The same, and `entries` has only the latest manifests. */
};

struct archive {
    struct copy_job *job;
    const char *location; /* As the user gave it. */
    struct io *io;
    /* The manifests in order, without those that a simultaneous backup has superseded. */
    BACKUP_LIST(struct archive_entry) entries;
    int64_t pruned; /* Manifests below this sequence number are no restore points any more. */

    /* Private. */
    enum archive_mode mode;
    struct arena arena, entries_arena;
    struct io_object_config config;
    struct io_object_store *store;
    struct io_object_op op;
    const char *prefix;
    struct encryption *encryption; /* Or NULL. */
    struct archive_listing *listing;
};

/* `out` must not move, and needs archive_close() in any case. Returns an enum job_result. */
MUST_USE int archive_open(struct copy_job *job,
                          const char *location,
                          enum archive_mode mode,
                          struct archive *out);
void archive_close(struct archive *archive);

/* Adds the manifests that were written since. Pointers to entries become invalid. */
MUST_USE bool archive_refresh(struct archive *archive);

/* The latest restore point at or before the time, or with this number. NULL is not printed. */
const struct archive_entry *archive_point_at(const struct archive *archive, int64_t time_ms);
const struct archive_entry *archive_point(const struct archive *archive, int64_t sequence);

/* The sequence number in an object's name, or -1 if that is no name of this format. */
int64_t archive_sequence(struct view name);

struct archive_listing {
    struct arena *arena; /* Set by the caller; the rest starts zeroed. */
    BACKUP_LIST(struct archive_object {
        struct view name;
        uint64_t size_bytes;
    })
    objects;
};

/* Appends the objects in `directory` ("data/") from this sequence number on, in order. */
MUST_USE bool archive_list(struct archive *archive,
                           const char *directory,
                           int64_t from,
                           struct archive_listing *out);

MUST_USE bool archive_put(struct archive *archive, struct view name, struct view bytes);
MUST_USE bool archive_delete(struct archive *archive, struct view name);

/* A zstd frame in the arena. Unless `base` is empty, it has only the difference to that text. */
struct view archive_compress(struct view text, struct view base, struct arena *arena);

/* The results of these are in the arena. */
MUST_USE enum archive_result archive_read_text(struct archive *archive,
                                               struct view name,
                                               struct view base,
                                               struct arena *arena,
                                               struct view *out);
MUST_USE enum archive_result archive_read_manifest(struct archive *archive,
                                                   struct view name,
                                                   struct arena *arena,
                                                   struct backup_manifest *out);
MUST_USE enum archive_result archive_read_state(struct archive *archive,
                                                const struct backup_manifest *manifest,
                                                struct arena *arena,
                                                struct backup_state *out);
MUST_USE enum archive_result archive_read_point(struct archive *archive,
                                                const struct archive_entry *point,
                                                struct arena *arena,
                                                struct backup_state *out);

/* Reads the object's chunks, which may be a selection, and checks their CRCs. Each begins at
 * `*out` plus its position. */
MUST_USE enum archive_result archive_read_chunks(struct archive *archive,
                                                 const struct backup_object *object,
                                                 struct arena *arena,
                                                 uint8_t **out);
