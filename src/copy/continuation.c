/* continuation.c - see continuation.h. */
#include "copy/continuation.h"

enum match { MATCH_SAME, MATCH_OTHER_RECORDS, MATCH_OTHER_BATCH, MATCH_NOT_COMPARABLE };

bool continuation_was_cleaned(const struct batch_header *header)
{
    return header->magic < 2 || header->record_count <= header->last_offset_delta ||
           (header->attributes & BATCH_DELETE_HORIZON) != 0;
}

static bool has_followed(const struct continuation_copy *copy, int64_t epoch)
{
    return epoch == copy->followed_epochs[0] || epoch == copy->followed_epochs[1];
}

static enum match match_crc(const struct continuation_copy *copy, const struct batch_header *header)
{
    if (header->leader_epoch != copy->last_epoch) return MATCH_OTHER_BATCH;
    return header->crc == copy->last_crc ? MATCH_SAME : MATCH_OTHER_RECORDS;
}

/* Only converted messages can be compared. A mirror itself writes batches without records or a
 * producer. */
static bool has_identity(const struct batch_header *header, int64_t end)
{
    return header != NULL && header->magic == 2 && batch_last_offset(header) == end - 1 &&
           (header->record_count > 0 || header->producer_id >= 0);
}

static enum match match_batch(const struct continuation_copy *copy, struct continuation_batch batch)
{
    const struct batch_header *source = batch.header;
    const struct batch_header *own = copy->last.header;
    if (!has_identity(source, copy->end) || !has_identity(own, copy->end))
        return MATCH_NOT_COMPARABLE;
    int64_t producer_id = source->producer_id;
    if (producer_id >= 0) producer_id ^= (int64_t)copy->producer_mask;
    if (source->base_offset != own->base_offset || producer_id != own->producer_id ||
        source->producer_epoch != own->producer_epoch ||
        source->base_sequence != own->base_sequence)
        return MATCH_OTHER_BATCH;
    if (batch.records_crc == copy->last.records_crc && source->max_timestamp == own->max_timestamp)
        return MATCH_SAME;
    return continuation_was_cleaned(own) ? MATCH_NOT_COMPARABLE : MATCH_OTHER_RECORDS;
}

enum continuation continuation_decide(const struct continuation_copy *copy,
                                      const struct continuation_source *source)
{
    const struct batch_header *header = source->batch.header;
    if (source->end < copy->end) return CONTINUATION_TRUNCATED;
    /* A copy without batches has no other way to notice a truncation. */
    if (copy->source_start == copy->end && source->start < copy->source_start)
        return CONTINUATION_START_FELL;
    if (header == NULL || batch_last_offset(header) < copy->end - 1) return CONTINUATION_UNKNOWN;

    bool is_proven =
        header->leader_epoch == copy->last_epoch || has_followed(copy, source->leader_epoch);
    enum continuation if_cleaned =
        source->is_compacted && is_proven ? CONTINUATION_COMPACTED : CONTINUATION_UNKNOWN;
    if (header->base_offset >= copy->end) return if_cleaned;
    if (batch_last_offset(header) >= copy->end) return CONTINUATION_DIFFERENT;

    switch (copy->knows == CONTINUATION_KNOWS_CRC ? match_crc(copy, header)
                                                  : match_batch(copy, source->batch)) {
    case MATCH_SAME:
        return is_proven || has_followed(copy, header->leader_epoch) ? CONTINUATION_EQUAL
                                                                     : CONTINUATION_OTHER_EPOCH;
    case MATCH_OTHER_RECORDS:
        return continuation_was_cleaned(header) ? if_cleaned : CONTINUATION_DIFFERENT;
    case MATCH_OTHER_BATCH: return CONTINUATION_DIFFERENT;
    case MATCH_NOT_COMPARABLE: break;
    }
    return CONTINUATION_UNKNOWN;
}
