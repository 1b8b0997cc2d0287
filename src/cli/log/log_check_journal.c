/* log_check_journal.c - finds the segments that cannot be checked before a journal is replayed. */
#include "cli/log/log_check.h"
#include "log/format/names.h"
#include "log/journal/journal_directory.h"

#include <string.h>

struct incomplete_segment {
    struct list link;
    int64_t base;
    struct dir_name_text partition;
};

static void report_journal(void *context, enum journals_finding finding, const char *text)
{
    struct dump_file *root = context;
    if (finding != JOURNALS_STALE)
        dump_problem(root->dump, root, -1, "%s", text);
    else if (!root->dump->json)
        out_format(root->dump->out, "%s\n", text);
}

static void note_incomplete(void *context, const struct journal_entry *name)
{
    struct check_directory *directory = context;
    struct incomplete_segment *segment = mem_get(io_mem(directory->io), sizeof(*segment));
    if (segment == NULL) {
        directory->needs_replay = true;
        return;
    }
    segment->base = name->base;
    (void)snprintf(segment->partition.text, sizeof(segment->partition.text), "%.*s-%d",
                   (int)name->topic.size, (const char *)name->topic.data, name->partition);
    list_append(&directory->incomplete, &segment->link);
}

static bool note_journal(void *context, const struct journal_replay *replay, int error)
{
    struct check_directory *directory = context;
    directory->needs_replay |= error < 0 || journal_is_refused(replay);
    return true;
}

void check_journals(struct dump *dump, struct check_directory *directory)
{
    struct dump_file root = {.dump = dump, .path = directory->node.directories[0]};
    struct journals_paths given = {dump->cli->words, (uint32_t)dump->cli->word_count};
    journals_check(dump->cli->mem, root.path, given, report_journal, &root);
    if (root.problems == 0) return;
    struct journals_request request = {.directories = directory->node.directories,
                                       .directory_count = directory->node.options.log_dir_count,
                                       .examine_only = true,
                                       .report = note_journal,
                                       .note_incomplete = note_incomplete,
                                       .context = directory};
    if (journals_replay(directory->io, &request, 0) < 0) directory->needs_replay = true;
}

int64_t check_journals_first_incomplete(struct check_directory *directory, const char *name)
{
    int64_t base = INT64_MAX;
    list_foreach (link, &directory->incomplete) {
        const struct incomplete_segment *segment =
            container_of(link, struct incomplete_segment, link);
        if (strcmp(segment->partition.text, name) == 0) base = MIN(base, segment->base);
    }
    return base;
}

void check_journals_free(struct check_directory *directory)
{
    list_foreach (link, &directory->incomplete) {
        struct incomplete_segment *segment = container_of(link, struct incomplete_segment, link);
        list_remove(link);
        mem_put(io_mem(directory->io), segment, sizeof(*segment));
    }
}
