/* no_reserve.c - an LD_PRELOAD library. A reservation of space on tmpfs succeeds without effect.
 *
 * A node reserves 64 MiB in each log directory. On tmpfs the kernel allocates every page of that,
 * which takes as much CPU time as all else that the node does in a short test. */
#include <dlfcn.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/vfs.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name)
int fallocate(int fd, int mode, off_t offset, off_t size)
{
    struct statfs status;
    if (mode == FALLOC_FL_KEEP_SIZE && fstatfs(fd, &status) == 0 && status.f_type == TMPFS_MAGIC)
        return 0;
    int (*next)(int, int, off_t, off_t);
    *(void **)&next = dlsym(RTLD_NEXT, "fallocate");
    return next(fd, mode, offset, size);
}
