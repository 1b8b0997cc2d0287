/* startup.c - opens the log directories of a shard.
 *
 * For each directory, in order: take the lock, check meta.properties, replay the journals of the
 * last run, remove the clean shutdown file, list the partitions, read the checkpoints, reserve the
 * ballast, and create a new journal. No log is loaded. */
#include <errno.h>
#include <string.h>

#include "gen/problems.h"
#include "log/format/bit_flip.h"
#include "log/format/clean_shutdown.h"
#include "log/format/creation_marker.h"
#include "log/format/meta_properties.h"
#include "log/format/names.h"
#include "log/format/set_aside.h"
#include "log/format/sync_marker.h"
#include "log/journal/journal_directory.h"
#include "log/journal/journal_messages.h"
#include "log/manager/manager.h"
#include "log/partition/failure.h"
#include "log/partition/partition_dir.h"
#include "log/replica/duplicates.h"
#include "log/replica/strays.h"
#include "log/shard/last_writer.h"

/* ---- meta.properties ------------------------------------------------------------------------- */

/* Take the directory offline, unless the error is a shortage, which fails the startup. */
static int open_path_failed(struct log_directory *directory,
                            int error,
                            const char *action,
                            struct disk_path path)
{
    if (io_is_shortage(error)) {
        logs_say(directory->logs, "could not %s \"%s\": %s", action, path.text, say_errno(error));
        return LOGS_E_MEMORY;
    }
    log_directory_fail(directory, error, action, path.text);
    return LOGS_OK;
}

/* `name` is a file in the directory, or NULL. */
static int open_failed(struct log_directory *directory,
                       int error,
                       const char *action,
                       const char *name)
{
    return open_path_failed(directory, error, action,
                            name == NULL ? disk_path_of(directory->path)
                                         : disk_join(directory->path, name));
}

static int open_lock(struct log_directory *directory)
{
    struct logs *logs = directory->logs;
    struct disk_path path = disk_join(directory->path, ".lock");
    int error = io_disk_lock(logs->io, path.text,
                             &log_manager_of(logs)->directories[directory->index].lock);
    if (error == -EWOULDBLOCK) {
        logs_say(logs, "log directory \"%s\" is in use by another process", directory->path);
        return LOGS_E_LOCKED;
    }
    if (error < 0) return open_failed(directory, error, "lock", ".lock");
    log_ballast_open(directory);
    return LOGS_OK;
}

/* Kafka before 3.7 wrote no directory ID. Add one, as Kafka 4 does. */
static int open_name(struct log_directory *directory, const struct log_meta *meta)
{
    struct logs *logs = directory->logs;
    struct log_meta named = *meta;
    named.directory_id = io_random_uuid(logs->io);
    int error = log_meta_write(logs->io, directory->path, &named);
    directory->id = named.directory_id;
    return error < 0 ? open_failed(directory, error, "write", "meta.properties") : LOGS_OK;
}

/* Check that the directory belongs to this node and to the same cluster as the others. */
static int open_check_meta(struct log_directory *directory,
                           const struct log_meta *meta,
                           struct log_meta *common)
{
    struct logs *logs = directory->logs;
    if (meta->node_id != logs->options.node_id) {
        logs_say(
            logs,
            "log directory \"%s\" belongs to node %d, this is node %d; set node.id=%d, or give this "
            "node a directory of its own" SEE_LOG_DIRECTORY_FOREIGN,
            directory->path, meta->node_id, logs->options.node_id, meta->node_id);
        return LOGS_E_META;
    }
    if (common->version < 0) *common = *meta;
    if (strcmp(common->cluster_id, meta->cluster_id) != 0) {
        logs_say(
            logs,
            "log directory \"%s\" belongs to cluster %s, another one to %s; remove one of them from log.dirs" SEE_LOG_DIRECTORY_FOREIGN,
            directory->path, meta->cluster_id, common->cluster_id);
        return LOGS_E_META;
    }
    directory->id = meta->directory_id;
    if (uuid_is_zero(directory->id)) return open_name(directory, meta);
    for (uint32_t i = 0; i < directory->index; i++) {
        if (!uuid_equal(logs->directories[i].id, directory->id)) continue;
        logs_say(
            logs,
            "log directories \"%s\" and \"%s\" have the same directory.id" SEE_LOG_DIRECTORY_FOREIGN,
            logs->directories[i].path, directory->path);
        return LOGS_E_META;
    }
    return LOGS_OK;
}

