/* partition_state.c - see partition_state.h. */
#include "log/format/partition_state.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "record/crc.h"

#define CHECKSUM_LINE_BYTES 16U
#define VERSION_LINE        "1\n"
#define FILE_BYTES_MAX      (1024U * 1024U)
#define LINE_BYTES_MAX      64U

static const char *const words[] = {
    [PARTITION_STATE_SCRUBBED] = "scrubbed ",
    [PARTITION_STATE_HOLE] = "hole ",
    [PARTITION_STATE_CORRUPT] = "corrupt ",
    [PARTITION_STATE_UNREADABLE] = "unreadable ",
    [PARTITION_STATE_SPARSE] = "sparse ",
    [PARTITION_STATE_EMPTIED] = "emptied ",
    [PARTITION_STATE_HELD] = "held ",
    [PARTITION_STATE_LOST_HEAD] = "lost-head ",
    [PARTITION_STATE_LOST_TAIL] = "lost-tail ",
    [PARTITION_STATE_LOST_SEGMENTS] = "lost-segments ",
    [PARTITION_STATE_LOST_DIRECTORY] = "lost-directory ",
    [PARTITION_STATE_LOST_ON_LEADER] = "lost-on-leader ",
    [PARTITION_STATE_REUSE_EPOCH] = "reuse-epoch ",
    [PARTITION_STATE_NEXT_OFFSET] = "next-offset ",
    [PARTITION_STATE_ASSUMED] = "assumed ",
    [PARTITION_STATE_SCRUB_END] = "scrub-end ",
    [PARTITION_STATE_TOPIC_ID] = "topic-id ",
    [PARTITION_STATE_RESTORED] = "restored ",
    [PARTITION_STATE_UNREPLAYED] = "unreplayed ",
};

void partition_state_print(struct sink *text, struct partition_state_line line)
{
    char bytes[LINE_BYTES_MAX];
    assert(line.kind < ARRAY_SIZE(words));
    int size =
        snprintf(bytes, sizeof(bytes), "%s%s%lld %lld\n", text->size_bytes == 0 ? VERSION_LINE : "",
                 words[line.kind], (long long)line.first, (long long)line.second);
    assert(size > 0 && (size_t)size < sizeof(bytes));
    sink_put(text, bytes, (uint32_t)size);
}

static void print_checksum(struct view text, char line[CHECKSUM_LINE_BYTES + 1])
{
    (void)snprintf(line, CHECKSUM_LINE_BYTES + 1, "crc32c %08x\n", crc_32c(text.data, text.size));
}

void partition_state_finish(struct sink *text)
{
    char line[CHECKSUM_LINE_BYTES + 1];
    if (text->size_bytes == 0 || text->fault != SINK_OK) return;
    print_checksum(sink_view(text), line);
    sink_put(text, line, CHECKSUM_LINE_BYTES);
}

static bool has_valid_checksum(const struct disk_bytes *bytes)
{
    char line[CHECKSUM_LINE_BYTES + 1];
    if (bytes->size_bytes < CHECKSUM_LINE_BYTES) return false;
    uint32_t size = bytes->size_bytes - CHECKSUM_LINE_BYTES;
    print_checksum(view_of(bytes->data, size), line);
    return memcmp(bytes->data + size, line, CHECKSUM_LINE_BYTES) == 0;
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
        return *rest == '\0' && (out->first >= 0 || kind == PARTITION_STATE_TOPIC_ID);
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
    bool trusted = has_valid_checksum(&bytes);
    for (uint32_t at = from; known && result == 0 && at < bytes.size_bytes; at++) {
        struct partition_state_line line;
        if (bytes.data[at] != '\n') continue;
        bool valid = parse_line(view_of(bytes.data + from, at - from), &line);
        if (valid && !trusted && line.kind == PARTITION_STATE_HOLE)
            line.kind = PARTITION_STATE_UNPROVEN_HOLE;
        if (valid && !trusted && line.kind == PARTITION_STATE_EMPTIED) line.first = 0;
        if (valid && (trusted ||
                      (line.kind != PARTITION_STATE_HELD && line.kind != PARTITION_STATE_TOPIC_ID)))
            result = each(context, line);
        from = at + 1;
    }
    disk_free(mem, &bytes);
    return result;
}

static int take_topic_id(void *context, struct partition_state_line line)
{
    struct uuid *id = context;
    if (line.kind != PARTITION_STATE_TOPIC_ID) return 0;
    store_be64(id->bytes, (uint64_t)line.first);
    store_be64(id->bytes + 8, (uint64_t)line.second);
    return 0;
}

int partition_state_read_topic_id(struct io *io,
                                  struct mem *mem,
                                  const char *folder,
                                  struct uuid *out)
{
    *out = (struct uuid){{0}};
    return partition_state_read(io, mem, folder, take_topic_id, out);
}

int partition_state_remove(struct io *io, const char *folder)
{
    int error = disk_unlink_if_there(io, disk_join(folder, PARTITION_STATE_NAME).text);
    return error < 0 ? error : io_disk_sync_dir(io, folder);
}

struct retraction {
    struct sink text;
    int64_t end;
};

static int copy_line(void *context, struct partition_state_line line)
{
    struct retraction *retraction = context;
    if (line.kind == PARTITION_STATE_UNPROVEN_HOLE) return 0;
    if (line.kind == PARTITION_STATE_HELD) {
        line.second = MIN(line.second, retraction->end);
        if (line.first >= line.second) return 0;
    }
    partition_state_print(&retraction->text, line);
    return 0;
}

/* Write the file again, without the held offsets from `held_end` on. `added` may be NULL. */
static int rewrite_file(struct io *io,
                        struct mem *mem,
                        const char *folder,
                        int64_t held_end,
                        const struct partition_state_line *added)
{
    struct retraction retraction = {.end = held_end};
    struct sink *text = &retraction.text;
    sink_init(text, mem, UINT32_MAX);
    int error = partition_state_read(io, mem, folder, copy_line, &retraction);
    if (added != NULL) partition_state_print(text, *added);
    partition_state_finish(text);
    if (error == 0 && text->fault != SINK_OK) error = -ENOMEM;
    if (error == 0) error = disk_replace(io, folder, PARTITION_STATE_NAME, sink_view(text));
    sink_free(text);
    return error;
}

int partition_state_add(struct io *io,
                        struct mem *mem,
                        const char *folder,
                        struct partition_state_line line)
{
    return rewrite_file(io, mem, folder, INT64_MAX, &line);
}

int partition_state_retract(struct io *io, struct mem *mem, const char *folder, int64_t end)
{
    int error = rewrite_file(io, mem, folder, end, NULL);
    return disk_is_full(error) ? partition_state_remove(io, folder) : error;
}
