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
    if (!is_secured(settings)) return;
    umask(umask(S_IRWXO) | S_IRWXO);

    const char *directory = settings->log_dirs[settings->metadata_dir];
    char log[PATH_MAX + 32];
    (void)snprintf(log, sizeof(log), "%s/__cluster_metadata-0", directory);
    if (is_public(log))
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "every local user can enter %s, which holds credentials; run `chmod o-rwx` on each log directory",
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
