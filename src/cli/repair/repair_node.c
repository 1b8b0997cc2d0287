/* repair_node.c - `dohle repair` on the log directories of a stopped node.
 *
 * Only the cluster knows whether another replica is complete. So the loss of a partition's records
 * is never accepted here: a replica that hid its damage could be elected over a complete one. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "broker/node/directories.h"
#include "broker/provision/directory_data.h"
#include "broker/provision/lost_identity.h"
#include "broker/provision/metadata_replacement.h"
#include "broker/raft/stored_isr.h"
#include "cli/log/log_journals.h"
#include "cli/node/start.h"
#include "cli/repair/repair.h"
#include "core/raft/quorum.h"
#include "io/inodes.h"
#include "io/posix/posix.h"
#include "log/format/checkpoint.h"
#include "log/format/disk_tree.h"
#include "log/format/names.h"
#include "log/format/set_aside.h"
#include "log/journal/journal_directory.h"
#include "log/journal/journal_messages.h"
#include "log/log_manager.h"

#define NO_SPACE_BYTES (256U * 1024U) /* With less, XFS may be unable to create a file. */

#define START_THE_NODE                                                                                \
    "Start the node. It fetches what another replica has, and `dohle repair` on the running cluster " \
    "lists the rest, with the offsets."

struct node_run {
    struct repair_run *run;
    struct io *io;
    struct node_options options;
    const char *directories[LOG_DIRS_MAX]; /* Those that exist. */
    struct io_file *locks[LOG_DIRS_MAX];
    bool lock_existed[LOG_DIRS_MAX];
    uint32_t count;
    const char *directory; /* The one that is being visited. */
};

static bool exists(const struct node_run *node, const char *directory, const char *name)
{
    struct io_stat stat;
    return io_disk_stat(node->io, disk_join(directory, name).text, &stat) == 0;
}

static bool has_partition(const struct node_run *node, struct view topic, int32_t partition)
{
    struct dir_name_text name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s-%d", (int)topic.size,
                   (const char *)topic.data, partition);
    for (uint32_t i = 0; i < node->count; i++)
        if (exists(node, node->directories[i], name.text)) return true;
    return false;
}

static void fail(struct node_run *node, const char *action, const char *path, int error)
{
    (void)cli_fail(node->run->cli, CLI_FAILED, "could not %s \"%s\": %s", action, path,
                   say_errno(error));
    node->run->failed = true;
}

/* ---- locks ----------------------------------------------------------------------------------- */

/* A listing creates no lock file. No node runs on a directory that has none. */
static int lock_all(struct node_run *node)
{
    struct cli *cli = node->run->cli;
    for (uint32_t i = 0; i < node_dir_count(&node->options); i++) {
        const char *directory = node->options.log_dirs[i];
        if (!journals_path_fits(directory))
            return cli_fail(cli, CLI_FAILED, "the path \"%s\" is too long", directory);
        struct io_stat stat;
        int found = io_disk_stat(node->io, disk_join(directory, ".").text, &stat);
        if (found == -EACCES)
            return cli_fail(
                cli, CLI_FAILED,
                "could not open \"%s\": %s; run the command as the node's user, or with sudo",
                directory, say_errno(found));
        if (found < 0) continue;
        uint32_t at = node->count;
        struct disk_path path = disk_join(directory, ".lock");
        node->lock_existed[at] = exists(node, directory, ".lock");
        int error = node->lock_existed[at] || node->run->choice != CHOICE_LIST
                        ? io_disk_lock(node->io, path.text, &node->locks[at])
                        : 0;
        if (error == -EWOULDBLOCK)
            return cli_fail(cli, CLI_FAILED,
                            "\"%s\" is in use by a running node; stop it first, or look at the "
                            "cluster with `dohle repair -b HOST:PORT`",
                            directory);
        if (error < 0)
            return cli_fail(cli, CLI_FAILED, "could not lock \"%s\": %s", path.text,
                            say_errno(error));
        node->directories[node->count++] = directory;
    }
    if (node->count > 0) return CLI_OK;
    return cli_fail(
        cli, CLI_FAILED,
        "the log directory \"%s\" does not exist; mount its disk, or start the node, which says how to replace a lost disk",
        node->options.log_dirs[0]);
}

/* Under sudo, the node's user could not open a new lock file. */
static void unlock_all(struct node_run *node)
{
    for (uint32_t i = 0; i < node->count; i++) {
        if (node->locks[i] == NULL) continue;
        if (!node->lock_existed[i])
            (void)io_disk_unlink(node->io, disk_join(node->directories[i], ".lock").text);
        io_disk_close(node->io, node->locks[i]);
    }
}

