/* clean_shutdown.c - the .kafka_cleanshutdown file.
 *
 * It holds {"version":0,"brokerEpoch":N}, or nothing if an old Kafka release wrote it. It is
 * deleted before any log of the directory is touched, and written as the last step of a clean
 * shutdown. */
#include "log/format/clean_shutdown.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "log/format/disk.h"

#define FILE_BYTES_MAX (64u * 1024u)

/* The number after `"brokerEpoch":`, or -1. */
static int64_t mark_epoch(struct view text)
{
    static const char key[] = "\"brokerEpoch\"";
    uint32_t size = sizeof(key) - 1;
    for (uint32_t at = 0; at + size < text.size; at++) {
        if (memcmp(text.data + at, key, size) != 0) continue;
        at += size;
        while (at < text.size && text.data[at] != 0 && strchr(" \t\f\r:", text.data[at]) != NULL)
            at++;
        int64_t value = 0;
        uint32_t from = at;
        for (; at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++)
            if (__builtin_mul_overflow(value, 10, &value) ||
                __builtin_add_overflow(value, text.data[at] - '0', &value))
                return -1;
        return at == from ? -1 : value;
    }
    return -1;
}

int log_mark_read(struct io *io, const char *path, bool *there, int64_t *broker_epoch)
{
    struct mem *mem = io_mem(io);
    struct disk_path mark = disk_join(path, LOG_MARK_NAME);
    struct disk_bytes bytes;
    *there = false;
    *broker_epoch = -1;
    int error = disk_read_whole(io, mem, mark.text, FILE_BYTES_MAX, &bytes);
    if (error == -ENOENT || error == -EISDIR || error == -ENXIO || error == -ELOOP) return 0;
    if (error == 0) {
        *broker_epoch = mark_epoch(view_of(bytes.data, bytes.size_bytes));
        disk_free(mem, &bytes);
    } else if (error != -EFBIG && !disk_is_unreadable(error)) {
        return error;
    }
    *there = !disk_is_unreadable(error); /* Recovery needs nothing from it. */
    return 1;
}

int log_mark_take(struct io *io, const char *path, bool *there, int64_t *broker_epoch)
{
    int error = log_mark_read(io, path, there, broker_epoch);
    if (error <= 0) return error;
    error = disk_unlink_if_there(io, disk_join(path, LOG_MARK_NAME).text);
    return error < 0 ? error : io_disk_sync_dir(io, path);
}

int log_mark_write(struct io *io, const char *path, int64_t broker_epoch)
{
    char text[64];
    int length = snprintf(text, sizeof(text), "{\"version\":0,\"brokerEpoch\":%lld}",
                          (long long)broker_epoch);
    assert(length > 0);
    return disk_replace(io, path, LOG_MARK_NAME, view_of(text, (uint32_t)length));
}
