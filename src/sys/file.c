/* file.c - reads small files that settings name. */
#include "sys/file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "sys/say.h"
#include "text/text_file.h"

#define PIPE_FIRST_BYTES 4096u

int file_read_descriptor(int fd, uint32_t max_bytes, struct arena *arena, struct view *out)
{
    struct stat status;
    if (fstat(fd, &status) != 0) return -errno;
    size_t expected = S_ISREG(status.st_mode) ? (size_t)status.st_size : PIPE_FIRST_BYTES;
    uint8_t *bytes = NULL;
    for (size_t size = 0, room = 0; size <= max_bytes;) {
        if (size == room) {
            room = MIN(MAX(expected, 2 * size), (size_t)max_bytes) + 1;
            uint8_t *larger = arena_take(arena, room);
            if (larger == NULL) return -ENOMEM;
            bytes = size > 0 ? memcpy(larger, bytes, size) : larger;
        }
        ssize_t got = read(fd, bytes + size, room - size);
        if (got < 0 && (errno != EINTR || !S_ISREG(status.st_mode))) return -errno;
        if (got > 0) size += (size_t)got;
        if (got != 0) continue;
        bytes[size] = '\0';
        *out = view_of(bytes, (uint32_t)size);
        return 0;
    }
    return -EFBIG;
}

int file_read_all(const char *path, uint32_t max_bytes, struct arena *arena, struct view *out)
{
    struct stat status;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* Opening a FIFO must not wait. */
    if (fd < 0) return -errno;
    int result = fstat(fd, &status) != 0 ? -errno : 0;
    if (result == 0 && !S_ISREG(status.st_mode))
        result = S_ISDIR(status.st_mode) ? -EISDIR : -ENXIO;
    if (result == 0)
        result =
            status.st_size > max_bytes ? -EFBIG : file_read_descriptor(fd, max_bytes, arena, out);
    (void)close(fd);
    return result;
}

int file_read_text(const char *path, uint32_t max_bytes, struct arena *arena, struct view *out)
{
    struct view bytes = VIEW_EMPTY;
    int result = file_read_all(path, max_bytes, arena, &bytes);
    if (result != 0) return result;
    if (!text_file_is_text(bytes)) return -EILSEQ;
    *out = text_file_without_mark(bytes);
    return 0;
}

const char *file_error(int error)
{
    if (error == -EILSEQ) return TEXT_FILE_PROBLEM;
    return error == -ENXIO ? "not a regular file" : say_errno(error);
}
