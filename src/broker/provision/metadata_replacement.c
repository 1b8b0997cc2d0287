/* metadata_replacement.c - see metadata_replacement.h. */
#include "broker/provision/metadata_replacement.h"

#include <errno.h>
#include <string.h>

#include "broker/node/directories.h"
#include "broker/provision/voter_log.h"
#include "broker/raft/acknowledged_file.h"
#include "broker/raft/metadata_log.h"
#include "broker/raft/metadata_loss.h"
#include "core/raft/quorum.h"
#include "log/format/meta_properties.h"

#define LOG_NAME           QUORUM_TOPIC "-0"
#define QUORUM_STATE_BYTES 4096U

static const char *target_of(const struct metadata_replacement *replacement)
{
    return replacement->options->log_dirs[replacement->options->metadata_dir];
}

static enum metadata_replacement_result result_of(struct metadata_replacement *replacement,
                                                  int error)
{
    replacement->error = error;
    return error < 0 ? REPLACEMENT_E_IO : REPLACEMENT_OK;
}

enum metadata_replacement_result metadata_replacement_set_aside(
    struct metadata_replacement *replacement)
{
    const char *target = target_of(replacement);
    replacement->path = disk_join(target, LOG_NAME);
    int error = metadata_loss_set_aside(replacement->options->io, target, &replacement->previous);
    if (error == -ENOENT) replacement->previous.text[0] = '\0';
    return result_of(replacement, error == -ENOENT ? 0 : error);
}

static enum metadata_replacement_result compare_identities(struct metadata_replacement *replacement,
                                                           const char *source)
{
    const char *const directories[] = {target_of(replacement), source};
    struct log_meta metas[ARRAY_SIZE(directories)];
    for (size_t i = 0; i < ARRAY_SIZE(directories); i++) {
        replacement->path = disk_join(directories[i], "meta.properties");
        int result = log_meta_read(replacement->options->io, directories[i], &metas[i]);
        if (result < 0) return result_of(replacement, result);
        if (result != LOG_META_OK) return REPLACEMENT_E_NOT_FORMATTED;
    }
    if (strcmp(metas[0].cluster_id, metas[1].cluster_id) != 0) return REPLACEMENT_E_OTHER_CLUSTER;
    return metas[0].node_id == metas[1].node_id ? REPLACEMENT_E_SAME_NODE : REPLACEMENT_OK;
}

static enum metadata_replacement_result copy_log(struct metadata_replacement *replacement,
                                                 const char *source)
{
    struct io *io = replacement->options->io;
    const char *target = target_of(replacement);
    struct voter_log log = {.io = io, .mem = io_mem(io), .dir = disk_join(source, LOG_NAME)};
    struct disk_path copy;
    int error = voter_log_read(&log);
    bool usable = error == 0 && log.end > 0;
    if (usable) error = voter_log_copy(&log, target, &copy);
    replacement->path = log.path;
    voter_log_free(&log);
    if (!usable && (error == 0 || error == -ENOENT || error == -EBADMSG))
        return REPLACEMENT_E_NO_LOG;
    if (error < 0) return result_of(replacement, error);
    if (metadata_replacement_set_aside(replacement) != REPLACEMENT_OK) return REPLACEMENT_E_IO;
    error = io_disk_rename(io, copy.text, disk_join(target, LOG_NAME).text);
    return result_of(replacement, error < 0 ? error : io_disk_sync_dir(io, target));
}

enum metadata_replacement_result metadata_replacement_copy(struct metadata_replacement *replacement,
                                                           const char *source)
{
    struct io *io = replacement->options->io;
    enum metadata_replacement_result result = compare_identities(replacement, source);
    if (result != REPLACEMENT_OK) return result;
    struct io_file *lock = NULL;
    struct io_stat stat;
    replacement->path = disk_join(source, ".lock");
    /* No node runs on a directory without a lock file, and none is created there. */
    int error = io_disk_stat(io, replacement->path.text, &stat) == 0
                    ? io_disk_lock(io, replacement->path.text, &lock)
                    : 0;
    if (error == -EWOULDBLOCK) return REPLACEMENT_E_RUNNING;
    result = error < 0 ? result_of(replacement, error) : copy_log(replacement, source);
    if (lock != NULL) io_disk_close(io, lock);
    return result;
}

static bool is_sole_voter(const struct node_options *options,
                          const struct voter_log *log,
                          struct view quorum_state)
{
    if (options->broker_only || metadata_loss_was_refused(options->io, log->dir.text)) return false;
    /* With --data alone, only quorum-state shows the other voters of a static quorum. */
    if (quorum_stored_has_other_voter(quorum_state, options->node_id)) return false;
    if (log->voters != NULL)
        return log->voters->count == 1 && log->voters->voters[0].id == options->node_id;
    return !directories_joins_quorum(options);
}

bool metadata_replacement_find_lost_end(const struct node_options *options,
                                        struct metadata_lost_end *out)
{
    struct io *io = options->io;
    struct voter_log log = {.io = io,
                            .mem = io_mem(io),
                            .dir = disk_join(options->log_dirs[options->metadata_dir], LOG_NAME)};
    int64_t synced_end = metadata_loss_read_synced_end(io, log.dir.text);
    struct acknowledged file;
    (void)acknowledged_file_read(io, log.dir.text, &file); /* A sole voter starts without it. */
    bool readable = MAX(synced_end, file.end) > 0 && voter_log_read(&log) == 0;
    char state[QUORUM_STATE_BYTES] = "";
    if (metadata_quorum_read(io, log.dir.text, state, sizeof(state)) != 0) state[0] = '\0';
    struct acknowledged_evidence seen = {view_of_string(state), log.last_epoch, log.torn_bytes > 0,
                                         acknowledged_file_finds_spare(io, log.dir.text)};
    synced_end = MAX(synced_end, acknowledged_file_required_end(&file, &seen));
    bool lost = readable && log.last_segment[0] != '\0' && log.end < synced_end &&
                is_sole_voter(options, &log, seen.quorum_state);
    *out = (struct metadata_lost_end){log.end, synced_end, log.torn_bytes > 0};
    voter_log_free(&log);
    return lost;
}

int metadata_replacement_accept_lost_end(const struct node_options *options)
{
    struct disk_path dir = disk_join(options->log_dirs[options->metadata_dir], LOG_NAME);
    int error = metadata_loss_forget(options->io, dir.text);
    return error != 0 ? error : io_disk_sync_dir(options->io, dir.text);
}
