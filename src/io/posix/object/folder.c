/* folder.c - an object store in a directory tree, where a key is a relative path.
 *
 * An object is written as KEY.upload-RANDOM and renamed. Listings include such files, so that those
 * left by a crash are found as orphans. Directories come and go with their objects, but the root is
 * never created by a write: if it is missing, its file system may not be mounted.
 *
 * Any call may fail with EINTR on a FUSE or network file system, and is then repeated. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/posix/object/call.h"
#include "io/posix/posix_inside.h"
#include "sys/say.h"

#define PATH_BYTES      4096 /* A system that allows less refuses a longer path itself. */
#define CREATE_ATTEMPTS 8    /* A concurrent deletion may remove a directory that is still empty. */

struct folder {
    const char *root;
    size_t root_size;
    bool sync;
    struct io_object_call *call;
    char path[PATH_BYTES]; /* The root, a slash and a key. */
};

static int fail(struct folder *folder, const char *action, int error)
{
    struct stat status;
    if ((error == ENOENT || error == ENOTDIR) &&
        (PLATFORM_RETRY(stat(folder->root, &status)) != 0 || !S_ISDIR(status.st_mode)))
        return object_fail(folder->call, -ENODEV, "the directory %s does not exist", folder->root);
    int result = -error;
    if (error == ENOENT || error == ENOTDIR) result = -EIO;
    if (error == EPERM || error == EROFS) result = -EACCES;
    if (error == ENAMETOOLONG) result = -EINVAL;
    return object_fail(folder->call, result, "could not %s in %s: %s", action, folder->root,
                       say_errno(-error));
}

/* 0 if the call failed only because the object is missing; else the error. */
static int fail_unless_missing(struct folder *folder, const char *action, int error)
{
    int result = fail(folder, action, error);
    if ((error != ENOENT && error != ENOTDIR) || result == -ENODEV) return result;
    folder->call->error[0] = '\0';
    return 0;
}

/* Shortens the path to its parent. False at the root. */
static bool go_up(struct folder *folder)
{
    char *slash = strrchr(folder->path + folder->root_size, '/');
    if (slash != NULL) *slash = '\0';
    return slash != NULL;
}

/* Creates the directories that the path names after its first `from` bytes, but not its last part.
 * Returns ENOSPC or EDQUOT if the disk is full, and else 0: other errors show at the first use. */
static int create_parents(char *path, size_t from, bool sync)
{
    for (char *slash = strchr(path + from + 1, '/'); slash != NULL;
         slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        char parent[PATH_BYTES + 4];
        (void)snprintf(parent, sizeof(parent), "%s/..", path);
        int error = PLATFORM_RETRY(mkdir(path, 0777)) == 0 ? 0 : errno;
        if (error == 0 && sync) (void)posix_sync_directory(parent);
        *slash = '/';
        if (error == ENOSPC || error == EDQUOT) return error;
    }
    return 0;
}

void object_folder_create(const char *root, bool sync)
{
    char path[PATH_BYTES];
    if (snprintf(path, sizeof(path), "%s/", root) < PATH_BYTES) (void)create_parents(path, 0, sync);
}

