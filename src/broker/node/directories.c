/* directories.c - see directories.h. */
#include "broker/node/directories.h"

#include <errno.h>
#include <stdio.h>

#include "broker/broker.h"
#include "broker/node/reused_id.h"
#include "broker/raft/metadata_loss.h"
#include "broker/raft/raft.h"
#include "broker/raft/raft_format.h"
#include "core/config.h"
#include "gen/problems.h"
#include "log/journal/journal_files.h"

#define NAME_ROOM_BYTES 96U /* Of a path, for the metadata log and a file in it. */

struct directories_path {
    char text[4096];
};

/* The metadata log directory comes first, so that an interrupted format can be completed. */
static uint32_t directories_index(const struct node_options *options, uint32_t step)
{
    return (options->metadata_dir + step) % node_dir_count(options);
}

/* Where the name of this directory lies. */
static struct directories_path directories_parent(const char *path)
{
    struct directories_path parent;
    const char *slash = strrchr(path, '/');
    if (slash == NULL)
        (void)snprintf(parent.text, sizeof(parent.text), ".");
    else
        (void)snprintf(parent.text, sizeof(parent.text), "%.*s", (int)MAX(slash - path, 1), path);
    return parent;
}

/* One directory; it may be there. */
static int directories_make_one(struct node *node, const char *path)
{
    int result = io_disk_mkdir(node->io, path);
    return result == -EEXIST ? 0 : result;
}

/* With the directories above it that are missing. Those are durable then; its own name is so when
 * its parent has been synced. */
static int directories_make_directory(struct node *node, const char *path)
{
    struct directories_path above;
    int result = directories_make_one(node, path);
    if (result != -ENOENT) return result;
    if (snprintf(above.text, sizeof(above.text), "%s", path) >= (int)sizeof(above.text))
        return -ENAMETOOLONG;
    for (char *slash = above.text; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        result = directories_make_one(node, above.text);
        if (result == 0) result = io_disk_sync_dir(node->io, directories_parent(above.text).text);
        if (result != 0) return result;
    }
    return directories_make_one(node, path);
}

/* An initial voter's metadata log directory has the id that the other voters were given. */
static struct uuid directories_new_id(struct node *node, uint32_t index)
{
    const struct node_format *format = node->options.format;
    for (uint32_t i = 0;
         index == node->options.metadata_dir && format != NULL && i < format->voter_count; i++)
        if (format->voters[i].id == node->options.node_id) return format->voters[i].directory;
    return io_random_uuid(node->io);
}

/* A controller's metadata log directory also gets the bootstrap checkpoint; meta.properties comes
 * last: it is what makes the directory a formatted one. All that it promises is synced with its
 * bytes: a format is two waits for the disk. */
static int directories_format(struct node *node, uint32_t index, struct uuid id)
{
    const char *path = node->options.log_dirs[index];
    struct log_meta meta = {.node_id = node->options.node_id, .version = 1, .directory_id = id};
    (void)snprintf(meta.cluster_id, sizeof(meta.cluster_id), "%s", node->process->cluster_id);
    int result = directories_make_directory(node, path);
    if (result != 0) return result;

    struct directories_path parent = directories_parent(path), dir;
    struct io_file *checkpoint = NULL;
    struct io_sync parts[4] = {{.folder = parent.text}};
    struct disk_needed needed = {.parts = parts, .count = 1};
    if (index == node->options.metadata_dir && !node->options.broker_only) {
        if (snprintf(dir.text, sizeof(dir.text), "%s/__cluster_metadata-0", path) >=
            (int)sizeof(dir.text))
            return -ENAMETOOLONG;
        result = raft_format(node, dir.text, meta.directory_id, &checkpoint);
        if (result == 0 && node->options.quorum == NODE_QUORUM_INITIAL &&
            !node->options.controller_only)
            result = reused_id_mark(node);
        if (result != 0) {
            io_disk_close(node->io, checkpoint);
            return result;
        }
        parts[needed.count++] = (struct io_sync){.file = checkpoint};
        parts[needed.count++] = (struct io_sync){.folder = dir.text};
        parts[needed.count++] = (struct io_sync){.folder = path};
    }
    result = log_meta_write_after(node->io, path, &meta, needed);
    io_disk_close(node->io, checkpoint);
    return result;
}

