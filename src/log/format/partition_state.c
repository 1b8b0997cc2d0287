/* partition_state.c - see partition_state.h. */
#include "log/format/partition_state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define VERSION_LINE   "1\n"
#define FILE_BYTES_MAX (1024U * 1024U)
#define LINE_BYTES_MAX 64U

static const char *const words[] = {
    [PARTITION_STATE_SCRUBBED] = "scrubbed ", [PARTITION_STATE_HOLE] = "hole ",
    [PARTITION_STATE_CORRUPT] = "corrupt ",   [PARTITION_STATE_UNREADABLE] = "unreadable ",
    [PARTITION_STATE_SPARSE] = "sparse ",     [PARTITION_STATE_EMPTIED] = "emptied ",
};

void partition_state_print(struct sink *text, struct partition_state_line line)
{
    char bytes[LINE_BYTES_MAX];
    int size =
        snprintf(bytes, sizeof(bytes), "%s%s%lld %lld\n", text->size_bytes == 0 ? VERSION_LINE : "",
                 words[line.kind], (long long)line.first, (long long)line.second);
    assert(size > 0 && (size_t)size < sizeof(bytes));
    sink_put(text, bytes, (uint32_t)size);
}

static bool parse_line(struct view text, struct partition_state_line *out)
{
    char line[LINE_BYTES_MAX] = {0};
    if (text.size >= sizeof(line)) return false;
    memcpy(line, text.data, text.size);
    for (size_t kind = 0; kind < ARRAY_SIZE(words); kind++) {
        size_t size = strlen(words[kind]);
        if (strncmp(line, words[kind], size) != 0) continue;
        char *rest = NULL;
        out->kind = (enum partition_state_kind)kind;
        out->first = strtoll(line + size, &rest, 10);
        out->second = strtoll(rest, &rest, 10);
        return *rest == '\0' && out->first >= 0;
    }
    return false;
}

int partition_state_read(struct io *io,
                         struct mem *mem,
                         const char *folder,
                         int (*each)(void *context, struct partition_state_line line),
                         void *context)
{
    struct disk_bytes bytes;
    struct disk_path path = disk_join(folder, PARTITION_STATE_NAME);
    int result = disk_read_whole(io, mem, path.text, FILE_BYTES_MAX, &bytes);
    if (result < 0) return io_is_shortage(result) ? result : 0;
    uint32_t from = strlen(VERSION_LINE);
    bool known = bytes.size_bytes >= from && memcmp(bytes.data, VERSION_LINE, from) == 0;
    for (uint32_t at = from; known && result == 0 && at < bytes.size_bytes; at++) {
        struct partition_state_line line;
        if (bytes.data[at] != '\n') continue;
        if (parse_line(view_of(bytes.data + from, at - from), &line)) result = each(context, line);
        from = at + 1;
    }
    disk_free(mem, &bytes);
    return result;
}
