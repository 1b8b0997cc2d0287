/* object_backend.h - what an implementation of object.h provides; object.c forwards to it. */
#pragma once

#include "io/object.h"

enum io_object_kind { IO_OBJECT_GET, IO_OBJECT_PUT, IO_OBJECT_DELETE, IO_OBJECT_LIST };

/* The strings are borrowed for the submission only. */
struct io_object_request {
    enum io_object_kind kind;
    const char *key;   /* LIST: the prefix. NULL for a part of an upload. */
    const char *after; /* LIST; empty: from the first key. */
    uint64_t offset;
    void *out;
    const void *bytes;
    size_t size;
    struct io_object_upload *upload; /* PUT; NULL: the whole object. */
    bool last;
};

struct io_object_methods {
    void (*submit)(struct io_object_store *store,
                   struct io_object_op *op,
                   const struct io_object_request *request);
    void (*cancel)(struct io_object_store *store, struct io_object_op *op);
    void (*close)(struct io_object_store *store);
    struct io_object_upload *(*upload_new)(struct io_object_store *store, const char *key);
    void (*upload_free)(struct io_object_upload *upload);
};

/* An implementation's own structs begin with these two. */
struct io_object_store {
    const struct io_object_methods *methods;
    struct io *io;
    uint32_t part_bytes;
    const char *endpoint;
};

struct io_object_upload {
    struct io_object_store *store;
    bool ended; /* Its last part was submitted. */
};