/* What lies in a directory to be formatted would have the logs refuse it: better before than after.
 */
static int directories_stranger(struct node *node, const char *path)
{
    char name[256];
    /* What cannot be listed cannot be formatted, and that says why. */
    if (log_dir_stranger(node->io, path, name) != LOG_DIR_STRANGER) return 0;
    say(node->say, SAY_ERROR, SAY_IN_NODE,
        "\"%s\" is not a data directory and is not empty (it contains \"%s\"); set --data DIR or "
        "log.dirs to an empty or new directory" SEE_START_REFUSED,
        path, name);
    return -ENOTEMPTY;
}

/* The cluster's id: the directories', else as asked for, else a new one. */
static int directories_cluster(struct node *node)
{
    const char *asked = node->options.cluster_id;
    char *id = node->process->cluster_id;
    if (id[0] == '\0' && asked != NULL) {
        (void)snprintf(id, sizeof(node->process->cluster_id), "%s", asked);
    } else if (id[0] == '\0' &&
               (node->options.broker_only || node->options.quorum != NODE_QUORUM_STANDALONE)) {
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "\"%s\" is not formatted, and the controller quorum has other nodes; give the "
            "cluster's id with --cluster-id (cluster.id in another node's meta.properties). If this "
            "node had data, mount its disk instead" SEE_LOG_DIRECTORY_UNFORMATTED,
            node->options.log_dirs[node->options.metadata_dir]);
        return -EINVAL;
    } else if (id[0] == '\0') {
        char text[23];
        log_uuid_print(io_random_uuid(node->io), text);
        memcpy(id, text, sizeof(text));
    } else if (asked != NULL && strcmp(id, asked) != 0) {
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "cluster id mismatch: the data directories belong to cluster %s, not to %s; check the "
            "cluster id, and that log.dirs names this node's directories. To serve their data, give "
            "--cluster-id %s (in the container: set CLUSTER_ID to it, and run `docker compose up`)" SEE_LOG_DIRECTORY_FOREIGN,
            id, asked, id);
        return -EINVAL;
    }
    return 0;
}

static bool directories_has(struct node *node, const char *path, const char *name)
{
    struct directories_path file;
    struct io_stat stat;
    return snprintf(file.text, sizeof(file.text), "%s/%s", path, name) < (int)sizeof(file.text) &&
           io_disk_stat(node->io, file.text, &stat) == 0;
}

static bool directories_note_entry(void *context, const char *name)
{
    *(bool *)context = strcmp(name, "lost+found") == 0;
    return *(bool *)context;
}

static bool directories_is_empty(struct node *node, const char *path)
{
    bool empty = true;
    int result = io_disk_list(node->io, path, directories_note_entry, &empty);
    return empty && (result == 0 || result == -ENOENT);
}

/* Has a node run on this directory? An interrupted format leaves neither of these files. */
static bool directories_was_used(struct node *node, const char *path)
{
    return directories_has(node, path, "recovery-point-offset-checkpoint") ||
           directories_has(node, path, QUORUM_TOPIC "-0/quorum-state");
}

/* `optional`: the node can start without this directory, which logs_open() then takes offline. */
static int directories_read(struct node *node, const char *path, bool optional, bool *missing)
{
    struct log_meta meta;
    int result = log_meta_read(node->io, path, &meta);
    if (result < 0 && result != -ENOENT) {
        if (optional && !io_is_shortage(result)) return 0;
        say(node->say, SAY_ERROR, SAY_IN_NODE, "could not read \"%s/meta.properties\": %s", path,
            say_errno(result));
        return result;
    }
    *missing = result == LOG_META_MISSING || result == -ENOENT;
    if (result == LOG_META_OK)
        memcpy(node->process->cluster_id, meta.cluster_id, sizeof(meta.cluster_id));
    if (*missing && directories_was_used(node, path)) {
        /* With a new directory id, the metadata would assign none of its replicas to it. */
        say(node->say, SAY_ERROR, SAY_IN_NODE, DIRECTORIES_NO_IDENTITY SEE_META_PROPERTIES_MISSING,
            path);
        return -ENOENT;
    }
    return *missing ? directories_stranger(node, path) : 0;
}

