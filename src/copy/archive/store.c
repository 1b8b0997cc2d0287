/* store.c - see store.h. */
#include "copy/archive/store.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "copy/archive/encryption.h"
#include "text/view_text.h"

#define READS_MAX        (3 * ARCHIVE_READ_AHEAD) /* Manifests, states and data. */
#define WRITES_MAX       16U
#define IN_FLIGHT_BYTES  (48U << 20)
#define LARGE_BYTES      (256U << 10) /* A smaller read is not held back by IN_FLIGHT_BYTES. */
#define FIRST_READ_BYTES 65536        /* Of an object whose size is unknown. */
#define FIRST_READ_MAX   (64 << 20)   /* A manifest may overstate the size. */
#define ENCRYPTION_BYTES 4096         /* More than encryption adds to an object. */
#define PREFIX_BYTES_MAX 512
#define KEY_PROBES       3U /* States that a key must fail to open to count as wrong. */

struct archive_request {
    struct io_object_op op;
    const char *verb; /* NULL: the request is unused. */
    char key[IO_OBJECT_KEY_BYTES];
    int64_t position, size_bytes;
    struct sink buffer;
};

static const char *key_of(const struct archive_store *store,
                          struct view name,
                          char key[IO_OBJECT_KEY_BYTES])
{
    (void)snprintf(key, IO_OBJECT_KEY_BYTES, "%s%.*s", store->prefix, VIEW_ARG(name));
    return key;
}

/* The object store's timeouts count from the last event-loop iteration, which may be long ago. */
static struct io_object_store *objects_now(struct archive_store *store)
{
    io_turn(store->job->io, 0);
    return store->objects;
}

static void wait_for(struct archive_store *store, const struct io_object_op *op)
{
    while (op->in_flight)
        io_turn(store->job->io, INT64_MAX);
}

static void on_done(struct io_object_op *op)
{
}

static void report(struct archive_store *store, const struct archive_request *request)
{
    (void)copy_fail(store->job, "could not %s %s in %s: %s", request->verb,
                    request->key + strlen(store->prefix), store->location, request->op.error);
}

enum archive_result archive_store_damaged(struct archive_store *store,
                                          struct view name,
                                          const char *why)
{
    if (!store->hides_damage)
        (void)copy_fail(store->job, "the archive is damaged: %.*s %s", VIEW_ARG(name), why);
    return ARCHIVE_DAMAGED;
}

static void swap_buffers(struct sink *a, struct sink *b)
{
    struct sink first = *a;
    *a = *b;
    *b = first;
}

/* Keeps the largest free buffer, because new memory costs page faults. */
static void release(struct archive_store *store, struct archive_request *request)
{
    assert(!request->op.in_flight);
    sink_reset(&request->buffer);
    if (request->buffer.capacity_bytes > store->spare.capacity_bytes)
        swap_buffers(&request->buffer, &store->spare);
    sink_free(&request->buffer);
    request->verb = NULL;
}

/* NULL: there is none, or no memory may be spent on `size_bytes` more. */
static struct archive_request *find_unused(struct archive_request *requests,
                                           uint32_t count,
                                           int64_t size_bytes)
{
    struct archive_request *unused = NULL;
    int64_t used_bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        used_bytes += requests[i].buffer.capacity_bytes;
        if (requests[i].verb == NULL) unused = &requests[i];
    }
    bool fits = size_bytes < LARGE_BYTES || used_bytes + size_bytes <= IN_FLIGHT_BYTES;
    return fits || used_bytes == 0 ? unused : NULL;
}

/* ---- listing --------------------------------------------------------------------------------- */

static void on_page(struct io_object_op *op)
{
    struct archive_listing *listing = container_of(op, struct archive_listing, op);
    for (int64_t i = 0; i < op->result; i++) {
        const char *key = op->entries[i].key;
        struct archive_object *object = BACKUP_ADD(listing->arena, listing->objects);
        object->name =
            backup_copy(listing->arena, view_of_string(key + strnlen(key, listing->prefix_bytes)));
        object->size_bytes = op->entries[i].size_bytes;
    }
    listing->is_complete = op->result >= 0 && !op->more;
}

