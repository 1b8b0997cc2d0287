/* offsets.c - see offsets.h.
 *
 * A group's offsets are in a map by partition and topic, and in a list for each topic. Those of
 * open transactions lie apart, in the order of their records, until their marker comes; each is
 * also in the set of its partition and in that of its producer, so that neither a lookup of a
 * partition nor a marker looks at all of them. A set ends with its last offset. */
#include "core/group/offsets.h"

#include "base/bytes.h"
#include "core/group/offsets_internal.h"
#include "core/metadata/copies.h"
#include "core/restore.h"
#include "gen/offset_commit_key.h"
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_value.h"

#define OFFSET_RECORD_VERSION        4
#define OFFSET_RECORD_VERSION_EXPIRY 1 /* The only one that carries an explicit expiry. */
#define OFFSET_KEY_BYTES             (4u + INT16_MAX)

/* ---- where they are -------------------------------------------------------------------------- */

/* The map's key of a partition, in `bytes`; null: a name that no topic can have. */
static struct view offset_key(uint8_t bytes[OFFSET_KEY_BYTES], struct view topic, int32_t partition)
{
    if (topic.null || topic.size > INT16_MAX) return VIEW_NULL;
    store_be32(bytes, (uint32_t)partition);
    if (topic.size > 0) memcpy(bytes + 4, topic.data, topic.size);
    return view_of(bytes, 4 + topic.size);
}

static struct offset *offset_find(const struct group *group, struct view topic, int32_t partition)
{
    uint8_t bytes[OFFSET_KEY_BYTES];
    struct view key = offset_key(bytes, topic, partition);
    struct map_node *node = key.null ? NULL : map_find(&group->offsets, key);
    return node == NULL ? NULL : container_of(node, struct offset, node);
}

static struct offset_topic *topic_find(const struct group *group, struct view name)
{
    struct map_node *node = map_find(&group->topics, name);
    return node == NULL ? NULL : container_of(node, struct offset_topic, by_name);
}

static struct topic_entry *entry_make(struct groups *groups, struct view name)
{
    struct map_node *node = map_find(&groups->topic_index, name);
    if (node != NULL) return container_of(node, struct topic_entry, by_name);
    struct topic_entry *entry = mem_get(groups->mem, sizeof(*entry) + name.size);
    if (entry == NULL) return NULL;
    if (name.size > 0) memcpy(entry + 1, name.data, name.size);
    entry->by_name.key = view_of(entry + 1, name.size);
    list_init(&entry->users);
    list_init(&entry->unpurged);
    list_init(&entry->deleted);
    if (map_insert(&groups->topic_index, &entry->by_name)) return entry;
    return mem_put(groups->mem, entry, sizeof(*entry) + name.size);
}

static void entry_drop_if_unused(struct groups *groups, struct topic_entry *entry)
{
    if (!list_empty(&entry->users) || !list_empty(&entry->unpurged)) return;
    map_remove(&groups->topic_index, &entry->by_name);
    list_remove(&entry->deleted);
    mem_put(groups->mem, entry, sizeof(*entry) + entry->by_name.key.size);
}

static struct offset_topic *topic_make(struct group *group, struct view name)
{
    struct offset_topic *topic = topic_find(group, name);
    if (topic != NULL) return topic;
    struct topic_entry *entry = entry_make(group->groups, name);
    if (entry == NULL) return NULL;
    topic = mem_get(group->groups->mem, sizeof(*topic));
    if (topic != NULL) topic->by_name.key = topic->name = entry->by_name.key;
    if (topic == NULL || !map_insert(&group->topics, &topic->by_name)) {
        entry_drop_if_unused(group->groups, entry);
        return mem_put(group->groups->mem, topic, sizeof(*topic));
    }
    topic->group = group;
    topic->entry = entry;
    list_init(&topic->offsets);
    list_append(&entry->users, &topic->in_entry);
    list_append(&group->topic_list, &topic->link);
    return topic;
}

static void topic_drop_if_empty(struct group *group, struct offset_topic *topic)
{
    if (topic->count > 0) return;
    map_remove(&group->topics, &topic->by_name);
    list_remove(&topic->link);
    list_remove(&topic->in_entry);
    entry_drop_if_unused(group->groups, topic->entry);
    mem_put(group->groups->mem, topic, sizeof(*topic));
}