bool directories_joins_quorum(const struct node_options *options)
{
    if (options->broker_only) return false;
    if (options->quorum != NODE_QUORUM_STATIC) return options->quorum == NODE_QUORUM_JOIN;
    struct view voters =
        config_list(options->setting(options->setting_context, VIEW("controller.quorum.voters")));
    uint32_t count = 0;
    for (struct view voter; config_list_next(&voters, &voter);)
        count++;
    return count > 1;
}

/* False if the path is too long, which logs_open() reports. */
static bool directories_metadata_log(const struct node *node, struct disk_path *out)
{
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    if (strlen(path) + NAME_ROOM_BYTES > DISK_PATH_MAX) return false;
    *out = disk_join(path, QUORUM_TOPIC "-0");
    return true;
}

static struct metadata_loss_files directories_metadata_files(struct node *node)
{
    struct disk_path log;
    if (!directories_metadata_log(node, &log)) return (struct metadata_loss_files){0};
    return metadata_loss_list_files(node->io, log.text);
}

/* Has a controller lost __cluster_metadata-0, or all segments in it, from its formatted
 * directory? Before 4.4, Kafka's format may write only bootstrap.checkpoint. */
static bool directories_lacks_metadata_log(struct node *node)
{
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    struct directories_path log;
    (void)snprintf(log.text, sizeof(log.text), "%s/" QUORUM_TOPIC "-0", path);
    if (directories_metadata_files(node).lacks_segments) return true;
    return directories_is_empty(node, log.text) &&
           (!directories_has(node, path, "bootstrap.checkpoint") ||
            directories_has(node, path, ".lock") || directories_was_used(node, path));
}

static bool directories_lost_metadata_log(struct node *node)
{
    return directories_joins_quorum(&node->options) && directories_lacks_metadata_log(node);
}

/* The only voter would begin a new cluster from its bootstrap checkpoint. With a later snapshot,
 * the gap is found when the log is opened. */
static bool directories_lost_only_metadata_log(struct node *node)
{
    const struct node_options *options = &node->options;
    if (options->broker_only || directories_joins_quorum(options)) return false;
    struct metadata_loss_files files = directories_metadata_files(node);
    if (files.has_segment || files.has_snapshot || !files.has_quorum_state) return false;
    for (uint32_t i = 0; i < options->log_dir_count; i++)
        if (log_dir_has_partitions(node->io, options->log_dirs[i]) == 1) return true;
    return files.lacks_segments;
}

/* A voter with an empty log votes for any candidate, even one that lacks committed records. Only a
 * dynamic quorum notices the loss, and only if the directory id changes. */
