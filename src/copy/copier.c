/* copier.c - see copier.h. */
#include "copy/copier.h"

void copier_init(struct copy_job *job, struct copier *out)
{
    *out = (struct copier){.job = job, .bytes_per_second = job->options.rate};
    copy_begin_progress(job, &out->progress);
}

void copier_charge(const struct copier *copier,
                   int64_t *due_us,
                   int64_t since_ms,
                   uint32_t size_bytes)
{
    if (copier->bytes_per_second > 0)
        *due_us = MAX(*due_us, since_ms * 1000) + size_bytes * 1000000LL / copier->bytes_per_second;
}

static void throttle(struct copier *copier, uint32_t size_bytes)
{
    if (copier->bytes_per_second == 0) return;
    int64_t now_ms = copy_now_ms(copier->job);
    (void)copy_sleep(copier->job, copier->due_us / 1000 - now_ms);
    copier_charge(copier, &copier->due_us, now_ms, size_bytes);
}

void copier_count(struct copier *copier, const struct backup_chunk *chunk, uint32_t size_bytes)
{
    copier->offsets_done += chunk->end - chunk->start;
    copier->progress.records += (uint64_t)chunk->records;
    copier->total_bytes += size_bytes;
    copier->progress.bytes += size_bytes;
    copier->progress.part = (double)copier->offsets_done / (double)MAX(copier->offsets_total, 1);
    copy_show_progress(copier->job, &copier->progress);
}

enum copy_result copier_pass(struct copier *copier,
                             const struct backup_chunk *chunk,
                             struct view batches)
{
    assert(chunk->start < chunk->end);
    throttle(copier, batches.size);
    copier_count(copier, chunk, batches.size);
    return copier->destination->write(copier->destination, chunk, batches);
}
