/* backend.h - what an implementation of the seam provides; io.c forwards to it.
 *
 * posix.c and sim.c fill one table each. A backend's own struct begins with `struct io`. */
#pragma once

#include "io/device.h"
#include "io/inodes.h"
#include "io/io.h"
#include "io/resolve.h"

struct io_object_config;
struct io_object_store;

struct io_backend {
    int64_t (*now_ms)(struct io *io);
    int64_t (*now_us)(struct io *io);
    int64_t (*cpu_ns)(struct io *io);
    int64_t (*wall_ms)(struct io *io);
    uint64_t (*random)(struct io *io, enum io_random stream);
    uint32_t (*turn)(struct io *io, int64_t until_ms);
    /* Optional: else all writes complete in a later turn. */
    uint32_t (*writes_now)(struct io *io);
    void (*wake)(struct io *io);
    bool (*defer_input)(struct io *io, int64_t until_us); /* May be NULL. */
    void (*submit)(struct io *io, struct io_op *op);
    /* `op` is a job without a function, whose argument is the struct io_durable_write. */
    bool (*write_durable)(struct io *io, struct io_op *op);
    void (*free)(struct io *io);

    uint32_t (*files_max)(struct io *io);
    int (*open)(struct io *io, const char *path, int flags, struct io_file **out);
    void (*close)(struct io *io, struct io_file *file);
    uint8_t (*file_disk)(struct io *io, const struct io_file *file);
    int (*stat)(struct io *io, const char *path, struct io_stat *out);
    int64_t (*size)(struct io *io, struct io_file *file);
    int64_t (*read)(struct io *io, struct io_file *file, void *out, size_t size, uint64_t offset);
    int64_t (
        *read_cached)(struct io *io, struct io_file *file, void *out, size_t size, uint64_t offset);
    int64_t (
        *read_direct)(struct io *io, struct io_file *file, void *out, size_t size, uint64_t offset);
    size_t (*cached)(struct io *io, struct io_file *file, uint64_t offset, size_t size);
    int64_t (*write)(struct io *io,
                     struct io_file *file,
                     const void *bytes,
                     size_t size,
                     uint64_t offset);
    int (*write_direct)(struct io *io,
                        struct io_file *file,
                        const struct iovec *iov,
                        uint32_t iov_count,
                        uint64_t offset);
    int (*has_name)(struct io *io, struct io_file *file, const char *path);
    int (*truncate)(struct io *io, struct io_file *file, uint64_t size);
    uint32_t (*shrink_unit_bytes)(struct io *io);
    bool (*is_private)(struct io *io, struct io_file *file);
    struct io_device *(*device)(struct io *io, const char *path);
    void (*limit_reads)(struct io_file *file, struct io_device *device); /* May be NULL. */
    void (*set_modified)(struct io_file *file, int64_t wall_ms);
    void (*set_checksum)(struct io_file *file, uint32_t checksum);
    bool (*checksum)(struct io_file *file, uint32_t *out);
    int (*reserve)(struct io *io, struct io_file *file, uint64_t offset, uint64_t size);
    void (*write_back)(struct io_file *file, uint64_t size); /* May be NULL. */
    int (*sync)(struct io *io, struct io_file *file);
    int (*sync_dir)(struct io *io, const char *path);
    /* Optional: else one after the other. */
    int (*sync_all)(struct io *io, const struct io_sync *parts, uint32_t count);
    /* NULL: one after the other. */
    int (*parallel)(struct io *io,
                    int (*run)(const void *items, uint32_t index),
                    const void *items,
                    uint32_t count);
    int (*rename)(struct io *io, const char *from, const char *to);
    int (*unlink)(struct io *io, const char *path);
    int (*mkdir)(struct io *io, const char *path);
    int (*rmdir)(struct io *io, const char *path);
    int (*space)(struct io *io, const char *path, struct io_space *out);
    /* NULL: they are unlimited. Otherwise it leaves `out` as it is if it cannot tell. */
    void (*inodes)(const char *path, struct io_inodes *out);
    bool (*lacks_blocks)(const char *path); /* NULL: that is never known. */
    enum io_filesystem (*filesystem)(struct io *io, const char *path);
    bool (*watches)(struct io *io, struct io_file *witness, const struct io_file *file);
    int (*sync_closed)(struct io *io, struct io_file *witness, const char *paths);
    int (*list)(struct io *io, const char *path, bool (*each)(void *, const char *), void *context);
    int (*lock)(struct io *io, const char *path, struct io_file **out);

    int (*resolve)(struct io *io, const char *host, struct io_lookup **out);
    int (*resolve_result)(struct io *io, struct io_lookup *lookup, struct io_addresses *out);
    void (*resolve_free)(struct io *io, struct io_lookup *lookup);
    int (*listen)(struct io *io,
                  const struct io_address *address,
                  const struct io_accept_events *events,
                  void *context,
                  struct io_listener **out,
                  struct io_address *bound);
    void (*unlisten)(struct io *io, struct io_listener *listener);
    int (*connect)(struct io *io, const struct io_address *address, struct io_stream **out);
    void (*watch)(struct io *io,
                  struct io_stream *stream,
                  int want,
                  const struct io_stream_events *events,
                  void *context);
    void (*want)(struct io *io, struct io_stream *stream, int want);
    int64_t (*recv)(struct io *io, struct io_stream *stream, void *out, size_t size);
    int64_t (*send)(struct io *io,
                    struct io_stream *stream,
                    const struct iovec *iov,
                    uint32_t count,
                    bool more);
    int64_t (*send_file)(struct io *io,
                         struct io_stream *stream,
                         struct io_file *file,
                         uint64_t offset,
                         size_t size);
    void (*local)(struct io *io, struct io_stream *stream, struct io_address *out);
    void (*peer)(struct io *io, struct io_stream *stream, struct io_address *out);
    uint32_t (*retransmits)(struct io *io, struct io_stream *stream);
    void (*retransmit_evenly)(struct io *io, struct io_stream *stream); /* May be NULL. */
    void (*close_stream)(struct io *io, struct io_stream *stream);
    void (*give_stream)(struct io *io, struct io_stream *stream);
    void (*take_stream)(struct io *io, struct io_stream *stream);
    void (*half_close)(struct io *io, struct io_stream *stream);
    void (*abandon)(struct io *io, struct io_stream *stream);

    int (*object_open)(struct io *io,
                       const struct io_object_config *config,
                       struct io_object_store **out,
                       char *error);
};

struct io {
    const struct io_backend *backend;
    struct mem *mem;
    struct io_tap *tap;      /* NULL: nobody looks on. */
    struct io_counts counts; /* `failures` is added to from any lane. */
    const char *const *disk_paths;
    uint32_t disk_count;
    uint32_t disk_jobs[IO_DISKS_MAX];     /* In flight. */
    int64_t awaits_sync_ms[IO_DISKS_MAX]; /* See io_disk_awaits_sync(). */
};

/* The disk whose directory is the longest prefix of `path`; 0 if there is none. Any thread. */
uint8_t io_path_disk(const struct io *io, const char *path);

/* Whether the operation is a job that works on its disk rather than on the processor. */
bool io_is_disk_job(const struct io_op *op);

/* A backend has set the result of an operation and is about to call `done`. */
void io_count_done(struct io *io, const struct io_op *op);

/* Combines the results of two syncs. A shortage, which callers retry, never hides a failure. */
int io_sync_result(int so_far, int next);