static int directories_check_voter(struct node *node, bool missing)
{
    const struct node_options *options = &node->options;
    const char *path = options->log_dirs[options->metadata_dir];
    bool is_static = options->quorum == NODE_QUORUM_STATIC;
    const char *join = is_static ? "" : " --no-initial-controllers";
    bool new_cluster = options->format != NULL && options->format->new_cluster;
    if (missing && is_static && !new_cluster && directories_joins_quorum(options))
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "\"%s\" is not formatted, and this node is one of several voters. Mount its disk. If that is lost, wait until the other voters have a leader and no lag, then run `dohle format --config FILE --cluster-id ID --ignore-formatted` (in the container: `/etc/kafka/docker/run format --ignore-formatted`). Only for a cluster that has never run, run it on every voter at once" SEE_LOG_DIRECTORY_UNFORMATTED,
            path);
    else if (!missing && directories_lost_metadata_log(node))
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "the metadata log \"%s/" QUORUM_TOPIC
            "-0\" is missing or empty, and voting without it can lose metadata. Restore it, or %s, then run `dohle format --config FILE --cluster-id %s --ignore-formatted%s` (in the container: `/etc/kafka/docker/run format --ignore-formatted%s`)%s" SEE_METADATA_LOG_DAMAGED,
            path,
            is_static ? "wait until the other voters have a leader and no lag"
                      : "remove this voter with `dohle cluster remove-controller`",
            node->process->cluster_id, join, join,
            is_static
                ? ""
                : ". Once the node has started, make it a voter again with `dohle cluster add-controller`");
    else if (!missing && directories_lost_only_metadata_log(node))
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "the metadata log \"%s/" QUORUM_TOPIC
            "-0\" has lost its .log files, and this node is the only voter. Restore them from a backup, or take another broker's copy. To begin a new cluster without the old topics, run `dohle start --data DIR` with an empty directory" SEE_METADATA_LOG_LOST,
            path);
    else
        return 0;
    return -ENOENT;
}

bool directories_use_zookeeper(struct io *io, const char *metadata_dir)
{
    struct log_meta meta;
    struct io_stat stat;
    return log_meta_read(io, metadata_dir, &meta) == LOG_META_OK && meta.version == 0 &&
           io_disk_stat(io, disk_join(metadata_dir, QUORUM_TOPIC "-0").text, &stat) == -ENOENT;
}

static int directories_check_kraft(struct node *node)
{
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    if (!directories_use_zookeeper(node->io, path)) return 0;
    say(node->say, SAY_ERROR, SAY_IN_NODE, DIRECTORIES_ZOOKEEPER SEE_START_REFUSED, path);
    return -EINVAL;
}

/* New, empty metadata would turn every partition of the other directories into a stray. A node
 * that fetches the metadata from others can do without its copy. */
static int directories_check_metadata(struct node *node, bool missing)
{
    const struct node_options *options = &node->options;
    for (uint32_t i = 0; options->metadata_dir > 0 && i < options->log_dir_count; i++) {
        if (i == options->metadata_dir ||
            !directories_has(node, options->log_dirs[i], QUORUM_TOPIC "-0"))
            continue;
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "the metadata log is in \"%s\", but metadata.log.dir is \"%s\"; correct the setting" SEE_START_REFUSED,
            options->log_dirs[i], options->log_dirs[options->metadata_dir]);
        return -EINVAL;
    }
    if (!missing || node->process->cluster_id[0] == '\0') return 0;
    if (options->broker_only || directories_joins_quorum(options)) return 0;
    say(node->say, SAY_ERROR, SAY_IN_NODE,
        "the metadata log directory \"%s\" is not formatted, but other log directories are; mount its disk, check metadata.log.dir, or add new directories at the end of log.dirs" SEE_LOG_DIRECTORY_UNFORMATTED,
        node->options.log_dirs[node->options.metadata_dir]);
    return -ENOENT;
}

/* Is the directory, which has a meta.properties, this node's? */
static int directories_check(struct node *node, const char *path)
{
    struct log_meta meta;
    if (log_meta_read(node->io, path, &meta) != LOG_META_OK)
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "\"%s/meta.properties\" is invalid" SEE_META_PROPERTIES_INVALID, path);
    else if (meta.node_id != node->options.node_id ||
             strcmp(meta.cluster_id, node->options.cluster_id) != 0)
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "\"%s\" belongs to node %d of cluster %s, not to node %d of cluster %s" SEE_LOG_DIRECTORY_FOREIGN,
            path, meta.node_id, meta.cluster_id, node->options.node_id, node->options.cluster_id);
    else
        return 0;
    return -EINVAL;
}

/* Has the last start refused a metadata log that this node can fetch again? */
static bool directories_refused_metadata_log(struct node *node)
{
    struct disk_path log;
    return (node->options.broker_only || directories_joins_quorum(&node->options)) &&
           directories_metadata_log(node, &log) && metadata_loss_was_refused(node->io, log.text);
}

