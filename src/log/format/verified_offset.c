/* verified_offset.c - see verified_offset.h. */
#include "log/format/verified_offset.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILE_BYTES_MAX 40U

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
    if (*rest != ' ' || offset <= 0) return 0;
    int64_t crc = strtoll(rest, &rest, 10);
    if (*rest == '\n') *out = (struct verified_offset){.offset = offset, .last_crc = (uint32_t)crc};
    return 0;
}

int verified_offset_write(struct io *io, const char *folder, struct verified_offset verified)
{
    char text[FILE_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%lld %u\n", (long long)verified.offset, verified.last_crc);
    return disk_replace(io, folder, VERIFIED_OFFSET_NAME, view_of_string(text));
}
