/* voter_log.c - see voter_log.h. */
#include "broker/provision/voter_log.h"

#include <errno.h>
#include <stdio.h>

#include "broker/raft/metadata_log.h"
#include "broker/raft/metadata_loss.h"
#include "core/metadata/feature.h"
#include "gen/feature_level_record.h"
#include "gen/k_raft_version_record.h"
#include "gen/voters_record.h"
#include "record/batch_build.h"

#define FILE_BYTES_MAX ((uint32_t)INT32_MAX)
#define OFFSET_DIGITS  20u

static bool is_segment(const char *name)
{
    return strspn(name, "0123456789") == OFFSET_DIGITS && strcmp(name + OFFSET_DIGITS, ".log") == 0;
}

static bool is_snapshot(const char *name)
{
    const char *dot = strchr(name, '.');
    return strspn(name, "0123456789") == OFFSET_DIGITS && dot != NULL &&
           strcmp(dot, ".checkpoint") == 0;
}

static bool is_voters(bool control, struct view key)
{
    return control && key.size >= 4 && load_be16(key.data + 2) == QUORUM_KRAFT_VOTERS;
}

/* A pass over the directory's files, in the order of their names. */
struct walk {
    struct voter_log *log;
    struct arena arena;
    bool (*wanted)(const char *name);
    int (*visit)(struct walk *walk, const char *name, struct view bytes);
    int result;
    const char *copy;                 /* voter_log_copy() */
    const struct quorum_voter *moved; /* voter_log_move() */
    uint32_t moved_count;
    bool changed;
    struct batch_build build;
    int64_t segments_end; /* voter_log_read() */
};

static bool walk_file(void *context, const char *name)
{
    struct walk *walk = context;
    struct voter_log *log = walk->log;
    struct disk_bytes bytes;
    if (!walk->wanted(name)) return true;
    log->path = disk_join(log->dir.text, name);
    walk->result = disk_read_whole(log->io, log->mem, log->path.text, FILE_BYTES_MAX, &bytes);
    if (walk->result != 0) return false;
    walk->result = walk->visit(walk, name, view_of(bytes.data, bytes.size_bytes));
    disk_free(log->mem, &bytes);
    return walk->result == 0;
}

static int walk_files(struct walk *walk)
{
    walk->log->path = walk->log->dir;
    int result = io_disk_list(walk->log->io, walk->log->dir.text, walk_file, walk);
    return result != 0 ? result : walk->result;
}

/* ---- reading --------------------------------------------------------------------------------- */

static bool read_record(void *context,
                        const struct batch_header *batch,
                        int64_t offset,
                        bool control,
                        struct view key,
                        struct view value)
{
    struct walk *walk = context;
    struct voter_log *log = walk->log;
    struct step_record record;
    log->last_wall_ms = batch->max_timestamp;
    if (is_voters(control, key)) {
        bool corrupt = false;
        quorum_voters_free(log->mem, log->voters);
        log->voters = quorum_voters_decode(log->mem, value, offset, &corrupt);
        return log->voters != NULL;
    }
    if (control) return true;
    arena_reset(&walk->arena);
    if (!step_decode(value, &walk->arena, &record)) return false;
    const struct feature_level_record *feature = record.value.value;
    if (record.value.message == &wire_feature_level_record &&
        view_is(feature->name, FEATURE_METADATA))
        log->metadata_version = feature->feature_level;
    return true;
}

/* A damaged length hides the batches after it, which an incomplete write does not have. */
static bool has_later_batch(struct view rest, int64_t end)
{
    for (uint32_t at = 1; at < rest.size; at++) {
        struct batch_scan scan = batch_scan_of(view_of(rest.data + at, rest.size - at));
        struct batch_header header;
        struct view batch;
        if (batch_next(&scan, &header, &batch) && header.magic == 2 && header.base_offset >= end &&
            header.base_offset - end <= at && batch_crc_valid(&header, batch))
            return true;
    }
    return false;
}