static int directories_set_metadata_log_aside(struct node *node)
{
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    struct disk_path log;
    struct disk_path stray;
    struct io_file *lock = NULL;
    if (!directories_metadata_log(node, &log) || directories_is_empty(node, log.text)) return 0;
    int result = io_disk_lock(node->io, disk_join(path, ".lock").text, &lock);
    if (result != 0) return result == -EWOULDBLOCK ? -EBUSY : result;
    result = metadata_loss_set_aside(node->io, path, &stray);
    io_disk_close(node->io, lock);
    if (result == 0)
        say(node->say, SAY_WARN, SAY_IN_NODE, "the incomplete metadata log is kept in \"%s\"",
            stray.text);
    return result;
}

/* The directory keeps its id, because the metadata assigns partitions to it. */
static int directories_format_metadata_log(struct node *node)
{
    struct log_meta meta;
    uint32_t index = node->options.metadata_dir;
    int result = log_meta_read(node->io, node->options.log_dirs[index], &meta);
    if (result != LOG_META_OK) return result < 0 ? result : -EINVAL;
    if (uuid_is_zero(meta.directory_id)) meta.directory_id = directories_new_id(node, index);
    result = directories_set_metadata_log_aside(node);
    if (result != 0 || node->options.broker_only) return result;
    return directories_format(node, index, meta.directory_id);
}

static int directories_format_missing(struct node *node, bool *missing)
{
    const struct node_options *options = &node->options;
    int result = 0;
    for (uint32_t step = 0; step < node_dir_count(options) && result == 0; step++) {
        uint32_t i = directories_index(options, step);
        if (missing[i]) {
            result = directories_format(node, i, directories_new_id(node, i));
        } else if (i == options->metadata_dir && (directories_lost_metadata_log(node) ||
                                                  directories_refused_metadata_log(node))) {
            missing[i] = true;
            result = directories_format_metadata_log(node);
        }
        if (result != 0)
            say(node->say, SAY_ERROR, SAY_IN_NODE, "could not format \"%s\": %s",
                options->log_dirs[i], say_errno(result));
    }
    return result;
}

/* For a command, which runs no node. */
static struct node directories_node(const struct node_options *options, struct process *process)
{
    return (struct node){.process = process,
                         .options = *options,
                         .io = options->io,
                         .mem = io_mem(options->io),
                         .say = options->say};
}

enum directories_metadata directories_examine_metadata(const struct node_options *options)
{
    struct process process = {0};
    struct node node = directories_node(options, &process);
    if (directories_refused_metadata_log(&node)) return DIRECTORIES_METADATA_ELSEWHERE;
    if (directories_lost_only_metadata_log(&node)) return DIRECTORIES_METADATA_LOST;
    if (options->broker_only || !directories_lacks_metadata_log(&node))
        return DIRECTORIES_METADATA_PRESENT;
    return directories_joins_quorum(options) ? DIRECTORIES_METADATA_ELSEWHERE
                                             : DIRECTORIES_METADATA_LOST;
}

int directories_begin_metadata_log(const struct node_options *options)
{
    struct process process = {0};
    struct node node = directories_node(options, &process);
    bool missing = false;
    int result = directories_read(&node, options->log_dirs[options->metadata_dir], false, &missing);
    return result != 0 ? result : directories_format_metadata_log(&node);
}

int directories_format_all(const struct node_options *options, bool ignore_formatted, bool *missing)
{
    struct process process = {0};
    uint32_t metadata = options->metadata_dir;
    struct node node = directories_node(options, &process);
    if (directories_check_kraft(&node) != 0) return -EINVAL;
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        int result = directories_read(&node, options->log_dirs[i], false, &missing[i]);
        if (result == 0 && !missing[i]) result = directories_check(&node, options->log_dirs[i]);
        if (result != 0) return result;
        if (missing[i] || ignore_formatted) continue;
        say(node.say, SAY_ERROR, SAY_IN_NODE,
            "\"%s\" is already formatted; use --ignore-formatted to format only the others",
            options->log_dirs[i]);
        return -EEXIST;
    }
    int result = directories_check_metadata(&node, missing[metadata]);
    if (result == 0) result = directories_cluster(&node);
    return result == 0 ? directories_format_missing(&node, missing) : result;
}