struct offset *offsets_next(const struct group *group, const struct offset *offset)
{
    if (offset != NULL && offset->link.next != &offset->topic->offsets)
        return container_of(offset->link.next, struct offset, link);
    struct list *next = offset == NULL ? group->topic_list.next : offset->topic->link.next;
    if (next == &group->topic_list) return NULL;
    const struct offset_topic *topic = container_of(next, struct offset_topic, link);
    assert(topic->count > 0);
    return container_of(topic->offsets.next, struct offset, link);
}

static struct offset *offset_make(struct group *group, struct view name, int32_t partition)
{
    struct offset *offset = offset_find(group, name, partition);
    if (offset != NULL) return offset;
    struct offset_topic *topic = topic_make(group, name);
    if (topic == NULL) return NULL;
    size_t size = sizeof(*offset) + 4 + name.size;
    offset = mem_get(group->groups->mem, size);
    if (offset != NULL) {
        offset->node.key = offset_key((uint8_t *)(offset + 1), name, partition);
        offset->partition = partition;
        offset->topic = topic;
        offset->value.metadata = VIEW_NULL;
        if (!map_insert(&group->offsets, &offset->node))
            offset = mem_put(group->groups->mem, offset, size);
    }
    if (offset == NULL) {
        topic_drop_if_empty(group, topic);
        return NULL;
    }
    list_append(&topic->offsets, &offset->link);
    topic->count++;
    return offset;
}

static void offset_drop(struct group *group, struct offset *offset)
{
    struct offset_topic *topic = offset->topic;
    if (group->groups->expiring_offset == offset)
        group->groups->expiring_offset = offsets_next(group, offset);
    map_remove(&group->offsets, &offset->node);
    list_remove(&offset->link);
    topic->count--;
    group_text_free(group->groups->mem, &offset->value.metadata);
    mem_put(group->groups->mem, offset, sizeof(*offset) + 4 + topic->name.size);
    topic_drop_if_empty(group, topic);
}

void offsets_free(struct group *group, uint32_t count_max)
{
    uint32_t count = MIN(count_max, group->offsets.count);
    group->groups->work += count;
    while (count-- > 0)
        offset_drop(group, offsets_next(group, NULL));
}

/* ---- open transactions ----------------------------------------------------------------------- */

static struct pending_set *pending_set(const struct map *map, uint64_t key)
{
    struct map_node *node = map_find(map, view_of(&key, sizeof(key)));
    return node == NULL ? NULL : container_of(node, struct pending_set, node);
}

static bool place_take(struct groups *groups,
                       struct map *map,
                       uint64_t key,
                       struct pending_place *place)
{
    struct pending_set *set = pending_set(map, key);
    assert(place->set == NULL);
    if (set == NULL) {
        set = mem_get(groups->mem, sizeof(*set));
        if (set == NULL) return false;
        set->key = key;
        set->map = map;
        set->node.key = view_of(&set->key, sizeof(set->key));
        list_init(&set->offsets);
        if (!map_insert(map, &set->node)) {
            mem_put(groups->mem, set, sizeof(*set));
            return false;
        }
    }
    list_append(&set->offsets, &place->link);
    place->set = set;
    return true;
}

static void place_leave(struct groups *groups, struct pending_place *place)
{
    struct pending_set *set = place->set;
    if (set == NULL) return;
    place->set = NULL;
    list_remove(&place->link);
    if (!list_empty(&set->offsets)) return;
    map_remove(set->map, &set->node);
    mem_put(groups->mem, set, sizeof(*set));
}

static void pending_drop(struct groups *groups, struct pending_offset *pending)
{
    place_leave(groups, &pending->of_partition);
    place_leave(groups, &pending->of_producer);
    list_remove(&pending->link);
    group_text_free(groups->mem, &pending->value.metadata);
    mem_put(groups->mem, pending, sizeof(*pending) + pending->group.size + pending->topic.size);
}

