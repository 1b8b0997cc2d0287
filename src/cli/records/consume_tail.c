/* consume_tail.c - finds the Nth record from the end of a partition.
 *
 * Transaction markers, aborted records and compacted ones have offsets too. So the records are
 * counted, backwards in ranges of offsets that double in size. */
#include "admin/partition_io.h"
#include "cli/records/consume.h"
#include "client/aborted.h"
#include "record/batch.h"
#include "record/legacy.h"

struct search {
    struct client *client;
    struct arena response;
    struct view topic;
    struct compress_work work;
    bool committed;
    int32_t partition;
    int64_t next, end;     /* The offsets that are left to scan. */
    int64_t count, wanted; /* The scan stops at the record with the index `wanted`, */
    int64_t found;         /* whose offset this is; else -1. */
};

/* Counts consecutive offsets that all have a record. */
static void count_run(struct search *s, int64_t first, int64_t last)
{
    first = MAX(first, s->next);
    int64_t count = MAX(MIN(last, s->end - 1) - first + 1, 0);
    if (s->found < 0 && s->wanted - s->count < count) s->found = first + (s->wanted - s->count);
    s->count += count;
}

/* False: it is damaged. */
static bool count_batch(struct search *s, const struct batch_header *header, struct view batch)
{
    struct record record = {0};
    struct record_iter iter;
    if (header->magic < 2) {
        struct legacy_iter legacy;
        legacy_iter_begin(&legacy, &s->work, batch);
        while (legacy_next(&legacy, &record))
            count_run(s, record.offset, record.offset);
        return legacy_iter_end(&legacy) == RECORD_OK;
    }
    if (header->record_count - 1 == header->last_offset_delta) {
        count_run(s, header->base_offset, batch_last_offset(header));
        return true;
    }
    record_iter_begin(&iter, &s->work, header, batch);
    while (record_next(&iter, &record))
        count_run(s, record.offset, record.offset);
    return record_iter_end(&iter) == RECORD_OK;
}

static bool is_hidden(struct fetch_response_partition_data *data, const struct batch_header *header)
{
    if (header->magic < 2) return false;
    bool marker = (header->attributes & BATCH_CONTROL) != 0;
    return ((header->attributes & BATCH_TRANSACTIONAL) != 0 &&
            aborted_batch(data, header->producer_id, header->base_offset, marker)) ||
           marker;
}

static bool scan(struct search *s, int64_t first, int64_t end, int64_t wanted)
{
    s->end = end;
    s->wanted = wanted;
    s->count = 0;
    s->found = -1;
    for (s->next = first; s->next < end && s->found < 0;) {
        struct batch_header header;
        struct view batch;
        int64_t asked = s->next;
        struct talk_call call = client_call(s->client, &s->response);
        struct partition_read read = {s->topic, s->partition, asked, CONSUME_FETCH_BYTES,
                                      s->committed};
        struct fetch_response_partition_data *data =
            partition_io_read(&s->client->talk, &call, &read);
        if (data == NULL) return false;
        struct batch_scan batches = batch_scan_of(data->records);
        while (s->next < end && s->found < 0 && batch_next(&batches, &header, &batch)) {
            if (!batch_crc_valid(&header, batch)) return false;
            if (!is_hidden(data, &header) && !count_batch(s, &header, batch)) return false;
            s->next = MAX(s->next, MIN(batch_last_offset(&header), end - 1) + 1);
        }
        if (s->next == asked) return false;
    }
    return true;
}

static bool find_target(struct search *s, struct offset_row *row, int64_t count)
{
    int64_t end = row->stable >= 0 ? row->stable : row->end;
    s->topic = row->topic;
    s->partition = row->partition;
    for (int64_t size = count; count > 0 && end - count > row->start;
         size = 2 * MIN(size, INT64_MAX / 2)) {
        int64_t first = end - MIN(size, end - row->start);
        if (!scan(s, first, end, INT64_MAX)) return false;
        if (s->count > count) {
            if (!scan(s, first, end, s->count - count) || s->found < 0) return false;
            row->target = s->found;
            return true;
        }
        count -= s->count;
        end = first;
    }
    row->target = MAX(end - count, row->start);
    return true;
}

void consume_tail(struct consume *consume, int64_t count)
{
    struct search s = {.client = &consume->client, .committed = consume_reads_committed(consume)};
    arena_init(&s.response, consume->client.cli->mem, 0);
    bool counted = true;
    compress_work_init(&s.work, consume->client.cli->mem);
    for (uint32_t i = 0; counted && count > 0 && i < consume->rows.count; i++) {
        struct offset_row *row = &consume->rows.items[i];
        char name[UINT8_MAX + 1];
        if (row->error != KAFKA_NONE || row->target <= row->start) continue;
        (void)snprintf(name, sizeof(name), "%.*s", (int)row->topic.size,
                       (const char *)row->topic.data);
        counted = find_target(&s, row, count);
        if (!counted)
            cli_warn(consume->client.cli,
                     "could not count the records of %s-%d; the last %lld offsets are read, "
                     "which may hold fewer records",
                     name, row->partition, (long long)count);
    }
    arena_free(&s.response);
    compress_work_free(&s.work);
}
