/* remote_report.c - see remote_report.h. */
#include "core/tier/remote_report.h"

#include "base/reader.h"
#include "core/join.h"
#include "core/tagged_field.h"

#define TAG 10003U

enum { FLAG_LOADED = 1, FLAG_FAILING = 2 };

bool remote_report_requested(struct view request_tags)
{
    struct reader unused;
    return reader_find_tag(request_tags, TAG, &unused);
}

struct view remote_report_encode(struct arena *arena, const struct remote_report *report)
{
    uint8_t head[19], length[2];
    assert(report->copy_problem.size <= INT16_MAX);
    assert(report->delete_problem.size <= INT16_MAX);
    store_be64(head, report->remote_bytes);
    store_be64(head + 8, report->lag_bytes);
    head[16] = (uint8_t)((report->loaded ? FLAG_LOADED : 0) | (report->failing ? FLAG_FAILING : 0));
    store_be16(head + 17, (uint16_t)report->copy_problem.size);
    store_be16(length, (uint16_t)report->delete_problem.size);
    struct view value = JOIN(arena, view_of(head, sizeof(head)), report->copy_problem,
                             view_of(length, sizeof(length)), report->delete_problem);
    return value.null ? VIEW_NULL : tagged_field_encode(arena, TAG, value);
}

static struct view read_text(struct reader *in)
{
    uint16_t size = reader_be16(in);
    const uint8_t *text = reader_take(in, size);
    return text == NULL ? VIEW_EMPTY : view_of(text, size);
}

bool remote_report_decode(struct view tags, struct remote_report *out)
{
    struct reader in;
    if (!reader_find_tag(tags, TAG, &in)) return false;
    out->remote_bytes = reader_be64(&in);
    out->lag_bytes = reader_be64(&in);
    uint8_t flags = reader_u8(&in);
    out->loaded = (flags & FLAG_LOADED) != 0;
    out->failing = (flags & FLAG_FAILING) != 0;
    out->copy_problem = read_text(&in);
    out->delete_problem = read_text(&in);
    return in.fault == READER_OK;
}