static int open_meta(struct log_directory *directory, struct log_meta *common, bool *missing)
{
    struct log_meta meta;
    *missing = false;
    int result = log_meta_read(directory->logs->io, directory->path, &meta);
    if (result < 0) return open_failed(directory, result, "read", "meta.properties");
    if (result == LOG_META_MISSING) {
        *missing = true;
        return LOGS_OK;
    }
    if (result == LOG_META_INVALID) {
        logs_say(
            directory->logs,
            "\"%s/meta.properties\" is not valid: it must have version=1, cluster.id and node.id" SEE_META_PROPERTIES_INVALID,
            directory->path);
        return LOGS_E_META;
    }
    return open_check_meta(directory, &meta, common);
}

/* Format an empty directory, with the cluster ID of the others. */
static int open_format(struct log_directory *directory, const struct log_meta *common)
{
    struct logs *logs = directory->logs;
    struct log_meta meta = *common;
    meta.version = 1;
    meta.directory_id = io_random_uuid(logs->io);
    int error = log_meta_write(logs->io, directory->path, &meta);
    if (error < 0) return open_failed(directory, error, "write", "meta.properties");
    directory->id = meta.directory_id;
    logs_say(logs, "formatted the new log directory \"%s\"", directory->path);
    return LOGS_OK;
}

static int open_identity(struct logs *logs)
{
    struct log_meta common = {.version = -1};
    bool missing[LOG_DIRS_MAX] = {false};
    uint32_t missing_count = 0;
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        struct log_directory *directory = &logs->directories[i];
        int result = open_lock(directory);
        if (result == LOGS_OK && directory->error == 0)
            result = open_meta(directory, &common, &missing[i]);
        if (result != LOGS_OK) return result;
        missing_count += missing[i];
    }
    if (missing_count > 0 && common.version < 0) {
        logs_say(logs, "no log directory is formatted");
        return LOGS_E_FORMAT;
    }
    for (uint32_t i = 0; i < logs->directory_count; i++) {
        if (!missing[i]) continue;
        int result = open_format(&logs->directories[i], &common);
        if (result != LOGS_OK) return result;
    }
    return LOGS_OK;
}

/* ---- journals -------------------------------------------------------------------------------- */

struct replaying {
    struct log_directory *directory;
    enum writer_journal *journals; /* By directory. */
    int result;                    /* enum logs_result. */
};

static void note_journal(enum writer_journal *journal, const struct journal_replay *replay)
{
    if (replay->guard == JOURNAL_GUARD_INTACT) *journal = MAX(*journal, WRITER_JOURNAL_GUARDED);
    if (replay->state == JOURNAL_STALE) *journal = WRITER_JOURNAL_STALE;
}

static bool replay_report(void *context, const struct journal_replay *replay, int error)
{
    struct replaying *replaying = context;
    struct log_directory *directory = replaying->directory;
    if (error < 0) {
        replaying->result = open_path_failed(directory, error, "replay the journal:", replay->path);
    } else if (journal_is_refused(replay)) {
        enum problem problem = journal_problem(replay);
        logs_say(directory->logs, "%s%s", journal_describe_state(replay).text,
                 problem == PROBLEM_JOURNAL_STALE     ? SEE_JOURNAL_STALE
                 : problem == PROBLEM_JOURNAL_DAMAGED ? SEE_JOURNAL_DAMAGED
                                                      : "");
        log_directory_fail(directory, -EBADMSG, "replay",
                           journal_path(directory->path, replay->index).text);
    } else if (replay->state != JOURNAL_EMPTY) {
        logs_say(directory->logs, "%s", journal_describe_result(replay).text);
    }
    if (error == 0 && replay->kept)
        logs_report_removal(directory->logs,
                            &(struct log_removal){.reason = LOG_REMOVAL_JOURNAL,
                                                  .offset_end = -1,
                                                  .kept_as = replay->kept_as.text});
    if (error == 0) note_journal(&replaying->journals[directory->index], replay);
    return replaying->result == LOGS_OK && directory->error == 0;
}

