/* index_summary.c - the summaries of index.h. */
#include "log/format/index.h"

#include <errno.h>

static uint8_t *entry_at(const struct index *index, uint32_t i)
{
    return index->entries + (size_t)i * index->width;
}

static void append_entries(struct index *to,
                           const struct index *from,
                           uint32_t first,
                           uint32_t count)
{
    assert(to->count + count <= to->capacity);
    if (count > 0)
        memcpy(entry_at(to, to->count), entry_at(from, first), (size_t)count * to->width);
    to->count += count;
}

void index_summarize(struct mem *mem, struct index *index)
{
    assert(index->width != INDEX_TXN_BYTES);
    if (!index->loaded || index->stored <= index->pages + INDEX_PAGE_ENTRIES) return;
    uint32_t pages = (index->stored - index->pages - 1) / INDEX_PAGE_ENTRIES;
    pages = MIN(pages, (uint32_t)UINT16_MAX - index->pages);
    uint32_t freed = pages * (INDEX_PAGE_ENTRIES - 1);
    struct index summary = index_new(index->width);
    if (!index_reserve(mem, &summary, index->count - freed)) return;
    append_entries(&summary, index, 0, index->pages);
    uint32_t at = index->pages;
    for (uint32_t i = 0; i < pages; i++, at += INDEX_PAGE_ENTRIES)
        append_entries(&summary, index, at, 1);
    append_entries(&summary, index, at, index->count - at);
    summary.pages = (uint16_t)(index->pages + pages);
    summary.stored = index->stored - freed;
    index_unload(mem, index);
    *index = summary;
}

static int read_page(struct io *io,
                     struct io_file *file,
                     uint32_t number,
                     bool cached,
                     struct index *page)
{
    size_t size = (size_t)INDEX_PAGE_ENTRIES * page->width;
    int64_t got = cached ? io_disk_read_cached(io, file, page->entries, size, number * size)
                         : io_disk_read(io, file, page->entries, size, number * size);
    if (got != (int64_t)size) return got < 0 ? (int)got : -ENODATA;
    page->count = INDEX_PAGE_ENTRIES;
    return 0;
}

int index_read_page(struct io *io,
                    const char *path,
                    uint32_t number,
                    bool cached,
                    struct index *page)
{
    struct io_file *file = NULL;
    page->count = 0;
    int error = io_disk_open(io, path, IO_OPEN_READ, &file);
    if (error < 0) return error;
    error = read_page(io, file, number, cached, page);
    io_disk_close(io, file);
    return error;
}

bool index_page_fits(const struct index *summary, uint32_t number, const struct index *page)
{
    if (number >= summary->pages || page->count != INDEX_PAGE_ENTRIES) return false;
    uint8_t bytes[2 * INDEX_TIME_BYTES];
    struct index border = {.entries = bytes, .capacity = 2, .width = page->width};
    append_entries(&border, page, page->count - 1, 1);
    append_entries(&border, summary, number + 1, 1);
    return memcmp(page->entries, entry_at(summary, number), page->width) == 0 &&
           index_valid(page, 0, UINT32_MAX) && index_valid(&border, 0, UINT32_MAX);
}

bool index_expand(struct io *io,
                  struct mem *mem,
                  const char *path,
                  struct index *to,
                  const struct index *from)
{
    assert(to->count == 0 && to->width == from->width);
    if (!index_reserve(mem, to, from->count + index_omitted(from))) return false;
    struct io_file *file = NULL;
    bool opened = from->pages > 0 && io_disk_open(io, path, IO_OPEN_READ, &file) == 0;
    for (uint32_t i = 0; i < from->pages; i++) {
        struct index page = {.entries = entry_at(to, to->count), .width = to->width};
        if (opened && read_page(io, file, i, false, &page) == 0 && index_page_fits(from, i, &page))
            to->count += page.count;
        else
            append_entries(to, from, i, 1);
    }
    if (opened) io_disk_close(io, file);
    append_entries(to, from, from->pages, from->count - from->pages);
    return true;
}
