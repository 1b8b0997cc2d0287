/* missing_segments.c - see missing_segments.h. */
#include "log/format/missing_segments.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "log/format/bit_flip.h"

#define FILE_BYTES_MAX 48U

int missing_segments_read(struct io *io,
                          struct mem *mem,
                          const char *path,
                          struct missing_segments *out)
{
    *out = (struct missing_segments){0};
    struct disk_bytes bytes;
    int error = disk_read_whole(io, mem, path, FILE_BYTES_MAX, &bytes);
    if (error < 0) return disk_is_bad_path(error) || error == -EFBIG ? -EBADMSG : error;
    int corrected = bit_flip_correct(io, path, &bytes);
    char text[FILE_BYTES_MAX + 1] = {0};
    if (bytes.size_bytes > 0) memcpy(text, bytes.data, bytes.size_bytes);
    disk_free(mem, &bytes);
    if (corrected < 0) return corrected;
    char *rest = NULL;
    int64_t start = strtoll(text, &rest, 10);
    if (rest == text || *rest != ' ') return -EBADMSG;
    int64_t end = strtoll(rest, &rest, 10);
    if (*rest != '\n' || start < 0 || start > end) return -EBADMSG;
    *out = (struct missing_segments){start, end};
    return corrected;
}

static int write_file(struct io *io,
                      const char *folder,
                      const char *name,
                      struct missing_segments range)
{
    if (range.end == 0) return disk_unlink_if_there(io, disk_join(folder, name).text);
    char text[FILE_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%lld %lld\n", (long long)range.start, (long long)range.end);
    return disk_replace(io, folder, name, view_of_string(text));
}

/* The copy goes first, so that a crash leaves no copy that is older than the file. */
int missing_segments_write(struct io *io, const char *folder, struct missing_segments range)
{
    int error = write_file(io, folder, MISSING_SEGMENTS_COPY_NAME, range);
    if (error < 0 && !disk_is_bad_path(error)) return error;
    return write_file(io, folder, MISSING_SEGMENTS_NAME, range);
}
