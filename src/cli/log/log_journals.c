/* log_journals.c - see log_journals.h. */
#include "cli/log/log_journals.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "core/metadata/image.h"
#include "io/posix/posix.h"
#include "log/format/meta_properties.h"
#include "log/journal/journal_directory.h"
#include "log/journal/journal_messages.h"
#include "sys/say.h"

bool journals_path_fits(const char *directory)
{
    return strlen(directory) < DISK_PATH_MAX / 2;
}

/* Only asks: taking the lock would make a starting server fail. */
static bool is_locked(const char *directory)
{
    int fd = open(disk_join(directory, ".lock").text, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return false;
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    bool locked = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    (void)close(fd);
    return locked;
}

static bool has_id(const struct journals_node *node, struct uuid id)
{
    for (uint32_t i = 0; i < node->options.log_dir_count; i++)
        if (uuid_equal(node->ids[i], id)) return true;
    return false;
}

void journals_node_open(struct journals_node *node,
                        struct io *io,
                        const char *directory,
                        struct journals_paths given)
{
    struct node_options *options = &node->options;
    struct log_meta own;
    *node =
        (struct journals_node){.directories = {directory}, .silent.fd = -1, .isr.options = options};
    *options = (struct node_options){.io = io,
                                     .say = &node->silent,
                                     .node_id = -1,
                                     .log_dirs = node->directories,
                                     .log_dir_count = 1};
    if (log_meta_read(io, directory, &own) != LOG_META_OK) return;
    options->node_id = own.node_id;
    node->ids[0] = own.directory_id;
    for (uint32_t i = 0; i < given.count && options->log_dir_count < LOG_DIRS_MAX; i++) {
        const char *path = given.items[i];
        struct log_meta meta;
        if (!journals_path_fits(path) || log_meta_read(io, path, &meta) != LOG_META_OK ||
            meta.node_id != own.node_id || strcmp(meta.cluster_id, own.cluster_id) != 0 ||
            has_id(node, meta.directory_id))
            continue;
        if (access(disk_join(path, "__cluster_metadata-0").text, F_OK) == 0)
            options->metadata_dir = options->log_dir_count;
        node->ids[options->log_dir_count] = meta.directory_id;
        node->directories[options->log_dir_count++] = path;
    }
}

void journals_node_close(struct journals_node *node)
{
    stored_isr_free(&node->isr);
}

/* A missing partition may have been moved to a log directory that the command was not given. */
bool journals_node_has_other_copy(void *context, struct view topic, int32_t partition)
{
    struct journals_node *node = context;
    bool has_other = stored_isr_has_other(&node->isr, topic, partition);
    const struct image_node *broker =
        node->isr.loaded ? image_broker(node->isr.image, node->options.node_id) : NULL;
    node->incomplete = broker == NULL;
    for (uint32_t i = 0; broker != NULL && i < broker->directory_count; i++)
        node->incomplete |= !has_id(node, broker->directories[i]);
    return has_other && !node->incomplete;
}

struct journal_message journals_node_describe(const struct journals_node *node,
                                              const struct journal_replay *replay)
{
    struct journal_message message = journal_describe_state(replay);
    size_t used = strlen(message.text);
    if (replay->state == JOURNAL_BLOCKED && node->incomplete)
        (void)snprintf(
            message.text + used, sizeof(message.text) - used,
            "; to see whether another broker has the records, give all of log.dirs and metadata.log.dir");
    return message;
}

struct check {
    const struct journals_node *node;
    const char *directory;
    journals_report *report;
    void *context;
};

static void report_error(const struct check *check, int error)
{
    struct journal_message message;
    (void)snprintf(message.text, sizeof(message.text), "could not read the journals in \"%s\": %s",
                   check->directory, say_errno(error));
    check->report(check->context, JOURNALS_UNUSABLE, message.text);
}

static bool report_journal(void *context, const struct journal_replay *replay, int error)
{
    const struct check *check = context;
    if (error < 0) report_error(check, error);
    if (error < 0 || replay->state == JOURNAL_EMPTY) return error == 0;
    enum journals_finding finding = journal_is_obsolete(replay) ? JOURNALS_STALE : JOURNALS_PENDING;
    check->report(check->context, journal_is_refused(replay) ? JOURNALS_UNUSABLE : finding,
                  journals_node_describe(check->node, replay).text);
    return true;
}

void journals_check(struct mem *mem,
                    const char *directory,
                    struct journals_paths given,
                    journals_report *report,
                    void *context)
{
    if (!journals_path_fits(directory) || is_locked(directory)) return;
    struct journals_node node;
    struct check check = {&node, directory, report, context};
    struct io *io = posix_new(mem);
    if (io == NULL) {
        report_error(&check, -errno);
        return;
    }
    journals_node_open(&node, io, directory, given);
    struct journals_request request = {.directories = node.directories,
                                       .directory_count = node.options.log_dir_count,
                                       .has_other_copy = journals_node_has_other_copy,
                                       .copy_context = &node,
                                       .examine_only = true,
                                       .report = report_journal,
                                       .context = &check};
    int error = journals_replay(io, &request, 0);
    journals_node_close(&node);
    io_free(io);
    if (error < 0) report_error(&check, error);
}
