/* log_journals.c - see log_journals.h. */
#include "cli/log/log_journals.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "io/posix/posix.h"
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

struct check {
    const char *directory;
    void (*report)(void *context, enum journals_finding finding, const char *text);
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
                  journal_describe_state(replay).text);
    return true;
}

void journals_check(struct mem *mem,
                    const char *directory,
                    void (*report)(void *context, enum journals_finding finding, const char *text),
                    void *context)
{
    if (!journals_path_fits(directory) || is_locked(directory)) return;
    struct check check = {directory, report, context};
    struct journals_request request = {.directories = &directory,
                                       .directory_count = 1,
                                       .examine_only = true,
                                       .report = report_journal,
                                       .context = &check};
    struct io *io = posix_new(mem);
    int error = io == NULL ? -errno : journals_replay(io, &request, 0);
    if (io != NULL) io_free(io);
    if (error < 0) report_error(&check, error);
}