/* ---- meta.properties and disks --------------------------------------------------------------- */

static void list_lost_identity(struct node_run *node, const char *path, int result, bool single)
{
    struct repair_run *run = node->run;
    char arguments[LOG_CLUSTER_ID_MAX + 40], id[LOG_CLUSTER_ID_MAX] = "ID";
    findings_name(run, PROBLEM_META_PROPERTIES_MISSING);
    findings_problem(run, "%s has data but no meta.properties, so the node does not start.", path);
    if (result != LOST_IDENTITY_RESTORABLE && result != LOST_IDENTITY_NEEDS_CLUSTER_ID) {
        findings_fact(run, "The file cannot be written again, because %s.",
                      lost_identity_text(result));
        return;
    }
    bool needs_id = result == LOST_IDENTITY_NEEDS_CLUSTER_ID;
    if (needs_id && single) log_uuid_print(io_random_uuid(node->io), id);
    if (cli_has(run->cli, "cluster-id"))
        (void)snprintf(id, sizeof(id), "%s", node->options.cluster_id);
    (void)snprintf(arguments, sizeof(arguments), "repair --restore-meta --cluster-id=%s", id);
    findings_choice(
        run, needs_id || cli_has(run->cli, "cluster-id") ? arguments : "repair --restore-meta",
        "Write the file again, which keeps all records%s:",
        !needs_id ? ""
        : single
            ? ". The cluster id was only in that file, so this is a new one"
            : ". Replace ID with cluster.id from the meta.properties of another node. If the cluster has no other node, take a new id from `dohle format --random-uuid`");
}

static void list_disk(struct node_run *node, const char *path)
{
    struct repair_run *run = node->run;
    bool formatted = exists(node, path, "meta.properties");
    if (formatted && !exists(node, path, LOG_AUTO_FORMAT_NAME)) return;
    if (formatted && log_dir_has_partitions(node->io, path) != 0) return;
    findings_note(
        run,
        formatted ? "%s was empty at a start, and was formatted then. Its disk may not be mounted."
                  : "%s is not a log directory. Its disk may not be mounted.",
        path);
    findings_choice(run, NULL,
                    "If it had a disk, mount that and start the node. That loses nothing.");
    findings_choice(
        run, NULL,
        "Otherwise start the node. If it refuses, its error says how to format the directory.");
}

static void list_invalid_identity(struct node_run *node, const char *path)
{
    struct log_meta meta;
    if (log_meta_read(node->io, path, &meta) != LOG_META_INVALID) return;
    findings_name(node->run, PROBLEM_META_PROPERTIES_INVALID);
    findings_problem(node->run, "%s/meta.properties is corrupt, and was not replaced.", path);
    findings_repair(node->run, PROBLEM_META_PROPERTIES_INVALID);
}

static void visit_identity(struct node_run *node)
{
    struct repair_run *run = node->run;
    struct lost_identity found;
    int result = lost_identity_diagnose(&node->options, &found);
    bool restores = run->choice == CHOICE_RESTORE_META && result == LOST_IDENTITY_RESTORABLE;
    int error = restores ? lost_identity_restore(&node->options, &found) : 0;
    for (uint32_t i = 0; i < node_dir_count(&node->options); i++) {
        const char *path = node->options.log_dirs[i];
        if (!found.lost[i] && run->choice == CHOICE_LIST) list_disk(node, path);
        if (run->choice == CHOICE_RESTORE_META) list_invalid_identity(node, path);
        if (!found.lost[i]) continue;
        if (error < 0) {
            fail(node, "write meta.properties in", path, error);
        } else if (restores) {
            start_restore_owner(node->io, path, path);
            findings_done(run, "%s: restored meta.properties for node %d", path,
                          node->options.node_id);
        } else {
            list_lost_identity(node, path, result, found.single_node);
        }
    }
}

/* ---- the metadata log ------------------------------------------------------------------------ */

static void list_broker_copy(struct repair_run *run)
{
    findings_choice(
        run, NULL,
        "If the cluster has another broker, stop that broker, and run this command with --copy-metadata-from and that broker's log directory.");
}