void offsets_pending_free(struct groups *groups)
{
    list_foreach (link, &groups->pending_offsets)
        pending_drop(groups, container_of(link, struct pending_offset, link));
    assert(groups->pending_by_partition.count == 0);
    assert(groups->pending_by_producer.count == 0);
    map_free(&groups->pending_by_partition);
    map_free(&groups->pending_by_producer);
}

static bool pending_is(const struct pending_offset *pending, const struct offset_commit_key *key)
{
    return pending->partition == key->partition && view_equal(pending->group, key->group) &&
           view_equal(pending->topic, key->topic);
}

static uint64_t pending_hash(const struct groups *groups, const struct offset_commit_key *key)
{
    uint64_t of_group = map_hash(groups->seed, key->group);
    return map_hash(of_group + (uint32_t)key->partition, key->topic);
}

/* The oldest that an open transaction holds for this partition, or NULL. O(1) whatever else is
 * held. */
static struct pending_offset *pending_find(const struct groups *groups,
                                           const struct offset_commit_key *key)
{
    if (list_empty(&groups->pending_offsets)) return NULL;
    struct pending_set *set = pending_set(&groups->pending_by_partition, pending_hash(groups, key));
    if (set == NULL) return NULL;
    list_foreach (link, &set->offsets) {
        struct pending_offset *pending =
            container_of(link, struct pending_offset, of_partition.link);
        if (pending_is(pending, key)) return pending;
    }
    return NULL;
}

static bool pending_any(const struct groups *groups, const struct offset_commit_key *key)
{
    return pending_find(groups, key) != NULL;
}

bool offsets_is_pending(const struct offset *offset)
{
    const struct group *group = offset->topic->group;
    struct offset_commit_key key = {
        .group = group->id, .topic = offset->topic->name, .partition = offset->partition};
    return pending_any(group->groups, &key);
}

/* The oldest that this producer's open transaction holds, or NULL. */
static struct pending_offset *pending_of_producer(const struct groups *groups, int64_t producer_id)
{
    struct pending_set *set = pending_set(&groups->pending_by_producer, (uint64_t)producer_id);
    if (set == NULL) return NULL;
    assert(!list_empty(&set->offsets));
    return container_of(set->offsets.next, struct pending_offset, of_producer.link);
}

struct offsets_open offsets_open(const struct groups *groups, struct view group_id)
{
    struct offsets_open out = {.count = 0};
    list_foreach (link, &groups->pending_offsets) {
        const struct pending_offset *pending = container_of(link, struct pending_offset, link);
        if (!group_id.null && !view_equal(pending->group, group_id)) continue;
        if (out.count++ > 0) continue;
        out.producer_id = pending->producer_id;
        out.record_offset = pending->value.record_offset;
    }
    return out;
}

static void pending_forget(struct groups *groups, const struct offset_commit_key *key)
{
    struct pending_offset *pending;
    while ((pending = pending_find(groups, key)) != NULL)
        pending_drop(groups, pending);
}

/* ---- records in ------------------------------------------------------------------------------ */

static bool value_take(struct groups *groups,
                       struct offset_value *out,
                       const struct offset_commit_value *in,
                       int64_t record_offset)
{
    if (!group_text_set(groups->mem, &out->metadata, in->metadata)) return false;
    out->offset = in->offset;
    out->leader_epoch = in->leader_epoch;
    out->commit_ms = in->commit_timestamp;
    out->expire_ms = in->expire_timestamp;
    out->topic_id = in->topic_id;
    out->record_offset = record_offset;
    return true;
}

static enum groups_result pending_put(struct groups *groups,
                                      const struct offset_commit_key *key,
                                      const struct offset_commit_value *in,
                                      struct groups_place place)
{
    size_t names = (size_t)key->group.size + key->topic.size;
    struct pending_offset *pending = mem_get(groups->mem, sizeof(*pending) + names);
    if (pending == NULL) return GROUPS_E_MEMORY;
    uint8_t *at = (uint8_t *)(pending + 1);
    pending->producer_id = place.producer_id;
    pending->partition = key->partition;
    pending->value.metadata = VIEW_NULL;
    if (key->group.size > 0) memcpy(at, key->group.data, key->group.size);
    pending->group = view_of(at, key->group.size);
    if (key->topic.size > 0) memcpy(at + key->group.size, key->topic.data, key->topic.size);
    pending->topic = view_of(at + key->group.size, key->topic.size);
    list_init(&pending->link);
    if (!value_take(groups, &pending->value, in, place.offset) ||
        !place_take(groups, &groups->pending_by_partition, pending_hash(groups, key),
                    &pending->of_partition) ||
        !place_take(groups, &groups->pending_by_producer, (uint64_t)place.producer_id,
                    &pending->of_producer)) {
        pending_drop(groups, pending);
        return GROUPS_E_MEMORY;
    }
    list_append(&groups->pending_offsets, &pending->link);
    return GROUPS_OK;
}