/* Those of all shards, however many there were, before another shard opens a directory. A replay
 * may write to any directory, so it precedes the reading of every clean shutdown file. */
static int open_journals(struct logs *logs, enum writer_journal journals[LOG_DIRS_MAX])
{
    const char *paths[LOG_DIRS_MAX];
    struct log_directory *online[LOG_DIRS_MAX];
    struct replaying replaying = {.journals = journals, .result = LOGS_OK};
    struct journals_request request = {
        .directories = paths, .report = replay_report, .context = &replaying};
    for (uint32_t i = 0; i < logs_dir_count(logs); i++) {
        if (logs->directories[i].error != 0) continue;
        online[request.directory_count] = &logs->directories[i];
        paths[request.directory_count++] = logs->directories[i].path;
    }
    /* A missing partition may have been moved to a directory that is offline. */
    if (request.directory_count == logs_dir_count(logs)) {
        request.has_other_copy = logs->options.has_other_copy;
        request.copy_context = logs->options.copy_context;
    }
    for (uint32_t i = 0; i < request.directory_count && replaying.result == LOGS_OK; i++) {
        replaying.directory = online[i];
        int error = journals_replay(logs->io, &request, i);
        if (error < 0) replaying.result = open_failed(online[i], error, "list", NULL);
    }
    return replaying.result;
}

/* ---- partitions and checkpoints -------------------------------------------------------------- */

struct listing {
    struct log_directory *directory;
    int result; /* enum logs_result. */
    struct journal_set journals;
};

static bool list_partition(struct listing *listing, const struct dir_name *parsed, const char *name)
{
    struct log_directory *directory = listing->directory;
    struct logs *logs = directory->logs;
    struct log *there = logs_find(logs, parsed->topic, parsed->partition);
    if (there != NULL) {
        if (!log_duplicates_add(there, directory, name)) listing->result = LOGS_E_MEMORY;
        return listing->result == LOGS_OK;
    }
    struct log *log = log_new(directory, parsed->topic, parsed->partition);
    if (log == NULL) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    log->has_dir = true;
    disk_limit_measure(log);
    if (!directory->clean) log_recovery_require(log);
    return true;
}

/* Only the metadata tells which of two future replicas, if any, has replaced its source. */
static bool set_future_aside(struct listing *listing,
                             const struct dir_name *parsed,
                             const char *name)
{
    struct log_directory *directory = listing->directory;
    struct dir_name_text stray =
        names_with_suffix(parsed->topic, parsed->partition, parsed->suffix_id, "stray");
    struct disk_path to = disk_join(directory->path, stray.text);
    int error = io_disk_rename(directory->logs->io, disk_join(directory->path, name).text, to.text);
    if (error < 0) {
        listing->result = open_failed(directory, error, "rename", name);
        return false;
    }
    logs_report_removal(directory->logs,
                        &(struct log_removal){LOG_REMOVAL_UNVERIFIED, parsed->topic,
                                              parsed->partition, 0, -1, to.text});
    return true;
}

/* The future replica of an interrupted move. If there are several, the first one is used. */
static bool list_future(struct listing *listing, const struct dir_name *parsed, const char *name)
{
    struct log_directory *directory = listing->directory;
    struct logs *logs = directory->logs;
    if (logs_find_future(logs, parsed->topic, parsed->partition) != NULL)
        return set_future_aside(listing, parsed, name);
    struct log *log = log_new_future(directory, parsed->topic, parsed->partition);
    if (log == NULL) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    log->suffix_id = parsed->suffix_id;
    log->has_dir = true;
    return true; /* It is recovered when it is used, even after a clean shutdown. */
}

static void note_name(struct log_directory *directory, const char *name)
{
    directory->auto_formatted |= strcmp(name, LOG_AUTO_FORMAT_NAME) == 0;
    directory->marked_new |= strcmp(name, LOG_NEW_DIRECTORY_NAME) == 0;
    if (set_aside_is_name(name) && logs_is_first_shard(directory->logs))
        log_set_aside_changed(directory);
}

