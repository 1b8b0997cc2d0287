/* log_check.c - `dohle log check`: read everything in a log directory or a partition's folder, say
 * what does not hold, and what a start of the server would do about it. Changes nothing. */
#include "cli/log/log_check.h"
#include "core/metadata/image.h"
#include "io/posix/posix.h"
#include "log/format/checkpoint.h"
#include "log/format/names.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct cli_option options[] = {
    {"json",    'j', NULL, NULL, "Print one JSON object per line."       },
    {"verbose", 'v', NULL, NULL, "Also list partitions without problems."},
    {NULL,      0,   NULL, NULL, NULL                                    },
};

void check_problem(struct check_partition *part, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    struct dump_file whole = {.path = part->path};
    dump_problem(part->dump, &whole, -1, "%s", text);
    part->problems++;
}

static void note_unchecked(struct dump *dump, const char *path, const char *text)
{
    dump->problem_line = true;
    dump_line(dump, "note", "NOTE");
    dump_text(dump, "path", path);
    dump_text(dump, "text", text);
    dump_end(dump);
    dump->problem_line = false;
}

/* ---- a partition's files
 * -------------------------------------------------------------------------- */

/* Put a number into a sorted list. False: no memory. */
static bool add_number(struct mem *mem,
                       int64_t **list,
                       uint32_t *count,
                       uint32_t *room,
                       int64_t number)
{
    if (*count == *room) {
        uint32_t more = MAX(*room * 2, 16u);
        int64_t *grown = mem_get(mem, more * sizeof(*grown));
        if (grown == NULL) return false;
        if (*count > 0) memcpy(grown, *list, *count * sizeof(*grown));
        mem_put(mem, *list, *room * sizeof(**list));
        *list = grown;
        *room = more;
    }
    uint32_t at = *count;
    for (; at > 0 && (*list)[at - 1] > number; at--)
        (*list)[at] = (*list)[at - 1];
    (*list)[at] = number;
    (*count)++;
    return true;
}

static bool ends_with(const char *name, const char *suffix)
{
    size_t size = strlen(name), tail = strlen(suffix);
    return size >= tail && strcmp(name + size - tail, suffix) == 0;
}

/* Note a file by its name; returns whether its contents are to be checked. */
static bool take_name(struct check_partition *part, const char *name)
{
    struct mem *mem = part->dump->cli->mem;
    static const char *const leftovers[] = {".deleted", ".cleaned", ".swap", ".tmp"};
    for (size_t i = 0; i < ARRAY_SIZE(leftovers); i++) {
        if (!ends_with(name, leftovers[i])) continue;
        part->leftovers++;
        return false;
    }
    bool numbered = name[0] >= '0' && name[0] <= '9';
    int64_t number = numbered ? strtoll(name, NULL, 10) : 0;
    bool kept = true;
    if (numbered && ends_with(name, ".log"))
        kept = add_number(mem, &part->segments, &part->segment_count, &part->segment_room, number);
    if (numbered && ends_with(name, ".snapshot"))
        kept =
            add_number(mem, &part->snapshots, &part->snapshot_count, &part->snapshot_room, number);
    return kept;
}

/* Missing offset indexes. After a crash, a segment that reaches the recovery point need not have
 * one yet. `recovery_point` is -1 after a clean shutdown. */
static void check_companions(struct check_partition *part, int64_t recovery_point)
{
    for (uint32_t i = 0; i < part->segment_count; i++) {
        int64_t end = i + 1 < part->segment_count ? part->segments[i + 1] : INT64_MAX;
        if (recovery_point >= 0 && end >= recovery_point) return;
        char path[CHECK_PATH_BYTES];
        int used = snprintf(path, sizeof(path), "%s/%020lld.index", part->path,
                            (long long)part->segments[i]);
        if (used > 0 && used < CHECK_PATH_BYTES && access(path, F_OK) != 0)
            check_problem(part, "segment %lld has no offset index: it will be rebuilt at startup",
                          (long long)part->segments[i]);
    }
}

/* ---- what a start would do
 * ------------------------------------------------------------------------ */