static void start_page(struct archive_store *store, struct archive_listing *listing)
{
    char prefix[IO_OBJECT_KEY_BYTES];
    char after[IO_OBJECT_KEY_BYTES];
    if (listing->objects.count > 0)
        (void)key_of(store, listing->objects.items[listing->objects.count - 1].name, after);
    else
        (void)snprintf(after, sizeof(after), "%s%s%012lld", store->prefix, listing->directory,
                       (long long)listing->from);
    listing->op.done = on_page;
    listing->prefix_bytes = strlen(store->prefix);
    io_object_list(objects_now(store), &listing->op,
                   key_of(store, view_of_string(listing->directory), prefix), after);
}

bool archive_store_list_page(struct archive_store *store,
                             struct archive_listing *listings,
                             uint32_t count)
{
    bool listed = true;
    for (uint32_t i = 0; i < count; i++)
        if (!listings[i].is_complete) start_page(store, &listings[i]);
    for (uint32_t i = 0; i < count; i++) {
        wait_for(store, &listings[i].op);
        if (!listed || listings[i].op.result >= 0) continue;
        (void)copy_fail(store->job, "could not list %s in %s: %s", listings[i].directory,
                        store->location, listings[i].op.error);
        listed = false;
    }
    return listed;
}

bool archive_store_list(struct archive_store *store,
                        struct archive_listing *listings,
                        uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        while (!listings[i].is_complete)
            if (!archive_store_list_page(store, listings, count)) return false;
    return true;
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool reads_whole(const struct archive_store *store, struct archive_range range)
{
    return range.size_bytes == 0 || store->encryption != NULL;
}

/* The bytes to request first. */
static struct archive_range stored_range(const struct archive_store *store,
                                         struct archive_range range)
{
    if (reads_whole(store, range)) {
        range.position = 0;
        range.size_bytes =
            range.object_bytes == 0 ? FIRST_READ_BYTES : range.object_bytes + ENCRYPTION_BYTES;
    }
    range.size_bytes = MIN(range.size_bytes, FIRST_READ_MAX);
    return range;
}

/* The bytes to request once the object's size is known. */
static int64_t present_bytes(const struct archive_store *store,
                             struct archive_range range,
                             uint64_t object_bytes)
{
    int64_t size_bytes = (int64_t)MIN(object_bytes, (uint64_t)INT64_MAX);
    return reads_whole(store, range) ? size_bytes
                                     : MIN(range.size_bytes, size_bytes - range.position);
}

static struct archive_request *find_read(struct archive_store *store, struct archive_range range)
{
    for (struct archive_request *read = store->reads; read < store->reads + READS_MAX; read++)
        if (read->verb != NULL && read->position == range.position &&
            read->size_bytes == range.size_bytes &&
            view_is(range.name, read->key + strlen(store->prefix)))
            return read;
    return NULL;
}

static void start_read(struct archive_store *store,
                       struct archive_request *read,
                       struct archive_range range)
{
    uint32_t size_bytes = (uint32_t)MIN(range.size_bytes, INT32_MAX);
    read->verb = "read";
    read->position = range.position;
    read->size_bytes = range.size_bytes;
    if (size_bytes > store->spare.capacity_bytes / 2) swap_buffers(&read->buffer, &store->spare);
    uint8_t *room = sink_room(&read->buffer, size_bytes);
    if (room == NULL) backup_out_of_memory();
    io_object_get(objects_now(store), &read->op, key_of(store, range.name, read->key),
                  (uint64_t)range.position, room, size_bytes);
}

bool archive_store_prefetch(struct archive_store *store, struct archive_range range)
{
    range = stored_range(store, range);
    if (find_read(store, range) != NULL) return true;
    struct archive_request *read = find_unused(store->reads, READS_MAX, range.size_bytes);
    if (read != NULL) start_read(store, read, range);
    return read != NULL;
}

void archive_store_drop_prefetched(struct archive_store *store)
{
    for (uint32_t i = 0; i < READS_MAX; i++)
        if (store->reads[i].op.in_flight) io_object_cancel(store->objects, &store->reads[i].op);
    for (uint32_t i = 0; i < READS_MAX; i++) {
        wait_for(store, &store->reads[i].op);
        release(store, &store->reads[i]);
    }
}

/* Reads into `last_read`. Returns the size, or -errno, which is reported unless it is -ENOENT. */
static int64_t read_stored(struct archive_store *store, struct archive_range range)
{
    struct archive_range stored = stored_range(store, range);
    struct archive_request own = {.op.done = on_done};
    struct archive_request *read = find_read(store, stored);
    sink_init(&own.buffer, store->job->mem, INT32_MAX);
    if (read == NULL) start_read(store, read = &own, stored);
    wait_for(store, &read->op);
    int64_t size_bytes = present_bytes(store, range, read->op.object_bytes);
    if (read->op.result >= 0 && size_bytes > stored.size_bytes) {
        stored.size_bytes = size_bytes;
        start_read(store, read, stored);
        wait_for(store, &read->op);
    }
    int64_t result = read->op.result;
    if (result < 0 && result != -ENOENT) report(store, read);
    swap_buffers(&read->buffer, &store->last_read);
    release(store, read);
    return result;
}

/* An object with a damaged header looks like one with another key. Overwrites `last_read`. */
static bool key_opens_a_state(struct archive_store *store)
{
    struct archive_listing states = {&store->decrypted, .directory = "states/"};
    if (!archive_store_list_page(store, &states, 1)) return false;
    for (uint32_t i = 0; i < MIN(states.objects.count, KEY_PROBES); i++) {
        struct view name = states.objects.items[i].name;
        int64_t result = read_stored(store, (struct archive_range){.name = name});
        uint8_t *content = store->last_read.data;
        uint32_t size_bytes = (uint32_t)result;
        if (result >= 0 && encryption_decrypt(store->encryption, name, &store->decrypted, &content,
                                              &size_bytes) == ENCRYPTION_OK)
            return true;
    }
    return false;
}

/* `bytes` is the whole object in `last_read`, and becomes the content of the range. */
static enum archive_result decrypt(struct archive_store *store,
                                   struct archive_range range,
                                   struct view *bytes)
{
    uint8_t *content = store->last_read.data;
    uint32_t size_bytes = bytes->size;
    if (store->encryption == NULL) {
        if (!encryption_has_header(*bytes)) return ARCHIVE_OK;
        (void)copy_fail(store->job, "%s is encrypted; give its key with --key-file FILE",
                        store->location);
        return ARCHIVE_FAILED;
    }
    arena_reset(&store->decrypted);
    enum encryption_result result =
        encryption_decrypt(store->encryption, range.name, &store->decrypted, &content, &size_bytes);
    if (result == ENCRYPTION_DAMAGED ||
        (result == ENCRYPTION_WRONG_KEY && key_opens_a_state(store)))
        return archive_store_damaged(store, range.name, "fails authentication");
    if (result == ENCRYPTION_WRONG_KEY) {
        (void)copy_fail(
            store->job,
            "%.*s was not encrypted with this --key-file, or is damaged; another key needs a new archive",
            VIEW_ARG(range.name));
        return ARCHIVE_FAILED;
    }
    uint32_t skipped = (uint32_t)MIN(range.position, (int64_t)size_bytes);
    *bytes = view_of(content + skipped, size_bytes - skipped);
    return ARCHIVE_OK;
}

enum archive_result archive_store_read(struct archive_store *store,
                                       struct archive_range range,
                                       struct view *out)
{
    int64_t result = read_stored(store, range);
    if (result == -ENOENT) return archive_store_damaged(store, range.name, "is missing");
    if (result < 0) return ARCHIVE_FAILED;
    *out = view_of(store->last_read.data, (uint32_t)result);
    return reads_whole(store, range) ? decrypt(store, range, out) : ARCHIVE_OK;
}

bool archive_store_may_read(struct archive_store *store, struct view name)
{
    char key[IO_OBJECT_KEY_BYTES];
    uint8_t start[64];
    struct io_object_op op = {.done = on_done};
    io_object_get(objects_now(store), &op, key_of(store, name, key), 0, start, sizeof(start));
    wait_for(store, &op);
    if (op.result < 0) return op.result != -EACCES;
    return store->encryption != NULL || !encryption_has_header(view_of(start, (uint32_t)op.result));
}

/* ---- writing --------------------------------------------------------------------------------- */

static void collect_writes(struct archive_store *store)
{
    for (struct archive_request *each = store->writes; each < store->writes + WRITES_MAX; each++) {
        if (each->verb == NULL || each->op.in_flight) continue;
        if (each->op.result < 0 && !store->write_failed) report(store, each);
        store->write_failed |= each->op.result < 0;
        store->keeps_versions |= each->op.version_kept;
        release(store, each);
    }
}

/* NULL: an earlier request has failed. */
static struct archive_request *next_write(struct archive_store *store, uint32_t size_bytes)
{
    for (int64_t until_ms = 0;; until_ms = INT64_MAX) {
        io_turn(store->job->io, until_ms);
        collect_writes(store);
        if (store->write_failed) return NULL;
        struct archive_request *unused = find_unused(store->writes, WRITES_MAX, size_bytes);
        if (unused != NULL) return unused;
    }
}

static bool encrypt_buffer(struct archive_store *store, struct view name, struct sink *bytes)
{
    struct arena arena;
    arena_init(&arena, store->job->mem, 0);
    struct view object = encryption_encrypt(store->encryption, name, sink_view(bytes), &arena);
    sink_reset(bytes);
    if (object.null) {
        (void)copy_fail(store->job, "could not encrypt %.*s", VIEW_ARG(name));
        store->write_failed = true;
    } else {
        sink_put(bytes, object.data, object.size);
    }
    if (bytes->fault != SINK_OK) backup_out_of_memory();
    arena_free(&arena);
    return !object.null;
}

bool archive_store_upload(struct archive_store *store, struct view name, struct sink *bytes)
{
    if (bytes->fault != SINK_OK) backup_out_of_memory();
    if (store->encryption != NULL && !encrypt_buffer(store, name, bytes)) return false;
    struct archive_request *request = next_write(store, bytes->capacity_bytes);
    if (request == NULL) return false;
    request->verb = "write";
    swap_buffers(&request->buffer, bytes);
    if (request->buffer.size_bytes > store->spare.capacity_bytes / 2)
        swap_buffers(bytes, &store->spare);
    io_object_put(objects_now(store), &request->op, key_of(store, name, request->key),
                  request->buffer.data, request->buffer.size_bytes);
    return true;
}

bool archive_store_put(struct archive_store *store, struct view name, struct view bytes)
{
    struct sink copy;
    sink_init(&copy, store->job->mem, INT32_MAX);
    sink_put(&copy, bytes.data, bytes.size);
    bool started = archive_store_upload(store, name, &copy);
    sink_free(&copy);
    return started;
}

bool archive_store_delete(struct archive_store *store, struct view name)
{
    struct archive_request *request = next_write(store, 0);
    if (request == NULL) return false;
    request->verb = "delete";
    io_object_delete(objects_now(store), &request->op, key_of(store, name, request->key));
    return true;
}

bool archive_store_flush(struct archive_store *store)
{
    for (uint32_t i = 0; i < WRITES_MAX; i++)
        wait_for(store, &store->writes[i].op);
    collect_writes(store);
    bool succeeded = !store->write_failed;
    store->write_failed = false;
    return succeeded;
}

/* It is empty, so that it needs no block of a full disk. */
int archive_store_mark(struct archive_store *store,
                       struct view name,
                       char error[IO_OBJECT_ERROR_BYTES])
{
    char key[IO_OBJECT_KEY_BYTES];
    struct io_object_op op = {.done = on_done};
    io_object_put(objects_now(store), &op, key_of(store, name, key), "", 0);
    wait_for(store, &op);
    memcpy(error, op.error, sizeof(op.error));
    return (int)MIN(op.result, 0);
}

/* ---- opening --------------------------------------------------------------------------------- */

/* These two return NULL, or why the location is invalid. */
static const char *configure_s3(struct archive_store *store, struct view path)
{
    const struct copy_options *options = &store->job->options;
    struct view bucket = backup_copy(&store->arena, view_until(&path, '/'));
    const char *slash = path.size == 0 || path.data[path.size - 1] == '/' ? "" : "/";
    if (bucket.size == 0 || path.size > PREFIX_BYTES_MAX)
        return "expected s3://BUCKET or s3://BUCKET/PREFIX";
    if (path.size > 0)
        store->prefix = view_string(view_format(&store->arena, "%.*s%s", VIEW_ARG(path), slash));
    store->config.backend = IO_OBJECT_S3;
    store->config.s3 = (struct io_s3_config){
        .bucket = view_string(bucket),
        .endpoint = options->s3_endpoint,
        .ca_file = options->s3_ca_file,
        .sse = options->s3_sse,
        .sse_kms_key_id = options->s3_sse_kms_key_id,
        .instance_metadata = options->s3_instance_metadata,
        .retry_ms = (uint32_t)options->retry_ms,
    };
    const char *error = io_object_key_error(store->prefix, true);
    if (error == NULL) error = io_object_sse_error(options->s3_sse, options->s3_sse_kms_key_id);
    if (error != NULL || options->s3_endpoint == NULL) return error;
    return io_object_endpoint_error(options->s3_endpoint);
}

static bool is_mistyped_url(const char *path)
{
    static const char *const mistyped[] = {"s3:",  "s3//",   "s3;/",   "s3a:/",
                                           "gs:/", "file:/", "http:/", "https:/"};
    for (size_t i = 0; i < ARRAY_SIZE(mistyped); i++)
        if (strncasecmp(path, mistyped[i], strlen(mistyped[i])) == 0) return true;
    return false;
}

static const char *configure(struct archive_store *store)
{
    const struct copy_options *options = &store->job->options;
    struct view path = view_of_string(store->location);
    char directory[PATH_MAX];
    if (view_skip(&path, "s3://")) return configure_s3(store, path);
    (void)view_skip(&path, "file://");
    if (path.size == 0 || strstr(view_string(path), "://") != NULL)
        return "expected a directory or s3://BUCKET/PREFIX";
    if (is_mistyped_url(view_string(path))) {
        /* Release 0.4.0 has created archives with such names. */
        struct view manifests = view_format(&store->arena, "%s/manifests", view_string(path));
        if (access(view_string(manifests), F_OK) != 0)
            return "expected s3://BUCKET/PREFIX; for a directory of this name, put ./ before it";
        copy_warn(
            store->job,
            "%s is a directory on this machine; for S3, write s3://BUCKET/PREFIX, and for the directory, put ./ before it",
            view_string(path));
    }
    if (options->s3_endpoint != NULL || options->s3_ca_file != NULL || options->s3_sse != NULL ||
        options->s3_sse_kms_key_id != NULL || options->s3_instance_metadata)
        return "the --s3 options need s3://BUCKET/PREFIX";
    if (path.data[0] != '/') {
        if (getcwd(directory, sizeof(directory)) == NULL)
            return "the working directory is not accessible";
        path = view_format(&store->arena, "%s/%s", directory, view_string(path));
    }
    store->config.backend = IO_OBJECT_FOLDER;
    store->config.root = view_string(path);
    return NULL;
}

int archive_store_open(struct copy_job *job,
                       const char *location,
                       enum archive_mode mode,
                       struct archive_store *out)
{
    char reason[IO_OBJECT_ERROR_BYTES];
    *out = (struct archive_store){.job = job, .location = location, .prefix = ""};
    arena_init(&out->arena, job->mem, 0);
    arena_init(&out->decrypted, job->mem, 0);
    sink_init(&out->last_read, job->mem, INT32_MAX);
    sink_init(&out->spare, job->mem, INT32_MAX);
    BACKUP_ARRAY(&out->arena, out->reads, READS_MAX + WRITES_MAX);
    out->writes = out->reads + READS_MAX;
    for (uint32_t i = 0; i < READS_MAX + WRITES_MAX; i++) {
        out->reads[i].op.done = on_done;
        sink_init(&out->reads[i].buffer, job->mem, INT32_MAX);
    }
    const char *error = configure(out);
    if (error != NULL) return copy_invalid(job, "invalid archive \"%s\": %s", location, error);
    const char *key_file = job->options.key_file;
    if (key_file != NULL) error = encryption_open(key_file, &out->arena, &out->encryption);
    if (error != NULL) return copy_fail(job, "could not use the key in %s: %s", key_file, error);
    out->config.create_root = mode == ARCHIVE_CREATE;
    if (io_object_open(job->io, &out->config, &out->objects, reason) != 0)
        return copy_fail(job, "could not open %s: %s", location, reason);
    return JOB_OK;
}

void archive_store_close(struct archive_store *store)
{
    io_object_close(store->objects);
    for (uint32_t i = 0; store->reads != NULL && i < READS_MAX + WRITES_MAX; i++)
        sink_free(&store->reads[i].buffer);
    sink_free(&store->last_read);
    sink_free(&store->spare);
    encryption_close(store->encryption);
    arena_free(&store->decrypted);
    arena_free(&store->arena);
}
