/* batch_compare.c - see batch_compare.h. Compaction removes records from a batch and may set its
 * delete horizon, but keeps its first and last offset and the remaining records. */
#include "record/batch_compare.h"

struct reader {
    struct batch_header header;
    struct compress_work work;
    struct record_iter iter;
    struct record record;
};

static bool is_compacted(const struct batch_header *header)
{
    return header->record_count <= header->last_offset_delta ||
           (header->attributes & BATCH_DELETE_HORIZON) != 0;
}

static bool records_equal(const struct record *a, const struct record *b)
{
    return a->timestamp_ms == b->timestamp_ms && view_equal(a->key, b->key) &&
           view_equal(a->value, b->value) && view_equal(a->header_bytes, b->header_bytes);
}

static void reader_begin(struct reader *reader, struct mem *mem, struct view batch)
{
    compress_work_init(&reader->work, mem);
    compress_work_budget(&reader->work, COMPRESS_BUDGET_INLINE);
    record_iter_begin(&reader->iter, &reader->work, &reader->header, batch);
}

static void reader_end(struct reader *reader)
{
    (void)record_iter_end(&reader->iter);
    compress_work_free(&reader->work);
}

static enum batch_comparison compare_records(struct reader *batch, struct reader *copy)
{
    bool more = record_next(&copy->iter, &copy->record);
    bool found = false;
    while (record_next(&batch->iter, &batch->record)) {
        while (more && copy->record.offset < batch->record.offset)
            more = record_next(&copy->iter, &copy->record);
        found = more && copy->record.offset == batch->record.offset;
        if (found && !records_equal(&batch->record, &copy->record)) return BATCH_COPY_OTHER;
    }
    return found && batch->iter.fault == RECORD_OK ? BATCH_COPY_SAME : BATCH_COPY_UNKNOWN;
}

enum batch_comparison batch_compare(struct mem *mem, struct view batch, struct view copy)
{
    struct reader a = {0};
    struct reader b = {0};
    if (batch_header_load(batch, &a.header) != RECORD_OK ||
        batch_header_load(copy, &b.header) != RECORD_OK)
        return BATCH_COPY_UNKNOWN;
    bool same_offsets = a.header.base_offset == b.header.base_offset &&
                        a.header.last_offset_delta == b.header.last_offset_delta;
    if (same_offsets && a.header.crc == b.header.crc) return BATCH_COPY_SAME;
    if (a.header.magic < 2 || b.header.magic < 2) return BATCH_COPY_UNKNOWN;
    if (!same_offsets || (!is_compacted(&a.header) && !is_compacted(&b.header)))
        return BATCH_COPY_OTHER;
    reader_begin(&a, mem, batch);
    reader_begin(&b, mem, copy);
    enum batch_comparison result = compare_records(&a, &b);
    reader_end(&a);
    reader_end(&b);
    return result;
}