/* The entry of this partition in a checkpoint, or `otherwise`. */
static int64_t checkpoint_of(const struct dump_file *file,
                             const struct check_partition *part,
                             int64_t otherwise)
{
    if (file->bytes.size == 0 || !checkpoint_valid(file->bytes, true)) return otherwise;
    struct checkpoint_reader reader = checkpoint_read(file->bytes, true);
    struct checkpoint_entry entry;
    while (checkpoint_next(&reader, &entry))
        if (entry.number == part->partition && view_is(entry.topic, part->topic))
            return entry.offset;
    return otherwise;
}

static void say_partition(const struct check_partition *part,
                          const struct check_directory *directory,
                          uint32_t problems)
{
    struct dump *dump = part->dump;
    if (problems == 0 && !cli_has(dump->cli, "verbose")) return;
    dump->problem_line = true;
    dump_line(dump, "partition", "");
    if (dump->json)
        dump_text(dump, "path", part->path);
    else
        out_format(dump->out, "%s: ", part->path);
    dump_number(dump, "segments", part->segment_count);
    dump_number(dump, "bytes", (int64_t)part->bytes);
    const struct log_plan *plan = &part->preview.plan;
    if (plan->start < plan->local_start) dump_number(dump, "remoteStart", plan->start);
    dump_number(dump, "start", plan->local_start);
    dump_number(dump, "end", plan->end);
    if (part->leftovers > 0) dump_number(dump, "leftovers", part->leftovers);
    dump_number(dump, "problems", problems);
    dump_end(dump);
    dump->problem_line = false;
    if (directory->known) check_plan_print(part, directory);
}

/* The name of a partition directory, also for a path such as ".". A link keeps its own name. */
static const char *name_of(const char *path, char resolved[PATH_MAX])
{
    const char *name = strrchr(path, '/') == NULL ? path : strrchr(path, '/') + 1;
    if (names_parse(name).kind != NAMES_BAD || realpath(path, resolved) == NULL) return name;
    return strrchr(resolved, '/') + 1;
}

/* `before` is the number of problems before those of the partition. */
static void check_log(struct check_partition *part,
                      struct check_directory *directory,
                      const char *name,
                      uint32_t before)
{
    check_plan_prepare(part, directory, name);
    int error = check_state(part, directory->logs);
    if (error < 0) {
        check_problem(part, "could not load \"%s\": %s", part->preview.path.text, say_errno(error));
    } else {
        check_plan_problems(part, directory, part->dump->problems > before);
        say_partition(part, directory, part->dump->problems - before);
    }
    loss_list_free(io_mem(directory->io), &part->preview.losses);
    part->preview.name = NULL;
}

/* ---- folders
 * -------------------------------------------------------------------------------------- */

/* Leaves out the files whose names have an offset of `end` or more. */
static void check_files(struct check_partition *part,
                        struct dirent **entries,
                        int count,
                        int64_t end)
{
    struct dump *dump = part->dump;
    for (int i = 0; i < count; i++) {
        char path[CHECK_PATH_BYTES];
        struct dump_file file;
        const char *name = entries[i]->d_name;
        int64_t base = 0;
        if (names_parse_segment_file(name, &base) != NULL && base >= end) continue;
        int used = snprintf(path, sizeof(path), "%s/%s", part->path, name);
        if (used < 0 || used >= CHECK_PATH_BYTES || !take_name(part, name)) continue;
        if (!dump_is_known(name) || !dump_file_open(dump, path, &file)) continue;
        memcpy(part->topic, file.topic, sizeof(part->topic));
        part->partition = file.partition;
        if (ends_with(name, ".log")) part->bytes += file.bytes.size;
        dump_one(dump, &file);
        dump_file_close(&file);
    }
}

static int is_file(const struct dirent *entry)
{
    return entry->d_type == DT_REG || entry->d_type == DT_LNK || entry->d_type == DT_UNKNOWN;
}

/* A partition may have no segment only if the checkpoints show no records. */
static void check_no_segments(struct check_partition *part, const struct check_directory *directory)
{
    int64_t start = MAX(checkpoint_of(&directory->starts, part, 0), 0);
    int64_t end = checkpoint_of(&directory->recovery, part, 0);
    end = MAX(end, checkpoint_of(&directory->watermarks, part, 0));
    if (end > start)
        check_problem(part, "no .log file, but the checkpoint shows records below offset %lld",
                      (long long)end);
}

