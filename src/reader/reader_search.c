/* reader_search.c - goes through the batches of a Fetch response, and applies the filter. */
#include <stdio.h>

#include "client/aborted.h"
#include "reader/reader_state.h"

#define STEP_BYTES (256u * 1024u)

static enum record_fault end_batch(struct reader_cursor *cursor)
{
    if (!cursor->in_batch) return RECORD_OK;
    cursor->in_batch = false;
    return cursor->header.magic < 2 ? legacy_iter_end(&cursor->legacy)
                                    : record_iter_end(&cursor->iter);
}

void reader_search_leave(struct topic_reader *reader)
{
    struct reader_cursor *cursor = &reader->cursor;
    (void)end_batch(cursor);
    if (cursor->partition != NULL) cursor->partition->data = NULL;
    cursor->partition = NULL;
}

static void fail_with_fault(struct topic_reader *reader, enum record_fault fault)
{
    reader_give_up(reader, reader->cursor.partition,
                   fault == RECORD_MEMORY ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_CORRUPT_MESSAGE,
                   record_fault_text(fault));
}

static void fail_with_offset(struct topic_reader *reader)
{
    (void)snprintf(reader->fault, sizeof(reader->fault), "the next batch has the offset %lld",
                   (long long)reader->cursor.header.base_offset);
    reader_give_up(reader, reader->cursor.partition, KAFKA_CORRUPT_MESSAGE, reader->fault);
}

static void pass(struct topic_reader_partition *partition, int64_t last_offset)
{
    partition->next = MAX(partition->next, MIN(last_offset, partition->end - 1) + 1);
    partition->done = partition->done || partition->next >= partition->end;
}

/* No CRC covers a batch's base offset, and a wrong one would skip the rest of the partition. Kafka
 * reads the high watermark before the records, so only a second response proves it wrong. */
static bool is_beyond_end(const struct reader_cursor *cursor)
{
    const struct reader_partition *partition = cursor->partition;
    int64_t offset = cursor->header.base_offset;
    return offset > partition->shown.next && offset >= partition->data->high_watermark;
}

/* Sets `is_aborted`. */
static bool is_hidden(struct topic_reader *reader)
{
    struct reader_cursor *cursor = &reader->cursor;
    const struct batch_header *header = &cursor->header;
    uint16_t attributes = header->magic < 2 ? 0 : header->attributes;
    bool marker = (attributes & BATCH_CONTROL) != 0;
    cursor->is_aborted =
        (attributes & BATCH_TRANSACTIONAL) != 0 && !reader->options.uncommitted &&
        aborted_batch(cursor->partition->data, header->producer_id, header->base_offset, marker);
    return marker || (cursor->is_aborted && !reader->options.shows_aborted);
}

/* Enters the next batch, or passes it. False: this response has no more for the partition. */
static bool begin_batch(struct topic_reader *reader)
{
    struct reader_cursor *cursor = &reader->cursor;
    struct reader_partition *partition = cursor->partition;
    const struct batch_header *header = &cursor->header;
    struct view batch;
    if (!batch_next(&cursor->batches, &cursor->header, &batch)) {
        if (cursor->batches.fault != RECORD_OK && cursor->batches.fault != RECORD_NO_BATCH)
            fail_with_fault(reader, cursor->batches.fault);
        return false;
    }
    if (is_beyond_end(cursor) ||
        (cursor->has_batches && header->base_offset < partition->shown.next)) {
        if (header->base_offset < partition->shown.next ||
            header->base_offset == partition->doubted_offset)
            fail_with_offset(reader);
        partition->doubted_offset = header->base_offset;
        return false;
    }
    if (header->magic == 2 && header->base_offset >= partition->shown.end) {
        pass(&partition->shown, header->base_offset);
        return false;
    }
    if (!reader->options.ignores_crcs && !batch_crc_valid(header, batch)) {
        fail_with_fault(reader, RECORD_CRC);
        return false;
    }
    cursor->has_batches = batch_last_offset(header) >= partition->shown.next;
    if (is_hidden(reader) || !cursor->has_batches) {
        pass(&partition->shown, batch_last_offset(header));
        return true;
    }
    if (header->magic < 2)
        legacy_iter_begin(&cursor->legacy, &reader->work, batch);
    else
        record_iter_begin(&cursor->iter, &reader->work, header, batch);
    cursor->in_batch = true;
    cursor->first_offset = partition->shown.next;
    cursor->previous_delta = -1;
    cursor->records_left = header->record_count;
    cursor->skip_end = 0;
    return true;
}

/* The offset that the current record stands for. A broker that checks only the header of a batch
 * stores any offset deltas, and such records must neither be lost nor end the partition. Each
 * leaves an offset for every record after it, so that a read can continue between any two. */
