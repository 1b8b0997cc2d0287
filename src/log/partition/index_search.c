/* index_search.c - see index_search.h. */
#include "log/partition/index_search.h"

#include <errno.h>

#include "log/format/names.h"
#include "log/partition/lookup.h"
#include "log/partition/partition_dir.h"

/* The job hands its page to the segment, so the repeated search does not rely on the page cache. */
struct page_job {
    struct lookup_job job;
    enum index_key key;
    struct disk_path path;
    struct segment_page *page;
};

static const struct index *summary_of(const struct segment *segment, enum index_key key)
{
    return key == INDEX_BY_TIME ? &segment->times : &segment->offsets;
}

static struct segment_page **page_of(struct segment *segment, enum index_key key)
{
    return key == INDEX_BY_TIME ? &segment->times_page : &segment->offsets_page;
}

static void adopt(struct segment *segment, enum index_key key, struct segment_page *page)
{
    if (!index_page_fits(summary_of(segment, key), page->number, &page->index))
        page->index.count = 0;
    mem_put(segment->log->logs->mem, *page_of(segment, key), sizeof(*page));
    *page_of(segment, key) = page;
}

static int64_t page_run(struct io *io, void *argument)
{
    struct page_job *job = container_of(argument, struct page_job, job);
    /* An error leaves the page empty. */
    (void)index_read_page(io, job->path.text, job->page->number, false, &job->page->index);
    return 0;
}

static void page_done(struct io_op *op)
{
    struct page_job *job = container_of(op, struct page_job, job.op);
    struct log *log = job->job.log;
    struct segment *segment = lookup_end(&job->job);
    if (segment != NULL && segment->offsets.loaded)
        adopt(segment, job->key, job->page);
    else
        mem_put(log->logs->mem, job->page, sizeof(*job->page));
    mem_put(log->logs->mem, job, sizeof(*job));
    log_notify(log, LOG_EVENT_READY);
}

static int load_page(struct segment *segment, enum index_key key, uint32_t number)
{
    struct log *log = segment->log;
    struct mem *mem = log->logs->mem;
    struct segment_page *page = mem_take(mem, sizeof(*page));
    if (page == NULL) return LOG_E_MEMORY;
    page->index = (struct index){.entries = page->bytes, .width = summary_of(segment, key)->width};
    page->number = number;
    const char *suffix = key == INDEX_BY_TIME ? ".timeindex" : ".index";
    struct disk_path path = log_path(log, names_segment_file(segment->base, suffix).text);
    if (index_read_page(log->logs->io, path.text, number, true, &page->index) != -EAGAIN) {
        adopt(segment, key, page);
        return LOG_OK;
    }
    int result = lookup_admit(log, segment);
    struct page_job *job = result == LOG_OK ? mem_get(mem, sizeof(*job)) : NULL;
    if (job == NULL) {
        mem_put(mem, page, sizeof(*page));
        return result == LOG_OK ? LOG_E_MEMORY : result;
    }
    *job = (struct page_job){.job.read_only = true, .key = key, .path = path, .page = page};
    lookup_begin(&job->job, log, segment, page_run, page_done);
    return LOG_LATER;
}

int index_search(struct segment *segment,
                 enum index_key key,
                 int64_t value,
                 const struct index **out)
{
    const struct index *summary = *out = summary_of(segment, key);
    uint32_t rank = summary->pages == 0 ? 0 : index_rank(summary, key, value);
    if (rank == 0 || rank > summary->pages) return LOG_OK;
    struct segment_page **page = page_of(segment, key);
    if (*page == NULL || (*page)->number != rank - 1) {
        /* The file's name may be another's meanwhile. */
        if (segment->swapping || segment->log->state == LOG_SWAPPING) return LOG_OK;
        int result = load_page(segment, key, rank - 1);
        if (result != LOG_OK) return result;
    }
    if ((*page)->index.count > 0) *out = &(*page)->index;
    return LOG_OK;
}