/* A creation marker goes once the checkpoint files list its partition or the loss was reported. */
static bool list_file(struct listing *listing, const char *name)
{
    struct log_directory *directory = listing->directory;
    struct dir_name marked = creation_marker_parse(name);
    if (marked.kind != NAMES_PARTITION) return true;
    bool is_outdated = directory->last_writer == LAST_WRITER_UNKNOWN ||
                       directory->last_writer == LAST_WRITER_OTHER_SERVER ||
                       directory->last_writer == LAST_WRITER_NONE;
    if (logs_owns(directory->logs, marked.topic, marked.partition) &&
        ((!is_outdated && !log_missing_suspect(directory, marked.topic, marked.partition)) ||
         !log_removal_add_file(directory, name)))
        listing->result = LOGS_E_MEMORY;
    return listing->result == LOGS_OK;
}

static bool list_name(void *context, const char *name)
{
    struct listing *listing = context;
    struct log_directory *directory = listing->directory;
    struct logs *logs = directory->logs;
    if (journal_set_add(&listing->journals, name)) return true;
    note_name(directory, name);
    struct io_stat stat;
    int error = io_disk_stat(logs->io, disk_join(directory->path, name).text, &stat);
    if (error == 0 && !stat.is_directory) return list_file(listing, name);
    /* A broken link with a partition's name is that partition: it fails when it is opened. */
    struct dir_name parsed = names_parse(name);
    bool replica = parsed.kind == NAMES_PARTITION || parsed.kind == NAMES_FUTURE;
    if (error < 0 && replica && !disk_is_bad_path(error)) {
        listing->result = open_failed(directory, error, "read", name);
        return false;
    }
    /* On every shard, because a shortened topic name does not tell which one owns the partition. */
    if (parsed.kind == NAMES_DELETE &&
        !log_missing_removed(directory, parsed.topic, parsed.partition)) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    if (parsed.kind == NAMES_STRAY && !log_strays_add(directory, name, (struct uuid){{0}})) {
        listing->result = LOGS_E_MEMORY;
        return false;
    }
    if (!logs_is_first_shard(logs) && !replica) return true;
    switch (parsed.kind) {
    case NAMES_PARTITION:
        return !logs_owns(logs, parsed.topic, parsed.partition) ||
               list_partition(listing, &parsed, name);
    case NAMES_DELETE:
        if (!log_removal_add(directory, name, io_now_ms(logs->io), 0))
            listing->result = LOGS_E_MEMORY;
        return listing->result == LOGS_OK;
    case NAMES_FUTURE:
        return !logs_owns(logs, parsed.topic, parsed.partition) ||
               list_future(listing, &parsed, name);
    case NAMES_SKIP:
        directory->metadata_unrecovered |=
            !directory->clean && strcmp(name, "__cluster_metadata-0") == 0;
        return true;
    case NAMES_STRAY: return true;
    case NAMES_BAD: break;
    }
    char printable[256];
    logs_say(logs, "ignoring \"%s/%s\": it is not a partition directory", directory->path,
             say_bytes(view_of_string(name), printable, sizeof(printable)));
    return true;
}

static bool checkpoint_take(struct log_directory *directory,
                            enum checkpoint_kind kind,
                            const struct checkpoint_entry *entry)
{
    struct logs *logs = directory->logs;
    struct log *log = logs_find(logs, entry->topic, entry->number);
    struct log *future = logs_find_future(logs, entry->topic, entry->number);
    bool here = log != NULL && log->directory == directory;
    if (!here && future != NULL && future->directory == directory) log = future;
    if (log != NULL && log->directory == directory) {
        if (kind == CHECKPOINT_OF_RECOVERY) log->checkpoint.recovery_point = entry->offset;
        if (kind == CHECKPOINT_OF_STARTS) log->checkpoint.start = entry->offset;
        if (kind == CHECKPOINT_OF_WATERMARKS) log->checkpoint.watermark = entry->offset;
        if (kind == CHECKPOINT_OF_CLEANER) log->checkpoint.cleaner = entry->offset;
        return true;
    }
    if (entry->number < 0 || entry->topic.size > TOPIC_NAME_MAX ||
        view_is(entry->topic, "__cluster_metadata") ||
        !logs_owns(logs, entry->topic, entry->number))
        return true;
    return log_missing_take(directory, kind, entry);
}