void repair_offer_lost_end(struct repair_run *run)
{
    findings_choice(run, NULL, "If its files were moved, put them back. That loses nothing.");
    list_broker_copy(run);
    findings_choice(
        run, "repair --accept-loss",
        "Otherwise give up the latest changes of topics, configs, ACLs and users. Brokers that have them then refuse to follow this node. The next start sets the partitions of lost topics aside, and applies the older configs, including a shorter retention:");
}

/* The trial start reports a corrupt log. */
static void list_lost_end(struct node_run *node, const char *path)
{
    struct repair_run *run = node->run;
    struct metadata_lost_end lost;
    if (!metadata_replacement_find_lost_end(&node->options, &lost) || lost.corrupt) return;
    findings_name(run, PROBLEM_METADATA_LOG_LOST);
    findings_problem(
        run,
        "The metadata log in %s has lost the offsets %lld to %lld, so the node does not start.",
        path, (long long)lost.first, (long long)lost.end - 1);
    repair_offer_lost_end(run);
}

static void accept_lost_end(struct node_run *node)
{
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    struct metadata_lost_end lost;
    if (!metadata_replacement_find_lost_end(&node->options, &lost)) return;
    int error = metadata_replacement_accept_lost_end(&node->options);
    if (error < 0)
        fail(node, "change the metadata log in", path, error);
    else
        findings_done(node->run, "gave up the offsets %lld to %lld of the metadata log",
                      (long long)lost.first, (long long)lost.end - 1);
}

static void list_metadata(struct node_run *node)
{
    struct repair_run *run = node->run;
    const char *path = node->options.log_dirs[node->options.metadata_dir];
    struct log_meta meta;
    if (log_meta_read(node->io, path, &meta) != LOG_META_OK) return;
    enum directories_metadata state = directories_examine_metadata(&node->options);
    if (state == DIRECTORIES_METADATA_PRESENT) {
        list_lost_end(node, path);
        return;
    }
    findings_name(run, state == DIRECTORIES_METADATA_ELSEWHERE ? PROBLEM_METADATA_LOG_DAMAGED
                                                               : PROBLEM_METADATA_LOG_LOST);
    findings_problem(
        run,
        "The metadata log in %s is missing, incomplete or corrupt, so the node does not start.",
        path);
    if (!cli_has(run->cli, "node-config"))
        findings_fact(
            run,
            "This assumes a single node with one log directory. For any other node, give --node-config FILE.");
    if (state == DIRECTORIES_METADATA_ELSEWHERE) {
        findings_fact(run, "The cluster id is %s.", meta.cluster_id);
        findings_repair(run, PROBLEM_METADATA_LOG_DAMAGED);
    }
    findings_choice(run, NULL, "If its files were moved, put them back. That loses nothing.");
    if (state == DIRECTORIES_METADATA_ELSEWHERE) return;
    list_broker_copy(run);
    findings_choice(
        run, "repair --set-metadata-aside",
        "Otherwise begin again without any topic, config, ACL or user. The next start sets all partition directories aside, where `dohle log dump` reads their records:");
}

/* The trial start runs on a disk that has room. */
static void list_full_disk(struct node_run *node)
{
    struct io_space space;
    struct io_stat stat;
    if (io_disk_space(node->io, node->directory, &space) != 0 || space.total_bytes == 0 ||
        (space.free_bytes >= NO_SPACE_BYTES &&
         io_disk_inodes(node->io, node->directory).free_count > 0))
        return;
    findings_name(node->run, PROBLEM_DISK_FULL);
    if (io_disk_stat(node->io, disk_join(node->directory, LOG_START_RESERVE_NAME "-0").text,
                     &stat) == 0)
        findings_note(
            node->run,
            "%s is full. The node has reserved space for its start, but will reject new records.",
            node->directory);
    else
        findings_problem(
            node->run,
            "%s is full and has no space reserved for a start, so the node may not start.",
            node->directory);
    findings_choice(
        node->run, NULL,
        "Enlarge the file system, or remove other programs' files. Then start the node.");
}

/* The only voter cannot fetch a metadata log. */
static void begin_metadata(struct node_run *node, const char *target)
{
    if (directories_examine_metadata(&node->options) != DIRECTORIES_METADATA_LOST) return;
    int error = directories_begin_metadata_log(&node->options);
    if (error < 0) {
        fail(node, "write a metadata log in", target, error);
        return;
    }
    start_restore_owner(node->io, target, target);
    start_restore_owner(node->io, target, disk_join(target, QUORUM_TOPIC "-0").text);
    findings_done(node->run, "began an empty metadata log in %s", target);
}

