/* journal_replay.c - see journal_replay.h. */
#include "log/journal/journal_replay.h"

#include <errno.h>
#include <string.h>

#include "log/format/clean_shutdown.h"
#include "log/format/loss_marker.h"
#include "log/format/meta_properties.h"
#include "log/format/names.h"

struct replayer {
    struct io *io;
    struct journal_replay *replay;
    struct journal_reader reader;
    struct journal_targets targets;
    int reading;     /* How reading the journal ended: 0 or an enum journal_result. */
    bool clean;      /* The directory has the clean shutdown file. */
    bool incomplete; /* A segment lacks an entry that fits it. */
    bool superseded; /* See journal_target_is_superseded(). */
    int error;       /* Of a listing's callback. */
};

static struct journal_target *target_of(struct map_node *node)
{
    return container_of(node, struct journal_target, node);
}

/* ---- examining ------------------------------------------------------------------------------- */

static int compare_entry(struct replayer *replayer, const struct journal_entry *entry)
{
    struct journal_replay *replay = replayer->replay;
    struct journal_target *target = NULL;
    int error = journal_targets_compare(&replayer->targets, entry, &target);
    if (error < 0 && target != NULL) replay->path = journal_target_path(target);
    if (error < 0) return error;
    replay->entries++;
    replayer->incomplete |= target->incomplete;
    if (target->fit == JOURNAL_FIT_OK) {
        replay->size_bytes += entry->size_bytes;
        return 0;
    }
    replay->skipped++;
    replayer->superseded |= journal_target_is_superseded(target);
    if (target->fit > replay->fit) {
        replay->fit = target->fit;
        replay->unfit_bytes = entry->at_bytes;
        replay->path = journal_target_path(target);
    }
    return 0;
}

/* 0, an enum journal_result or -errno. */
static int compare_entries(struct replayer *replayer)
{
    struct journal_reader *reader = &replayer->reader;
    int result = journal_read_header(reader);
    if (result != 0) return result;
    if (!journal_buffer_init(&reader->buffer, io_mem(replayer->io),
                             journal_sectors_max(&reader->header)))
        return -ENOMEM;
    struct journal_entry entry;
    while (result == 0 && (result = journal_read_entry(reader, &entry)) == 0)
        result = compare_entry(replayer, &entry);
    return result == JOURNAL_END ? journal_verify_end(reader) : result;
}

/* 1, 0 or -errno. */
static int is_foreign(const struct replayer *replayer)
{
    struct uuid id = replayer->reader.header.directory_id;
    if (uuid_is_zero(id) || replayer->replay->force) return 0;
    struct log_meta meta;
    int result = log_meta_read(replayer->io, replayer->replay->directory, &meta);
    if (result != LOG_META_OK) return MIN(result, 0);
    return !uuid_is_zero(meta.directory_id) && !uuid_equal(meta.directory_id, id);
}

/* An enum journal_state or -errno. Even an empty one may have taken the place of the directory's
 * own journal. */
static int foreign_state(const struct replayer *replayer)
{
    bool empty = replayer->reading == 0 && replayer->replay->entries == 0;
    int used = log_dir_has_partitions(replayer->io, replayer->replay->directory);
    if (used < 0) return used;
    if (empty && (replayer->clean || !used)) return JOURNAL_EMPTY;
    return used ? JOURNAL_FOREIGN : JOURNAL_LEFTOVER;
}

/* Whether only missing files block the replay, and other brokers have their records. */
static bool lacks_only_copies(const struct replayer *replayer)
{
    const struct journal_replay *replay = replayer->replay;
    if (replay->has_other_copy == NULL || replay->fit > JOURNAL_FIT_NO_SEGMENT) return false;
    map_foreach (node, &replayer->targets.map) {
        const struct journal_target *target = target_of(node);
        if (target->fit > JOURNAL_FIT_GAP &&
            !replay->has_other_copy(replay->copy_context, target->name.topic,
                                    target->name.partition))
            return false;
    }
    return true;
}

