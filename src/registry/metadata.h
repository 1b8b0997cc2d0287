/* metadata.h - a schema's metadata, as the JSON of record_json_metadata(). Empty or null: none.
 * Results are in the arena, which fails if there is no memory. */
#pragma once

#include "base/arena.h"
#include "core/registry/registry_record.h"

/* Numbers the versions of a subject, so that equal texts can be registered twice. */
#define REGISTRY_VERSION_PROPERTY VIEW("confluent:version")

/* Null if there is no such property. */
struct view registry_metadata_get(struct arena *arena, struct view metadata, struct view name);

/* Whether it has all of these properties, with these values. */
bool registry_metadata_has(struct arena *arena,
                           struct view metadata,
                           const struct registry_member *properties,
                           uint32_t count);

/* With the property set, or removed if `value` is null. */
struct view registry_metadata_set(struct arena *arena,
                                  struct view metadata,
                                  struct view name,
                                  struct view value);

/* Properties of `over` replace those of `base`; tags and sensitive names add up. */
struct view registry_metadata_merge(struct arena *arena, struct view base, struct view over);
