/* producers_promoted.c - see producers_promoted.h and log/shared_ids.h. */
#include "log/partition/promoted/producers_promoted.h"

#include "base/copy_ranges.h"
#include "log/partition/partition.h"
#include "log/shared_ids.h"
#include "record/crc.h"

/* Among more producers, a search for each new one would cost too much. */
#define FIRST_BATCH_SEARCH_MAX 4096U

static int check_as(const struct producers *producers,
                    struct batch_header header,
                    int64_t producer_id,
                    struct producer_batch *first_time)
{
    header.producer_id = producer_id;
    return producers_check(producers, &header, &(struct producer_marker){0}, LOG_CLIENT,
                           first_time);
}

enum likeness { LIKENESS_SAME, LIKENESS_DIFFERENT, LIKENESS_UNKNOWN };

/* The CRC that the batch would have had, with this producer id and largest timestamp. */
static uint32_t crc_as(const struct batch_verdict *verdict,
                       struct view batch,
                       const struct producer *producer,
                       int64_t timestamp_ms)
{
    uint8_t head[BATCH_HEADER_BYTES];
    assert(batch.size >= sizeof(head));
    memcpy(head, batch.data, sizeof(head));
    uint32_t attributes = load_be16(head + BATCH_AT_ATTRIBUTES) & ~BATCH_APPEND_TIME;
    store_be16(head + BATCH_AT_ATTRIBUTES,
               (uint16_t)(attributes | (verdict->append_time ? BATCH_APPEND_TIME : 0)));
    store_be64(head + BATCH_AT_MAX_TIMESTAMP, (uint64_t)timestamp_ms);
    store_be64(head + BATCH_AT_PRODUCER_ID, (uint64_t)producer->id);
    return crc_32c_more(crc_32c(head + BATCH_AT_ATTRIBUTES, sizeof(head) - BATCH_AT_ATTRIBUTES),
                        batch.data + sizeof(head), batch.size - sizeof(head));
}

/* Compares a client's batch with the stored one that has the same sequences. */
static enum likeness compare(const struct batch_verdict *verdict,
                             struct view batch,
                             const struct producer *producer,
                             const struct producer_batch *stored)
{
    uint32_t crc = 0;
    for (uint8_t i = 0; i < producer->batch_count; i++)
        if (producer->batches[i].offset_last == stored->offset_last) crc = producer->crcs[i];
    if (crc != 0 && crc == crc_as(verdict, batch, producer, stored->timestamp_ms))
        return LIKENESS_SAME;
    /* The source's compressor may give other bytes for the same records. */
    bool source_has_compressed = producer->id != verdict->header.producer_id &&
                                 verdict->codec != batch_codec(&verdict->header);
    if (crc != 0 && !source_has_compressed) return LIKENESS_DIFFERENT;
    if (verdict->append_time || verdict->max_timestamp_ms < 0) return LIKENESS_UNKNOWN;
    return verdict->max_timestamp_ms == stored->timestamp_ms ? LIKENESS_SAME : LIKENESS_DIFFERENT;
}

bool log_is_of_other_producer(const struct log *log, const struct log_append *in)
{
    const struct batch_verdict *verdict = &in->prepared->verdict;
    const struct buf *rebuilt = in->prepared->rebuilt;
    int64_t id = verdict->header.producer_id;
    struct producer_batch stored;
    if (id >= COPY_RANGE_PRODUCER_ID_MIN ||
        check_as(&log->producers, verdict->header, id, &stored) != LOG_DUPLICATE)
        return false;
    struct view batch = rebuilt != NULL
                            ? view_of(rebuilt->data, rebuilt->size_bytes)
                            : view_of(in->buf->data + in->at_bytes, verdict->size_bytes);
    enum likeness likeness = compare(verdict, batch, producers_find(&log->producers, id), &stored);
    /* In doubt, a refusal does less harm than a lost batch. The coordinator fences a transactional
     * producer from the source. */
    bool is_transactional = (verdict->header.attributes & BATCH_TRANSACTIONAL) != 0;
    return likeness == LIKENESS_DIFFERENT || (likeness == LIKENESS_UNKNOWN && !is_transactional);
}

/* Equal sequences prove no retry of a first batch: every producer begins at 0. Nor do they after
 * the id has been used here. */
static bool is_retry(const struct batch_header *header, enum likeness likeness, bool is_newer)
{
    return likeness == LIKENESS_SAME ||
           (likeness == LIKENESS_UNKNOWN && is_newer && header->base_sequence > 0);
}

static int64_t last_offset(const struct producer *producer)
{
    if (producer == NULL || producer->batch_count == 0) return -1;
    return producer->batches[producer->batch_count - 1].offset_last;
}

static bool has_written_since_promotion(const struct epochs *epochs,
                                        const struct producer *producer)
{
    return copy_range_of(epochs_at(epochs, last_offset(producer))) ==
           copy_range_of(epochs_latest(epochs));
}

/* Whether the producer may have written the missing sequences to the other cluster. librdkafka
 * does not survive a refusal. A deleted batch counts as having the log's first epoch. */
static bool has_been_away(const struct epochs *epochs,
                          const struct producer *own,
                          const struct batch_header *header)
{
    if (last_offset(own) < 0 || epochs->count == 0) return false;
    int32_t epoch = MAX(epochs_at(epochs, last_offset(own)), epochs->entries[0].epoch);
    return copy_range_of(epoch) < copy_range_of(epochs_latest(epochs)) &&
           (header->producer_epoch > own->epoch ||
            header->base_sequence > own->batches[own->batch_count - 1].sequence_last);
}

int producers_check_promoted(const struct producers *producers,
                             const struct epochs *epochs,
                             const struct batch_verdict *verdict,
                             struct view batch,
                             struct producer_batch *first_time)
{
    const struct batch_header *header = &verdict->header;
    int64_t id = header->producer_id;
    assert(id >= 0 && (header->attributes & BATCH_TRANSACTIONAL) == 0);
    int result = check_as(producers, *header, id, first_time);
    const struct producer *own = producers_find(producers, id);
    /* A copied batch can be retried again after the batches that followed it. */
    if (result != LOG_E_SEQUENCE && has_written_since_promotion(epochs, own)) return result;
    if (header->base_sequence == 0 && producers->map.count > FIRST_BATCH_SEARCH_MAX) return result;
    map_foreach (node, &producers->map) {
        const struct producer *copied = container_of(node, struct producer, node);
        struct producer_batch stored;
        if ((uint32_t)copied->id != (uint32_t)id || copied == own ||
            has_written_since_promotion(epochs, copied))
            continue;
        bool is_newer = last_offset(copied) > last_offset(own);
        int as_copied = check_as(producers, *header, copied->id, &stored);
        if (as_copied == LOG_DUPLICATE && (is_newer || result == LOG_E_SEQUENCE) &&
            is_retry(header, compare(verdict, batch, copied, &stored), is_newer)) {
            *first_time = stored;
            return LOG_DUPLICATE;
        }
        /* It has returned from the other cluster. */
        if (as_copied == LOG_OK && is_newer) result = LOG_OK;
    }
    return result == LOG_E_SEQUENCE && has_been_away(epochs, own, header) ? LOG_OK : result;
}