static void replace_metadata(struct node_run *node)
{
    static const char *const refusals[] = {
        [REPLACEMENT_E_NOT_FORMATTED] =
            "is missing or invalid; both nodes must be formatted, so run `dohle format` or give the other node's log directory",
        [REPLACEMENT_E_OTHER_CLUSTER] = "has another cluster id; give a node of this cluster",
        [REPLACEMENT_E_SAME_NODE] = "has this node's id; give another node's log directory",
        [REPLACEMENT_E_RUNNING] = "is held by a running node; stop that node first",
        [REPLACEMENT_E_NO_LOG] = "has no readable metadata; give another node's log directory",
    };
    struct repair_run *run = node->run;
    const char *source = cli_value(run->cli, "copy-metadata-from");
    const char *target = node->options.log_dirs[node->options.metadata_dir];
    struct metadata_replacement replacement = {.options = &node->options};
    if (source != NULL && !journals_path_fits(source)) {
        fail(node, "use", source, -ENAMETOOLONG);
        return;
    }
    enum metadata_replacement_result result = source == NULL
                                                  ? metadata_replacement_set_aside(&replacement)
                                                  : metadata_replacement_copy(&replacement, source);
    if (replacement.previous.text[0] != '\0' && result == REPLACEMENT_OK)
        findings_done(run, "set the metadata log aside as %s", replacement.previous.text);
    if (result == REPLACEMENT_E_IO) {
        fail(node, "use", replacement.path.text, replacement.error);
    } else if (result != REPLACEMENT_OK) {
        (void)cli_fail(run->cli, CLI_FAILED, "\"%s\" %s", replacement.path.text, refusals[result]);
        run->failed = true;
    } else if (source != NULL) {
        start_restore_owner(node->io, target, disk_join(target, QUORUM_TOPIC "-0").text);
        findings_done(run, "copied the metadata log from %s", source);
    } else {
        begin_metadata(node, target);
    }
}

/* ---- journals -------------------------------------------------------------------------------- */

static void list_journal(struct repair_run *run, const struct journal_replay *replay)
{
    findings_name(run, journal_problem(replay));
    findings_problem(run, "%s is offline because of its journal.", replay->directory);
    findings_fact(run, "The %s.", journal_describe_state(replay).text);
    if (replay->state == JOURNAL_NEWER) return;
    if (replay->state == JOURNAL_UNGUARDED || replay->state == JOURNAL_FOREIGN)
        findings_choice(
            run, "repair --force-replay",
            "If it is this directory's own, and no other server has served since the crash, replay it. That loses nothing:");
    findings_choice(
        run, "repair --accept-loss",
        "Replay what is safe, and set the journal aside. The last records of some partitions may be lost, unless another replica has them:");
}

static bool visit_journal(void *context, const struct journal_replay *replay, int error)
{
    struct node_run *node = context;
    if (error < 0)
        fail(node, "use", replay->path.text, error);
    else if (journal_is_refused(replay))
        list_journal(node->run, replay);
    else if (node->run->choice != CHOICE_LIST)
        findings_done(node->run, "%s", journal_describe_result(replay).text);
    return true;
}

/* Formatting such a directory sets its journals aside, so they do not keep it offline. */
static bool is_emptied(const struct node_run *node)
{
    return !exists(node, node->directory, "meta.properties") &&
           directory_data_lacks_identity(node->io, node->directory) == 0;
}

static void visit_journals(struct node_run *node, uint32_t which)
{
    enum repair_choice choice = node->run->choice;
    if (choice == CHOICE_LIST && is_emptied(node)) return;
    struct stored_isr isr = {.options = &node->options};
    struct journals_request request = {.directories = node->directories,
                                       .directory_count = node->count,
                                       .examine_only = choice == CHOICE_LIST,
                                       .accept_loss = choice == CHOICE_ACCEPT_LOSS,
                                       .force = choice == CHOICE_FORCE_REPLAY,
                                       .has_other_copy = stored_isr_has_other,
                                       .copy_context = &isr,
                                       .report = visit_journal,
                                       .context = node};
    int error = journals_replay(node->io, &request, which);
    stored_isr_free(&isr);
    if (error < 0) fail(node, "list", node->directory, error);
}

/* ---- partitions ------------------------------------------------------------------------------ */

