/* presence.c - see presence.h. */
#include "log/directory/presence.h"

#include <errno.h>

#include "log/partition/failure.h"
#include "log/partition/jobs.h"
#include "log/partition/segment_list.h"
#include "log/segment/file_cache.h"

/* In log_presence.lookups, each is followed by its log's key and its segment's path. */
struct lookup {
    uint32_t key_bytes, path_bytes;
    uint32_t written_bytes;
    bool suspect; /* Set by the job. */
};

/* Reads the lookup at `at`, and returns the position of the next one. */
static uint32_t lookup_read(const struct sink *lookups, uint32_t at, struct lookup *out)
{
    memcpy(out, lookups->data + at, sizeof(*out));
    return at + (uint32_t)sizeof(*out) + out->key_bytes + out->path_bytes;
}

static bool is_gone(int error)
{
    return error == -ENOENT || error == -ENOTDIR;
}

/* A copy that has taken the file's place lacks the next write. Other errors are left to the log's
 * own I/O. */
static int64_t lookups_run(struct io *io, void *argument)
{
    const struct sink *lookups = argument;
    for (uint32_t at = 0, end = 0; at < lookups->size_bytes; at = end) {
        struct lookup lookup;
        struct io_stat stat;
        end = lookup_read(lookups, at, &lookup);
        int error = io_disk_stat(io, (const char *)lookups->data + end - lookup.path_bytes, &stat);
        lookup.suspect = error == 0 ? stat.size_bytes < lookup.written_bytes : is_gone(error);
        memcpy(lookups->data + at, &lookup, sizeof(lookup));
    }
    return 0;
}

/* No job of a ready log renames its active segment. */
static struct segment *segment_to_check(const struct log *log,
                                        const struct log_directory *directory)
{
    if (log->directory != directory || log->kind != LOG_KIND_REPLICA || log->state != LOG_READY)
        return NULL;
    return log_active(log)->has_file ? log_active(log) : NULL;
}

/* Blocks, but only after a failed lookup. */
static void confirm(struct log_directory *directory, struct view key)
{
    struct map_node *node = map_find(&directory->logs->map, key);
    if (node == NULL || directory->error != 0) return;
    struct log *log = container_of(node, struct log, node);
    const struct segment *segment = segment_to_check(log, directory);
    if (segment == NULL) return;
    struct io *io = log->logs->io;
    struct disk_path path = segment_path(segment);
    struct io_stat stat;
    int error = io_disk_stat(io, path.text, &stat);
    if (error == 0 && segment->file != NULL &&
        io_disk_has_name(io, segment->file->file, path.text) == 0)
        error = -ENOENT;
    if (is_gone(error)) log_error(log, error, "find its active segment", path.text);
}

static void lookups_done(struct io_op *op)
{
    struct log_presence *presence = container_of(op, struct log_presence, op);
    struct sink *lookups = &presence->lookups;
    presence->directory->logs->in_flight--;
    for (uint32_t at = 0, end = 0; at < lookups->size_bytes; at = end) {
        struct lookup lookup;
        end = lookup_read(lookups, at, &lookup);
        if (lookup.suspect)
            confirm(presence->directory,
                    view_of(lookups->data + at + sizeof(lookup), lookup.key_bytes));
    }
    sink_free(lookups);
}

/* Without memory, a later sweep checks the segment. */
static void visit(void *context, struct map_node *node)
{
    struct log_presence *presence = context;
    struct segment *segment =
        segment_to_check(container_of(node, struct log, node), presence->directory);
    if (segment == NULL ||
        (presence->scope == PRESENCE_WRITTEN && segment->checked_bytes == segment->written_bytes))
        return;
    struct disk_path path = segment_path(segment);
    struct lookup lookup = {.key_bytes = node->key.size,
                            .path_bytes = (uint32_t)strlen(path.text) + 1,
                            .written_bytes = segment->written_bytes};
    uint32_t size = (uint32_t)sizeof(lookup) + lookup.key_bytes + lookup.path_bytes;
    if (sink_room(&presence->lookups, size) == NULL) return;
    sink_put(&presence->lookups, &lookup, sizeof(lookup));
    sink_put(&presence->lookups, node->key.data, lookup.key_bytes);
    sink_put(&presence->lookups, path.text, lookup.path_bytes);
    segment->checked_bytes = segment->written_bytes;
}

void logs_presence_request(struct logs *logs, enum presence_scope scope)
{
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_presence *presence = logs->directories[i].presence;
        presence->next_scope = MAX(presence->next_scope, scope);
    }
}

int64_t log_presence_turn(struct log_presence *presence, int64_t now_ms)
{
    struct log_directory *directory = presence->directory;
    struct logs *logs = directory->logs;
    if (presence->op.in_flight || directory->error != 0 || logs->stopping) return INT64_MAX;
    if (!presence->sweep.active) {
        presence->sweep = LOG_SWEEP_START;
        presence->scope = presence->next_scope;
        presence->next_scope = PRESENCE_NONE;
    }
    sink_init(&presence->lookups, logs->mem, UINT32_MAX);
    (void)log_sweep_step(&presence->sweep, &logs->map, visit, presence);
    if (presence->lookups.size_bytes == 0)
        return log_presence_has_work(presence) ? now_ms : INT64_MAX;
    presence->op.done = lookups_done;
    logs->in_flight++;
    log_directory_job(directory, &presence->op, lookups_run, &presence->lookups);
    return INT64_MAX;
}