static enum groups_result apply_commit(struct groups *groups,
                                       const struct offset_commit_key *key,
                                       const struct offset_commit_value *in,
                                       struct groups_place place)
{
    struct group *group = groups_find(groups, key->group);
    if (in == NULL) {
        struct offset *offset =
            group == NULL ? NULL : offset_find(group, key->topic, key->partition);
        if (offset != NULL) offset_drop(group, offset);
        pending_forget(groups, key);
        return GROUPS_OK;
    }
    groups->offset_end = MAX(groups->offset_end, place.offset + 1);
    if (group == NULL) group = group_new(groups, key->group); /* It has only offsets. */
    if (group == NULL) return GROUPS_E_MEMORY;
    if (place.producer_id >= 0) return pending_put(groups, key, in, place);
    /* This record supersedes them; their tombstone would delete the new offset. */
    for (struct pending_offset *old;
         (old = pending_find(groups, key)) != NULL && old->topic_deleted;)
        pending_drop(groups, old);
    struct offset *offset = offset_make(group, key->topic, key->partition);
    if (offset != NULL && value_take(groups, &offset->value, in, place.offset)) return GROUPS_OK;
    return GROUPS_E_MEMORY;
}

enum groups_result offsets_apply(struct groups *groups,
                                 struct arena *arena,
                                 const struct step_record *record,
                                 struct groups_place place)
{
    const void *key, *value;
    enum groups_result result =
        group_record_decode(arena, &wire_offset_commit_key, record->key.bytes, &key);
    if (result == GROUPS_OK)
        result = group_record_decode(arena, &wire_offset_commit_value, record->value.bytes, &value);
    return result == GROUPS_OK ? apply_commit(groups, key, value, place) : result;
}

/* A transaction has ended: of two offsets for a partition the one that was written later counts. */
enum groups_result offsets_load_marker(struct groups *groups, int64_t producer_id, bool committed)
{
    struct pending_offset *pending;
    while ((pending = pending_of_producer(groups, producer_id)) != NULL) {
        struct group *group = groups_find(groups, pending->group);
        struct offset *offset = NULL;
        bool had = group != NULL && offset_find(group, pending->topic, pending->partition) != NULL;
        if (committed && !pending->topic_deleted) {
            /* It is missing if it changed its type, and the new type's records were compacted. */
            if (group == NULL) group = group_new(groups, pending->group);
            if (group != NULL) offset = offset_make(group, pending->topic, pending->partition);
            if (offset == NULL) return GROUPS_E_MEMORY;
        }
        if (offset != NULL &&
            (!had || pending->value.record_offset > offset->value.record_offset)) {
            group_text_free(groups->mem, &offset->value.metadata);
            offset->value = pending->value;
            pending->value.metadata = VIEW_NULL; /* It has moved. */
        }
        pending_drop(groups, pending);
    }
    return GROUPS_OK;
}

/* ---- records out ----------------------------------------------------------------------------- */

static bool record_put(struct step *step,
                       const struct offset_commit_key *key,
                       const struct offset_commit_value *value)
{
    bool expires = value != NULL && value->expire_timestamp >= 0;
    struct step_part part = {
        .message = &wire_offset_commit_value,
        .value = value,
        .version = expires ? OFFSET_RECORD_VERSION_EXPIRY : OFFSET_RECORD_VERSION,
    };
    return group_record_put(step, &wire_offset_commit_key, key, part);
}

bool offsets_tombstone_put(struct step *step,
                           struct view group,
                           struct view topic,
                           int32_t partition)
{
    struct offset_commit_key key = {.group = group, .topic = topic, .partition = partition};
    return record_put(step, &key, NULL);
}