static void list_missing_partitions(struct node_run *node)
{
    struct repair_run *run = node->run;
    struct disk_bytes bytes;
    if (disk_read_whole(node->io, run->cli->mem,
                        disk_join(node->directory, CHECKPOINT_RECOVERY).text, CHECKPOINT_BYTES_MAX,
                        &bytes) != 0)
        return;
    struct checkpoint_reader reader = checkpoint_read(view_of(bytes.data, bytes.size_bytes), true);
    for (struct checkpoint_entry line; checkpoint_next(&reader, &line);) {
        struct survey_set_aside name = {.topic = line.topic, .partition = line.number};
        if (line.offset <= 0 || line.topic.size > TOPIC_NAME_MAX || !repair_selects(run, &name) ||
            has_partition(node, line.topic, line.number))
            continue;
        findings_note(run, "%s/%.*s-%d is missing. It had records up to offset %lld.",
                      node->directory, (int)line.topic.size, (const char *)line.topic.data,
                      line.number, (long long)line.offset - 1);
        findings_choice(run, NULL,
                        "If the directory still exists, put it back. That loses nothing.");
        findings_choice(run, NULL, START_THE_NODE);
    }
    disk_free(run->cli->mem, &bytes);
}

/* Not so the end of a log that a truncation or a recovery has cut off: the log is still there. */
static bool can_put_back(const struct survey_set_aside *entry)
{
    return entry->whole && entry->topic.size > 0 &&
           entry->name.size < sizeof(struct dir_name_text) - 1 &&
           !view_is(entry->topic, QUORUM_TOPIC);
}

/* Makes room for a directory that is put back. False: it failed, which was printed. */
static bool set_present_aside(struct node_run *node,
                              const struct survey_set_aside *entry,
                              const char *name)
{
    for (uint32_t i = 0; i < node->count; i++) {
        if (!exists(node, node->directories[i], name)) continue;
        struct dir_name_text aside =
            names_with_suffix(entry->topic, entry->partition, io_random_uuid(node->io), "stray");
        int error = set_aside_put_back(node->io, node->directories[i], name, aside.text);
        if (error < 0) {
            fail(node, "set aside", disk_join(node->directories[i], name).text, error);
            return false;
        }
        findings_done(node->run, "set %s aside as %s", name, aside.text);
    }
    return true;
}

static void replay_set_aside(struct node_run *node, const char *name)
{
    struct journal_replay replay = {
        .directory = node->directory, .others = node->directories, .other_count = node->count};
    int error = journal_replay_set_aside(node->io, &replay, name);
    if (error < 0)
        fail(node, "replay", replay.path.text, error);
    else
        findings_done(node->run, "%s: %llu of its %llu writes are in their segments now", name,
                      (unsigned long long)(replay.entries - replay.skipped),
                      (unsigned long long)replay.entries);
}

static void put_back(struct node_run *node, const struct survey_set_aside *entry, const char *from)
{
    struct dir_name_text name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s-%d", (int)entry->topic.size,
                   (const char *)entry->topic.data, entry->partition);
    if (!can_put_back(entry)) {
        findings_problem(node->run, "%s cannot be put back: it is not a whole partition directory.",
                         from);
        return;
    }
    if (!set_present_aside(node, entry, name.text)) return;
    int error =
        set_aside_put_back(node->io, node->directory, (const char *)entry->name.data, name.text);
    if (error < 0)
        fail(node, "put back", from, error);
    else
        findings_done(node->run, "put %s back as %s", from, name.text);
}

static void visit_set_aside(void *context, const struct set_aside *found)
{
    struct node_run *node = context;
    struct repair_run *run = node->run;
    struct dir_name parsed = names_parse(found->name);
    struct disk_path path = disk_join(node->directory, found->name);
    struct survey_set_aside entry = {
        .directory = view_of_string(node->directory),
        .name = view_of_string(found->name),
        .topic = parsed.kind == NAMES_STRAY ? parsed.topic : VIEW_EMPTY,
        .partition = parsed.partition,
        .size_bytes = found->size_bytes,
        .offset_first = found->offset_first,
        .whole = !uuid_is_zero(found->topic_id),
    };
    char arguments[sizeof(found->name) + 32];
    (void)snprintf(arguments, sizeof(arguments), "repair --put-back --name %s", found->name);
    if (!repair_selects(run, &entry)) return;
    bool is_journal = set_aside_is_journal(found->name);
    if (run->choice == CHOICE_PUT_BACK && is_journal) {
        replay_set_aside(node, found->name);
    } else if (run->choice == CHOICE_PUT_BACK) {
        put_back(node, &entry, path.text);
    } else if (run->choice == CHOICE_DELETE && run->name == NULL &&
               (is_journal || can_put_back(&entry))) {
        repair_keep_set_aside(run, -1, &entry, REPAIR_OFFLINE_PARTITION);
    } else if (run->choice == CHOICE_DELETE) {
        int error = disk_remove_tree(node->io, path.text);
        if (error < 0) fail(node, "delete", path.text, error);
        if (error == 0) findings_done(run, "deleted %s", path.text);
    } else {
        repair_list_set_aside(run, -1, &entry);
        if (can_put_back(&entry))
            findings_choice(
                run, arguments,
                has_partition(node, entry.topic, entry.partition)
                    ? "If the partition is offline and no replica has more, use them in place of the present directory, which is set aside:"
                    : "If their topic still exists and the partition is assigned to this node, use them again. A new topic of the same name cannot use them:");
        if (is_journal)
            findings_choice(
                run, arguments,
                "If you have put back the files of an offline partition, write the records that the journal has for them:");
    }
}