struct directories_removal {
    struct io *io;
    const char *path;
    struct journal_set journals;
};

/* Files, and the metadata log. Other subdirectories stay. Journals are only noted: one that is
 * removed before its guard counts as lost. */
static bool directories_remove_entry(void *context, const char *name)
{
    struct directories_removal *from = context;
    struct directories_path entry;
    if (journal_set_add(&from->journals, name)) return true;
    if (snprintf(entry.text, sizeof(entry.text), "%s/%s", from->path, name) >=
        (int)sizeof(entry.text))
        return false;
    if (strcmp(name, QUORUM_TOPIC "-0") == 0) {
        struct directories_removal inside = {.io = from->io, .path = entry.text};
        (void)io_disk_list(from->io, entry.text, directories_remove_entry, &inside);
        (void)io_disk_rmdir(from->io, entry.text);
    } else if (strcmp(name, "meta.properties") != 0) {
        (void)io_disk_unlink(from->io, entry.text);
    }
    return true;
}

void directories_undo_format(struct node *node, uint32_t were_empty)
{
    for (uint32_t i = 0; i < node_dir_count(&node->options); i++) {
        struct directories_removal removal = {.io = node->io, .path = node->options.log_dirs[i]};
        struct directories_path meta;
        if ((were_empty & 1u << i) == 0) continue;
        (void)io_disk_list(node->io, removal.path, directories_remove_entry, &removal);
        for (uint32_t index = 0; index < JOURNAL_INDEXES_MAX; index++)
            if (journal_set_has(&removal.journals, index))
                (void)journal_remove(node->io, removal.path, index, false);
        /* Last, because a directory with data but without this file is refused. */
        (void)snprintf(meta.text, sizeof(meta.text), "%s/meta.properties", removal.path);
        if (io_disk_sync_dir(node->io, removal.path) == 0 &&
            !directories_was_used(node, removal.path))
            (void)io_disk_unlink(node->io, meta.text);
    }
}

static int directories_format_at_start(struct node *node, uint32_t i, bool optional)
{
    const char *path = node->options.log_dirs[i];
    int result = optional ? directories_make_directory(node, path) : 0;
    if (optional && result == 0)
        result = disk_replace(node->io, path, LOG_AUTO_FORMAT_NAME, VIEW_EMPTY);
    if (result == 0) result = directories_format(node, i, directories_new_id(node, i));
    if (optional && result == 0)
        say(node->say, SAY_WARN, SAY_IN_NODE,
            "formatted \"%s\" as a new log directory; if its disk is missing, partitions that had their only replica there are offline until it is restored",
            node->options.log_dirs[i]);
    if (optional && !io_is_shortage(result)) result = 0;
    if (result != 0)
        say(node->say, SAY_ERROR, SAY_IN_NODE,
            "could not format data directory \"%s\": %s; choose another with --data DIR or "
            "log.dirs",
            node->options.log_dirs[i], say_errno(result));
    if (result == 0 && i == node->options.metadata_dir && !node->options.broker_only &&
        node->options.quorum == NODE_QUORUM_JOIN)
        say(node->say, SAY_INFO, SAY_IN_NODE,
            "formatted as an observer of an existing quorum; `dohle cluster add-controller` makes "
            "it a voter. Only for a cluster that has never run, format with --initial-controllers");
    return result;
}