/* A server that only starts changes the guard, and may write the clean shutdown file. */
static enum journal_state own_state(const struct replayer *replayer)
{
    const struct journal_replay *replay = replayer->replay;
    bool guarded = replay->guard == JOURNAL_GUARD_INTACT || replay->force;
    bool doubtful = !replay->force && (!guarded || replayer->clean);
    bool blocked = replay->fit > JOURNAL_FIT_GAP;
    if (replayer->reading == JOURNAL_E_VERSION) return JOURNAL_NEWER;
    if (replayer->reading == 0 && replay->entries == 0) return JOURNAL_EMPTY;
    if (replayer->reading == 0 && replay->skipped == 0 && !replayer->incomplete)
        return replayer->clean ? JOURNAL_EMPTY : JOURNAL_PENDING;
    if (!guarded && (replayer->superseded || replay->superseded)) return JOURNAL_STALE;
    if (doubtful && replayer->incomplete) return JOURNAL_UNGUARDED;
    if (replayer->reading == JOURNAL_E_DAMAGED) return JOURNAL_DAMAGED;
    return blocked && !lacks_only_copies(replayer) ? JOURNAL_BLOCKED : JOURNAL_PENDING;
}

static int examine_absent(const struct replayer *replayer)
{
    struct journal_replay *replay = replayer->replay;
    int noticed = journal_has_notice(replayer->io, replay->directory, replay->index);
    bool lost = (replay->guard == JOURNAL_GUARD_INTACT || noticed > 0) && !replayer->clean;
    replay->state = lost ? JOURNAL_MISSING : JOURNAL_EMPTY;
    return MIN(noticed, 0);
}

/* Leaves the journal open, if it exists. */
static int examine(struct replayer *replayer, int open_flags)
{
    struct io *io = replayer->io;
    struct journal_replay *replay = replayer->replay;
    struct journal_reader *reader = &replayer->reader;
    replay->path = journal_path(replay->directory, replay->index);
    if (!journal_targets_init(&replayer->targets)) return -ENOMEM;
    int result = journal_guard_check(io, replay->directory, replay->index);
    if (result < 0) return result;
    replay->guard = (enum journal_guard)result;
    struct io_stat stat;
    result = io_disk_stat(io, disk_join(replay->directory, LOG_MARK_NAME).text, &stat);
    if (result < 0 && !disk_is_bad_path(result)) return result;
    replayer->clean = result == 0 && !stat.is_directory && !stat.is_special;
    result = io_disk_open(io, replay->path.text, open_flags, &reader->file);
    if (result == -ENOENT) return examine_absent(replayer);
    reader->unreadable = journal_is_media_error(result) || result == -EISDIR || result == -ENXIO;
    if (result == 0)
        result = compare_entries(replayer);
    else if (reader->unreadable)
        result = JOURNAL_E_DAMAGED;
    if (result < 0) return result;
    replayer->reading = result;
    replay->damage_bytes = reader->damage_bytes;
    replay->unreadable = reader->unreadable;
    result = is_foreign(replayer);
    if (result >= 0) result = result > 0 ? foreign_state(replayer) : (int)own_state(replayer);
    if (result >= 0) replay->state = (enum journal_state)result;
    return MIN(result, 0);
}

static struct replayer replayer_of(struct io *io, struct journal_replay *replay)
{
    return (struct replayer){
        .io = io,
        .replay = replay,
        .reader.io = io,
        .targets = {.io = io,
                    .directory = replay->directory,
                    .others = replay->others,
                    .other_count = replay->other_count}
    };
}

static void replayer_close(struct replayer *replayer)
{
    journal_targets_free(&replayer->targets);
    journal_buffer_free(&replayer->reader.buffer, io_mem(replayer->io));
    io_disk_close(replayer->io, replayer->reader.file);
}

int journal_examine(struct io *io, struct journal_replay *replay)
{
    struct replayer replayer = replayer_of(io, replay);
    int error = examine(&replayer, IO_OPEN_READ);
    if (error == 0 && replay->state == JOURNAL_PENDING && replay->note_incomplete != NULL) {
        map_foreach (node, &replayer.targets.map) {
            const struct journal_target *target = target_of(node);
            if (target->incomplete) replay->note_incomplete(replay->context, &target->name);
        }
    }
    replayer_close(&replayer);
    return error;
}

bool journal_is_refused(const struct journal_replay *replay)
{
    switch (replay->state) {
    case JOURNAL_EMPTY:
    case JOURNAL_PENDING:
    case JOURNAL_STALE:
    case JOURNAL_LEFTOVER: return false;
    case JOURNAL_UNGUARDED:
    case JOURNAL_BLOCKED:
    case JOURNAL_FOREIGN:
    case JOURNAL_DAMAGED:
    case JOURNAL_MISSING: return !replay->accept_loss;
    case JOURNAL_NEWER: break;
    }
    return true;
}