/* False: no memory. */
typedef bool checkpoint_taker(struct log_directory *directory,
                              enum checkpoint_kind kind,
                              const struct checkpoint_entry *entry);

/* Above the true cleaner offset, compaction could remove a tombstone but keep its key's old value.
 * Without the file it only repeats its work, so a doubt is enough to ignore it. */
static bool is_doubtful(struct logs *logs,
                        enum checkpoint_kind kind,
                        const char *path,
                        struct view text)
{
    uint32_t difference = 0;
    return kind == CHECKPOINT_OF_CLEANER &&
           bit_flip_detect(logs->io, path, text, &difference) == 0 && difference != 0;
}

static void correct_checkpoint(struct logs *logs,
                               enum checkpoint_kind kind,
                               const char *path,
                               struct disk_bytes *bytes)
{
    int corrected = kind == CHECKPOINT_OF_RECOVERY || kind == CHECKPOINT_OF_WATERMARKS
                        ? bit_flip_correct_unless_lower(logs->io, path, bytes)
                        : bit_flip_correct(logs->io, path, bytes);
    if (corrected <= 0 || !logs_is_first_shard(logs)) return;
    logs_say(logs, "correcting a flipped bit in the checkpoint file \"%s\"", path);
    logs->changed.recovery_points |= kind == CHECKPOINT_OF_RECOVERY;
    logs->changed.start_offsets |= kind == CHECKPOINT_OF_STARTS;
    logs->changed.high_watermarks |= kind == CHECKPOINT_OF_WATERMARKS;
    logs->changed.cleaner_offsets |= kind == CHECKPOINT_OF_CLEANER;
}

static int open_checkpoint(struct log_directory *directory,
                           enum checkpoint_kind kind,
                           checkpoint_taker *take)
{
    const char *name = log_checkpoint_name(kind);
    struct logs *logs = directory->logs;
    struct disk_bytes bytes;
    struct disk_path path = disk_join(directory->path, name);
    int error = disk_read_whole(logs->io, logs->mem, path.text, CHECKPOINT_BYTES_MAX, &bytes);
    if (error == -ENOENT || error == -EISDIR || error == -ENXIO || error == -ELOOP) return LOGS_OK;
    if (disk_is_unreadable(error)) { /* A failing disk fails the next write too. */
        logs_say(logs, "ignoring the unreadable checkpoint file \"%s\"", path.text);
        return LOGS_OK;
    }
    if (error < 0) return open_failed(directory, error, "read", name);
    correct_checkpoint(logs, kind, path.text, &bytes);
    struct view text = view_of(bytes.data, bytes.size_bytes);
    bool enough = true;
    if (text.size > 0 && !checkpoint_valid(text, true)) { /* An empty file has no entries. */
        logs_say(logs, "ignoring the malformed checkpoint file \"%s\"", path.text);
    } else if (is_doubtful(logs, kind, path.text, text)) {
        logs_say(
            logs,
            "ignoring the checkpoint file \"%s\", which is damaged or was edited; compaction starts over",
            path.text);
    } else {
        struct checkpoint_reader reader = checkpoint_read(text, true);
        struct checkpoint_entry entry;
        while (enough && checkpoint_next(&reader, &entry))
            enough = take(directory, kind, &entry);
    }
    disk_free(logs->mem, &bytes);
    return enough ? LOGS_OK : LOGS_E_MEMORY;
}

