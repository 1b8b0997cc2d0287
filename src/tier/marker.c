/* marker.c - see marker.h. */
#include "tier/marker.h"

#include <stdio.h>

#include "text/percent.h"

#define ID_BYTES_MAX 64U

void tier_marker_key(const struct tier_format *format,
                     struct view cluster_id,
                     char key[IO_OBJECT_KEY_BYTES])
{
    char id[3 * ID_BYTES_MAX + 1];
    cluster_id.size = MIN(cluster_id.size, ID_BYTES_MAX);
    percent_encode_to(id, cluster_id, "!\"#$&'()*+,-.:;<=>?@[\\]^_`{|}~"); /* Not '/' or '%'. */
    (void)snprintf(key, IO_OBJECT_KEY_BYTES, "%s" TIER_MARKER_NAME "%s", format->prefix, id);
}

void tier_marker_proposal_key(const struct tier_format *format,
                              struct view cluster_id,
                              int64_t number,
                              char key[IO_OBJECT_KEY_BYTES])
{
    tier_marker_key(format, cluster_id, key);
    size_t size = strlen(key);
    (void)snprintf(key + size, IO_OBJECT_KEY_BYTES - size, TIER_PROPOSAL_NAME "%lld",
                   (long long)number);
}

bool tier_marker_is_key(const struct tier_format *format, const char *key)
{
    size_t size = strlen(format->prefix);
    return strncmp(key, format->prefix, size) == 0 &&
           strncmp(key + size, TIER_MARKER_NAME, strlen(TIER_MARKER_NAME)) == 0 &&
           strchr(key + size, '/') == NULL;
}
