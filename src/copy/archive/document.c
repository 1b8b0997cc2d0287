/* document.c - see document.h. One table for each struct serves the writer and the reader. */
#include "copy/archive/document.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/uuid.h"
#include "core/config.h"
#include "text/json.h"
#include "text/json_tree/json_tree.h"
#include "text/json_writer.h"

#define DEPTH_MAX  32
#define OFFSET_MAX (INT64_MAX / 2)

enum kind {
    KIND_INTEGER,
    KIND_BOOLEAN,
    KIND_DOUBLE,
    KIND_TEXT,
    KIND_NULLABLE,
    KIND_UUID,
    KIND_LIST
};

struct member {
    const char *name; /* NULL ends a table. */
    size_t offset;
    enum kind kind;
    bool optional; /* It is left out for a zeroed field. */
    int64_t min, max;
    const struct member *item;
    size_t item_bytes;
};

typedef BACKUP_LIST(char) any_list;

#define PLAIN(name, type, field, how)                                                              \
    {name, offsetof(struct backup_##type, field), .kind = KIND_##how}
#define INTEGER(name, type, field, low, high)                                                      \
    {name, offsetof(struct backup_##type, field), KIND_INTEGER, .min = (low), .max = (high)}
#define OPTIONAL(name, type, field, how)                                                           \
    {name, offsetof(struct backup_##type, field), KIND_##how, true, .max = OFFSET_MAX}
#define LIST(name, type, field, of)                                                                \
    {name, offsetof(struct backup_##type, field), KIND_LIST, .item = of##_members,                 \
     .item_bytes = sizeof(struct backup_##of)}

/* clang-format off */
static const struct member pair_members[] = {
    PLAIN("name", pair, name, TEXT),
    PLAIN("value", pair, value, NULLABLE),
    {0}};
static const struct member transaction_members[] = {
    INTEGER("producerId", transaction, producer_id, 0, INT64_MAX),
    INTEGER("epoch", transaction, epoch, INT16_MIN, INT16_MAX),
    PLAIN("commit", transaction, commit, BOOLEAN),
    {0}};
static const struct member marker_members[] = {
    INTEGER("offset", marker, offset, 0, OFFSET_MAX),
    INTEGER("producerId", marker, producer_id, 0, INT64_MAX),
    INTEGER("epoch", marker, epoch, INT16_MIN, INT16_MAX),
    {0}};
static const struct member producer_members[] = {
    INTEGER("producerId", producer, id, 0, INT64_MAX),
    INTEGER("epoch", producer, epoch, INT16_MIN, INT16_MAX),
    PLAIN("commit", producer, commit, BOOLEAN),
    {0}};
static const struct member partition_members[] = {
    INTEGER("generation", partition, generation, 0, INT32_MAX),
    INTEGER("sinceMs", partition, since_ms, 0, INT64_MAX),
    INTEGER("start", partition, start, 0, OFFSET_MAX),
    INTEGER("end", partition, end, 0, OFFSET_MAX),
    INTEGER("leaderEpoch", partition, leader_epoch, INT32_MIN, INT32_MAX),
    INTEGER("lastEpoch", partition, last_epoch, INT32_MIN, INT32_MAX),
    INTEGER("lastCrc", partition, last_crc, -1, UINT32_MAX),
    OPTIONAL("lastManifest", partition, last_manifest, INTEGER),
    LIST("open", partition, open, transaction),
    LIST("revoked", partition, revoked, marker),
    OPTIONAL("chainStart", partition, chain.start, INTEGER),
    OPTIONAL("chainBytes", partition, chain.size_bytes, INTEGER),
    OPTIONAL("chainLinks", partition, chain.links, INTEGER),
    OPTIONAL("anchorManifest", partition, chain.anchor, INTEGER),
    OPTIONAL("gapsEnd", partition, chain.gaps_end, INTEGER),
    OPTIONAL("firstBytes", partition, chain.first_bytes, INTEGER),
    OPTIONAL("lineage", partition, lineage, INTEGER),
    OPTIONAL("renewAfter", partition, renew_after, INTEGER),
    OPTIONAL("copiedEnd", partition, copied_end, INTEGER),
    LIST("previous", partition, previous, partition),
    {0}};
static const struct member topic_members[] = {
    PLAIN("name", topic, name, TEXT),
    PLAIN("id", topic, id, UUID),
    INTEGER("replicationFactor", topic, replication_factor, 1, INT16_MAX),
    LIST("configs", topic, configs, pair),
    LIST("defaults", topic, defaults, pair),
    LIST("partitions", topic, partitions, partition),
    OPTIONAL("keptMs", topic, kept_ms, INTEGER),
    OPTIONAL("unfinished", topic, is_unfinished, BOOLEAN),
    {0}};
static const struct member departed_members[] = {
    PLAIN("name", departed, name, TEXT),
    PLAIN("id", departed, id, UUID),
    INTEGER("lastPoint", departed, last_point, 0, INT64_MAX),
    INTEGER("nextPoint", departed, next_point, 0, INT64_MAX),
    INTEGER("timeMs", departed, time_ms, 0, INT64_MAX),
    INTEGER("offsets", departed, offsets, 0, INT64_MAX),
    {0}};
static const struct member offset_members[] = {
    PLAIN("topic", offset, topic, TEXT),
    INTEGER("partition", offset, partition, 0, INT32_MAX),
    INTEGER("offset", offset, offset, 0, INT64_MAX),
    PLAIN("metadata", offset, metadata, NULLABLE),
    {0}};
static const struct member group_members[] = {
    PLAIN("id", group, id, TEXT),
    PLAIN("type", group, type, TEXT),
    LIST("offsets", group, offsets, offset),
    {0}};
static const struct member acl_members[] = {
    INTEGER("resourceType", acl, resource_type, INT8_MIN, INT8_MAX),
    PLAIN("resourceName", acl, resource, TEXT),
    INTEGER("patternType", acl, pattern_type, INT8_MIN, INT8_MAX),
    PLAIN("principal", acl, principal, TEXT),
    PLAIN("host", acl, host, TEXT),
    INTEGER("operation", acl, operation, INT8_MIN, INT8_MAX),
    INTEGER("permissionType", acl, permission, INT8_MIN, INT8_MAX),
    {0}};
static const struct member quota_members[] = {
    LIST("entity", quota, entity, pair),
    PLAIN("key", quota, key, TEXT),
    PLAIN("value", quota, value, DOUBLE),
    {0}};
static const struct member state_members[] = {
    PLAIN("clusterId", state, cluster_id, NULLABLE),
    INTEGER("nextGeneration", state, next_generation, 0, INT32_MAX),
    LIST("topics", state, topics, topic),
    LIST("producers", state, producers, producer),
    LIST("groups", state, groups, group),
    LIST("acls", state, acls, acl),
    OPTIONAL("deniesGroups", state, denies_groups, BOOLEAN),
    LIST("quotas", state, quotas, quota),
    OPTIONAL("hidesQuotas", state, hides_quotas, BOOLEAN),
    LIST("selection", state, selection, pair),
    LIST("omitted", state, omitted, pair),
    LIST("departed", state, departed, departed),
    OPTIONAL("deniesByDefault", state, denies_by_default, BOOLEAN),
    OPTIONAL("allowsByDefault", state, allows_by_default, BOOLEAN),
    OPTIONAL("departedSince", state, departed_since, INTEGER),
    {0}};
static const struct member chunk_members[] = {
    PLAIN("topic", chunk, topic, TEXT),
    INTEGER("partition", chunk, partition, 0, INT32_MAX),
    INTEGER("generation", chunk, generation, 0, INT32_MAX),
    INTEGER("start", chunk, start, 0, OFFSET_MAX),
    INTEGER("end", chunk, end, 0, OFFSET_MAX),
    INTEGER("records", chunk, records, 0, OFFSET_MAX),
    INTEGER("position", chunk, position, 0, INT32_MAX),
    INTEGER("size", chunk, size, 0, INT32_MAX),
    INTEGER("crc", chunk, crc, 0, UINT32_MAX),
    OPTIONAL("previousManifest", chunk, previous_manifest, INTEGER),
    OPTIONAL("anchorManifest", chunk, anchor_manifest, INTEGER),
    {0}};
static const struct member object_members[] = {
    PLAIN("name", object, name, TEXT),
    LIST("chunks", object, chunks, chunk),
    {0}};
static const struct member missing_members[] = {
    PLAIN("topic", missing, topic, TEXT),
    INTEGER("partition", missing, partition, 0, INT32_MAX),
    INTEGER("start", missing, start, 0, OFFSET_MAX),
    INTEGER("end", missing, end, 0, OFFSET_MAX),
    {0}};
static const struct member manifest_members[] = {
    PLAIN("name", manifest, name, TEXT),
    PLAIN("parent", manifest, parent, TEXT),
    PLAIN("state", manifest, state, TEXT),
    OPTIONAL("stateBase", manifest, state_base, TEXT),
    INTEGER("stateCrc", manifest, state_crc, 0, UINT32_MAX),
    INTEGER("pointMs", manifest, point_ms, 0, INT64_MAX),
    OPTIONAL("oldestData", manifest, oldest_data, TEXT),
    OPTIONAL("pruned", manifest, pruned, INTEGER),
    LIST("objects", manifest, objects, object),
    LIST("missing", manifest, missing, missing),
    LIST("selection", manifest, selection, pair),
    LIST("departed", manifest, departed, departed),
    OPTIONAL("reviewManifest", manifest, review_manifest, INTEGER),
    OPTIONAL("heldBytes", manifest, held_bytes, INTEGER),
    {0}};
/* clang-format on */

static void write_members(struct json_writer *w, const struct member *member, const void *in);

static void write_list(struct json_writer *w, const struct member *member, const void *in)
{
    any_list list;
    memcpy(&list, in, sizeof(list));
    if (list.count == 0) return;
    JSON_PUT(w, JSON_ARRAY(member->name));
    for (uint32_t i = 0; i < list.count; i++) {
        JSON_PUT(w, JSON_OBJECT(NULL));
        write_members(w, member->item, list.items + i * member->item_bytes);
        JSON_PUT(w, JSON_END);
    }
    JSON_PUT(w, JSON_END);
}

static void write_members(struct json_writer *w, const struct member *member, const void *in)
{
    for (; member->name != NULL; member++) {
        const void *at = (const char *)in + member->offset;
        if (member->optional && ((member->kind == KIND_INTEGER && *(const int64_t *)at == 0) ||
                                 (member->kind == KIND_BOOLEAN && !*(const bool *)at)))
            continue;
        switch (member->kind) {
        case KIND_INTEGER: JSON_PUT(w, JSON_INT(member->name, *(const int64_t *)at)); break;
        case KIND_BOOLEAN: JSON_PUT(w, JSON_BOOL(member->name, *(const bool *)at)); break;
        case KIND_DOUBLE: JSON_PUT(w, JSON_DOUBLE(member->name, *(const double *)at)); break;
        case KIND_UUID: JSON_PUT(w, JSON_UUID(member->name, *(const struct uuid *)at)); break;
        case KIND_TEXT:
        case KIND_NULLABLE: json_writer_bytes(w, member->name, *(const struct view *)at); break;
        case KIND_LIST: write_list(w, member, at); break;
        }
    }
}

static bool read_members(const struct json_node *object,
                         const struct member *member,
                         struct arena *arena,
                         void *out);

static bool read_list(const struct json_node *array,
                      const struct member *member,
                      struct arena *arena,
                      void *out)
{
    if (!json_tree_is(array, JSON_TREE_ARRAY)) return array == NULL;
    any_list list = {backup_get(arena, array->size * member->item_bytes), 0, array->size};
    JSON_TREE_ELEMENTS (element, array)
        if (!read_members(element, member->item, arena,
                          list.items + list.count++ * member->item_bytes))
            return false;
    memcpy(out, &list, sizeof(list));
    return true;
}

static bool read_text(const struct json_node *object,
                      const struct member *member,
                      struct arena *arena,
                      struct view *out)
{
    const struct json_node *value = json_tree_get(object, member->name);
    *out = json_tree_is(value, JSON_TREE_STRING) ? backup_copy(arena, json_tree_view(value))
                                                 : VIEW_NULL;
    if (value != NULL)
        return !out->null || (value->kind == JSON_TREE_NULL && member->kind == KIND_NULLABLE);
    char name[64];
    (void)snprintf(name, sizeof(name), "%sBase64", member->name);
    value = json_tree_get(object, name);
    if (value == NULL && member->optional) {
        *out = (struct view){0};
        return true;
    }
    if (!json_tree_is(value, JSON_TREE_STRING)) return false;
    uint8_t *bytes = backup_get(arena, (size_t)value->size + 4);
    int64_t size = json_base64(value->text, value->size, bytes);
    *out = view_of(bytes, (uint32_t)MAX(size, 0));
    return size >= 0;
}

static bool read_integer(const struct json_node *value, const struct member *member, int64_t *out)
{
    return json_tree_is(value, JSON_TREE_NUMBER) &&
           config_parse_int64(json_tree_view(value), out) && *out >= member->min &&
           *out <= member->max;
}

static bool read_member(const struct json_node *object,
                        const struct member *member,
                        struct arena *arena,
                        void *out)
{
    const struct json_node *value = json_tree_get(object, member->name);
    if (value == NULL && member->optional && member->kind != KIND_TEXT) return true;
    switch (member->kind) {
    case KIND_INTEGER: return read_integer(value, member, out);
    case KIND_BOOLEAN:
        *(bool *)out = json_tree_is_true(value);
        return json_tree_is(value, JSON_TREE_BOOLEAN);
    case KIND_DOUBLE:
        if (!json_tree_is(value, JSON_TREE_NUMBER) && !json_tree_is_special(value)) return false;
        *(double *)out = strtod((const char *)backup_copy(arena, json_tree_view(value)).data, NULL);
        return true;
    case KIND_UUID:
        return json_tree_is(value, JSON_TREE_STRING) &&
               uuid_from_base64(json_tree_view(value), out);
    case KIND_LIST: return read_list(value, member, arena, out);
    default: return read_text(object, member, arena, out);
    }
}

static bool read_members(const struct json_node *object,
                         const struct member *member,
                         struct arena *arena,
                         void *out)
{
    for (; member->name != NULL; member++)
        if (!read_member(object, member, arena, (char *)out + member->offset)) return false;
    return true;
}

static void write_document(struct out *out, const struct member *members, const void *in)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("version", DOCUMENT_VERSION));
    write_members(&w, members, in);
    json_writer_end_line(&w);
    if (out->failed) backup_out_of_memory();
}

static enum document_result read_document(struct view text,
                                          const struct member *members,
                                          struct arena *arena,
                                          void *out)
{
    struct arena tree;
    struct json_tree_error error;
    arena_init(&tree, arena->mem, 0);
    const struct json_node *root =
        json_tree_parse(text, JSON_TREE_STRICT, DEPTH_MAX, &tree, &error);
    if (tree.failed) backup_out_of_memory();
    int32_t version = json_tree_int(root, "version");
    bool valid = version == DOCUMENT_VERSION && read_members(root, members, arena, out);
    arena_free(&tree);
    if (version > DOCUMENT_VERSION) return DOCUMENT_TOO_NEW;
    return valid ? DOCUMENT_OK : DOCUMENT_INVALID;
}

void document_write_manifest(struct out *out, const struct backup_manifest *manifest)
{
    write_document(out, manifest_members, manifest);
}

void document_write_state(struct out *out, const struct backup_state *state)
{
    write_document(out, state_members, state);
}

enum document_result document_read_manifest(struct view text,
                                            struct arena *arena,
                                            struct backup_manifest *out)
{
    *out = (struct backup_manifest){0};
    enum document_result result = read_document(text, manifest_members, arena, out);
    backup_foreach (object, out->objects) {
        int64_t position = 0;
        backup_foreach (chunk, object->chunks) {
            if (chunk->position != position || chunk->end <= chunk->start) return DOCUMENT_INVALID;
            position += chunk->size;
        }
        object->size_bytes = position;
    }
    return result;
}

enum document_result document_read_state(struct view text,
                                         struct arena *arena,
                                         struct backup_state *out)
{
    *out = (struct backup_state){0};
    enum document_result result = read_document(text, state_members, arena, out);
    struct view previous = VIEW_EMPTY;
    backup_foreach (topic, out->topics) {
        if (view_compare(previous, topic->name) >= 0) return DOCUMENT_INVALID;
        previous = topic->name;
        backup_foreach (partition, topic->partitions)
            if (partition->start > partition->end) return DOCUMENT_INVALID;
    }
    return result;
}
