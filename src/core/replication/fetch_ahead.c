/* fetch_ahead.c - see fetch_ahead.h. */
#include "core/replication/fetch_ahead.h"

#include "base/bytes.h"
#include "base/reader.h"
#include "core/tagged_field.h"

#define UNSENT_TAG 10024U
#define AHEAD_TAG  10025U

struct view fetch_unsent_tags(void)
{
    static const uint8_t tags[] = {UNSENT_TAG % 0x80 + 0x80, UNSENT_TAG / 0x80, 0};
    return view_of(tags, sizeof(tags));
}

bool fetch_has_unsent(struct view tags)
{
    struct reader unused;
    return reader_find_tag(tags, UNSENT_TAG, &unused);
}

struct view fetch_ahead_write(struct arena *arena, uint32_t offsets)
{
    uint8_t value[sizeof(offsets)];
    store_be32(value, offsets);
    return tagged_field_encode(arena, AHEAD_TAG, view_of(value, sizeof(value)));
}

uint32_t fetch_ahead_read(struct view tags, int64_t fetch_offset)
{
    struct reader in;
    if (fetch_offset < 0 || !reader_find_tag(tags, AHEAD_TAG, &in)) return 0;
    uint32_t offsets = reader_be32(&in);
    return in.fault == READER_OK && offsets <= INT64_MAX - fetch_offset ? offsets : 0;
}