/* ---- writing the segments -------------------------------------------------------------------- */

static bool writes_entries(const struct journal_replay *replay)
{
    return replay->state == JOURNAL_PENDING || replay->state == JOURNAL_BLOCKED ||
           replay->state == JOURNAL_DAMAGED;
}

/* A segment that gets records needs recovery, so its directory must not count as clean. */
static int require_recovery(struct replayer *replayer)
{
    const char *done = NULL;
    map_foreach (node, &replayer->targets.map) {
        const struct journal_target *target = target_of(node);
        if (!target->incomplete || target->directory == done) continue;
        bool there = false;
        int64_t broker_epoch = -1;
        int error = log_mark_take(replayer->io, target->directory, &there, &broker_epoch);
        if (error < 0) return error;
        done = target->directory;
    }
    return 0;
}

static int write_entry(struct replayer *replayer, const struct journal_entry *entry)
{
    struct journal_replay *replay = replayer->replay;
    struct journal_target *target = NULL;
    int error = journal_targets_write(&replayer->targets, entry, &target);
    if (error == 0 || target == NULL) return error;
    replay->path = journal_target_path(target);
    /* Writing part of a page reads it first. Without a file, another segment's sync has failed. */
    if (!replay->accept_loss || !journal_is_media_error(error) || target->file == NULL)
        return error;
    replay->fit = target->fit = JOURNAL_FIT_UNREADABLE;
    replay->unfit_bytes = entry->at_bytes;
    replay->skipped++;
    target->fitting_end = 0;
    return 0;
}

/* Only those that were compared: the last commit of a killed node can reach the file late. */
static int write_entries(struct replayer *replayer)
{
    struct journal_entry entry;
    int result = require_recovery(replayer);
    if (result == 0) result = journal_read_header(&replayer->reader);
    for (uint64_t i = 0; i < replayer->replay->entries && result == 0; i++) {
        result = journal_read_entry(&replayer->reader, &entry);
        if (result == 0) result = write_entry(replayer, &entry);
    }
    if (result > 0) return -EIO; /* The second reading differs from the first. */
    return result < 0 ? result : journal_targets_flush(&replayer->targets);
}

static bool remove_ballast(void *context, const char *name)
{
    const struct replayer *replayer = context;
    if (strncmp(name, LOG_BALLAST_NAME, strlen(LOG_BALLAST_NAME)) == 0 &&
        strncmp(name, LOG_START_RESERVE_NAME, strlen(LOG_START_RESERVE_NAME)) != 0)
        (void)io_disk_unlink(replayer->io, disk_join(replayer->replay->directory, name).text);
    return true;
}

/* The ballast has reserved the space for what a replay writes. It may be free only after a sync. */
static int release_ballast(struct replayer *replayer)
{
    const char *directory = replayer->replay->directory;
    int error = io_disk_list(replayer->io, directory, remove_ballast, replayer);
    return error < 0 ? error : io_disk_sync_dir(replayer->io, directory);
}

/* Otherwise a crash while the journal is removed would leave entries without a guard. */
static int make_empty(struct journal_reader *reader)
{
    reader->header.start = reader->position;
    int error = journal_write_header(reader->io, reader->file, &reader->header);
    return error < 0 ? error : io_disk_sync(reader->io, reader->file);
}

/* ---- marking the replicas that lose records -------------------------------------------------- */

/* A log gets entries only after it has synced a record, so an empty one can have lost none that are
 * `unknown`. */
static int mark_folder(struct replayer *replayer, struct disk_path folder, bool unknown)
{
    struct log_tail tail;
    int error = log_tail_find(replayer->io, folder.text, &tail);
    if (error == -ENOENT || error == -ENOTDIR || error == -ELOOP) return 0;
    if (error == 0 && unknown && tail.size_bytes == 0) return 0;
    int marked = error < 0
                     ? error
                     : loss_marker_applies(replayer->io, io_mem(replayer->io), folder.text, tail);
    error = marked < 0 ? marked : loss_marker_write(replayer->io, folder.text, tail);
    if (error < 0) replayer->replay->path = disk_join(folder.text, LOSS_MARKER_NAME);
    replayer->replay->marked += error == 0 && marked == 0;
    return error;
}

