/* copier.c - see copier.h. */
#include "copy/copier.h"

void copier_init(struct copy_job *job, struct copier *out)
{
    *out = (struct copier){.job = job, .bytes_per_second = job->options.rate};
    copy_begin_progress(job, &out->progress);
}

void copier_throttle(struct copier *copier, uint32_t size_bytes)
{
    if (copier->bytes_per_second == 0) return;
    int64_t now_us = copy_now_ms(copier->job) * 1000;
    (void)copy_sleep(copier->job, (copier->due_us - now_us) / 1000);
    copier->due_us =
        MAX(copier->due_us, now_us) + size_bytes * 1000000LL / copier->bytes_per_second;
}

enum copy_result copier_pass(struct copier *copier,
                             const struct backup_chunk *chunk,
                             struct view batches)
{
    assert(chunk->start < chunk->end);
    copier_throttle(copier, batches.size);
    copier->offsets_done += chunk->end - chunk->start;
    copier->progress.records += (uint64_t)chunk->records;
    copier->total_bytes += batches.size;
    copier->progress.bytes += batches.size;
    copier->progress.part = (double)copier->offsets_done / (double)MAX(copier->offsets_total, 1);
    copy_show_progress(copier->job, &copier->progress);
    return copier->destination->write(copier->destination, chunk, batches);
}