/* Decide who has had the directory, and so what its markers say about the last run. */
static void judge_markers(struct log_directory *directory,
                          const struct writer_evidence *evidence,
                          bool has_sync_marker)
{
    directory->last_writer = last_writer_of(evidence);
    bool was_sync = has_sync_marker && directory->last_writer != LAST_WRITER_UNKNOWN &&
                    directory->last_writer != LAST_WRITER_OTHER_SERVER;
    /* A snapshot may have been restored beside the hidden file of a later stop. */
    if (was_sync) directory->clean = false;
    if (was_sync || evidence->shutdown == SHUTDOWN_CHANGED ||
        directory->last_writer == LAST_WRITER_NONE)
        directory->previous_epoch = -1;
    /* The journal is for a release that wrote no sync marker: only that durability has one. */
    directory->durable_watermarks =
        !directory->clean && (was_sync || evidence->journal == WRITER_JOURNAL_GUARDED);
}

/* The files that tell how the last run ended. */
static int open_markers(struct log_directory *directory, enum writer_journal journal)
{
    struct logs *logs = directory->logs;
    struct writer_evidence evidence = {.journal = journal};
    int error =
        log_mark_take(logs->io, directory->path, &directory->clean, &directory->previous_epoch);
    if (error < 0) return open_failed(directory, error, "remove", LOG_MARK_NAME);
    error = last_writer_inspect(logs->io, directory->path, directory->previous_epoch, &evidence);
    if (error < 0) return open_failed(directory, error, "read the files in", NULL);
    /* Release 0.4.0 has left this file, which nothing reads or updates. */
    (void)io_disk_unlink(logs->io, disk_join(directory->path, ".dohle-start-checksum").text);
    bool has_sync_marker = false;
    error = sync_marker_take(logs->io, directory->path, logs->options.ack == LOG_ACK_SYNC,
                             &has_sync_marker);
    judge_markers(directory, &evidence, has_sync_marker);
    if (error < 0) return open_failed(directory, error, "update", SYNC_MARKER_NAME);
    if (evidence.shutdown == SHUTDOWN_CHANGED && directory->last_writer != LAST_WRITER_NONE)
        logs_say(logs,
                 "\"%s\" has changed since the clean shutdown, as after restoring a backup; the "
                 "broker registers as after a crash",
                 disk_join(directory->path, CHECKPOINT_RECOVERY).text);
    last_writer_take_over(logs->io, directory->path, &evidence);
    return LOGS_OK;
}

static int open_contents(struct log_directory *directory, enum writer_journal journal)
{
    struct logs *logs = directory->logs;
    int result = logs_is_first_shard(logs) ? open_markers(directory, journal) : LOGS_OK;
    if (result != LOGS_OK || directory->error != 0) return result;
    struct listing listing = {.directory = directory, .result = LOGS_OK};
    int error = io_disk_list(logs->io, directory->path, list_name, &listing);
    if (error < 0 && listing.result == LOGS_OK)
        listing.result = open_failed(directory, error, "list", NULL);
    return listing.result;
}

static int open_offsets(struct log_directory *directory)
{
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS; kind++) {
        int result = open_checkpoint(directory, (enum checkpoint_kind)kind, checkpoint_take);
        if (result != LOGS_OK || directory->error != 0) return result;
    }
    int error = log_ballast_take(directory);
    if (error < 0) return open_failed(directory, error, "reserve space in", NULL);
    struct managed_directory *managed =
        &log_manager_of(directory->logs)->directories[directory->index];
    struct log_manager *first = log_manager_of(log_directory_shared(directory)->logs);
    error = log_journal_open(directory, &managed->journal_creator, &managed->journal,
                             &first->directories[directory->index].journal_ring);
    return error < 0 ? open_failed(directory, error, "create a journal in", NULL) : LOGS_OK;
}

/* Whether the replica of this name may be another one than `log`: in a log directory that is
 * offline or unmounted, lost, or the future replica of an interrupted move. */
static bool replica_may_be_elsewhere(const struct log *log)
{
    const struct logs *logs = log->logs;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        if (logs->directories[i].error != 0 || logs->directories[i].auto_formatted) return true;
    return log_missing_has(logs, log->topic, log->partition) ||
           logs_find_future(logs, log->topic, log->partition) != NULL;
}

static bool read_topic_id(void *context, struct log *log)
{
    bool *enough = context;
    if (log->kind == LOG_KIND_REPLICA && log->state == LOG_CLOSED && log->directory->error == 0 &&
        replica_may_be_elsewhere(log))
        *enough = log_read_topic_id(log->logs, log_dir_path(log), &log->topic_id);
    return *enough;
}

