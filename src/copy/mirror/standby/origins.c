/* origins.c - see origins.h. */
#include "copy/mirror/standby/origins.h"

#include <stdio.h>

#define DIGITS           12
#define HASHES_PER_TOPIC 600U /* They share 32,767 bytes with a report. */

static uint64_t hash_acl(const struct backup_acl *acl)
{
    uint64_t codes = (uint64_t)(acl->resource_type << 24 | acl->pattern_type << 16 |
                                acl->operation << 8 | acl->permission);
    return map_hash(map_hash(map_hash(codes, acl->resource), acl->principal), acl->host);
}

/* The order of an entity's parts does not matter. */
static uint64_t hash_quota(const struct backup_quota *quota)
{
    uint64_t hash = map_hash(0, quota->key);
    backup_foreach (part, quota->entity)
        hash += map_hash(map_hash(1, part->name), part->value.null ? VIEW_EMPTY : part->value);
    return hash;
}

static struct view digits_of(uint64_t hash, char out[DIGITS + 1])
{
    (void)snprintf(out, DIGITS + 1, "%012llx", (unsigned long long)(hash >> 16));
    return view_of(out, DIGITS);
}

static bool is_copy(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return topic->local != NULL && mirror_is_of_source(mirror, topic);
}

struct names origins_read(struct mirror *mirror)
{
    struct names stored;
    uint32_t count = 0;
    backup_foreach (topic, mirror->topics)
        count += topic->access.size / DIGITS;
    if (!names_init(&stored, &mirror->arena, count, 0)) backup_out_of_memory();
    backup_foreach (topic, mirror->topics)
        for (uint32_t at = 0; at + DIGITS <= topic->access.size && is_copy(mirror, topic);
             at += DIGITS)
            (void)names_see(&stored, view_of(topic->access.data + at, DIGITS));
    return stored;
}

/* A leftover is listed with its bits inverted. A complete list ends with the hash 0. */
static enum origin origin_of(const struct names *stored, uint64_t hash)
{
    char text[DIGITS + 1];
    if (names_seen(stored, digits_of(hash, text)) > 0) return ORIGIN_SOURCE;
    return names_seen(stored, digits_of(~hash, text)) > 0 ||
                   names_seen(stored, digits_of(0, text)) == 0
               ? ORIGIN_UNKNOWN
               : ORIGIN_LOCAL;
}

enum origin origins_of_acl(const struct names *stored, const struct backup_acl *acl)
{
    return origin_of(stored, hash_acl(acl));
}

enum origin origins_of_quota(const struct names *stored, const struct backup_quota *quota)
{
    return origin_of(stored, hash_quota(quota));
}

/* The first topics get a part each. So do the last ones, because a topic may be deleted. */
void origins_update(struct mirror *mirror)
{
    const struct backup_state *source = &mirror->source;
    uint32_t count =
        source->acls.count + source->quotas.count + mirror->leftovers.access.acls.count + 1;
    char *text = backup_get(&mirror->arena, (size_t)count * DIGITS + 1);
    uint32_t size = 0, index = 0, copy_count = 0;
    backup_foreach (acl, source->acls)
        size += digits_of(hash_acl(acl), text + size).size;
    backup_foreach (quota, source->quotas)
        size += digits_of(hash_quota(quota), text + size).size;
    backup_foreach (acl, mirror->leftovers.access.acls)
        size += digits_of(~hash_acl(acl), text + size).size;
    size += digits_of(0, text + size).size;
    backup_foreach (topic, mirror->topics)
        copy_count += is_copy(mirror, topic);
    backup_foreach (topic, mirror->topics) {
        if (!is_copy(mirror, topic)) continue;
        uint32_t part = index * HASHES_PER_TOPIC < count ? index : copy_count - 1 - index;
        uint32_t start = MIN(part * HASHES_PER_TOPIC, count) * DIGITS;
        topic->access = view_of(text + start, MIN(size - start, HASHES_PER_TOPIC * DIGITS));
        index++;
    }
}
