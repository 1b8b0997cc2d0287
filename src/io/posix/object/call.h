/* call.h - one blocking call on an object store, as a worker thread of pool.c runs it. */
#pragma once

#include <stdatomic.h>

#include "io/object_backend.h"

/* What the back ends keep between the parts of an upload. The strings are from malloc. */
struct object_upload {
    struct io_object_upload base;
    struct list link;
    char *key;
    char *name; /* The temporary file, or S3's upload id. NULL: there is nothing to discard. */
    int fd;     /* Of the temporary file, or -1. */
    uint64_t size_bytes;
    uint32_t part_count;
    char *parts_xml; /* The <Part> elements so far. */
};

struct io_object_call {
    struct list link;
    struct io_object_op *op;          /* NULL: the pool's own call. */
    struct io_object_request request; /* Its strings point into `text`. */
    struct object_upload *upload;     /* Of every PUT. */
    struct object_upload whole;       /* That of io_object_put(). */
    _Atomic bool cancelled;
    int64_t deadline_ms; /* Monotonic; 0: none. */
    uint64_t object_bytes;
    struct io_object_entry *entries; /* IO_OBJECT_LIST_MAX of them, for a listing. */
    uint32_t entry_count;
    bool more, version_kept;
    char error[IO_OBJECT_ERROR_BYTES];
    char text[];
};

/* Sets the call's error text, without control characters, and returns `error`. */
int object_fail(struct io_object_call *call, int error, const char *format, ...) PRINTF(3, 4);

/* Adds an entry to a listing that is not full; the key is copied. 0 or -ENOMEM. */
int object_add_entry(struct io_object_call *call, const struct io_object_entry *entry);

int64_t object_now_ms(void); /* Monotonic. */

/* folder.c. Without `sync`, nothing is made durable. */
int64_t object_folder_run(const char *root, bool sync, struct io_object_call *call);
void object_folder_discard(struct object_upload *upload);
void object_folder_create(const char *root, bool sync);
