/* disk.c - see disk.h. */
#include "log/format/disk.h"

#include <errno.h>
#include <stdio.h>

#include "log/format/bit_flip.h"

#define STRAY_NAMES_MAX 100u

struct disk_path disk_join(const char *folder, const char *name)
{
    struct disk_path path;
    size_t folder_bytes = strlen(folder), name_bytes = strlen(name);
    assert(folder_bytes + 1 + name_bytes < sizeof(path.text));
    memcpy(path.text, folder, folder_bytes);
    path.text[folder_bytes] = '/';
    memcpy(path.text + folder_bytes + 1, name, name_bytes + 1);
    return path;
}

struct disk_path disk_path_of(const char *text)
{
    struct disk_path path;
    int length = snprintf(path.text, sizeof(path.text), "%s", text);
    assert(length > 0);
    assert((size_t)length < sizeof(path.text));
    return path;
}

int disk_read_exactly(struct io *io, struct io_file *file, void *out, size_t size, uint64_t at)
{
    int64_t got = io_disk_read(io, file, out, size, at);
    if (disk_is_unreadable(got)) got = io_disk_read(io, file, out, size, at);
    if (got < 0) return (int)got;
    return (size_t)got == size ? 0 : -EIO;
}

int disk_read_around_errors(struct io *io,
                            struct io_file *file,
                            uint8_t *out,
                            size_t size,
                            uint64_t at)
{
    int error = disk_read_exactly(io, file, out, size, at);
    if (!disk_is_unreadable(error)) return error;
    for (size_t done = 0, piece = 0; done < size; done += piece) {
        piece = MIN(size - done, IO_DIRECT_BYTES - (size_t)((at + done) % IO_DIRECT_BYTES));
        error = disk_read_exactly(io, file, out + done, piece, at + done);
        if (error < 0 && !disk_is_unreadable(error)) return error;
        if (error < 0) memset(out + done, 0, piece);
    }
    return 0;
}

int disk_read_whole(struct io *io,
                    struct mem *mem,
                    const char *path,
                    uint32_t max_bytes,
                    struct disk_bytes *out)
{
    *out = (struct disk_bytes){0};
    struct io_file *file;
    int error = io_disk_open(io, path, IO_OPEN_READ, &file);
    if (error < 0) return error;

    int64_t size = io_disk_size(io, file);
    if (size > (int64_t)max_bytes) size = -EFBIG;
    if (size > 0) {
        out->data = mem_get(mem, (size_t)size);
        out->size_bytes = (uint32_t)size;
        int got = out->data == NULL ? -ENOMEM : disk_read_exactly(io, file, out->data, size, 0);
        if (got < 0) {
            size = got;
            if (out->data == NULL) out->size_bytes = 0;
            disk_free(mem, out);
        }
    }
    io_disk_close(io, file);
    return size < 0 ? (int)size : 0;
}

void disk_free(struct mem *mem, struct disk_bytes *bytes)
{
    mem_put(mem, bytes->data, bytes->size_bytes);
    *bytes = (struct disk_bytes){0};
}

bool disk_is_bad_path(int64_t error)
{
    static const int errors[] = {EACCES,    EPERM, ENOENT, EEXIST, EISDIR,      ENOTDIR,
                                 ENOTEMPTY, ELOOP, ENXIO,  EBUSY,  ENAMETOOLONG};
    for (size_t i = 0; i < ARRAY_SIZE(errors); i++)
        if (error == -errors[i]) return true;
    return false;
}

struct name_search {
    const char *name;
    int result;
};

static bool search_name(void *context, const char *name)
{
    struct name_search *search = context;
    if (strcasecmp(name, search->name) != 0) return true;
    search->result = strcmp(name, search->name) == 0 ? 0 : DISK_E_OTHER_CASE;
    return search->result != 0;
}

int disk_check_case(struct io *io, const char *path)
{
    struct disk_path directory = disk_path_of(path);
    char *slash = strrchr(directory.text, '/');
    assert(slash != NULL);
    *slash = '\0';
    struct name_search search = {.name = slash + 1};
    int error = io_disk_list(io, directory.text, search_name, &search);
    return error < 0 ? error : search.result;
}

