/* repair_audit.c - the audit line of a repair on a stopped node, which has no log to write it to.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/audit/audit_line.h"
#include "cli/repair/repair.h"
#include "log/format/disk_tree.h"
#include "sys/platform/platform.h"

#define AUDIT_FILE "dohle-repair-audit"

/* A directory without meta.properties may be the mount point of an absent disk. Under sudo, the
 * file goes to the node's user, whose links must not lead to another file. */
static bool append(const char *directory, const char *line, size_t size)
{
    struct stat meta, file;
    if (stat(disk_join(directory, "meta.properties").text, &meta) != 0) return false;
    int fd = open(disk_join(directory, AUDIT_FILE).text,
                  O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0644);
    if (fd < 0) return false;
    bool plain = fstat(fd, &file) == 0 && S_ISREG(file.st_mode) && file.st_nlink == 1;
    if (plain && geteuid() == 0) (void)!fchown(fd, meta.st_uid, meta.st_gid);
    bool written = plain && write(fd, line, size) == (ssize_t)size && platform_sync_file(fd) == 0;
    (void)close(fd);
    return written;
}

static void store_line(void *context, const char *line, size_t size)
{
    const struct repair_directories *node = context;
    for (uint32_t i = 0; i < node->count; i++)
        if (append(node->paths[i], line, size)) return;
    (void)!write(STDERR_FILENO, line, size);
}

void repair_audit(const struct repair_run *run, const struct repair_directories *node)
{
    struct audit_line line = {0};
    const char *source =
        cli_value(run->cli, "keep-copy") ?: cli_value(run->cli, "copy-metadata-from");
    audit_line_format(&line, "uid=%u", (unsigned)geteuid());
    audit_line_field(&line, "sudo-user", view_of_string(getenv("SUDO_USER")));
    audit_line_format(&line, " outcome=%s repair=%s changes=%d",
                      run->failed || run->problem_count > 0 ? "FAILED" : "OK", run->option,
                      run->done_count);
    audit_line_field(&line, "topic", run->topic);
    if (run->partition >= 0) audit_line_format(&line, " partitions=%d", run->partition);
    audit_line_field(&line, "name", view_of_string(run->name));
    audit_line_field(&line, "log-dir", view_of_string(source));
    struct repair_directories directories = *node;
    struct say log = {.fd = -1, .sink = store_line, .context = &directories};
    say(&log, SAY_INFO, SAY_IN_AUDIT, "%s", line.text);
}
