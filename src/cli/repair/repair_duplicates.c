/* repair_duplicates.c - a partition that is in several log directories of a stopped node. */
#include <stdio.h>
#include <string.h>

#include "cli/repair/repair.h"
#include "log/format/loss_marker.h"
#include "log/format/names.h"
#include "log/format/partition_metadata.h"
#include "log/format/scan.h"
#include "log/format/set_aside.h"
#include "sys/say.h"

#define SCAN_WINDOW_BYTES 4096U /* An unreadable sector fails the whole read. */

struct search {
    struct repair_run *run;
    const struct repair_directories *node;
    uint32_t at; /* The log directory that is being listed. */
};

/* A file such as `.dohle-ballast-1` also has a partition's name. */
static bool has_copy(const struct search *search, uint32_t index, const char *name)
{
    struct io_stat stat;
    return io_disk_stat(search->node->io, disk_join(search->node->paths[index], name).text,
                        &stat) == 0 &&
           stat.is_directory;
}

/* Zero: unknown. */
static struct uuid topic_id_of(const struct search *search, uint32_t index, const char *name)
{
    struct uuid id = {{0}};
    struct disk_bytes bytes;
    struct disk_path folder = disk_join(search->node->paths[index], name);
    if (disk_read_whole(search->node->io, search->run->cli->mem,
                        disk_join(folder.text, PARTITION_METADATA_NAME).text,
                        PARTITION_METADATA_BYTES, &bytes) < 0)
        return id;
    bool valid = partition_metadata_parse(view_of(bytes.data, bytes.size_bytes), &id);
    disk_free(search->run->cli->mem, &bytes);
    return valid ? id : (struct uuid){{0}};
}

/* ---- listing --------------------------------------------------------------------------------- */

/* Names are sorted, so the first segment ends the listing. */
static bool note_first_segment(void *context, const char *name)
{
    const char *suffix = names_parse_segment_file(name, context);
    return suffix == NULL || strcmp(suffix, ".log") != 0;
}

/* The offset after the last intact batch of the last segment; -1: it cannot be opened. */
static int64_t end_of(const struct search *search, const char *folder, struct log_tail tail)
{
    struct io *io = search->node->io;
    struct io_file *file = NULL;
    struct disk_path path = disk_join(folder, names_segment_file(tail.base, ".log").text);
    if (io_disk_open(io, path.text, IO_OPEN_READ, &file) < 0) return -1;
    struct scan scan;
    int64_t end = tail.base;
    enum scan_result result = SCAN_END;
    scan_begin(&scan, io, search->run->cli->mem, SCAN_WINDOW_BYTES);
    scan_seek(&scan, file, 0, tail.size_bytes);
    scan.crc = true;
    while ((result = scan_next(&scan)) == SCAN_BATCH)
        end = batch_last_offset(&scan.header) + 1;
    if (result == SCAN_FAILED)
        findings_fact(
            search->run,
            "%s cannot be read after byte %llu (%s). `dohle log check` shows what follows.",
            path.text, (unsigned long long)scan.at, say_errno((int)scan.error));
    scan_end(&scan);
    io_disk_close(io, file);
    return end;
}

static void list_copy(const struct search *search, uint32_t index, const char *name)
{
    struct disk_path folder = disk_join(search->node->paths[index], name);
    struct log_tail tail;
    int64_t start = 0, end = -1;
    if (log_tail_find(search->node->io, folder.text, &tail) == 0 &&
        io_disk_list(search->node->io, folder.text, note_first_segment, &start) >= 0)
        end = tail.size_bytes == 0 ? start : end_of(search, folder.text, tail);
    if (end < 0)
        findings_fact(search->run, "%s cannot be read.", folder.text);
    else if (end <= start)
        findings_fact(search->run, "%s has no records.", folder.text);
    else
        findings_fact(search->run, "%s has offsets %lld to %lld.", folder.text, (long long)start,
                      (long long)end - 1);
}

