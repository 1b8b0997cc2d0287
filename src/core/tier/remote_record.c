/* remote_record.c - see remote_record.h. */
#include "core/tier/remote_record.h"

#include "base/bytes.h"
#include "base/sort.h"
#include "core/join.h"
#include "gen/remote_log_segment_metadata_record.h"
#include "gen/remote_log_segment_metadata_update_record.h"
#include "gen/tags/stored_defaults.h"
#include "gen/tags/stored_stamp.h"

enum { FRAME_VERSION = 1, TYPE_SEGMENT = 0, TYPE_UPDATE = 1, HEADER_BYTES = 3 };

/* A segment's first record may have its content_crc after the stamp; `first` is NULL
 * for other records. Readers ignore what follows the fields that they know. */
static struct remote_stamp decode_stamp(struct view tags, struct remote_segment *first)
{
    struct stored_stamp stored;
    struct stored_defaults defaults = {0};
    if (!stored_stamp_read(tags, &stored)) return (struct remote_stamp){0};
    if (first != NULL && stored.has_crc) first->content_crc = stored.content_crc;
    (void)stored_defaults_read(tags, &defaults);
    return (struct remote_stamp){.flags = stored.flags | REMOTE_STAMP_PRESENT,
                                 .leader_epoch = stored.leader_epoch,
                                 .metadata_offset = stored.metadata_offset,
                                 .retention.ms = stored.retention_ms,
                                 .retention.bytes = stored.retention_bytes,
                                 .defaults.ms = defaults.retention_ms,
                                 .defaults.bytes = defaults.retention_bytes};
}

/* Null: no memory. */
static struct view encode_stamp(const struct remote_stamp *stamp,
                                const struct remote_segment *first,
                                struct arena *arena)
{
    if (stamp->flags == 0) return VIEW_EMPTY;
    struct stored_stamp stored = {.flags = stamp->flags,
                                  .leader_epoch = stamp->leader_epoch,
                                  .metadata_offset = stamp->metadata_offset,
                                  .retention_ms = stamp->retention.ms,
                                  .retention_bytes = stamp->retention.bytes,
                                  .has_crc = first != NULL,
                                  .content_crc = first != NULL ? first->content_crc : 0};
    struct view tags = stored_stamp_encode(arena, &stored);
    if (tags.null || (stamp->defaults.ms == 0 && stamp->defaults.bytes == 0)) return tags;
    struct view defaults = stored_defaults_encode(
        arena, &(struct stored_defaults){stamp->defaults.ms, stamp->defaults.bytes});
    return defaults.null ? defaults : JOIN(arena, tags, defaults);
}

static int by_epoch(const void *a, const void *b)
{
    int32_t left = ((const struct remote_epoch *)a)->epoch;
    int32_t right = ((const struct remote_epoch *)b)->epoch;
    return (left > right) - (left < right);
}

static bool segment_valid(const struct remote_segment *segment)
{
    for (uint32_t i = 1; i < segment->epoch_count; i++)
        if (segment->epochs[i].epoch <= segment->epochs[i - 1].epoch ||
            segment->epochs[i].start < segment->epochs[i - 1].start)
            return false;
    return segment->epoch_count > 0 && segment->offset_first >= 0 &&
           segment->offset_end > segment->offset_first && segment->size_bytes <= INT32_MAX;
}

static bool decode_segment(struct reader *in, struct arena *arena, struct remote_record *out)
{
    struct remote_log_segment_metadata_record value;
    if (!wire_decode(in, wire_form(&wire_remote_log_segment_metadata_record, 0), arena, &value) ||
        value.segment_leader_epochs.count <= 0 || value.end_offset == INT64_MAX ||
        value.remote_log_segment_state != REMOTE_COPY_STARTED)
        return false;
    uint32_t count = (uint32_t)value.segment_leader_epochs.count;
    struct remote_epoch *epochs = arena_get(arena, count * sizeof(*epochs));
    if (epochs == NULL) return false;
    for (uint32_t i = 0; i < count; i++) {
        epochs[i].epoch = value.segment_leader_epochs.items[i].leader_epoch;
        epochs[i].start = value.segment_leader_epochs.items[i].offset;
    }
    sort_items(epochs, count, sizeof(*epochs), by_epoch);
    out->partition.topic = value.remote_log_segment_id.topic_id_partition.name;
    out->partition.topic_id = value.remote_log_segment_id.topic_id_partition.id;
    out->partition.partition = value.remote_log_segment_id.topic_id_partition.partition;
    out->event_wall_ms = value.event_timestamp_ms;
    out->broker_id = value.broker_id;
    out->segment = (struct remote_segment){
        .id = value.remote_log_segment_id.id,
        .offset_first = value.start_offset,
        .offset_end = value.end_offset + 1,
        .max_timestamp_ms = value.max_timestamp_ms,
        .custom_metadata = value.custom_metadata,
        .epochs = epochs,
        .epoch_count = count,
        .size_bytes = (uint32_t)value.segment_size_in_bytes,
        .upload_s = (uint32_t)MIN(MAX(value.event_timestamp_ms / 1000, 0), UINT32_MAX),
        .state = REMOTE_COPY_STARTED,
        .txn_index_empty = value.txn_index_empty,
    };
    out->stamp = decode_stamp(value.tags, &out->segment);
    out->segment.stamped = out->stamp.flags != 0;
    out->segment.leader_epoch = out->stamp.leader_epoch;
    return segment_valid(&out->segment);
}

