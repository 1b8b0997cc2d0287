/* start_permissions.c - keeps other local users out of the files of a secured node. Its metadata
 * log holds SCRAM verifiers and dynamic passwords, and its partitions are subject to ACLs. */
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/node/start.h"
#include "log/format/disk.h"

static bool is_secured(const struct settings *settings)
{
    for (uint32_t i = 0; i < settings->listener_count; i++)
        if (settings->listeners[i].protocol != LISTENER_PLAINTEXT) return true;
    return settings_value(settings, "authorizer.class.name").size > 0;
}

/* Whether the directory exists, and it and all its parents let any user in. */
static bool is_public(const char *directory)
{
    char path[PATH_MAX];
    if (realpath(directory, path) == NULL) return false;
    for (char *slash; (slash = strrchr(path, '/')) != NULL; *slash = '\0') {
        struct stat status;
        if (stat(path, &status) != 0 || (status.st_mode & S_IXOTH) == 0) return false;
    }
    return true;
}

void start_restrict_permissions(const struct settings *settings)
{
    if (is_secured(settings)) umask(umask(S_IRWXO) | S_IRWXO);
}

/* A link may lead to anyone's files, and so may an entry of another owner. */
static bool restrict_entry(void *context, const char *name)
{
    int directory = *(const int *)context;
    struct stat status;
    if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISLNK(status.st_mode) &&
        status.st_uid == geteuid() && (status.st_mode & S_IRWXO) != 0)
        (void)!fchmodat(directory, name, status.st_mode & 07770, AT_SYMLINK_NOFOLLOW);
    return true;
}

/* The root of a volume often has another owner, so the entries are restricted too. A directory
 * that is shared on purpose, such as /tmp, stays as it is. */
static void restrict_directory(struct io *io, const char *path)
{
    struct stat status, parent;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return;
    if (fstat(fd, &status) == 0 && (status.st_mode & S_IRWXO) != 0 &&
        (status.st_mode & S_ISVTX) == 0 && fstatat(fd, "..", &parent, 0) == 0 &&
        (parent.st_ino != status.st_ino || parent.st_dev != status.st_dev) &&
        faccessat(fd, "meta.properties", F_OK, 0) == 0) {
        (void)io_disk_list(io, path, restrict_entry, &fd);
        (void)restrict_entry(&fd, ".");
    }
    close(fd);
}

void start_restrict_directories(const struct settings *settings, struct io *io)
{
    if (!is_secured(settings)) return;
    for (uint32_t i = 0; i < MAX(settings->log_dir_count, settings->metadata_dir + 1); i++)
        restrict_directory(io, settings->log_dirs[i]);

    char log[PATH_MAX + 32];
    (void)snprintf(log, sizeof(log), "%s/__cluster_metadata-0",
                   settings->log_dirs[settings->metadata_dir]);
    if (is_public(log))
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "every local user can enter %s, which holds credentials, and the node cannot change that; run `chmod o-rwx` on each log directory",
            log);
}

struct ownership {
    int directory; /* A descriptor, because that user could replace the path meanwhile. */
    struct stat owner;
};

static bool give_file(void *context, const char *name)
{
    const struct ownership *to = context;
    return fchownat(to->directory, name, to->owner.st_uid, to->owner.st_gid, AT_SYMLINK_NOFOLLOW) ==
           0;
}

/* The node's user could make a symbolic link point to anyone's files. -1 unless it is safe. */
static int open_for_owner(const char *dir, uid_t owner)
{
    struct stat target;
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0) return fd;
    fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || (fstat(fd, &target) == 0 && target.st_uid == owner)) return fd;
    close(fd);
    return -1;
}

void start_restore_owner(struct io *io, const char *log_dir, const char *dir)
{
    struct ownership to;
    if (geteuid() != 0 || stat(log_dir, &to.owner) != 0) return;
    (void)!lchown(disk_join(log_dir, ".lock").text, to.owner.st_uid, to.owner.st_gid);
    to.directory = open_for_owner(dir, to.owner.st_uid);
    if (to.directory < 0) return;
    if (give_file(&to, ".")) (void)io_disk_list(io, dir, give_file, &to);
    close(to.directory);
}
