/* producers_promoted.c - see producers_promoted.h. */
#include "log/partition/promoted/producers_promoted.h"

#include "base/copy_ranges.h"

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

/* Equal sequences prove no retry of a first batch: every producer begins at 0. */
static bool is_retry(const struct batch_header *header,
                     int64_t create_ms,
                     const struct producer_batch *stored)
{
    return create_ms < 0 ? header->base_sequence > 0 : stored->timestamp_ms == create_ms;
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
                             const struct batch_header *header,
                             int64_t create_ms,
                             struct producer_batch *first_time)
{
    int64_t id = header->producer_id;
    assert(id >= 0 && (header->attributes & BATCH_TRANSACTIONAL) == 0);
    int result = check_as(producers, *header, id, first_time);
    /* The source may have issued an id that this cluster issued before its first copy. */
    if (result == LOG_DUPLICATE && id < COPY_RANGE_PRODUCER_ID_MIN && create_ms >= 0 &&
        !is_retry(header, create_ms, first_time))
        return LOG_E_SEQUENCE;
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
            is_retry(header, create_ms, &stored)) {
            *first_time = stored;
            return LOG_DUPLICATE;
        }
        /* It has returned from the other cluster. */
        if (as_copied == LOG_OK && is_newer) result = LOG_OK;
    }
    return result == LOG_E_SEQUENCE && has_been_away(epochs, own, header) ? LOG_OK : result;
}
