/* file.c - reads small files that settings name. */
#include "sys/file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

int file_read_descriptor(int fd, uint32_t max_bytes, struct arena *arena, struct view *out)
{
    struct stat status;
    if (fstat(fd, &status) != 0) return -errno;
    if (!S_ISREG(status.st_mode)) return S_ISDIR(status.st_mode) ? -EISDIR : -ENXIO;
    if (status.st_size > max_bytes) return -EFBIG;
    size_t room = (size_t)status.st_size, size = 0;
    uint8_t *bytes = arena_get(arena, room + 1);
    if (bytes == NULL) return -ENOMEM;
    while (size < room) {
        ssize_t got = pread(fd, bytes + size, room - size, (off_t)size);
        if (got < 0 && errno != EINTR) return -errno;
        if (got == 0) break;
        if (got > 0) size += (size_t)got;
    }
    *out = view_of(bytes, (uint32_t)size);
    return 0;
}

int file_read_all(const char *path, uint32_t max_bytes, struct arena *arena, struct view *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* Opening a FIFO must not wait. */
    if (fd < 0) return -errno;
    int result = file_read_descriptor(fd, max_bytes, arena, out);
    (void)close(fd);
    return result;
}
