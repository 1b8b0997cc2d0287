/* patch.c - see patch.h. */
#include "broker/healing/patch.h"

#include "base/bytes.h"
#include "log/format/batch_walk.h"

/* Whether the source reaches the leader epoch that follows the range in this log. Its batches up to
 * there are then this log's, even if loading has had to derive the epochs without them. */
static bool has_same_history(const struct patch_request *request, struct view batches)
{
    int64_t end = request->range->end;
    int32_t after = log_epoch_at(request->log, end);
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    while (after >= 0 && batch_next(&scan, &header, &batch) && header.base_offset <= end)
        if (header.magic >= 2 && header.leader_epoch == after) return true;
    return false;
}

/* The same offset in the same leader epoch is the same record. */
static bool has_right_epoch(const struct patch_request *request,
                            const struct batch_header *header,
                            bool same_history)
{
    const struct log *log = request->log;
    int64_t last = batch_last_offset(header);
    int32_t own = log_epoch_at(log, last);
    if (header->magic < 2 || header->leader_epoch == -1 || header->leader_epoch == own) return true;
    int32_t after = log_epoch_at(log, request->range->end);
    return (same_history || (request->in_sync && last < log_high_watermark(log))) &&
           header->leader_epoch >= log_epoch_at(log, request->range->start - 1) &&
           header->leader_epoch <= (after < 0 ? log_epoch_latest(log) : after);
}

/* Whether the source's gap before the batch `after` is a gap in this log's history too. That batch
 * shows it if it has the range's leader epoch, or a later one that this log has. */
static bool shares_gap(const struct patch_request *request, const struct batch_header *after)
{
    int32_t epoch = after->leader_epoch;
    if (request->in_sync || after->magic < 2 || epoch < 0) return true;
    if (epoch < log_epoch_at(request->log, request->range->end - 1)) return false;
    return request->source_is_current || log_epoch_end(request->log, epoch).epoch == epoch;
}

/* Whether the batch continues the patch. If not, `patch` says what the source has instead. */
static bool continues(const struct patch_request *request,
                      const struct batch_header *header,
                      bool same_history,
                      struct patch *patch)
{
    const struct log_loss *range = request->range;
    int64_t first = batch_walk_first(header);
    int64_t last = batch_last_offset(header);
    bool has_gap = first > patch->found.end && header->magic >= 2;
    if (has_gap && !range->sparse) {
        patch->next = first;
    } else if (first >= range->end) {
        if (!shares_gap(request, header)) return false;
        patch->found.end = range->end; /* Compaction has removed the rest. */
    } else if (log_heal_is_filler(header)) {
        patch->next = MIN(last, range->end) + 1;
    } else {
        int64_t least = patch->found.batches.size == 0 ? request->least : patch->found.end;
        return first >= least && last >= first && last < range->end &&
               has_right_epoch(request, header, same_history);
    }
    return false;
}

/* Whether the batches are the one batch whose bytes are invalid here. */
static bool is_original(const struct log_loss *range, struct view batches)
{
    return batches.size > 0 && batches.size == range->end_bytes - range->at_bytes &&
           range->batch.end <= range->end &&
           load_be32(batches.data + BATCH_AT_CRC) == range->batch.crc;
}

/* Whether the range may have had other batches than these, from a leader epoch whose start this log
 * has not seen: it may lie in a gap that compaction left, or in bytes that any start has skipped.
 */
static bool may_have_had_others(const struct patch_request *request, struct view batches)
{
    const struct log_loss *range = request->range;
    if (range->batch.end == 0) return range->sparse || range->place == LOG_LOSS_CORRUPT;
    /* The damage may be in the stored CRC itself, so one matching half identifies the batch. */
    uint32_t difference = load_be32(batches.data + BATCH_AT_CRC) ^ range->batch.crc;
    return (difference > UINT16_MAX && (difference & UINT16_MAX) != 0) ||
           (range->sparse && batches.size != range->end_bytes - range->at_bytes);
}

struct patch patch_of(const struct patch_request *request, struct view batches)
{
    struct patch patch = {
        .found = {.start = request->offset, .end = request->offset, .batches = VIEW_EMPTY},
        .next = INT64_MAX,
        .first_ms = -1,
    };
    struct batch_scan scan = batch_scan_of(batches);
    struct batch_header header;
    struct view batch;
    bool same_history = has_same_history(request, batches);
    while (patch.found.end < request->range->end && batch_next(&scan, &header, &batch)) {
        patch.corrupt = !batch_crc_valid(&header, batch);
        if (patch.corrupt) break;
        if (patch.found.batches.size == 0 && batch_last_offset(&header) < request->offset) continue;
        if (!continues(request, &header, same_history, &patch)) break;
        if (patch.found.batches.size == 0) patch.found.batches.data = batch.data;
        if (header.base_offset == request->range->start) patch.first_ms = header.max_timestamp;
        patch.found.batches.size += batch.size;
        patch.found.start = MIN(patch.found.start, batch_walk_first(&header));
        patch.found.end = batch_last_offset(&header) + 1;
        patch.may_diverge = !same_history && header.magic >= 2 &&
                            header.leader_epoch < log_epoch_at(request->log, request->range->end);
        patch.compacted |= header.magic >= 2 && header.record_count <= header.last_offset_delta;
        patch.transactional |= header.magic >= 2 && (header.attributes & BATCH_TRANSACTIONAL) != 0;
    }
    patch.may_diverge = patch.may_diverge && may_have_had_others(request, patch.found.batches);
    bool adds_nothing =
        patch.found.batches.size == 0 || is_original(request->range, patch.found.batches);
    patch.found.cleaned_end = adds_nothing ? INT64_MAX : request->cleaned_end;
    return patch;
}

struct patch patch_of_original(const struct patch_request *request, struct view batches)
{
    const struct log_loss *range = request->range;
    struct log_loss batch = {.start = range->batch.start, .end = range->batch.end};
    struct patch patch =
        patch_of(&(struct patch_request){request->log, &batch, batch.start, batch.start,
                                         request->in_sync, request->source_is_current, INT64_MAX},
                 batches);
    patch.may_diverge = false;
    patch.found.start = range->start;
    patch.found.end = is_original(range, patch.found.batches) ? range->end : range->start;
    return patch;
}
