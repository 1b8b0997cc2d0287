/* partition_metadata.c - see partition_metadata.h. */
#include "log/format/partition_metadata.h"

#include <stdio.h>

#include "log/format/meta_properties.h"

uint32_t partition_metadata_print(struct uuid topic_id, char text[PARTITION_METADATA_BYTES])
{
    char id[23];
    log_uuid_print(topic_id, id);
    int length = snprintf(text, PARTITION_METADATA_BYTES, "version: 0\ntopic_id: %s", id);
    assert(length == 44 - 1);
    return (uint32_t)length;
}

bool partition_metadata_parse(struct view text, struct uuid *out)
{
    static const char head[] = "version: 0\ntopic_id: ";
    uint32_t size = sizeof(head) - 1;
    if (text.size < size + 22 || memcmp(text.data, head, size) != 0) return false;
    for (uint32_t i = size + 22; i < text.size; i++)
        if (text.data[i] != '\n' && text.data[i] != '\r') return false;
    return log_uuid_parse(view_of(text.data + size, 22), out) && !uuid_is_zero(*out);
}

bool partition_metadata_ids_similar(struct uuid a, struct uuid b)
{
    char texts[2][PARTITION_METADATA_BYTES];
    uint32_t size = partition_metadata_print(a, texts[0]);
    uint32_t differing = 0;
    if (partition_metadata_print(b, texts[1]) != size) return false;
    for (uint32_t i = 0; i < size; i++)
        differing += texts[0][i] != texts[1][i];
    return differing <= 1;
}

bool partition_metadata_ids_differ(struct uuid a, struct uuid b)
{
    return !uuid_is_zero(a) && !uuid_is_zero(b) && !partition_metadata_ids_similar(a, b);
}
