/* producers_promoted.c - see producers_promoted.h and log/shared_ids.h. */
#include "log/partition/producers_promoted.h"

#include "base/copy_ranges.h"
#include "log/log_remote.h"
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

/* `found` is the first batch that ends at or after `stored`. */
static bool was_compacted(const struct batch_header *found, const struct producer_batch *stored)
{
    return batch_last_offset(found) != stored->offset_last ||
           found->record_count <= stored->offset_delta ||
           (found->attributes & BATCH_DELETE_HORIZON) != 0;
}

/* Compares a client's batch with `stored`, which has the same sequences. LOG_DUPLICATE: they are
 * equal. LOG_E_SEQUENCE: they differ. LOG_NOT_FOUND: the local log no longer has the original.
 * Or LOG_LATER, LOG_E_MEMORY or -errno. */
static int confirm(struct log *log,
                   const struct batch_verdict *verdict,
                   struct view batch,
                   const struct producer *producer,
                   const struct producer_batch *stored)
{
    uint32_t crc = 0; /* A producer snapshot has none. */
    for (uint8_t i = 0; i < producer->batch_count; i++)
        if (producer->batches[i].offset_last == stored->offset_last) crc = producer->crcs[i];
    if (crc != 0 && crc == crc_as(verdict, batch, producer, stored->timestamp_ms))
        return LOG_DUPLICATE;
    struct batch_header found;
    int result = log_read_header(log, stored->offset_last, &found);
    if (result == LOG_LATER || result == LOG_E_MEMORY || result < 0) return result;
    if (result != LOG_OK) return crc != 0 ? LOG_E_SEQUENCE : LOG_NOT_FOUND;
    /* A replica that has only seen the compacted batch has that one's CRC. */
    if (was_compacted(&found, stored))
        return crc != 0 && crc != found.crc ? LOG_E_SEQUENCE : LOG_NOT_FOUND;
    return found.crc == crc_as(verdict, batch, producer, found.max_timestamp) ? LOG_DUPLICATE
                                                                              : LOG_E_SEQUENCE;
}

int log_confirm_duplicate(struct log *log, const struct log_append *in)
{
    const struct batch_verdict *verdict = &in->prepared->verdict;
    const struct buf *rebuilt = in->prepared->rebuilt;
    int64_t id = verdict->header.producer_id;
    struct producer_batch stored;
    if (id >= COPY_RANGE_PRODUCER_ID_MIN ||
        check_as(&log->producers, verdict->header, id, &stored) != LOG_DUPLICATE)
        return LOG_DUPLICATE; /* The id is unique, or a copied batch was already compared. */
    struct view batch = rebuilt != NULL
                            ? view_of(rebuilt->data, rebuilt->size_bytes)
                            : view_of(in->buf->data + in->at_bytes, verdict->size_bytes);
    int result = confirm(log, verdict, batch, producers_find(&log->producers, id), &stored);
    if (result != LOG_NOT_FOUND) return result;
    /* A refusal does less harm than a lost batch. But the coordinator fences a transactional
     * producer from the source, so such an id is not shared. */
    return (verdict->header.attributes & BATCH_TRANSACTIONAL) != 0 ? LOG_DUPLICATE : LOG_E_SEQUENCE;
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

int producers_check_promoted(struct log *log,
                             const struct batch_verdict *verdict,
                             struct view batch,
                             struct producer_batch *first_time)
{
    const struct producers *producers = &log->producers;
    const struct epochs *epochs = &log->epochs;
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
        if (as_copied == LOG_DUPLICATE && (is_newer || result == LOG_E_SEQUENCE)) {
            int confirmed = confirm(log, verdict, batch, copied, &stored);
            if (confirmed == LOG_DUPLICATE) *first_time = stored;
            if (confirmed != LOG_E_SEQUENCE && confirmed != LOG_NOT_FOUND) return confirmed;
        }
        /* It has returned from the other cluster. */
        if (as_copied == LOG_OK && is_newer) result = LOG_OK;
    }
    return result == LOG_E_SEQUENCE && has_been_away(epochs, own, header) ? LOG_OK : result;
}
