/* log_journals.c - see log_journals.h. */
#include "cli/log/log_journals.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "io/posix/posix.h"
#include "log/format/clean_shutdown.h"
#include "log/journal/journal_replay.h"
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

void journals_check(struct mem *mem,
                    const char *directory,
                    void (*report)(void *context, enum journals_finding finding, const char *text),
                    void *context)
{
    if (!journals_path_fits(directory) || is_locked(directory)) return;
    struct journal_message message;
    struct journal_set set = {{0}};
    struct io *io = posix_new(mem);
    int error = io == NULL ? -errno : journal_set_list(io, directory, &set);
    bool clean = access(disk_join(directory, LOG_MARK_NAME).text, F_OK) == 0;
    for (uint32_t i = 0; i < JOURNAL_INDEXES_MAX && error == 0; i++) {
        if (!journal_set_has(&set, i)) continue;
        struct journal_replay replay = {.directory = directory, .index = i, .clean = clean};
        error = journal_examine(io, &replay);
        if (error < 0 || replay.state == JOURNAL_EMPTY) continue;
        enum journals_finding finding =
            replay.state == JOURNAL_STALE ? JOURNALS_STALE : JOURNALS_PENDING;
        message = journal_describe_state(&replay);
        report(context, journal_is_refused(&replay) ? JOURNALS_UNUSABLE : finding, message.text);
    }
    if (io != NULL) io_free(io);
    if (error == 0) return;
    (void)snprintf(message.text, sizeof(message.text), "could not read the journals in \"%s\": %s",
                   directory, say_errno(error));
    report(context, JOURNALS_UNUSABLE, message.text);
}
