/* missing_segments.c - see missing_segments.h. */
#include "log/format/missing_segments.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX 48U

int missing_segments_read(struct io *io,
                          struct mem *mem,
                          const char *folder,
                          struct missing_segments *out)
{
    *out = (struct missing_segments){0};
    struct disk_bytes bytes;
    struct disk_path path = disk_join(folder, MISSING_SEGMENTS_NAME);
    int error = disk_read_whole(io, mem, path.text, FILE_BYTES_MAX, &bytes);
    if (error < 0) return disk_is_bad_path(error) || error == -EFBIG ? -EBADMSG : error;
    char text[FILE_BYTES_MAX + 1] = {0};
    if (bytes.size_bytes > 0) memcpy(text, bytes.data, bytes.size_bytes);
    disk_free(mem, &bytes);
    char *rest = NULL;
    int64_t start = strtoll(text, &rest, 10);
    if (rest == text || *rest != ' ') return -EBADMSG;
    int64_t end = strtoll(rest, &rest, 10);
    if (*rest != '\n' || start < 0 || start > end) return -EBADMSG;
    *out = (struct missing_segments){start, end};
    return 0;
}

int missing_segments_write(struct io *io, const char *folder, struct missing_segments range)
{
    if (range.end == 0)
        return disk_unlink_if_there(io, disk_join(folder, MISSING_SEGMENTS_NAME).text);
    char text[FILE_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%lld %lld\n", (long long)range.start, (long long)range.end);
    return disk_replace(io, folder, MISSING_SEGMENTS_NAME, view_of_string(text));
}
