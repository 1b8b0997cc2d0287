/* cloud_disk.c - a file in memory that is as slow as a cloud disk, to be put under a loop device.
 *
 *   cloud_disk FILE SIZE_BYTES OPERATIONS_PER_S BYTES_PER_S LATENCY_US
 *
 * Mounts itself on the existing FILE with FUSE. Requests are served in their order of arrival. Each
 * takes its share of the scarcer limit, where 256 KiB count as one operation, and then the latency,
 * which overlaps with other requests. A flush takes no time, as on a disk without a volatile cache.
 *
 * A cgroup is no substitute: in version 1 it does not limit the kernel's write-back threads. */
#define FUSE_USE_VERSION 31
#include <fuse3/fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/base.h"
#include "sys/clock.h"

#define OPERATION_BYTES (INT64_C(256) * 1024)
#define US_PER_S        1000000
#define QUEUE_DEPTH     128

static struct {
    char *bytes;
    int64_t size_bytes, operations_per_s, bytes_per_s, latency_us;
    pthread_mutex_t lock;
    int64_t free_us; /* Monotonic: when the requests so far have had their share. */
} disk = {.lock = PTHREAD_MUTEX_INITIALIZER};

static int transfer(char *to, const char *from, int64_t bytes)
{
    int64_t operations = (bytes + OPERATION_BYTES - 1) / OPERATION_BYTES;
    int64_t cost_us =
        MAX(operations * US_PER_S / disk.operations_per_s, bytes * US_PER_S / disk.bytes_per_s);
    int64_t now_us = clock_us(CLOCK_MONOTONIC);
    pthread_mutex_lock(&disk.lock);
    disk.free_us = MAX(disk.free_us, now_us) + cost_us;
    int64_t due_us = disk.free_us + disk.latency_us;
    pthread_mutex_unlock(&disk.lock);
    memcpy(to, from, (size_t)bytes);
    const struct timespec due = {due_us / US_PER_S, due_us % US_PER_S * 1000};
    (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
    return (int)bytes;
}

static int64_t within_disk(size_t size, off_t at)
{
    return at >= disk.size_bytes ? 0 : MIN((int64_t)size, disk.size_bytes - at);
}

static int disk_read(const char *path,
                     char *out,
                     size_t size,
                     off_t at,
                     struct fuse_file_info *file)
{
    (void)path, (void)file;
    return transfer(out, disk.bytes + at, within_disk(size, at));
}

static int disk_write(const char *path,
                      const char *in,
                      size_t size,
                      off_t at,
                      struct fuse_file_info *file)
{
    (void)path, (void)file;
    return transfer(disk.bytes + at, in, within_disk(size, at));
}

static int disk_stat(const char *path, struct stat *out, struct fuse_file_info *file)
{
    (void)path, (void)file;
    *out = (struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = disk.size_bytes};
    return 0;
}

static void *disk_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    connection->max_background = connection->congestion_threshold = QUEUE_DEPTH;
    connection->want &= ~(unsigned)FUSE_CAP_AUTO_INVAL_DATA;
    config->attr_timeout = 3600;
    return NULL;
}

int main(int argc, char **argv)
{
    static const struct fuse_operations operations = {
        .init = disk_init, .getattr = disk_stat, .read = disk_read, .write = disk_write};
    int64_t *const numbers[] = {&disk.size_bytes, &disk.operations_per_s, &disk.bytes_per_s,
                                &disk.latency_us};
    bool valid = argc == 2 + (int)ARRAY_SIZE(numbers);
    for (size_t i = 0; valid && i < ARRAY_SIZE(numbers); i++) {
        *numbers[i] = strtoll(argv[2 + i], NULL, 10);
        valid = *numbers[i] > 0;
    }
    if (!valid) {
        (void)fputs("usage: cloud_disk FILE SIZE_BYTES OPERATIONS_PER_S BYTES_PER_S LATENCY_US\n",
                    stderr);
        return 2;
    }
    disk.bytes = mmap(NULL, (size_t)disk.size_bytes, PROT_READ | PROT_WRITE,
                      MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (disk.bytes == MAP_FAILED) {
        perror("cloud_disk: mmap");
        return 1;
    }
    char *words[] = {argv[0], "-f", "-o", "max_threads=128,max_idle_threads=128", argv[1], NULL};
    return fuse_main((int)ARRAY_SIZE(words) - 1, words, &operations, NULL);
}