static void list_partition(const struct search *search, const char *name, struct dir_name parsed)
{
    const struct repair_directories *node = search->node;
    findings_name(search->run, PROBLEM_PARTITION_DUPLICATED);
    findings_problem(search->run, "%s is in more than one log directory, so it is offline.", name);
    for (uint32_t i = 0; i < node->count; i++)
        if (has_copy(search, i, name)) list_copy(search, i, name);
    findings_fact(search->run, "The copies may have different records at the same offsets.");
    for (uint32_t i = 0; i < node->count; i++) {
        if (!has_copy(search, i, name)) continue;
        char arguments[TOPIC_NAME_MAX + sizeof(struct disk_path) + 64];
        (void)snprintf(arguments, sizeof(arguments), "repair %.*s %d", (int)parsed.topic.size,
                       (const char *)parsed.topic.data, parsed.partition);
        repair_add_option(arguments, sizeof(arguments),
                          (struct repair_option){"keep-copy", node->paths[i]});
        findings_choice(search->run, arguments,
                        "Use the copy in %s, and set the other records aside:", node->paths[i]);
    }
}

/* ---- keeping one copy ------------------------------------------------------------------------ */

static void keep_copy(const struct search *search, const char *name, struct dir_name parsed)
{
    const struct repair_directories *node = search->node;
    struct repair_run *run = search->run;
    const char *wanted = cli_value(run->cli, "keep-copy");
    uint32_t kept = 0;
    while (kept < node->count && strcmp(node->paths[kept], wanted) != 0)
        kept++;
    if (kept == node->count || !has_copy(search, kept, name)) {
        list_partition(search, name, parsed);
        run->failed =
            cli_fail(run->cli, CLI_FAILED, "\"%s\" is not one of the log directories that have %s",
                     wanted, name) != CLI_OK;
        return;
    }
    for (uint32_t i = 0; i < node->count; i++) {
        if (i == kept || !has_copy(search, i, name)) continue;
        struct dir_name_text aside =
            names_with_suffix(parsed.topic, parsed.partition, io_random_uuid(node->io), "stray");
        struct disk_path path = disk_join(node->paths[i], name);
        int error = set_aside_put_back(node->io, node->paths[i], name, aside.text);
        if (error == 0)
            findings_done(run, "set %s aside as %s", path.text, aside.text);
        else
            run->failed = cli_fail(run->cli, CLI_FAILED, "could not set \"%s\" aside: %s",
                                   path.text, say_errno(error)) != CLI_OK;
    }
}

/* ---- finding them ---------------------------------------------------------------------------- */

/* A node sets a copy of another topic with the same name aside by itself. */
static bool is_duplicate(const struct search *search, uint32_t index, const char *name)
{
    return has_copy(search, search->at, name) && has_copy(search, index, name) &&
           !partition_metadata_ids_differ(topic_id_of(search, search->at, name),
                                          topic_id_of(search, index, name));
}

/* A partition is handled in the first log directory that has it. */
static bool visit_entry(void *context, const char *name)
{
    const struct search *search = context;
    struct dir_name parsed = names_parse(name);
    struct survey_set_aside entry = {.topic = parsed.topic, .partition = parsed.partition};
    if (parsed.kind != NAMES_PARTITION || !repair_selects(search->run, &entry)) return true;
    bool found = false;
    for (uint32_t i = 0; i < search->node->count; i++) {
        if (i == search->at || !is_duplicate(search, i, name)) continue;
        if (i < search->at) return true; /* It has been handled. */
        found = true;
    }
    if (found)
        (search->run->choice == CHOICE_LIST ? list_partition : keep_copy)(search, name, parsed);
    return true;
}

void repair_duplicates(struct repair_run *run, const struct repair_directories *node)
{
    for (uint32_t i = 0; i + 1 < node->count; i++) {
        struct search search = {.run = run, .node = node, .at = i};
        int error = io_disk_list(node->io, node->paths[i], visit_entry, &search);
        if (error < 0)
            run->failed = cli_fail(run->cli, CLI_FAILED, "could not list \"%s\": %s",
                                   node->paths[i], say_errno(error)) != CLI_OK;
    }
}
