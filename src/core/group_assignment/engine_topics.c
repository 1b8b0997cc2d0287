/* engine_topics.c - lists of topic names, and the metadata hash of a group's topics.
 *
 * The hash is Kafka's, so that a group keeps its epoch when it moves between Kafka and Dohle:
 * XXH3-64 over each topic's id, name, partitions and racks, and then over these hashes. */
#include "base/bytes.h"
#include "base/utf8.h"
#include "base/view_sort.h"
#include "base/xxh3.h"
#include "core/group_assignment/engine_internal.h"
#include "core/metadata/image.h"

struct view *engine_topics_sort_names(struct arena *arena, const struct view *names, int32_t *count)
{
    uint32_t all = (uint32_t)MAX(*count, 0);
    struct view *out = group_array(arena, all, sizeof(*out));
    *count = 0;
    if (out == NULL || all == 0) return out;
    memcpy(out, names, all * sizeof(*out));
    view_sort(out, all);
    for (uint32_t i = 0; i < all; i++)
        if (i == 0 || !view_equal(out[*count - 1], out[i])) out[(*count)++] = out[i];
    return out;
}

/* ---- the hash -------------------------------------------------------------------------------- */

struct hashing {
    struct arena *arena;
    uint8_t *bytes;
    size_t size;
    size_t room;
    const struct image_node *broker;
    int32_t broker_id;
    bool broker_known;
};

/* Room for so many more bytes. False: no memory. */
static bool hash_room(struct hashing *h, size_t more)
{
    if (h->size + more <= h->room) return true;
    size_t room = MAX(h->room * 2, h->size + more + 256);
    uint8_t *bytes = arena_take(h->arena, room);
    if (bytes == NULL) return false;
    if (h->size > 0) memcpy(bytes, h->bytes, h->size);
    h->bytes = bytes;
    h->room = room;
    return true;
}

static void put_le(struct hashing *h, uint64_t value, uint32_t bytes)
{
    for (uint32_t i = 0; i < bytes; i++)
        h->bytes[h->size++] = (uint8_t)(value >> (8 * i));
}

/* UTF-16 code units, then their count. */
static bool put_text(struct hashing *h, struct view text)
{
    uint32_t units = 0;
    if (!hash_room(h, 2 * (size_t)text.size + 4)) return false;
    for (uint32_t at = 0; at < text.size; units++) {
        uint32_t c = utf8_next(text, &at);
        if (c >= 0x10000) {
            put_le(h, 0xd800 + ((c - 0x10000) >> 10), 2);
            c = 0xdc00 + ((c - 0x10000) & 0x3ff);
            units++;
        }
        put_le(h, c, 2);
    }
    put_le(h, units, 4);
    return true;
}

/* Caches the last lookup, since consecutive replicas are often on one broker. */
static const struct image_node *broker_of(struct hashing *h, const struct image *image, int32_t id)
{
    if (!h->broker_known || h->broker_id != id) h->broker = image_broker(image, id);
    h->broker_known = true;
    h->broker_id = id;
    return h->broker;
}

static bool put_racks(struct hashing *h,
                      const struct image *image,
                      const struct image_partition *partition)
{
    struct image_ids replicas = image_list(partition, IMAGE_REPLICAS);
    struct view few[8], *racks = few;
    uint32_t count = 0;
    if (replicas.count > ARRAY_SIZE(few))
        racks = arena_take(h->arena, (size_t)replicas.count * sizeof(*racks));
    if (racks == NULL) return false;
    for (uint32_t i = 0; i < replicas.count; i++) {
        const struct image_node *broker = broker_of(h, image, replicas.items[i]);
        if (broker != NULL && !broker->rack.null) racks[count++] = broker->rack;
    }
    view_sort(racks, count);
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0 && view_equal(racks[i - 1], racks[i])) continue;
        size_t at = h->size;
        if (!hash_room(h, 4)) return false;
        put_le(h, 0, 4);
        if (!put_text(h, racks[i])) return false;
        memcpy(h->bytes + at, h->bytes + h->size - 4, 4); /* The count also precedes it. */
    }
    return true;
}

static bool topic_hash(struct hashing *h,
                       const struct image *image,
                       const struct image_topic *topic,
                       uint64_t *out)
{
    h->size = 0;
    if (!hash_room(h, 1 + 16)) return false;
    put_le(h, 0, 1); /* The version of the encoding. */
    put_le(h, load_be64(topic->id.bytes), 8);
    put_le(h, load_be64(topic->id.bytes + 8), 8);
    if (!put_text(h, topic->name) || !hash_room(h, 4)) return false;
    put_le(h, (uint32_t)topic->partition_count, 4);
    for (int32_t i = 0; i < topic->partition_count; i++) {
        const struct image_partition *partition = image_partition(topic, i);
        if (!hash_room(h, 4)) return false;
        put_le(h, (uint32_t)i, 4);
        if (partition != NULL && !put_racks(h, image, partition)) return false;
    }
    *out = xxh3_64(h->bytes, h->size);
    return true;
}

bool engine_topics_hash(const struct groups *groups,
                        struct arena *arena,
                        const struct engine_topics *topics,
                        int64_t *out)
{
    struct hashing h = {.arena = arena}, of_topic = h;
    *out = 0;
    if (topics->count == 0) return true;
    if (!hash_room(&h, 8 * (size_t)topics->count)) return false;
    for (uint32_t i = 0; i < topics->count; i++) {
        uint64_t hash;
        if (!topic_hash(&of_topic, groups->image, topics->items[i], &hash)) return false;
        put_le(&h, hash, 8);
    }
    *out = (int64_t)xxh3_64(h.bytes, h.size);
    return true;
}