int disk_set_aside(struct io *io, const char *path)
{
    for (uint32_t i = 0; i < STRAY_NAMES_MAX; i++) {
        struct disk_path to;
        struct io_stat stat;
        int length = snprintf(to.text, sizeof(to.text), "%s.stray%.0u", path, i);
        if (length < 0 || (size_t)length >= sizeof(to.text)) return -ENAMETOOLONG;
        int error = io_disk_stat(io, to.text, &stat);
        if (error == -ENOENT) return io_disk_rename(io, path, to.text);
        if (error < 0 && error != -ELOOP) return error;
    }
    return -EEXIST;
}

int disk_create(struct io *io, const char *path, int flags, struct io_file **out)
{
    flags |= IO_OPEN_WRITE | IO_OPEN_CREATE;
    int error = io_disk_open(io, path, flags, out);
    if (!disk_is_bad_path(error) || disk_set_aside(io, path) < 0) return error;
    return io_disk_open(io, path, flags, out);
}

int disk_rename(struct io *io, const char *from, const char *to)
{
    int error = io_disk_rename(io, from, to);
    if (error != -EISDIR || disk_set_aside(io, to) < 0) return error;
    return io_disk_rename(io, from, to);
}

int disk_write_unsynced(struct io *io, const char *path, struct view bytes, struct io_file **out)
{
    int error = disk_create(io, path, IO_OPEN_TRUNCATE, out);
    if (error < 0 || bytes.size == 0) return error;
    int64_t put = io_disk_write(io, *out, bytes.data, bytes.size, 0);
    if (put == bytes.size) {
        bit_flip_protect(io, *out, path, bytes);
        return 0;
    }
    io_disk_close(io, *out);
    return put < 0 ? (int)put : -EIO;
}

/* Write a new file, and sync it together with `needed`. */
static int disk_write_with(struct io *io,
                           const char *path,
                           struct view bytes,
                           struct disk_needed needed)
{
    struct io_file *file;
    int error = disk_write_unsynced(io, path, bytes, &file);
    if (error < 0) return error;
    struct io_sync parts[1 + DISK_NEEDED_MAX] = {{.file = file}};
    assert(needed.count <= DISK_NEEDED_MAX);
    for (uint32_t i = 0; i < needed.count; i++)
        parts[1 + i] = needed.parts[i];
    error = io_disk_sync_all(io, parts, 1 + needed.count);
    io_disk_close(io, file);
    return error;
}

int disk_write_synced(struct io *io, const char *path, struct view bytes)
{
    return disk_write_with(io, path, bytes, (struct disk_needed){0});
}

int disk_replace(struct io *io, const char *folder, const char *name, struct view bytes)
{
    return disk_replace_after(io, folder, name, bytes, (struct disk_needed){0});
}

int disk_replace_after(struct io *io,
                       const char *folder,
                       const char *name,
                       struct view bytes,
                       struct disk_needed needed)
{
    struct disk_path path = disk_join(folder, name);
    char temporary_name[256];
    int length = snprintf(temporary_name, sizeof(temporary_name), "%s.tmp", name);
    assert(length > 0);
    assert((size_t)length < sizeof(temporary_name));
    struct disk_path temporary = disk_join(folder, temporary_name);

    int error = disk_write_with(io, temporary.text, bytes, needed);
    if (error == 0) error = disk_rename(io, temporary.text, path.text);
    if (error < 0) {
        int ignored = disk_unlink_if_there(io, temporary.text); /* Return the first error. */
        (void)ignored;
        return error;
    }
    return io_disk_sync_dir(io, folder);
}

int disk_unlink_if_there(struct io *io, const char *path)
{
    int error = io_disk_unlink(io, path);
    if (error == -EISDIR) return disk_set_aside(io, path);
    return error == -ENOENT ? 0 : error;
}
