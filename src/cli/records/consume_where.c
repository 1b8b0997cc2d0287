/* consume_where.c - from an offset, from the end, or from a time. See consume.h. */
#include <errno.h>
#include <stdlib.h>

#include "cli/records/consume.h"
#include "cli/timestamp.h"

static bool parse_number(const char *text, int64_t *out)
{
    char *end = NULL;
    if (*text == '\0' || *text == '+' || *text == ' ') return false;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return *end == '\0' && errno == 0 && *out != INT64_MIN;
}

bool consume_from_parse(const char *text, int64_t wall_ms, struct consume_from *out)
{
    if (!parse_number(text, &out->number)) {
        int64_t ms;
        /* A malformed offset must not become a time in 1970. */
        if (text[strspn(text, "0123456789 \t\r\n\v\f")] == '\0') return false;
        if (!timestamp_parse(text, wall_ms, &ms)) return false;
        out->where = ms >= 0                  ? CONSUME_TIME
                     : ms == TIMESTAMP_LATEST ? CONSUME_END
                                              : CONSUME_BEGINNING;
        out->number = MAX(ms, 0);
        return true;
    }
    out->where = out->number < 0 || text[0] == '-' ? CONSUME_LAST : CONSUME_OFFSET;
    if (out->number < 0) out->number = -out->number;
    return true;
}

bool consume_where(struct talk *talk, struct offset_rows *rows, const struct consume_from *where)
{
    if (where->where == CONSUME_TIME) return offsets_list_time(talk, rows, where->number);
    for (struct offset_row *row = rows->items; row < rows->items + rows->count; row++) {
        int64_t end = row->stable >= 0 ? row->stable : row->end;
        if (row->error != KAFKA_NONE) continue;
        switch (where->where) {
        case CONSUME_END: row->target = end; break;
        case CONSUME_OFFSET: row->target = MAX(where->number, row->start); break;
        case CONSUME_LAST: row->target = MAX(end - where->number, row->start); break;
        default: row->target = row->start; break;
        }
    }
    return true;
}