static void visit_directory(struct node_run *node, uint32_t which)
{
    enum repair_choice choice = node->run->choice;
    node->directory = node->directories[which];
    if (choice == CHOICE_LIST || choice == CHOICE_ACCEPT_LOSS || choice == CHOICE_FORCE_REPLAY)
        visit_journals(node, which);
    if (choice == CHOICE_LIST) list_full_disk(node);
    if (choice == CHOICE_LIST) list_missing_partitions(node);
    if (choice != CHOICE_LIST && choice != CHOICE_PUT_BACK && choice != CHOICE_DELETE) return;
    int error = set_aside_each(node->io, node->directory, visit_set_aside, node);
    if (error < 0) fail(node, "list", node->directory, error);
}

static int visit_node(struct node_run *node)
{
    struct repair_run *run = node->run;
    int code = lock_all(node);
    if (code == CLI_OK) {
        findings_begin(run);
        if (run->choice == CHOICE_LIST || run->choice == CHOICE_RESTORE_META) visit_identity(node);
        if (run->choice == CHOICE_LIST) list_metadata(node);
        if (run->choice == CHOICE_LIST && run->problem_count == 0)
            repair_try_start(run, &node->options);
        if (run->choice >= CHOICE_DROP_METADATA) replace_metadata(node);
        if (run->choice == CHOICE_LIST || run->choice == CHOICE_KEEP_COPY)
            repair_duplicates(
                run, &(struct repair_directories){node->io, node->directories, node->count});
        for (uint32_t i = 0; i < node->count; i++)
            visit_directory(node, i);
        if (run->choice == CHOICE_ACCEPT_LOSS) accept_lost_end(node);
        code = findings_end(run);
        if (run->choice != CHOICE_LIST && (code != CLI_OK || run->done_count > 0))
            repair_audit(run,
                         &(struct repair_directories){node->io, node->directories, node->count});
    }
    unlock_all(node);
    if (run->choice == CHOICE_ACCEPT_LOSS && run->done_count == 0 && code == CLI_OK)
        cli_hint(
            run->cli,
            "the loss of a partition's records is accepted on the running cluster: start the node, and run `dohle repair`");
    return code;
}

int repair_node(struct repair_run *run)
{
    struct cli *cli = run->cli;
    struct node_run node = {.run = run, .io = posix_new(cli->mem)};
    if (node.io == NULL)
        return cli_fail(cli, CLI_FAILED, "could not set up I/O: %s", strerror(errno));
    struct settings settings = {0};
    struct arena arena;
    struct say_levels levels;
    struct say say = {.fd = STDERR_FILENO, .levels = &levels};
    struct settings_source source = {.file = cli_value(cli, "node-config"),
                                     .data = cli_value(cli, "data")};
    say_levels_init(&levels, SAY_ERROR);
    arena_init(&arena, cli->mem, 0);
    int code = (int)start_load_settings(cli, source, &settings, &arena, &say);
    if (code == CLI_OK)
        code = (int)start_options_of_formatted(cli, &settings, node.io, &node.options);
    if (code == CLI_OK) code = visit_node(&node);
    if (code == CLI_OK && run->choice == CHOICE_LIST && !cli_has(run->cli, "json"))
        cli_hint(
            cli,
            "the records were not checked; `dohle log check DIR` checks those of a log directory");
    settings_close(&settings);
    arena_free(&arena);
    io_free(node.io);
    return code;
}
