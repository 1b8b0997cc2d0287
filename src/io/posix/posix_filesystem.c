/* posix_filesystem.c - what a sync guarantees on this kernel and file system. */
#include "io/posix/posix_inside.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "sys/say.h"

static bool kernel_at_least(const char *release)
{
    struct utsname system;
    return uname(&system) == 0 && strverscmp(system.release, release) >= 0;
}

static bool ext4_has_journal(dev_t device)
{
    char path[PATH_MAX], target[PATH_MAX], first = 0;
    (void)snprintf(path, sizeof(path), "/sys/dev/block/%u:%u", major(device), minor(device));
    ssize_t size = readlink(path, target, sizeof(target) - 1);
    if (size <= 0) return false;
    target[size] = '\0';
    const char *name = strrchr(target, '/');
    if (name == NULL) return false;
    (void)snprintf(path, sizeof(path), "/sys/fs/ext4/%.255s/journal_task", name + 1);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return false;
    size = read(fd, &first, 1); /* A process id, or "<none>". */
    close(fd);
    return size == 1 && first >= '0' && first <= '9';
}

static uint32_t filesystem_type(const struct io_file *file)
{
    struct statfs info;
    return fstatfs(file->fd, &info) == 0 ? (uint32_t)info.f_type : 0;
}

/* An allowlist: overlayfs drops the errors of its upper layer, and FUSE ignores syncfs. */
enum posix_sync_method posix_sync_method(const struct io_file *file)
{
    uint32_t type = filesystem_type(file);
    if (type == TMPFS_MAGIC || type == RAMFS_MAGIC) return POSIX_SYNC_IN_MEMORY;
    /* syncfs reports write-back errors since Linux 5.8, and a failed journal commit since 5.17. */
    if (!kernel_at_least("5.17")) return POSIX_SYNC_EACH_FILE;
    if (type == XFS_SUPER_MAGIC) return POSIX_SYNC_FILESYSTEM;
    if (type != EXT4_SUPER_MAGIC) return POSIX_SYNC_EACH_FILE;
    if (ext4_has_journal(file->device)) return POSIX_SYNC_FILESYSTEM;
    /* Without a journal, syncfs writes the inode tables after it has flushed the device's cache,
     * and another caller can consume their error. A later fdatasync flushes the cache again, but
     * older kernels skip that for a clean file. */
    return kernel_at_least("6.6") ? POSIX_SYNC_BOTH : POSIX_SYNC_EACH_FILE;
}

enum io_filesystem posix_filesystem(struct io *io, const char *path)
{
    struct statfs system;
    struct stat info;
    if (container_of(io, struct posix, io)->no_sync || statfs(path, &system) != 0)
        return IO_FILESYSTEM_OTHER;
    uint32_t type = (uint32_t)system.f_type;
    if (type == XFS_SUPER_MAGIC) return IO_FILESYSTEM_JOURNALED;
    if (type != EXT4_SUPER_MAGIC || stat(path, &info) != 0) return IO_FILESYSTEM_OTHER;
    return ext4_has_journal(info.st_dev) ? IO_FILESYSTEM_JOURNALED : IO_FILESYSTEM_PLAIN;
}

static bool mount_is_volatile(uint64_t mount_id)
{
    FILE *mounts = fopen("/proc/self/mountinfo", "re");
    if (mounts == NULL) return false;
    char *line = NULL;
    size_t capacity = 0;
    bool found = false;
    while (!found && getline(&line, &capacity, mounts) > 0)
        found = strtoull(line, NULL, 10) == mount_id &&
                (strstr(line, ",volatile") != NULL || strstr(line, ",fsync=volatile") != NULL);
    free(line);
    (void)fclose(mounts);
    return found;
}

void posix_warn_if_volatile(struct io *io, const struct io_file *file, const char *path)
{
    const struct posix *p = container_of(io, struct posix, io);
    if (p->say == NULL || p->no_sync || filesystem_type(file) != OVERLAYFS_SUPER_MAGIC) return;
    struct statx info;
    if (statx(file->fd, "", AT_EMPTY_PATH, STATX_MNT_ID, &info) != 0) return;
    if ((info.stx_mask & STATX_MNT_ID) && mount_is_volatile(info.stx_mnt_id))
        say(p->say, SAY_WARN, SAY_IN_LOG,
            "%s is on a volatile overlay, which ignores every sync: acknowledged records do not survive a power failure; put this log directory on a volume",
            path);
}
