/* heal_plan.c - see heal_plan.h. */
#include "core/replication/heal_plan.h"

#include "base/bytes.h"
#include "base/reader.h"
#include "core/tagged_field.h"

#define FETCH_TAG     10022U
#define SET_ASIDE_TAG 10023U

/* A source that keeps failing must not block the operator's way out. */
#define ATTEMPTS_BEFORE_GIVING_UP 4U

enum heal_outcome heal_outcome_of(const struct heal_search *search)
{
    if (search->must_wait) return HEAL_RETRY;
    if (search->accepted)
        return search->source_failed && search->attempts < ATTEMPTS_BEFORE_GIVING_UP ? HEAL_RETRY
                                                                                     : HEAL_GIVE_UP;
    return search->replica_down || search->source_failed ? HEAL_RETRY : HEAL_NO_COPY;
}

static bool is_recent(const struct heal_splice *splice)
{
    return splice->age_ms < splice->delete_retention_ms / 2 - splice->clock_lag_ms;
}

static bool may_have_deleted_key(const struct heal_splice *splice)
{
    return splice->compacted && splice->source_behind && !is_recent(splice);
}

/* Replicas compact at different times. The source may still have a value whose tombstone this log
 * has removed, or lack a tombstone whose older value this log still has. The same goes for a marker
 * whose records this log still has, even if its cleaner has passed them. Half of the retention
 * allows for wrong clocks, as in catch_up.h.
 *
 * Sizes alone do not show which copy has more records: they also depend on compression,
 * and on the delete horizon that each replica chooses. */
bool heal_splice_is_safe(const struct heal_splice *splice)
{
    if (splice->unreplayed && splice->transactional) return false;
    if (may_have_deleted_key(splice)) return false;
    if (splice->fetched_bytes == splice->had_bytes) return true;
    if (!splice->compacted)
        return !splice->may_hide_gap || splice->fetched_bytes < splice->had_bytes;
    if (splice->cleaned && !splice->has_markers && splice->fetched_bytes < splice->had_bytes)
        return true;
    return is_recent(splice);
}

bool heal_partial_splice_is_safe(const struct heal_splice *splice)
{
    return heal_splice_is_safe(splice) ||
           (splice->fetched_bytes <= splice->had_bytes && !may_have_deleted_key(splice));
}

bool heal_fetch_is_tagged(struct view tags)
{
    struct reader unused;
    return reader_find_tag(tags, FETCH_TAG, &unused);
}

struct view heal_peer_write(struct arena *arena, struct heal_peer peer)
{
    uint8_t value[4 * sizeof(int64_t) + 2];
    uint8_t *second = value + sizeof(int64_t) + 1;
    store_be64(value, (uint64_t)peer.damage_end);
    value[sizeof(int64_t)] = peer.has_damage;
    store_be64(second, (uint64_t)peer.sparse_end);
    second[sizeof(int64_t)] = peer.has_unaccepted_loss;
    store_be64(second + sizeof(int64_t) + 1, (uint64_t)peer.cleaned_end);
    store_be64(second + 2 * sizeof(int64_t) + 1, (uint64_t)peer.wall_ms);
    return tagged_field_encode(arena, FETCH_TAG, view_of(value, sizeof(value)));
}

bool heal_peer_read(struct view tags, struct heal_peer *out)
{
    struct reader in;
    if (!reader_find_tag(tags, FETCH_TAG, &in)) return false;
    out->damage_end = (int64_t)reader_be64(&in);
    out->has_damage = reader_u8(&in) != 0;
    out->sparse_end = (int64_t)reader_be64(&in);
    out->has_unaccepted_loss = reader_left(&in) > 0 && reader_u8(&in) != 0;
    out->cleaned_end = reader_left(&in) > 0 ? (int64_t)reader_be64(&in) : 0;
    out->wall_ms = reader_left(&in) > 0 ? (int64_t)reader_be64(&in) : 0;
    out->is_known = in.fault == READER_OK;
    return out->is_known;
}

/* A broker that ignores the tag reads only up to its high watermark, which may be stale. */
bool heal_response_is_conclusive(const struct heal_peer *peer, uint32_t record_bytes)
{
    return peer->is_known || record_bytes > 0;
}

struct view heal_wanted_write(struct arena *arena, const struct heal_wanted *wanted)
{
    uint8_t value[sizeof(wanted->topic_id) + 2 * sizeof(int32_t) + sizeof(int64_t)];
    uint8_t *numbers = value + sizeof(wanted->topic_id);
    memcpy(value, wanted->topic_id.bytes, sizeof(wanted->topic_id));
    store_be32(numbers, (uint32_t)wanted->partition);
    store_be32(numbers + sizeof(int32_t), (uint32_t)wanted->epoch);
    store_be64(numbers + 2 * sizeof(int32_t), (uint64_t)wanted->offset);
    return tagged_field_encode(arena, SET_ASIDE_TAG, view_of(value, sizeof(value)));
}

bool heal_wanted_read(struct view tags, struct heal_wanted *out)
{
    struct reader in;
    if (!reader_find_tag(tags, SET_ASIDE_TAG, &in)) return false;
    const uint8_t *id = reader_take(&in, sizeof(out->topic_id));
    out->partition = (int32_t)reader_be32(&in);
    out->epoch = (int32_t)reader_be32(&in);
    out->offset = (int64_t)reader_be64(&in);
    if (in.fault != READER_OK || out->offset < 0) return false;
    memcpy(out->topic_id.bytes, id, sizeof(out->topic_id));
    return true;
}

struct view heal_found_write(struct arena *arena, const struct heal_found *found)
{
    uint32_t size = sizeof(found->next) + found->batches.size;
    uint8_t *value = arena_take(arena, size);
    if (value == NULL) return VIEW_NULL;
    store_be64(value, (uint64_t)found->next);
    if (found->batches.size > 0)
        memcpy(value + sizeof(found->next), found->batches.data, found->batches.size);
    return tagged_field_encode(arena, SET_ASIDE_TAG, view_of(value, size));
}

bool heal_found_read(struct view tags, struct heal_found *out)
{
    struct reader in;
    if (!reader_find_tag(tags, SET_ASIDE_TAG, &in)) return false;
    out->next = (int64_t)reader_be64(&in);
    uint32_t size = (uint32_t)reader_left(&in);
    out->batches = view_of(reader_take(&in, size), size);
    return in.fault == READER_OK;
}
