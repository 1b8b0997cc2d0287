/* copier.c - see copier.h. */
#include "cli/backup/copier.h"

#include <unistd.h>

#include "cli/stop.h"
#include "sys/clock.h"

#define SIGNAL_CHECK_MS 200
#define RETRY_SECONDS   120

enum cli_exit copier_retry_ms(struct cli *cli, int64_t *out)
{
    long long seconds = RETRY_SECONDS;
    enum cli_exit code = cli_integer(cli, "retry-for", (struct cli_range){0, 86400}, &seconds);
    *out = seconds * 1000;
    return code;
}

enum cli_exit copier_init(struct cli *cli, struct copier *out)
{
    *out = (struct copier){0};
    client_progress_begin(&out->progress);
    return cli_integer(cli, "rate", (struct cli_range){1, INT64_MAX}, &out->bytes_per_second);
}

bool copier_sleep(int64_t duration_ms)
{
    int64_t until_ms = clock_now_ms() + duration_ms;
    for (; duration_ms > 0 && cli_stop_signal == 0; duration_ms = clock_left_ms(until_ms))
        (void)usleep((useconds_t)MIN(duration_ms, SIGNAL_CHECK_MS) * 1000);
    return cli_stop_signal == 0;
}

void copier_throttle(struct copier *copier, uint32_t size_bytes)
{
    if (copier->bytes_per_second == 0) return;
    int64_t now_us = clock_now_us();
    (void)copier_sleep((copier->due_us - now_us) / 1000);
    copier->due_us =
        MAX(copier->due_us, now_us) + size_bytes * 1000000LL / copier->bytes_per_second;
}

enum copy_result copier_pass(struct copier *copier,
                             const struct backup_chunk *chunk,
                             struct view batches)
{
    copier_throttle(copier, batches.size);
    copier->offsets_done += chunk->end - chunk->start;
    copier->progress.records += (uint64_t)chunk->records;
    copier->total_bytes += batches.size;
    copier->progress.bytes += batches.size;
    copier->progress.part = (double)copier->offsets_done / (double)MAX(copier->offsets_total, 1);
    client_progress_tell(&copier->progress);
    return copier->destination->write(copier->destination, chunk, batches);
}