/* logs_replica() must not take a directory of a deleted topic for the replica of the same name,
 * which would then start empty. False: no memory or descriptors. */
static bool open_topic_ids(struct logs *logs)
{
    bool enough = true;
    logs_each(logs, read_topic_id, &enough);
    return enough;
}

static int open_all(struct logs *logs)
{
    int result = logs_is_first_shard(logs) ? open_identity(logs) : LOGS_OK;
    uint32_t online = 0;
    enum writer_journal journals[LOG_DIRS_MAX] = {WRITER_JOURNAL_SILENT};
    if (logs_is_first_shard(logs) && result == LOGS_OK) result = open_journals(logs, journals);
    if (!logs_is_first_shard(logs)) shards_inherit(logs);
    for (uint32_t i = 0; i < logs_dir_count(logs) && result == LOGS_OK; i++)
        if (logs->directories[i].error == 0)
            result = open_contents(&logs->directories[i], journals[i]);
    for (uint32_t i = 0; i < logs->directory_count && result == LOGS_OK; i++) {
        struct log_directory *directory = &logs->directories[i];
        if (directory->error == 0) result = open_offsets(directory);
        online += directory->error == 0 && i < logs_dir_count(logs);
    }
    if (result != LOGS_OK) return result;
    for (uint32_t i = 0; i < logs->directory_count; i++)
        log_missing_report_suspects(&logs->directories[i]);
    if (!open_topic_ids(logs)) return LOGS_E_MEMORY;
    if (!logs_is_first_shard(logs) && !shards_hand_over_lines(logs)) return LOGS_E_MEMORY;
    return online == 0 ? LOGS_E_DIRECTORIES : LOGS_OK;
}

int logs_open(struct io *io, const struct logs_options *options, struct logs **out)
{
    assert(options->path_count > 0);
    assert(options->path_count <= LOG_DIRS_MAX);
    *out = NULL;
    struct logs *logs = logs_new(io, options);
    if (logs == NULL) return LOGS_E_MEMORY;
    int result = open_all(logs);
    if (result != LOGS_OK) {
        logs_abandon(logs);
        return result;
    }
    *out = logs;
    return LOGS_OK;
}

/* ---- without changing a file ----------------------------------------------------------------- */

/* The directory is not listed, so each entry gets a log. */
static bool checkpoint_take_any(struct log_directory *directory,
                                enum checkpoint_kind kind,
                                const struct checkpoint_entry *entry)
{
    if (entry->number < 0 || entry->topic.size > TOPIC_NAME_MAX) return true;
    bool has_log = logs_find(directory->logs, entry->topic, entry->number) != NULL ||
                   log_new(directory, entry->topic, entry->number) != NULL;
    return has_log && checkpoint_take(directory, kind, entry);
}

static bool examine_report(void *context, const struct journal_replay *replay, int error)
{
    if (error == 0) note_journal(context, replay);
    return true;
}

int log_directory_inspect(struct log_directory *directory)
{
    struct io *io = directory->logs->io;
    struct io_stat stat;
    struct writer_evidence evidence = {0};
    const char *path = directory->path;
    struct journals_request request = {.directories = &path,
                                       .directory_count = 1,
                                       .examine_only = true,
                                       .report = examine_report,
                                       .context = &evidence.journal};
    int result = journals_replay(io, &request, 0);
    if (result >= 0)
        result = log_mark_read(io, path, &directory->clean, &directory->previous_epoch);
    if (result >= 0) result = last_writer_inspect(io, path, directory->previous_epoch, &evidence);
    if (result < 0) return result;
    judge_markers(directory, &evidence,
                  io_disk_stat(io, disk_join(path, SYNC_MARKER_NAME).text, &stat) == 0);
    for (uint32_t kind = 0; kind < CHECKPOINT_KINDS && directory->error == 0; kind++)
        if (open_checkpoint(directory, (enum checkpoint_kind)kind, checkpoint_take_any) != LOGS_OK)
            return -ENOMEM;
    return directory->error;
}
