/* marker.h - the object that tells which cluster's copies a store holds.
 *
 * Its key identifies the cluster. Each has its own, so that clusters can share a store. When its
 * text changes, brokers look for their copies again. Kafka's plugins ignore it.
 *
 * Pure. Thread: any. */
#pragma once

#include "tier/format.h"

#define TIER_MARKER_NAME "dohle-cluster-" /* After the prefix, and before the cluster id. */
#define TIER_MARKER_TEXT                                                                           \
    "This store holds remote segments of the cluster whose id ends this object's name. Keep the "  \
    "object with them.\n"

/* Characters of the id that do not fit a key are percent-encoded. */
void tier_marker_key(const struct tier_format *format,
                     struct view cluster_id,
                     char key[IO_OBJECT_KEY_BYTES]);

/* Whether it is the key of any cluster's marker. */
bool tier_marker_is_key(const struct tier_format *format, const char *key);
