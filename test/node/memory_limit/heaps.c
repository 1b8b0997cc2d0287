/* heaps.c - prints the peak resident MiB of a process with a limit of argv[1] MiB. In turn, each of
 * its threads fills the limit, and frees all but a few blocks, which keep its heap from shrinking.
 *
 * With argv[2], all threads but the last instead leave so many blocks free at their heap's end. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/server/start_memory.h"
#include "sys/platform/platform.h"

#define THREADS       4
#define BLOCK_BYTES   500000
#define BLOCKS_MAX    2000
#define PROGRAM_BYTES (18 << 20)

static struct start_memory memory;
static uint64_t peak_bytes;
static int started, end_blocks;

static void *fill(void *unused)
{
    void *blocks[BLOCKS_MAX];
    bool leaves_end = end_blocks > 0 && started < THREADS - 1;
    int count = 0, wanted = leaves_end ? end_blocks : BLOCKS_MAX;
    while (count < wanted && (blocks[count] = mem_take(&memory.mem, BLOCK_BYTES)) != NULL) {
        memset(blocks[count++], 1, BLOCK_BYTES);
        uint64_t resident_bytes = platform_usage().resident_bytes;
        peak_bytes = MAX(peak_bytes, resident_bytes);
    }
    for (int i = 0; i < count; i++)
        if (leaves_end || (i % 50 != 0 && i < count - 1))
            mem_put(&memory.mem, blocks[i], BLOCK_BYTES);
    if (++started == THREADS) return NULL;
    /* This thread stays, so that the next one gets another heap. */
    pthread_t next;
    if (pthread_create(&next, NULL, fill, NULL) != 0 || pthread_join(next, NULL) != 0) abort();
    return NULL;
}

int main(int argc, char **argv)
{
    start_memory_init(&memory, strtoll(argv[1], NULL, 10) << 20, THREADS);
    static char program[PROGRAM_BYTES]; /* Like a node's libraries and stacks. */
    if (argc > 2) {
        end_blocks = (int)strtol(argv[2], NULL, 10);
        memset(program, 1, sizeof(program));
    }
    fill(NULL);
    printf("%d\n", (int)(peak_bytes >> 20));
    return 0;
}