static bool decode_update(struct reader *in, struct arena *arena, struct remote_record *out)
{
    const struct wire_form *form = wire_form(&wire_remote_log_segment_metadata_update_record, 0);
    struct remote_log_segment_metadata_update_record value;
    if (!wire_decode(in, form, arena, &value)) return false;
    out->partition.topic = value.remote_log_segment_id.topic_id_partition.name;
    out->partition.topic_id = value.remote_log_segment_id.topic_id_partition.id;
    out->partition.partition = value.remote_log_segment_id.topic_id_partition.partition;
    out->event_wall_ms = value.event_timestamp_ms;
    out->broker_id = value.broker_id;
    out->stamp = decode_stamp(value.tags, NULL);
    out->segment = (struct remote_segment){
        .id = value.remote_log_segment_id.id,
        .custom_metadata = value.custom_metadata,
        .state = (uint8_t)value.remote_log_segment_state,
    };
    return out->segment.state > REMOTE_COPY_STARTED && out->segment.state <= REMOTE_DELETE_FINISHED;
}

bool remote_record_decode(struct view value, struct arena *arena, struct remote_record *out)
{
    if (value.size < HEADER_BYTES || value.data[0] != FRAME_VERSION ||
        value.data[1] > TYPE_UPDATE || value.data[2] != 0)
        return false;
    struct reader in = reader_of(view_of(value.data + HEADER_BYTES, value.size - HEADER_BYTES));
    bool valid = value.data[1] == TYPE_SEGMENT ? decode_segment(&in, arena, out)
                                               : decode_update(&in, arena, out);
    return valid && reader_left(&in) == 0 && out->partition.partition >= 0;
}

static struct view encode(const struct wire_message *message,
                          uint8_t type,
                          const void *value,
                          struct arena *arena)
{
    const struct wire_form *form = wire_form(message, 0);
    size_t size = HEADER_BYTES + wire_size(form, value);
    uint8_t *bytes = arena_get(arena, size);
    uint32_t gap_count = 0;
    if (bytes == NULL) return VIEW_NULL;
    bytes[0] = FRAME_VERSION;
    bytes[1] = type;
    size_t written = wire_encode(form, value, bytes + HEADER_BYTES, NULL, 0, &gap_count);
    assert(HEADER_BYTES + written == size);
    return view_of(bytes, (uint32_t)size);
}

static struct view encode_segment(const struct remote_record *record, struct arena *arena)
{
    const struct remote_segment *segment = &record->segment;
    assert(segment_valid(segment));
    struct remote_log_segment_metadata_record value = {
        .remote_log_segment_id.id = segment->id,
        .remote_log_segment_id.topic_id_partition.name = record->partition.topic,
        .remote_log_segment_id.topic_id_partition.id = record->partition.topic_id,
        .remote_log_segment_id.topic_id_partition.partition = record->partition.partition,
        .start_offset = segment->offset_first,
        .end_offset = segment->offset_end - 1,
        .broker_id = record->broker_id,
        .max_timestamp_ms = segment->max_timestamp_ms,
        .event_timestamp_ms = record->event_wall_ms,
        .segment_leader_epochs.count = (int32_t)segment->epoch_count,
        .segment_size_in_bytes = (int32_t)segment->size_bytes,
        .custom_metadata = segment->custom_metadata,
        .remote_log_segment_state = REMOTE_COPY_STARTED,
        .txn_index_empty = segment->txn_index_empty,
        .tags = encode_stamp(&record->stamp, segment, arena),
    };
    value.segment_leader_epochs.items =
        arena_get(arena, segment->epoch_count * sizeof(*value.segment_leader_epochs.items));
    if (value.segment_leader_epochs.items == NULL || value.tags.null) return VIEW_NULL;
    for (uint32_t i = 0; i < segment->epoch_count; i++) {
        value.segment_leader_epochs.items[i].leader_epoch = segment->epochs[i].epoch;
        value.segment_leader_epochs.items[i].offset = segment->epochs[i].start;
    }
    return encode(&wire_remote_log_segment_metadata_record, TYPE_SEGMENT, &value, arena);
}

struct view remote_record_encode(const struct remote_record *record, struct arena *arena)
{
    if (record->segment.state == REMOTE_COPY_STARTED) return encode_segment(record, arena);
    assert(record->segment.state <= REMOTE_DELETE_FINISHED);
    struct remote_log_segment_metadata_update_record value = {
        .remote_log_segment_id.id = record->segment.id,
        .remote_log_segment_id.topic_id_partition.name = record->partition.topic,
        .remote_log_segment_id.topic_id_partition.id = record->partition.topic_id,
        .remote_log_segment_id.topic_id_partition.partition = record->partition.partition,
        .broker_id = record->broker_id,
        .event_timestamp_ms = record->event_wall_ms,
        .custom_metadata = record->segment.custom_metadata,
        .remote_log_segment_state = (int8_t)record->segment.state,
        .tags = encode_stamp(&record->stamp, NULL, arena),
    };
    if (value.tags.null) return VIEW_NULL;
    return encode(&wire_remote_log_segment_metadata_update_record, TYPE_UPDATE, &value, arena);
}

void remote_record_partition_key(struct uuid topic_id, int32_t partition, uint8_t out[4])
{
    /* Java's Objects.hash() of the id's low half, its high half and the partition. */
    uint32_t hash = 31U + (load_be32(topic_id.bytes + 8) ^ load_be32(topic_id.bytes + 12));
    hash = 31U * hash + (load_be32(topic_id.bytes) ^ load_be32(topic_id.bytes + 4));
    store_be32(out, 31U * hash + (uint32_t)partition);
}