static bool mark_partition(void *context, const char *name)
{
    struct replayer *replayer = context;
    if (names_parse(name).kind == NAMES_PARTITION)
        replayer->error = mark_folder(replayer, disk_join(replayer->replay->directory, name), true);
    return replayer->error == 0;
}

static bool loses_records(const struct journal_replay *replay, const struct journal_target *target)
{
    if (target->fit == JOURNAL_FIT_OTHER_TOPIC) return false;
    /* The other server has continued the log, and the other replicas with it. */
    if (replay->state == JOURNAL_STALE && journal_target_is_superseded(target)) return false;
    return target->fit > JOURNAL_FIT_GAP || (target->incomplete && !writes_entries(replay));
}

/* The checkpoints may not list the partition yet. Without a directory for its loss marker, it would
 * pass for an empty replica that is complete. */
static int create_folder(const struct replayer *replayer, const struct journal_target *target)
{
    if (target->fit != JOURNAL_FIT_NO_FOLDER || replayer->replay->state != JOURNAL_PENDING)
        return 0;
    int error = io_disk_mkdir(replayer->io, journal_target_folder(target).text);
    if (error == -EEXIST) return 0; /* For another of its segments. */
    return error < 0 ? error : io_disk_sync_dir(replayer->io, target->directory);
}

static int mark_losses(struct replayer *replayer)
{
    const struct journal_replay *replay = replayer->replay;
    bool foreign = replay->state == JOURNAL_FOREIGN || replay->state == JOURNAL_LEFTOVER;
    map_foreach (node, &replayer->targets.map) {
        if (foreign || !loses_records(replay, target_of(node))) continue;
        int error = create_folder(replayer, target_of(node));
        if (error == 0)
            error = mark_folder(replayer, journal_target_folder(target_of(node)), false);
        if (error < 0) return error;
    }
    /* Nobody knows which partitions had entries in what could not be read. */
    bool unknown = replay->state == JOURNAL_MISSING || replayer->reading == JOURNAL_E_DAMAGED;
    if (foreign) unknown = !replayer->clean;
    if (!unknown || journal_is_obsolete(replay)) return 0;
    int error = io_disk_list(replayer->io, replay->directory, mark_partition, replayer);
    return error < 0 ? error : replayer->error;
}

/* ---- the replay ------------------------------------------------------------------------------ */

static int settle_entries(struct replayer *replayer)
{
    struct journal_replay *replay = replayer->replay;
    if (replay->state == JOURNAL_EMPTY) return 0;
    int error = release_ballast(replayer);
    if (error == 0 && writes_entries(replay) && replay->entries > 0)
        error = write_entries(replayer);
    if (error == 0) error = mark_losses(replayer);
    if (error < 0 || replay->state == JOURNAL_MISSING) return error;
    replay->kept = replay->state != JOURNAL_PENDING || replay->skipped > 0;
    if (replay->kept) return 0;
    error = make_empty(&replayer->reader);
    replay->kept = replay->accept_loss && journal_is_media_error(error);
    return replay->kept ? 0 : error;
}

int journal_replay_run(struct io *io, struct journal_replay *replay)
{
    struct replayer replayer = replayer_of(io, replay);
    int error = examine(&replayer, IO_OPEN_WRITE);
    bool proceed = error == 0 && !journal_is_refused(replay);
    if (proceed) error = settle_entries(&replayer);
    replayer_close(&replayer);
    if (!proceed || error < 0) return error;
    if (replay->kept)
        error = journal_stray_path(io, replay->directory, replay->index, &replay->kept_as);
    if (error == 0) error = journal_remove(io, replay->directory, replay->index, replay->kept);
    if (error < 0) replay->path = journal_path(replay->directory, replay->index);
    return error;
}

int journal_replay_set_aside(struct io *io, struct journal_replay *replay, const char *name)
{
    struct replayer replayer = replayer_of(io, replay);
    replay->path = disk_join(replay->directory, name);
    int result = journal_targets_init(&replayer.targets) ? 0 : -ENOMEM;
    if (result == 0)
        result = io_disk_open(io, replay->path.text, IO_OPEN_READ, &replayer.reader.file);
    if (result == 0) result = compare_entries(&replayer);
    if (result == JOURNAL_E_VERSION) result = -EPROTO;
    /* The entries before a corrupt sector are valid. */
    if (result >= 0) result = replayer.incomplete ? write_entries(&replayer) : 0;
    replayer_close(&replayer);
    return result;
}
