/* failover_report.c - see failover_report.h. */
#include "core/lifecycle/failover_report.h"

#include "base/bytes.h"
#include "base/reader.h"

#define TAG        10028U
#define HEAD_BYTES 3U /* The tag and the size, as varints. */

void failover_report_write(struct failover_report report, uint8_t out[FAILOVER_REPORT_BYTES])
{
    out[0] = (TAG & 0x7f) | 0x80;
    out[1] = TAG >> 7;
    out[2] = FAILOVER_REPORT_BYTES - HEAD_BYTES;
    store_be32(out + HEAD_BYTES, (uint32_t)report.min_insync);
    store_be32(out + HEAD_BYTES + 4, (uint32_t)report.silent_id);
    store_be32(out + HEAD_BYTES + 8, (uint32_t)report.silent_ms);
}

struct failover_report failover_report_read(struct view tags)
{
    struct reader value;
    struct failover_report report, none = {.silent_id = -1};
    if (!reader_find_tag(tags, TAG, &value)) return none;
    report.min_insync = (int32_t)reader_be32(&value);
    report.silent_id = (int32_t)reader_be32(&value);
    report.silent_ms = (int32_t)reader_be32(&value);
    return value.fault == READER_OK ? report : none;
}
