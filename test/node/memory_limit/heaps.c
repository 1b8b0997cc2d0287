/* heaps.c - prints the peak resident MiB of a process with a limit of argv[1] MiB. In turn, each of
 * its threads fills the limit, and frees all but a few blocks, which keep its heap from shrinking.
 */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/server/start_memory.h"
#include "sys/platform/platform.h"

#define THREADS     3
#define BLOCK_BYTES 500000
#define BLOCKS_MAX  1000

static struct start_memory memory;
static uint64_t peak_bytes;
static int started;

static void *fill(void *unused)
{
    void *blocks[BLOCKS_MAX];
    int count = 0;
    while (count < BLOCKS_MAX && (blocks[count] = mem_take(&memory.mem, BLOCK_BYTES)) != NULL) {
        memset(blocks[count++], 1, BLOCK_BYTES);
        uint64_t resident_bytes = platform_usage().resident_bytes;
        peak_bytes = MAX(peak_bytes, resident_bytes);
    }
    for (int i = 0; i < count - 1; i++)
        if (i % 50 != 0) mem_put(&memory.mem, blocks[i], BLOCK_BYTES);
    if (++started == THREADS) return NULL;
    /* This thread stays, so that the next one gets another heap. */
    pthread_t next;
    if (pthread_create(&next, NULL, fill, NULL) != 0 || pthread_join(next, NULL) != 0) abort();
    return NULL;
}

int main(int argc, char **argv)
{
    start_memory_init(&memory, strtoll(argv[1], NULL, 10) << 20, THREADS);
    fill(NULL);
    printf("%d\n", (int)(peak_bytes >> 20));
    return 0;
}