static void check_partition(struct dump *dump, const char *path, struct check_directory *directory)
{
    struct check_partition part = {.dump = dump, .partition = -1};
    struct dirent **entries = NULL;
    (void)snprintf(part.path, sizeof(part.path), "%s", path);
    uint32_t before = dump->problems;
    int count = scandir(path, &entries, is_file, alphasort);
    if (count < 0) {
        check_problem(&part, "could not list the directory: %s", strerror(errno));
        return;
    }
    char resolved[PATH_MAX];
    const char *name = name_of(path, resolved);
    int64_t incomplete_base = check_journals_first_incomplete(directory, name);
    check_files(&part, entries, count, incomplete_base);
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free(entries);
    bool recovers = (directory->known && !directory->clean) || ends_with(name, "-future");
    check_companions(&part, recovers ? checkpoint_of(&directory->recovery, &part, 0) : -1);
    if (incomplete_base < INT64_MAX) {
        note_unchecked(
            dump, path,
            "not fully checked: its newest records are in the journal, which a start replays; to check it now, run `dohle log replay` on the log directory first");
    } else {
        if (part.segment_count == 0) check_no_segments(&part, directory);
        if (directory->logs != NULL) check_log(&part, directory, name, before);
    }
    mem_put(dump->cli->mem, part.segments, part.segment_room * sizeof(*part.segments));
    mem_put(dump->cli->mem, part.snapshots, part.snapshot_room * sizeof(*part.snapshots));
}

/* Open a checkpoint of the directory; its path lives in `path`. */
static void open_checkpoint(struct dump *dump,
                            const char *folder,
                            const char *name,
                            struct dump_file *out)
{
    char path[CHECK_PATH_BYTES];
    *out = (struct dump_file){.path = name, .name = name};
    int used = snprintf(path, sizeof(path), "%s/%s", folder, name);
    if (used < 0 || used >= CHECK_PATH_BYTES || access(path, F_OK) != 0) return;
    if (!dump_file_open(dump, path, out)) return;
    out->path = out->name = name;
    dump->files++;
    if (dump_file_report_unreadable(out))
        dump_file_close(out);
    else if (!checkpoint_valid(out->bytes, true))
        dump_problem(dump, out, -1, "malformed checkpoint file: it will be ignored");
}

static bool has_file(const char *folder, const char *name)
{
    char path[CHECK_PATH_BYTES];
    int used = snprintf(path, sizeof(path), "%s/%s", folder, name);
    return used > 0 && used < CHECK_PATH_BYTES && access(path, F_OK) == 0;
}

/* `path` must outlive the directory, which must not be moved. */
static void open_directory(struct dump *dump, const char *path, struct check_directory *directory)
{
    *directory = (struct check_directory){.known = has_file(path, "meta.properties")};
    list_init(&directory->incomplete);
    directory->io = posix_new(dump->cli->mem);
    int error =
        directory->io == NULL ? -errno : log_preview_open(directory->io, path, &directory->logs);
    if (directory->logs == NULL) {
        dump_problem(dump, &(struct dump_file){.path = path}, -1,
                     "could not read the log directory: %s", say_errno(error));
        return;
    }
    directory->clean = directory->logs->directories[0].clean;
    journals_node_open(&directory->node, directory->io, path,
                       (struct journals_paths){dump->cli->words, (uint32_t)dump->cli->word_count});
    if (directory->known) check_journals(dump, directory);
    if (directory->logs->directories[0].durable_watermarks)
        open_checkpoint(dump, path, CHECKPOINT_WATERMARK, &directory->watermarks);
    open_checkpoint(dump, path, CHECKPOINT_RECOVERY, &directory->recovery);
    open_checkpoint(dump, path, CHECKPOINT_START, &directory->starts);
}

static void close_directory(struct check_directory *directory)
{
    dump_file_close(&directory->recovery);
    dump_file_close(&directory->starts);
    dump_file_close(&directory->watermarks);
    check_journals_free(directory);
    journals_node_close(&directory->node);
    logs_abandon(directory->logs);
    if (directory->io != NULL) io_free(directory->io);
}

/* Is this folder a partition's? It has a segment. */
static bool is_partition(const char *path)
{
    DIR *folder = opendir(path);
    bool found = false;
    if (folder == NULL) return false;
    for (struct dirent *entry; !found && (entry = readdir(folder)) != NULL;)
        found =
            entry->d_name[0] >= '0' && entry->d_name[0] <= '9' && ends_with(entry->d_name, ".log");
    (void)closedir(folder);
    return found;
}