enum step_result offsets_tombstones(struct group *group, struct step *step)
{
    list_foreach (at, &group->topic_list) {
        struct offset_topic *topic = container_of(at, struct offset_topic, link);
        list_foreach (link, &topic->offsets) {
            const struct offset *offset = container_of(link, struct offset, link);
            if (group_step_is_full(step)) return STEP_MORE;
            if (!offsets_tombstone_put(step, group->id, topic->name, offset->partition))
                return STEP_E_MEMORY;
        }
    }
    list_foreach (link, &group->groups->pending_offsets) {
        const struct pending_offset *pending = container_of(link, struct pending_offset, link);
        if (!view_equal(pending->group, group->id)) continue;
        if (group_step_is_full(step)) return STEP_MORE;
        if (!offsets_tombstone_put(step, group->id, pending->topic, pending->partition))
            return STEP_E_MEMORY;
    }
    return STEP_DONE;
}

/* ---- commit ---------------------------------------------------------------------------------- */

enum kafka_error offsets_commit_check(struct groups *groups,
                                      const struct step *step,
                                      const struct offsets_commit *in)
{
    struct group *group = groups_find(groups, in->group_id);
    groups_begin(groups, step);
    if (in->group_id.null) return KAFKA_INVALID_GROUP_ID;
    if (group != NULL && group->status == GROUP_UNLOADED) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (group != NULL) return group->type->check_commit(group, in, step->caller.version);
    if (in->generation < 0) return KAFKA_NONE; /* The first offset creates the group. */
    /* A member from the source of a copy must join again. GROUP_ID_NOT_FOUND would be fatal. */
    if (groups->image != NULL && copies_have_existed(groups->image)) return KAFKA_UNKNOWN_MEMBER_ID;
    return in->transactional || step->caller.version >= 9 ? KAFKA_GROUP_ID_NOT_FOUND
                                                          : KAFKA_ILLEGAL_GENERATION;
}

/* As Kafka counts: characters beyond the first plane are two. */
static uint32_t utf16_units(struct view text)
{
    uint32_t units = 0;
    for (uint32_t i = 0; i < text.size; i++) {
        units += (text.data[i] & 0xc0) != 0x80;
        units += text.data[i] >= 0xf0;
    }
    return units;
}

enum kafka_error offsets_commit_put(const struct groups *groups,
                                    struct step *step,
                                    const struct offsets_commit *commit,
                                    const struct offsets_put *put)
{
    struct offset_commit_key key = {
        .group = commit->group_id, .topic = put->topic, .partition = put->in->partition_index};
    struct offset_commit_value value;
    struct view metadata = put->in->committed_metadata;
    if (!metadata.null && utf16_units(metadata) > groups->options.metadata_max_bytes &&
        !view_is(commit->group_id, MIRROR_GROUP))
        return KAFKA_OFFSET_METADATA_TOO_LARGE;
    const struct group *group = groups_find(groups, commit->group_id);
    bool checks = group != NULL && group->type->check_offset != NULL;
    enum kafka_error error = checks ? group->type->check_offset(group, commit, put) : KAFKA_NONE;
    if (error != KAFKA_NONE) return error;
    wire_defaults(&wire_offset_commit_value, &value);
    value.offset = put->in->committed_offset;
    value.leader_epoch = put->in->committed_leader_epoch;
    value.metadata = metadata.null ? VIEW_EMPTY : metadata;
    value.commit_timestamp = step->wall_ms;
    value.expire_timestamp =
        commit->retention_ms < 0
            ? -1
            : step->wall_ms + MIN(commit->retention_ms, INT64_MAX - MAX(step->wall_ms, 0));
    value.topic_id = put->topic_id;
    return record_put(step, &key, &value) ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}

enum kafka_error offsets_commit_error(const struct step *step, enum kafka_error error)
{
    bool too_large = error == KAFKA_UNKNOWN_SERVER_ERROR && !step->arena->failed;
    return too_large ? KAFKA_INVALID_COMMIT_OFFSET_SIZE : error;
}

/* ---- reads ----------------------------------------------------------------------------------- */

