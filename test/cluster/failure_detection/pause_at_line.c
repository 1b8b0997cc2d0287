/* pause_at_line.c - an LD_PRELOAD library. The process stops itself when it first logs the target
 * of the symbolic link named by PAUSE_AT_LINE, and deletes that link. */
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void pause_if_wanted(const char *line, size_t size)
{
    char text[256];
    const char *path = getenv("PAUSE_AT_LINE");
    ssize_t length = path == NULL ? -1 : readlink(path, text, sizeof(text));
    for (size_t at = 0; length > 0 && at + (size_t)length <= size; at++)
        if (memcmp(line + at, text, (size_t)length) == 0 && unlink(path) == 0) (void)raise(SIGSTOP);
}

ssize_t write(int fd, const void *buf, size_t n)
{
    if (fd == STDERR_FILENO) pause_if_wanted(buf, n);
    return syscall(SYS_write, fd, buf, n);
}