static int is_folder(const struct dirent *entry)
{
    return entry->d_name[0] != '.' &&
           (entry->d_type == DT_DIR || entry->d_type == DT_LNK || entry->d_type == DT_UNKNOWN);
}

/* Whether another of the node's log directories has the partition, as far as they were given. */
static bool is_elsewhere(const struct journals_node *node, struct view topic, int32_t partition)
{
    struct dir_name_text name;
    (void)snprintf(name.text, sizeof(name.text), "%.*s-%d", (int)topic.size,
                   (const char *)topic.data, partition);
    for (uint32_t i = 1; i < node->options.log_dir_count; i++)
        if (has_file(node->directories[i], name.text)) return true;
    return false;
}

/* Whether the line is about a future replica, or about one that was deleted just before a crash. */
static bool has_other_name(const struct check_directory *directory,
                           const struct checkpoint_entry *line)
{
    DIR *folder = opendir(directory->node.directories[0]);
    bool found = false;
    if (folder == NULL) return false;
    for (struct dirent *entry; !found && (entry = readdir(folder)) != NULL;) {
        struct dir_name name = names_parse(entry->d_name);
        if (name.partition != line->number) continue;
        if (name.kind == NAMES_FUTURE) found = view_equal(name.topic, line->topic);
        if (name.kind == NAMES_DELETE && !directory->clean)
            found = view_equal(name.topic, names_deleted_topic(line->topic, line->number));
    }
    (void)closedir(folder);
    return found;
}

static bool was_reassigned(struct journals_node *node, const struct checkpoint_entry *line)
{
    const struct image *image = stored_isr_image(&node->isr);
    const struct image_topic *topic = image == NULL ? NULL : image_topic(image, line->topic);
    const struct image_partition *state =
        topic == NULL ? NULL : image_partition(topic, line->number);
    return state != NULL &&
           !image_ids_have(image_list(state, IMAGE_REPLICAS), node->options.node_id);
}

/* A partition that the checkpoint knows and that has no folder or segment is lost, not empty. The
 * exception is one that was moved or deleted, because the checkpoints are written after that. */
static void check_lost(struct dump *dump,
                       struct check_directory *directory,
                       struct dump_file *checkpoint)
{
    const char *path = directory->node.directories[0];
    if (checkpoint->bytes.size == 0 || !checkpoint_valid(checkpoint->bytes, true)) return;
    struct checkpoint_reader reader = checkpoint_read(checkpoint->bytes, true);
    struct checkpoint_entry entry;
    while (checkpoint_next(&reader, &entry)) {
        struct check_partition part = {.dump = dump, .partition = entry.number};
        int used = snprintf(part.path, sizeof(part.path), "%s/%.*s-%d", path, (int)entry.topic.size,
                            (const char *)entry.topic.data, entry.number);
        if (used < 0 || used >= CHECK_PATH_BYTES || is_partition(part.path)) continue;
        (void)snprintf(part.topic, sizeof(part.topic), "%.*s", (int)entry.topic.size,
                       (const char *)entry.topic.data);
        if (checkpoint == &directory->watermarks &&
            (entry.offset <= 0 || checkpoint_of(&directory->recovery, &part, -1) >= 0))
            continue;
        if (access(part.path, F_OK) == 0) {
            if (access(part.path, R_OK) == 0)
                check_no_segments(&part, directory);
            else
                check_problem(&part, "could not list the directory: %s", strerror(errno));
            continue;
        }
        if (is_elsewhere(&directory->node, entry.topic, entry.number) ||
            has_other_name(directory, &entry) ||
            (directory->known && was_reassigned(&directory->node, &entry)))
            continue;
        dump_problem(dump, checkpoint, -1,
                     "%.*s-%d is checkpointed at offset %lld but has no partition directory",
                     (int)entry.topic.size, (const char *)entry.topic.data, entry.number,
                     (long long)entry.offset);
    }
}