enum kafka_error offsets_fetch_check(const struct groups *groups,
                                     struct view group_id,
                                     struct view member_id,
                                     int32_t epoch)
{
    const struct group *group = groups_find(groups, group_id);
    if (group == NULL || group->type->check_fetch == NULL) return KAFKA_NONE;
    return group->type->check_fetch(group, member_id, epoch);
}

struct offsets_found offsets_find(const struct groups *groups,
                                  struct view group_id,
                                  struct view topic,
                                  int32_t partition,
                                  struct uuid topic_id)
{
    struct offsets_found out = {.offset = -1, .leader_epoch = -1, .metadata = VIEW_EMPTY};
    const struct group *group = groups_find(groups, group_id);
    struct offset_commit_key key = {.group = group_id, .topic = topic, .partition = partition};
    const struct offset *offset = group == NULL ? NULL : offset_find(group, topic, partition);
    out.unstable = pending_any(groups, &key);
    if (offset == NULL || offsets_is_deleted(offset)) return out;
    bool other = !uuid_is_zero(topic_id) && !uuid_is_zero(offset->value.topic_id) &&
                 !uuid_equal(topic_id, offset->value.topic_id);
    if (other) return out; /* The topic was recreated. */
    out.offset = offset->value.offset;
    out.leader_epoch = offset->value.leader_epoch;
    if (!offset->value.metadata.null) out.metadata = offset->value.metadata;
    return out;
}

struct view *offsets_topics(const struct groups *groups,
                            struct view group_id,
                            struct arena *arena,
                            int32_t *count)
{
    const struct group *group = groups_find(groups, group_id);
    *count = 0;
    if (group == NULL || group->topics.count == 0) return NULL;
    struct view *names = arena_take(arena, group->topics.count * sizeof(*names));
    if (names == NULL) return NULL;
    list_foreach (link, &group->topic_list)
        names[(*count)++] = arena_copy(arena, container_of(link, struct offset_topic, link)->name);
    return names;
}

int32_t *offsets_partitions(const struct groups *groups,
                            struct view group_id,
                            struct view topic,
                            struct arena *arena,
                            int32_t *count)
{
    const struct group *group = groups_find(groups, group_id);
    const struct offset_topic *found = group == NULL ? NULL : topic_find(group, topic);
    int32_t *indexes = found == NULL ? NULL : arena_take(arena, found->count * sizeof(*indexes));
    *count = 0;
    if (indexes == NULL) return NULL;
    list_foreach (link, &found->offsets) {
        const struct offset *offset = container_of(link, struct offset, link);
        if (!offsets_is_deleted(offset)) indexes[(*count)++] = offset->partition;
    }
    return indexes;
}

/* ---- deletion -------------------------------------------------------------------------------- */

enum kafka_error offsets_delete_check(const struct groups *groups, struct view group_id)
{
    const struct group *group = groups_find(groups, group_id);
    if (group == NULL || group->status == GROUP_UNLOADED || group->type->subscribed == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    return group->type->check_delete == NULL ? KAFKA_NONE : group->type->check_delete(group);
}

bool offsets_is_subscribed(const struct group *group, struct view topic)
{
    group_count_work(group);
    return group->type->subscribed != NULL && group->type->subscribed(group, topic);
}

enum kafka_error offsets_delete_check_topic(const struct groups *groups,
                                            struct view group_id,
                                            struct view topic)
{
    const struct group *group = groups_find(groups, group_id);
    assert(group != NULL);
    return offsets_is_subscribed(group, topic) ? KAFKA_GROUP_SUBSCRIBED_TO_TOPIC : KAFKA_NONE;
}

enum kafka_error offsets_delete_put(const struct groups *groups,
                                    struct step *step,
                                    struct view group_id,
                                    struct view topic,
                                    int32_t partition)
{
    const struct group *group = groups_find(groups, group_id);
    struct offset_commit_key key = {.group = group_id, .topic = topic, .partition = partition};
    assert(group != NULL); /* offsets_delete_check() has found it. */
    if (offset_find(group, topic, partition) == NULL && !pending_any(groups, &key))
        return KAFKA_NONE;
    return record_put(step, &key, NULL) ? KAFKA_NONE : KAFKA_UNKNOWN_SERVER_ERROR;
}
