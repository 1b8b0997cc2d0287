/* control_records.c - the records of a received Produce request, as `dohle consume --json` prints
 * them. */
#include "cli/server/control/control_command.h"
#include "gen/produce_request.h"
#include "record/legacy.h"

#define RECORDS_JSON_MAX (4u << 20) /* Of one request: compressed records can be of any size. */

struct listing {
    struct out json;
    struct compress_work work;
    struct view topic;
    int32_t partition;
};

static void put_bytes(struct out *out, const char *name, struct view bytes)
{
    if (bytes.null) {
        out_format(out, ",\"%s\":null", name);
    } else if (out_is_utf8(bytes)) {
        out_format(out, ",\"%s\":", name);
        out_quoted(out, bytes);
    } else {
        out_format(out, ",\"%sBase64\":\"", name);
        out_base64(out, bytes);
        out_char(out, '"');
    }
}

/* False: the listing is too large. */
static bool put_record(struct listing *listing, const struct record *record)
{
    struct out *out = &listing->json;
    if (out->size_bytes + record->key.size + record->value.size + record->header_bytes.size >
        RECORDS_JSON_MAX)
        return false;
    out_text(out, out->size_bytes > 0 ? ",{\"topic\":" : "{\"topic\":");
    out_quoted(out, listing->topic);
    out_format(out, ",\"partition\":%d,\"timestamp\":%lld", listing->partition,
               (long long)record->timestamp_ms);
    put_bytes(out, "key", record->key);
    put_bytes(out, "value", record->value);
    out_text(out, ",\"headers\":[");
    struct record_header header;
    uint32_t at = 0;
    for (int32_t i = 0; i < record->header_count && record_header_next(record, &at, &header); i++) {
        out_text(out, i > 0 ? ",{\"name\":" : "{\"name\":");
        out_quoted(out, header.key);
        put_bytes(out, "value", header.value);
        out_char(out, '}');
    }
    out_text(out, "]}");
    return true;
}

static bool put_batch(struct listing *listing, const struct batch_header *header, struct view batch)
{
    struct record record = {0};
    bool fits = true;
    if (header->magic < 2) {
        struct legacy_iter iter;
        legacy_iter_begin(&iter, &listing->work, batch);
        while (fits && legacy_next(&iter, &record))
            fits = put_record(listing, &record);
        return legacy_iter_end(&iter) == RECORD_OK && fits;
    }
    struct record_iter iter;
    record_iter_begin(&iter, &listing->work, header, batch);
    while (fits && record_next(&iter, &record))
        fits = put_record(listing, &record);
    return record_iter_end(&iter) == RECORD_OK && fits;
}

static bool put_batches(struct listing *listing, struct view records)
{
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    for (struct view batch; batch_next(&scan, &header, &batch);)
        if (batch_check(batch, BATCH_CHECK_CRC, &header) != RECORD_OK ||
            !put_batch(listing, &header, batch))
            return false;
    return scan.at == records.size;
}

/* Advance to the next partition of `names`, which has the name of a topic that was given by id. */
static bool next_partition(struct listing *listing, struct view *names)
{
    for (struct fault_name next; fault_name_next(names, &next);) {
        if (next.kind == FAULT_TOPIC) listing->topic = next.name;
        if (next.kind == FAULT_PARTITION) return true;
    }
    return false;
}

void control_put_records(struct out *out, const struct produce_request *request, struct view names)
{
    struct listing listing = {.topic = VIEW_EMPTY};
    bool whole = request != NULL;
    out_init(&listing.json, out->mem);
    compress_work_init(&listing.work, out->mem);
    for (int32_t t = 0; whole && t < request->topic_data.count; t++) {
        const struct produce_request_topic_produce_data *topic = &request->topic_data.items[t];
        for (int32_t p = 0; whole && p < topic->partition_data.count; p++) {
            listing.partition = topic->partition_data.items[p].index;
            whole = listing.partition >= 0 && next_partition(&listing, &names) &&
                    put_batches(&listing, topic->partition_data.items[p].records);
        }
    }
    if (whole && !listing.json.failed) {
        out_char(out, '[');
        out_view(out, out_so_far(&listing.json));
        out_char(out, ']');
    } else {
        out_text(out, "null");
    }
    compress_work_free(&listing.work);
    out_free(&listing.json);
}