static int read_segment(struct walk *walk, const char *name, struct view bytes)
{
    struct voter_log *log = walk->log;
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    if (log->torn_bytes > 0) return -EBADMSG; /* Only the last segment can be torn. */
    (void)snprintf(log->last_segment, sizeof(log->last_segment), "%s", name);
    log->valid_bytes = 0;
    walk->segments_end = 0;
    for (uint32_t i = 0; i < OFFSET_DIGITS && walk->segments_end < INT64_MAX / 16; i++)
        walk->segments_end = walk->segments_end * 10 + (name[i] - '0');
    bool torn = false;
    for (struct view batch; batch_next(&scan, &header, &batch);) {
        bool valid = header.magic == 2 && batch_crc_valid(&header, batch);
        if (valid && torn) return -EBADMSG;
        torn = !valid;
        if (torn) continue;
        log->valid_bytes = scan.at;
        walk->segments_end = header.base_offset + header.last_offset_delta + 1;
        if (walk->segments_end <= log->end) continue; /* The snapshot contains it. */
        if (header.base_offset != log->end) return -EBADMSG;
        int result =
            metadata_batches_read(log->mem, batch, &(struct metadata_reader){read_record, walk});
        if (result != 0) return result;
        log->end = walk->segments_end;
        log->last_epoch = header.leader_epoch;
    }
    log->torn_bytes = bytes.size - log->valid_bytes;
    if (log->torn_bytes == 0) return 0;
    struct view rest = view_of(bytes.data + log->valid_bytes, log->torn_bytes);
    return has_later_batch(rest, walk->segments_end) ? -EBADMSG : 0;
}

static int read_snapshot(struct walk *walk)
{
    struct voter_log *log = walk->log;
    struct metadata_checkpoint oldest, newest = {0};
    log->path = log->dir;
    int result = metadata_checkpoint_range(log->io, log->dir.text, &oldest, &newest);
    if (result != 0 && result != -ENOENT) return result;
    log->end = newest.end;
    log->last_epoch = newest.epoch;
    result = metadata_checkpoint_read(log->io, log->dir.text, newest,
                                      &(struct metadata_reader){read_record, walk});
    return result == -ENOENT && newest.end == 0 ? 0 : result;
}

int voter_log_read(struct voter_log *log)
{
    struct walk walk = {.log = log, .wanted = is_segment, .visit = read_segment};
    struct quorum_stored stored;
    char text[4096] = "";
    if (metadata_quorum_read(log->io, log->dir.text, text, sizeof(text)) == 0 &&
        quorum_stored_read(view_of_string(text), &stored))
        log->stored_epoch = stored.leader_epoch;
    arena_init(&walk.arena, log->mem, 0);
    int result = read_snapshot(&walk);
    if (result == 0) result = walk_files(&walk);
    arena_free(&walk.arena);
    if (result == 0 && log->last_segment[0] != '\0' && walk.segments_end != log->end)
        return -EBADMSG;
    return result == -ECANCELED ? -EBADMSG : result;
}

void voter_log_free(struct voter_log *log)
{
    log->voters = quorum_voters_free(log->mem, log->voters);
}

/* ---- the copy -------------------------------------------------------------------------------- */

static bool is_any(const char *name)
{
    return true;
}

static int copy_file(struct walk *walk, const char *name, struct view bytes)
{
    walk->log->path = disk_join(walk->copy, name);
    return disk_write_synced(walk->log->io, walk->log->path.text, bytes);
}