static int64_t get(struct folder *folder)
{
    struct io_object_call *call = folder->call;
    int fd = (int)PLATFORM_RETRY(open(folder->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    if (fd < 0) {
        int error = fail_unless_missing(folder, "open the file", errno);
        return error < 0 ? error
                         : object_fail(call, -ENOENT, "there is no such file in %s", folder->root);
    }
    struct stat status;
    struct iovec iov = {call->request.out, call->request.size};
    int64_t result = PLATFORM_RETRY(fstat(fd, &status)) == 0 ? 0 : -errno;
    if (result == 0 && !S_ISREG(status.st_mode))
        result = S_ISDIR(status.st_mode) ? -EISDIR : -ENXIO;
    if (result == 0) call->object_bytes = (uint64_t)status.st_size;
    bool reads = result == 0 && call->request.offset < call->object_bytes;
    if (reads) result = posix_readv(fd, &iov, 1, call->request.offset);
    (void)close(fd);
    if (reads && (result == -EIO || result == -EBADMSG))
        return object_fail(call, -ENODATA,
                           "could not read bytes %" PRIu64 " to %" PRIu64 " of the file in %s: %s",
                           call->request.offset,
                           MIN(call->request.offset + call->request.size, call->object_bytes) - 1,
                           folder->root, say_errno((int)result));
    return result < 0 ? fail(folder, "read the file", (int)-result) : result;
}

static int create_temporary(struct folder *folder, struct object_upload *upload)
{
    uint64_t random = 0;
    char *name;
    if (!platform_random(&random, sizeof(random))) return errno;
    if (asprintf(&name, "%s" IO_OBJECT_UPLOAD_SUFFIX "%016" PRIx64, folder->path, random) < 0)
        return ENOMEM;
    int error = ENOENT;
    for (int i = 0; i < CREATE_ATTEMPTS && error == ENOENT; i++) {
        error = i == 0 ? 0 : create_parents(folder->path, folder->root_size, false);
        if (error != 0) break;
        upload->fd = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
        if (upload->fd < 0 && errno == EINTR) /* It may have been created all the same. */
            upload->fd =
                (int)PLATFORM_RETRY(open(name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666));
        error = upload->fd < 0 ? errno : 0;
    }
    if (error == 0)
        upload->name = name;
    else
        free(name);
    return error;
}

/* Another thread may have created a directory and not synced it yet, so all of them are synced. */
static int publish(struct folder *folder, struct object_upload *upload)
{
    if (folder->sync && platform_sync_file(upload->fd) != 0) return errno;
    /* After EINTR the descriptor is closed too, and must not be closed again. */
    int error = close(upload->fd) == 0 || errno == EINTR ? 0 : errno;
    upload->fd = -1;
    if (error != 0) return error;
    if (PLATFORM_RETRY(rename(upload->name, folder->path)) != 0) return errno;
    free(upload->name);
    upload->name = NULL;
    while (error == 0 && folder->sync && go_up(folder))
        error = -posix_sync_directory(folder->path);
    return error;
}

static int put(struct folder *folder)
{
    const struct io_object_request *request = &folder->call->request;
    struct object_upload *upload = folder->call->upload;
    int error = upload->name == NULL ? create_temporary(folder, upload) : 0;
    if (error != 0) return fail(folder, "create a file", error);
    struct iovec iov = {(void *)(uintptr_t)request->bytes, request->size};
    int64_t written = 0;
    if (request->size > 0)
        error = -posix_writev_all(upload->fd, &iov, 1, upload->size_bytes, &written);
    /* Starting writeback now keeps the final sync, and those of the logs beside it, short. */
    if (folder->sync && !request->last)
        platform_start_writeback(upload->fd, upload->size_bytes, (uint64_t)written);
    upload->size_bytes += request->size;
    if (error == 0 && request->last) error = publish(folder, upload);
    return error == 0 ? 0 : fail(folder, "write a file", error);
}

void object_folder_discard(struct object_upload *upload)
{
    if (upload->fd >= 0) (void)close(upload->fd);
    upload->fd = -1;
    (void)PLATFORM_RETRY(unlink(upload->name));
}

static int delete_object(struct folder *folder)
{
    if (PLATFORM_RETRY(unlink(folder->path)) != 0)
        return fail_unless_missing(folder, "delete the file", errno);
    while (go_up(folder) && strlen(folder->path) > folder->root_size &&
           PLATFORM_RETRY(rmdir(folder->path)) == 0)
        continue;
    int error = folder->sync ? -posix_sync_directory(folder->path) : 0;
    return error == 0 ? 0 : fail_unless_missing(folder, "sync a directory", error);
}

/* ---- listing --------------------------------------------------------------------------------- */

struct names {
    char **items; /* A directory's ends with a slash, so that they sort like the keys below. */
    size_t count, capacity;
};

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool is_directory(DIR *directory, const struct dirent *entry)
{
    struct stat status;
    if (entry->d_type != DT_UNKNOWN && entry->d_type != DT_LNK) return entry->d_type == DT_DIR;
    return PLATFORM_RETRY(fstatat(dirfd(directory), entry->d_name, &status, 0)) == 0 &&
           S_ISDIR(status.st_mode);
}

/* Leaves out the names whose keys all sort before `after`, which is relative to the directory. */
static int read_names(const char *path, const char *after, struct names *names)
{
    DIR *directory;
    do
        directory = opendir(path);
    while (directory == NULL && errno == EINTR);
    if (directory == NULL) return errno;
    int error = ENOMEM;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(directory);
        if (entry == NULL && errno == EINTR) continue;
        if (entry == NULL) {
            error = errno;
            break;
        }
        const char *name = entry->d_name;
        if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, "lost+found") == 0)
            continue;
        if (strncmp(name, after, strlen(name)) < 0) continue;
        if (names->count == names->capacity) {
            names->capacity = MAX(64u, names->capacity * 2);
            char **grown = realloc(names->items, names->capacity * sizeof(*grown));
            if (grown == NULL) break;
            names->items = grown;
        }
        if (asprintf(&names->items[names->count], "%s%s", name,
                     is_directory(directory, entry) ? "/" : "") < 0)
            break;
        names->count++;
    }
    (void)closedir(directory);
    if (names->count > 0) qsort(names->items, names->count, sizeof(char *), compare_names);
    return error;
}