/* Beside a separate metadata.log.dir, a disk that is not mounted would empty every partition. */
static int directories_check_data(struct node *node, const bool *missing)
{
    const struct node_options *options = &node->options;
    const char *metadata = options->log_dirs[options->metadata_dir];
    for (uint32_t i = 0; i < options->log_dir_count; i++)
        if (!missing[i]) return 0;
    if (options->controller_only || missing[options->metadata_dir] ||
        !directories_was_used(node, metadata))
        return 0;
    say(node->say, SAY_ERROR, SAY_IN_NODE,
        "no directory of log.dirs is formatted, but metadata.log.dir \"%s\" has been used; mount the data disk, or run `dohle format --ignore-formatted` if it is lost (in the container: `/etc/kafka/docker/run format --ignore-formatted`)" SEE_LOG_DIRECTORY_UNFORMATTED,
        metadata);
    return -ENOENT;
}

/* An invalid meta.properties gives no cluster id, but its directory must not pass for a new one. */
static int directories_check_identity(struct node *node)
{
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    struct log_meta meta;
    if (node->process->cluster_id[0] != '\0' ||
        log_meta_read(node->io, path, &meta) != LOG_META_INVALID)
        return 0;
    say(node->say, SAY_ERROR, SAY_IN_NODE,
        "\"%s/meta.properties\" is not valid: it must have version=1, cluster.id and node.id" SEE_META_PROPERTIES_INVALID,
        path);
    return -EINVAL;
}

/* Has no node run on this directory with its present id? An early crash leaves only the lock. */
static bool directories_is_new(struct node *node, const char *path)
{
    struct log_meta meta;
    if (log_meta_read(node->io, path, &meta) != LOG_META_OK) return false;
    return uuid_is_zero(meta.directory_id) ||
           (!directories_was_used(node, path) && !directories_has(node, path, ".lock") &&
            log_dir_has_partitions(node->io, path) == 0);
}

/* A log directory that is gone counts as replaced only if another one is new. Beside used ones, it
 * stays new until no partition waits for a disk (added_directories.h). If that cannot be stored,
 * such partitions are offline after the next start, which loses nothing. */
static void directories_find_new(struct node *node)
{
    const struct node_options *options = &node->options;
    bool is_new[LOG_DIRS_MAX] = {false};
    bool all_new = true;
    for (uint32_t i = 0; i < node_dir_count(options); i++) {
        is_new[i] = directories_is_new(node, options->log_dirs[i]);
        all_new &= is_new[i];
    }
    for (uint32_t i = 0; i < options->log_dir_count; i++) {
        const char *path = options->log_dirs[i];
        if (is_new[i] && !all_new)
            (void)disk_replace(node->io, path, LOG_NEW_DIRECTORY_NAME, VIEW_EMPTY);
        node->process->has_new_directory |=
            is_new[i] || directories_has(node, path, LOG_NEW_DIRECTORY_NAME);
    }
}

int directories_open(struct node *node, uint32_t *were_empty)
{
    const struct node_options *options = &node->options;
    uint32_t metadata = options->metadata_dir;
    bool missing[LOG_DIRS_MAX] = {false};
    int result = directories_check_kraft(node);
    for (uint32_t step = 0; step < node_dir_count(options) && result == 0; step++) {
        uint32_t i = directories_index(options, step);
        result = directories_read(node, options->log_dirs[i], step > 0 && !missing[metadata],
                                  &missing[i]);
    }
    if (result == 0) result = directories_check_identity(node);
    if (result == 0) result = directories_check_metadata(node, missing[metadata]);
    if (result == 0) result = directories_check_voter(node, missing[metadata]);
    if (result == 0) result = directories_check_data(node, missing);
    if (result == 0) result = directories_cluster(node);
    for (uint32_t step = 0; step < node_dir_count(options) && result == 0; step++) {
        uint32_t i = directories_index(options, step);
        if (!missing[i]) continue;
        if (options->broker_only && directories_is_empty(node, options->log_dirs[i]))
            *were_empty |= 1u << i;
        result = directories_format_at_start(node, i, !missing[metadata]);
    }
    if (result == 0 && !options->controller_only) directories_find_new(node);
    return result;
}