int voter_log_copy(struct voter_log *log, const char *log_dir, struct disk_path *copy)
{
    struct uuid id = io_random_uuid(log->io);
    char name[80];
    int stem = snprintf(name, sizeof(name), QUORUM_TOPIC "-0.%016llx%016llx",
                        (unsigned long long)load_be64(id.bytes),
                        (unsigned long long)load_be64(id.bytes + 8));
    (void)snprintf(name + stem, sizeof(name) - (size_t)stem, "-stray");
    *copy = disk_join(log_dir, name);
    (void)snprintf(name + stem, sizeof(name) - (size_t)stem, "-delete");
    struct disk_path partial = log->path = disk_join(log_dir, name);
    struct walk walk = {.log = log, .wanted = is_any, .visit = copy_file, .copy = partial.text};
    int result = io_disk_mkdir(log->io, partial.text);
    if (result == 0) result = walk_files(&walk);
    if (result == 0) result = io_disk_sync_dir(log->io, partial.text);
    if (result == 0) result = io_disk_rename(log->io, partial.text, copy->text);
    return result == 0 ? io_disk_sync_dir(log->io, log_dir) : result;
}

/* ---- writing --------------------------------------------------------------------------------- */

static int remove_file(struct voter_log *log, const char *name)
{
    log->path = disk_join(log->dir.text, name);
    return disk_unlink_if_there(log->io, log->path.text);
}

/* Indexes hold positions in the old file. Without them, the next start recovers the segment. */
static int replace_file(struct voter_log *log, const char *name, struct view bytes)
{
    static const char *const indexes[] = {"index", "timeindex"};
    int result = 0;
    for (size_t i = 0; result == 0 && is_segment(name) && i < ARRAY_SIZE(indexes); i++) {
        char index[40];
        (void)snprintf(index, sizeof(index), "%.20s.%s", name, indexes[i]);
        result = remove_file(log, index);
    }
    if (result != 0) return result;
    log->path = disk_join(log->dir.text, name);
    result = io_disk_sync_dir(log->io, log->dir.text);
    return result == 0 ? disk_replace(log->io, log->dir.text, name, bytes) : result;
}

static void move_voter(struct walk *walk, struct voters_record_voter *voter)
{
    for (uint32_t i = 0; i < walk->moved_count; i++) {
        const struct quorum_endpoint *to = walk->moved[i].endpoints;
        for (int32_t k = 0; walk->moved[i].id == voter->voter_id && k < voter->endpoints.count;
             k++) {
            struct voters_record_endpoint *endpoint = &voter->endpoints.items[k];
            if (!view_equal(endpoint->name, to->name)) continue;
            walk->changed |= endpoint->port != to->port || !view_equal(endpoint->host, to->host);
            endpoint->host = to->host;
            endpoint->port = to->port;
        }
    }
}

static bool move_record(void *context,
                        const struct batch_header *batch,
                        int64_t offset,
                        bool control,
                        struct view key,
                        struct view value)
{
    struct walk *walk = context;
    if (is_voters(control, key)) {
        struct voters_record record;
        struct reader in = reader_of(value);
        if (!wire_decode(&in, wire_form(&wire_voters_record, 0), &walk->arena, &record))
            return false;
        for (int32_t i = 0; i < record.voters.count; i++)
            move_voter(walk, &record.voters.items[i]);
        value = step_encode(&walk->arena,
                            &(struct step_part){.message = &wire_voters_record, .value = &record});
    }
    batch_build_add(
        &walk->build,
        &(struct record_input){.timestamp_ms = batch->base_timestamp, .key = key, .value = value});
    return !walk->arena.failed;
}

/* Adds the control batch to `out` if it changes. Returns 1 if it did. */
static int move_batch(struct walk *walk,
                      const struct batch_header *header,
                      struct view batch,
                      struct sink *out)
{
    struct batch_build_options options = batch_build_plain;
    options.base_offset = header->base_offset;
    options.leader_epoch = header->leader_epoch;
    options.control = true;
    walk->changed = false;
    arena_reset(&walk->arena);
    batch_build_begin(&walk->build, NULL, out, &options);
    int result =
        metadata_batches_read(walk->log->mem, batch, &(struct metadata_reader){move_record, walk});
    if (result == 0 && walk->changed)
        return batch_build_finish(&walk->build, -1, &batch) == RECORD_OK ? 1 : -ENOMEM;
    batch_build_abort(&walk->build);
    return result == -ECANCELED ? -EBADMSG : result;
}