static bool check_all(struct dump *dump, const char *path)
{
    struct dirent **entries = NULL;
    int count = scandir(path, &entries, is_folder, alphasort);
    if (count < 0) {
        (void)cli_fail(dump->cli, CLI_FAILED, "could not list \"%s\": %s", path, strerror(errno));
        return false;
    }
    struct check_directory directory;
    open_directory(dump, path, &directory);
    struct dump_file root = {.path = path};
    uint32_t before = dump->partitions;
    for (int i = 0; i < count; i++) {
        char whole[CHECK_PATH_BYTES];
        int used = snprintf(whole, sizeof(whole), "%s/%s", path, entries[i]->d_name);
        /* No start will open these. */
        bool unused =
            ends_with(entries[i]->d_name, "-delete") || ends_with(entries[i]->d_name, "-stray");
        struct dir_name name = names_parse(entries[i]->d_name);
        if (name.kind == NAMES_FUTURE &&
            is_elsewhere(&directory.node, name.topic, name.partition)) {
            note_unchecked(
                dump, whole,
                "not checked: it is an unfinished copy of the replica in another log directory");
        } else if (used > 0 && used < CHECK_PATH_BYTES && !unused && is_partition(whole)) {
            check_partition(dump, whole, &directory);
            dump->partitions++;
        } else if (used > 0 && used < CHECK_PATH_BYTES && !directory.known &&
                   has_file(whole, "meta.properties")) {
            dump_problem(dump, &root, -1,
                         "this is not a log directory, so nothing was checked; \"%s\" is one",
                         whole);
        }
        free(entries[i]);
    }
    free(entries);
    check_lost(dump, &directory, &directory.recovery);
    check_lost(dump, &directory, &directory.watermarks);
    if (!directory.known && dump->partitions > before)
        dump_problem(dump, &root, -1, "the log directory has partitions but no meta.properties");
    else if (!directory.known)
        (void)fprintf(dump->cli->errors, "dohle log check: \"%s\" has no meta.properties\n", path);
    if (directory.known && !dump->json && !has_file(path, "__cluster_metadata-0"))
        out_format(
            dump->out,
            "%s: no __cluster_metadata-0; this is fine only if another directory has the metadata log\n",
            path);
    if (directory.known && !directory.clean && !dump->json)
        out_text(dump->out, "unclean shutdown (or the server is running): log recovery will run at "
                            "startup\n");
    close_directory(&directory);
    return true;
}

/* A partition's folder alone: what its directory says stands one level up. */
static void check_one(struct dump *dump, const char *path)
{
    char parent[CHECK_PATH_BYTES + sizeof("/..")];
    (void)snprintf(parent, sizeof(parent), "%s/..", path);
    struct check_directory directory;
    open_directory(dump, parent, &directory);
    check_partition(dump, path, &directory);
    dump->partitions++;
    close_directory(&directory);
}

static int run(struct cli *cli)
{
    struct dump dump = {.cli = cli, .out = &cli->out, .quiet = true, .offset_max = INT64_MAX};
    dump.json = cli_has(cli, "json");
    compress_work_init(&dump.work, cli->mem);
    bool listed = true;
    for (int i = 0; i < cli->word_count; i++) {
        char path[CHECK_PATH_BYTES];
        (void)snprintf(path, sizeof(path), "%s", cli->words[i]);
        for (size_t size = strlen(path); size > 1 && path[size - 1] == '/'; size--)
            path[size - 1] = '\0';
        if (is_partition(path) || has_file(path, "partition.metadata"))
            check_one(&dump, path);
        else
            listed = check_all(&dump, path) && listed;
    }
    compress_work_free(&dump.work);
    if (listed || dump.partitions > 0) dump_summary(&dump); /* Of nothing it says nothing. */
    return dump.problems == 0 && listed ? CLI_OK : CLI_FAILED;
}

const struct cli_command command_log_check = {
    .name = "log check",
    .summary = "check a log directory for corruption and preview log recovery",
    .arguments = "DIR... [--verbose] [--json]",
    .about = "DIR is an entry of log.dirs or a partition directory. Reads every byte and changes "
             "nothing. Validates the checksums, structure and order of batches and records, "
             "indexes, leader epochs, producer snapshots, aborted transactions and checkpoints. "
             "Bytes that the disk cannot read are reported, and the check goes on.\n\n"
             "For each partition with a problem, it shows what the next start would keep or "
             "truncate, and which offsets are damaged or missing. That includes damage that only "
             "a scrub would find. A journal that needs `dohle log replay` is a problem.\n\n"
             "The server may be running, but its newest batches can then appear incomplete.",
    .options = options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .examples = "dohle log check /var/lib/dohle",
};
