/* reachability.c - see reachability.h. */
#include "core/lifecycle/reachability.h"

#include "base/bytes.h"
#include "base/reader.h"

#define TAG        10027U
#define HEAD_BYTES 3U /* The tag and the size, as varints. */

_Static_assert(REACHABILITY_TAGS_BYTES - HEAD_BYTES < 128, "the size takes one byte");

void reachability_add(struct reachability *report, int32_t id, enum peer_state state)
{
    if (state == PEER_REACHED || report->count == REACHABILITY_PEERS_MAX) return;
    report->ids[report->count] = id;
    report->states[report->count++] = (uint8_t)state;
}

bool reachability_equal(const struct reachability *a, const struct reachability *b)
{
    return a->newest_epoch == b->newest_epoch && a->count == b->count &&
           memcmp(a->ids, b->ids, a->count * sizeof(a->ids[0])) == 0 &&
           memcmp(a->states, b->states, a->count) == 0;
}

enum peer_state reachability_of(const struct reachability *report, int32_t id, int64_t epoch)
{
    if (report->newest_epoch == 0) return PEER_REACHED;
    if (report->newest_epoch < epoch) return PEER_UNCONFIRMED;
    for (uint32_t i = 0; i < report->count; i++)
        if (report->ids[i] == id) return report->states[i];
    return PEER_REACHED;
}

struct view reachability_write(const struct reachability *report,
                               uint8_t out[REACHABILITY_TAGS_BYTES])
{
    if (report->newest_epoch == 0) return VIEW_EMPTY;
    uint32_t size = HEAD_BYTES + sizeof(int64_t);
    store_be64(out + HEAD_BYTES, (uint64_t)report->newest_epoch);
    for (uint32_t i = 0; i < report->count; i++) {
        store_be32(out + size, (uint32_t)report->ids[i]);
        size += sizeof(int32_t);
        out[size++] = report->states[i];
    }
    out[0] = (TAG & 0x7f) | 0x80;
    out[1] = TAG >> 7;
    out[2] = (uint8_t)(size - HEAD_BYTES);
    return view_of(out, size);
}

struct reachability reachability_read(struct view tags)
{
    struct reader value;
    struct reachability report = {0};
    if (!reader_find_tag(tags, TAG, &value)) return report;
    report.newest_epoch = (int64_t)reader_be64(&value);
    while (value.fault == READER_OK && reader_left(&value) > 0) {
        int32_t id = (int32_t)reader_be32(&value);
        uint8_t state = reader_u8(&value);
        reachability_add(&report, id, state <= PEER_SILENT ? state : PEER_UNCONFIRMED);
    }
    return value.fault == READER_OK ? report : (struct reachability){0};
}

enum isolation_level reachability_isolation(const struct peer_summary *peers)
{
    assert(peers->silent_count <= peers->count);
    if (peers->reports_fenced) return ISOLATION_FULL;
    if (peers->silent_count == 0) return ISOLATION_NONE;
    return peers->silent_count == peers->count ? ISOLATION_FULL : ISOLATION_PARTIAL;
}