static int move_file(struct walk *walk, const char *name, struct view bytes)
{
    struct sink out;
    struct batch_scan scan = batch_scan_of(bytes);
    struct batch_header header;
    bool changed = false;
    int result = 0;
    sink_init(&out, walk->log->mem, FILE_BYTES_MAX);
    for (struct view batch; result >= 0 && batch_next(&scan, &header, &batch);) {
        bool control = header.magic == 2 && (header.attributes & BATCH_CONTROL) != 0;
        result =
            control && batch_crc_valid(&header, batch) ? move_batch(walk, &header, batch, &out) : 0;
        if (result == 0) sink_put(&out, batch.data, batch.size);
        changed = changed || result > 0;
    }
    if (scan.at < bytes.size) sink_put(&out, bytes.data + scan.at, bytes.size - scan.at);
    if (out.fault != SINK_OK) result = -ENOMEM;
    if (result >= 0 && changed) result = replace_file(walk->log, name, sink_view(&out));
    sink_free(&out);
    return MIN(result, 0);
}

int voter_log_move(struct voter_log *log, const struct quorum_voter *moved, uint32_t count)
{
    struct walk walk = {.log = log,
                        .wanted = is_snapshot,
                        .visit = move_file,
                        .moved = moved,
                        .moved_count = count};
    arena_init(&walk.arena, log->mem, 0);
    int result = walk_files(&walk);
    walk.wanted = is_segment; /* Last, so that the latest voter set changes last. */
    if (result == 0) result = walk_files(&walk);
    arena_free(&walk.arena);
    return result;
}

static int drop_torn_bytes(struct voter_log *log)
{
    struct io_file *file = NULL;
    if (log->torn_bytes == 0) return 0;
    log->path = disk_join(log->dir.text, log->last_segment);
    int result = io_disk_open(log->io, log->path.text, IO_OPEN_WRITE, &file);
    if (result != 0) return result;
    result = io_disk_truncate(log->io, file, log->valid_bytes);
    if (result == 0) result = io_disk_sync(log->io, file);
    io_disk_close(log->io, file);
    return result;
}

static bool put_sole_voter(struct voter_log *log,
                           const struct quorum_voter *self,
                           int32_t epoch,
                           struct sink *out)
{
    struct arena arena;
    struct step step;
    struct k_raft_version_record version = {.k_raft_version = 1};
    arena_init(&arena, log->mem, 0);
    step_begin(&step, &arena, io_now_ms(log->io), io_wall_ms(log->io));
    bool made =
        quorum_control_add(&step, QUORUM_KRAFT_VERSION, &wire_k_raft_version_record, 0, &version) &&
        quorum_voters_add(&step, self, 1) &&
        metadata_batch_put(out, &arena, &step, true, log->end, epoch);
    arena_free(&arena);
    return made;
}

/* The rename of the new segment is the only step that changes the log's meaning. A start rebuilds
 * leader-epoch-checkpoint, and takes the epoch from the log if quorum-state has an older one. */
int voter_log_make_sole(struct voter_log *log, const struct quorum_voter *self, int32_t epoch)
{
    struct sink out;
    char name[32];
    (void)snprintf(name, sizeof(name), "%020lld.log", (long long)log->end);
    sink_init(&out, log->mem, FILE_BYTES_MAX);
    int result = put_sole_voter(log, self, epoch, &out) ? drop_torn_bytes(log) : -ENOMEM;
    if (result == 0) result = remove_file(log, "leader-epoch-checkpoint");
    if (result == 0) result = metadata_loss_forget(log->io, log->dir.text);
    if (result == 0) result = replace_file(log, name, sink_view(&out));
    sink_free(&out);
    return result;
}