static int list_file(struct folder *folder, const char *key)
{
    struct io_object_call *call = folder->call;
    const char *prefix = call->request.key;
    struct stat status;
    if (strncmp(key, prefix, strlen(prefix)) != 0 || strcmp(key, call->request.after) <= 0)
        return 0;
    if (PLATFORM_RETRY(stat(folder->path, &status)) != 0)
        return fail_unless_missing(folder, "list a file", errno);
    if (!S_ISREG(status.st_mode)) return 0;
    call->more = call->entry_count == IO_OBJECT_LIST_MAX;
    if (call->more) return 0;
    struct timespec modified = platform_modified_time(&status);
    int64_t modified_ms = modified.tv_sec * 1000 + modified.tv_nsec / 1000000;
    return object_add_entry(call,
                            &(struct io_object_entry){key, (uint64_t)status.st_size, modified_ms});
}

/* Lists the directory in folder->path, which ends with a slash. The key's length bounds the depth.
 */
static int list_directory(struct folder *folder)
{
    struct io_object_call *call = folder->call;
    const char *key = folder->path + folder->root_size + 1, *prefix = call->request.key;
    size_t end = strlen(folder->path);
    struct names names = {0};
    const char *after = call->request.after;
    after = strncmp(after, key, strlen(key)) == 0 ? after + strlen(key) : "";
    int error = read_names(folder->path, after, &names);
    int result = error == 0 ? 0 : fail_unless_missing(folder, "list a directory", error);
    for (size_t i = 0; i < names.count && result == 0 && !call->more; i++) {
        (void)snprintf(folder->path + end, sizeof(folder->path) - end, "%s", names.items[i]);
        size_t size = strlen(key);
        if (size >= IO_OBJECT_KEY_BYTES) continue;
        if (atomic_load(&call->cancelled))
            result = object_fail(call, -ECANCELED, "the request was cancelled");
        else if (key[size - 1] != '/')
            result = list_file(folder, key);
        else if (strncmp(key, prefix, MIN(size, strlen(prefix))) == 0 &&
                 strncmp(key, call->request.after, size) >= 0)
            result = list_directory(folder);
    }
    for (size_t i = 0; i < names.count; i++)
        free(names.items[i]);
    free(names.items);
    return result;
}

int64_t object_folder_run(const char *root, bool sync, struct io_object_call *call)
{
    struct folder folder = {.root = root, .root_size = strlen(root), .sync = sync, .call = call};
    if (folder.root_size + IO_OBJECT_KEY_BYTES + NAME_MAX + 2 > PATH_BYTES)
        return fail(&folder, "use a file", ENAMETOOLONG);
    (void)snprintf(folder.path, sizeof(folder.path), "%s/%s", root, call->request.key);
    switch (call->request.kind) {
    case IO_OBJECT_GET: return get(&folder);
    case IO_OBJECT_PUT: return put(&folder);
    case IO_OBJECT_DELETE: return delete_object(&folder);
    case IO_OBJECT_LIST: break;
    }
    strrchr(folder.path, '/')[1] = '\0';
    int error = list_directory(&folder);
    return error < 0 ? error : (int64_t)call->entry_count;
}
