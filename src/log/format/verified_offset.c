/* verified_offset.c - see verified_offset.h. */
#include "log/format/verified_offset.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX 64U

int verified_offset_read(struct io *io,
                         struct mem *mem,
                         const char *folder,
                         struct verified_offset *out)
{
    *out = (struct verified_offset){0};
    struct disk_bytes bytes;
    struct disk_path path = disk_join(folder, VERIFIED_OFFSET_NAME);
    int error = disk_read_whole(io, mem, path.text, FILE_BYTES_MAX, &bytes);
    if (error < 0) return disk_is_bad_path(error) || error == -EFBIG ? 0 : error;
    char text[FILE_BYTES_MAX + 1] = {0};
    if (bytes.size_bytes > 0) memcpy(text, bytes.data, bytes.size_bytes);
    disk_free(mem, &bytes);
    char *rest = NULL;
    int64_t offset = strtoll(text, &rest, 10);
    out->modified_wall_ms = strtoll(rest, &rest, 10);
    out->copies = strtoull(rest, &rest, 10);
    if (*rest == '\n' && offset > 0) out->offset = offset;
    return 0;
}

int verified_offset_write(struct io *io, const char *folder, const struct verified_offset *verified)
{
    char text[FILE_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%lld %lld %llu\n", (long long)verified->offset,
                   (long long)verified->modified_wall_ms, (unsigned long long)verified->copies);
    return disk_replace(io, folder, VERIFIED_OFFSET_NAME, view_of_string(text));
}