static int64_t locate_record(struct topic_reader *reader)
{
    struct reader_cursor *cursor = &reader->cursor;
    const struct batch_header *header = &cursor->header;
    int32_t delta = cursor->record.offset_delta;
    if (header->magic < 2) return MIN(cursor->record.offset, header->base_offset);
    cursor->records_left--;
    if (!batch_delta_follows(header, cursor->previous_delta, delta) ||
        delta + cursor->records_left > header->last_offset_delta) {
        delta = cursor->previous_delta + (cursor->previous_delta < header->last_offset_delta);
        if (!cursor->partition->has_wrong_offsets)
            reader_notify(reader, cursor->partition, READER_WRONG_OFFSETS, header->base_offset, "");
        cursor->partition->has_wrong_offsets = true;
    }
    cursor->previous_delta = delta;
    return (int64_t)((uint64_t)header->base_offset + (uint64_t)(int64_t)delta);
}

/* One pass over all decompressed bytes stands for the comparisons of many records. Each record is
 * still delimited, because it may name a schema, or be malformed. */
static bool can_skip(struct reader_cursor *cursor, const struct record_filter *filter)
{
    const struct record *record = &cursor->record;
    uint64_t end = record->at + record->bytes.size;
    if (cursor->header.magic < 2) return false;
    if (cursor->skip_end < end)
        cursor->skip_end = record->at + record_filter_skip(filter, cursor->partition->shown.topic,
                                                           cursor->iter.in);
    return end <= cursor->skip_end && !record_filter_must_decode(filter, record);
}

static enum record_filter_result test_record(struct topic_reader *reader)
{
    const struct topic_reader_options *options = &reader->options;
    struct reader_cursor *cursor = &reader->cursor;
    struct topic_reader_partition *partition = &cursor->partition->shown;
    int64_t time_ms = cursor->record.timestamp_ms;
    reader->records++;
    reader->bytes += cursor->record.bytes.size;
    partition->time_ms = MAX(partition->time_ms, time_ms);
    if (partition->first_time_ms < 0) partition->first_time_ms = MAX(time_ms, -1);
    if ((options->from_ms != 0 && time_ms < options->from_ms) ||
        (options->until_ms != 0 && time_ms >= options->until_ms))
        return FILTER_MISMATCH;
    if (options->filter == NULL) return FILTER_MATCH;
    if (can_skip(cursor, options->filter)) return FILTER_MISMATCH;
    return record_filter_test(options->filter, partition->topic, &cursor->record);
}

/* Stops at a record that is not a mismatch, after a step, or at the end of the batch. */
static enum record_filter_result search_batch(struct topic_reader *reader)
{
    struct reader_cursor *cursor = &reader->cursor;
    struct topic_reader_partition *partition = &cursor->partition->shown;
    struct record *record = &cursor->record;
    while (cursor->header.magic < 2 ? legacy_next(&cursor->legacy, record)
                                    : record_next(&cursor->iter, record)) {
        enum record_filter_result result = FILTER_MISMATCH;
        int64_t offset = locate_record(reader);
        if (offset >= partition->end) break;
        if (offset >= cursor->first_offset) {
            partition->next = MAX(partition->next, offset + 1);
            result = test_record(reader);
        }
        reader->step_bytes += record->bytes.size;
        if (result != FILTER_MISMATCH || reader->step_bytes >= STEP_BYTES) return result;
    }
    enum record_fault fault = end_batch(cursor);
    if (fault != RECORD_OK)
        fail_with_fault(reader, fault);
    else
        pass(partition, batch_last_offset(&cursor->header));
    return FILTER_MISMATCH;
}

/* False: the response has no more. */
static bool begin_partition(struct topic_reader *reader)
{
    while (reader->remaining != NULL) {
        struct reader_partition *partition = reader->remaining;
        reader->remaining = partition->next_in_response;
        if (partition->data == NULL) continue;
        reader->cursor = (struct reader_cursor){.partition = partition,
                                                .batches = batch_scan_of(partition->data->records)};
        return true;
    }
    return false;
}

struct topic_reader_event reader_search(struct topic_reader *reader)
{
    struct reader_cursor *cursor = &reader->cursor;
    while (reader->step_bytes < STEP_BYTES && reader->notices == NULL &&
           (cursor->partition != NULL || begin_partition(reader))) {
        if (cursor->partition->shown.done || (!cursor->in_batch && !begin_batch(reader))) {
            reader_search_leave(reader);
            continue;
        }
        enum record_filter_result result =
            cursor->in_batch ? search_batch(reader) : FILTER_MISMATCH;
        if (result != FILTER_MISMATCH)
            return (struct topic_reader_event){result == FILTER_MATCH ? READER_MATCH
                                                                      : READER_UNDECIDED,
                                               &cursor->partition->shown,
                                               &cursor->record,
                                               &cursor->header,
                                               cursor->is_aborted,
                                               cursor->record.offset,
                                               "",
                                               cursor->partition->shown.next - 1};
    }
    reader->step_bytes = 0;
    return (struct topic_reader_event){READER_STEP, .problem = ""};
}
