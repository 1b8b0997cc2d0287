/* lookup.c - see lookup.h. */
#include "broker/validation/lookup.h"

#include "broker/registry/record_json.h"
#include "broker/registry/store.h"
#include "core/join.h"

/* Work budget units (record/compress.h). */
enum { QUERY_UNITS = 5000, PARSED_BYTE_UNITS = 200 };

struct query_key {
    uintptr_t record_name;
    uint8_t id[RULES_GUID_BYTES];
    uint8_t side;
    uint8_t padding[6];
};

struct answer {
    struct lookup lookup;
    struct query_key key;
    struct map_node by_query;
    struct list link;
    struct parsed_schema *parsed;
};

/* Null: the strategy needs a record name, and the query has none yet. */
static struct view subject_of(struct lookups *lookups, const struct lookup_query *query)
{
    struct arena *arena = &lookups->arena;
    enum rules_strategy strategy = lookups->rules.strategies[query->side];
    struct view local = query->record_name;
    if (strategy == RULES_TOPIC_NAME)
        local =
            JOIN(arena, lookups->topic, query->side == RULES_KEY ? VIEW("-key") : VIEW("-value"));
    if (local.null) return VIEW_NULL;
    if (strategy == RULES_TOPIC_RECORD_NAME) local = JOIN(arena, lookups->topic, VIEW("-"), local);
    return registry_name_join(arena, (struct registry_name){lookups->context, local});
}

/* A soft-deleted version counts, because consumers can still read it. Either list is complete, so
 * the walk ends with the shorter one. */
static bool is_version_of(const struct registry_schema *schema,
                          const struct registry_subject *subject)
{
    const struct registry_version *holder = schema->holders;
    const struct registry_version *version = subject->newest;
    for (; holder != NULL && version != NULL;
         holder = holder->next_holder, version = version->older)
        if (holder->subject == subject || version->schema == schema) return true;
    return false;
}

/* `subject` is NULL for any of the context. */
static const struct registry_schema *find_schema(const struct registry_image *image,
                                                 struct view context,
                                                 const struct registry_subject *subject,
                                                 struct view id)
{
    const struct registry_schema *schema = NULL;
    if (id.size == RULES_NUMBER_BYTES) {
        schema = registry_find_id(image, context, (int32_t)load_be32(id.data + 1));
        if (schema == NULL || schema->state != REGISTRY_ID_USED) return NULL;
        return subject == NULL || is_version_of(schema, subject) ? schema : NULL;
    }
    struct uuid guid;
    memcpy(guid.bytes, id.data + 1, sizeof(guid.bytes));
    while ((schema = registry_next_by_guid(image, guid, schema)) != NULL)
        if (view_equal(schema->context->by_name.key, context) &&
            (subject == NULL || is_version_of(schema, subject)))
            break;
    return schema;
}

/* A serializer that registers under an alias gets an id of its target. */
static const struct registry_schema *find_in_subject(struct lookups *lookups,
                                                     const struct registry_image *image,
                                                     struct view name,
                                                     struct view id)
{
    const struct registry_subject *subject = registry_find_subject(image, name);
    struct view target = record_json_alias_of(&lookups->arena, subject);
    if (!target.null) subject = registry_find_subject(image, target);
    if (subject == NULL) return NULL;
    return find_schema(image, registry_name_split(subject->by_name.key).context, subject, id);
}

static enum lookup_status parse(struct lookups *lookups,
                                const struct registry_sources *sources,
                                const struct parsed_key *key,
                                struct answer *answer)
{
    struct registry_problem *problem = &lookups->problem;
    struct schemas_schema *schema = NULL;
    if (!compress_work_spend(lookups->work, (uint64_t)sources->text_bytes * PARSED_BYTE_UNITS))
        return LOOKUP_NO_MEMORY;
    if (problem->status == SCHEMAS_OK)
        problem->status =
            schemas_parse(&lookups->cache->memory.mem, &sources->input, &schema, &problem->error);
    if (problem->status == SCHEMAS_NO_MEMORY) return LOOKUP_NO_MEMORY;
    if (problem->status != SCHEMAS_OK) return LOOKUP_UNUSABLE;
    answer->parsed = parsed_add(lookups->cache, key, schema);
    return answer->parsed != NULL ? LOOKUP_FOUND : LOOKUP_NO_MEMORY;
}

/* Sets `answer->parsed`. Unlocks the image. */
static enum lookup_status load_and_unlock(struct lookups *lookups,
                                          const struct registry_image *image,
                                          const struct registry_schema *schema,
                                          struct answer *answer)
{
    const struct parsed_key key = {schema->guid, schema->id, schema->context_index};
    answer->parsed = parsed_find(lookups->cache, &key);
    if (answer->parsed != NULL) {
        registry_store_unlock(lookups->store);
        return LOOKUP_FOUND;
    }
    struct registry_content content = registry_schema_content(schema);
    struct registry_sources sources;
    registry_sources_init(&sources, &lookups->cache->memory.mem, &content, SCHEMAS_EXISTING,
                          &lookups->problem);
    sources.input.text = arena_copy(&sources.arena, content.text);
    registry_sources_collect(&sources, image, schema->context->by_name.key, &content);
    registry_store_unlock(lookups->store);
    enum lookup_status status = parse(lookups, &sources, &key, answer);
    arena_free(&sources.arena);
    return status;
}

static enum lookup_status search(struct lookups *lookups,
                                 const struct lookup_query *query,
                                 struct answer *answer)
{
    struct view subject = answer->lookup.subject = subject_of(lookups, query);
    bool needs_schema = subject.null || (lookups->rules.payload && query->record_name.null);
    if (lookups->arena.failed || !compress_work_spend(lookups->work, QUERY_UNITS))
        return LOOKUP_NO_MEMORY;
    const struct registry_image *image = registry_store_lock(lookups->store);
    if (image == NULL) return LOOKUP_LOADING;
    answer->lookup.registry_sequence = image->sequence;
    const struct registry_schema *schema =
        subject.null ? find_schema(image, lookups->context, NULL, query->id)
                     : find_in_subject(lookups, image, subject, query->id);
    if (schema != NULL && needs_schema) return load_and_unlock(lookups, image, schema, answer);
    registry_store_unlock(lookups->store);
    return schema != NULL ? LOOKUP_FOUND : LOOKUP_ABSENT;
}

struct lookup *lookups_ask(struct lookups *lookups, const struct lookup_query *query)
{
    struct query_key key = {.record_name = (uintptr_t)query->record_name.data, .side = query->side};
    assert(query->id.size <= sizeof(key.id));
    memcpy(key.id, query->id.data, query->id.size);
    struct map_node *node = map_find(&lookups->by_query, view_of(&key, sizeof(key)));
    if (node != NULL) return &container_of(node, struct answer, by_query)->lookup;

    struct answer *answer = arena_get(&lookups->arena, sizeof(*answer));
    if (answer == NULL) return NULL;
    answer->key = key;
    answer->by_query.key = view_of(&answer->key, sizeof(answer->key));
    if (!map_insert(&lookups->by_query, &answer->by_query)) return NULL;
    list_init(&answer->link);
    list_append(&lookups->answers, &answer->link);
    answer->lookup.status = search(lookups, query, answer);
    if (lookups->arena.failed) answer->lookup.status = LOOKUP_NO_MEMORY;
    if (answer->parsed != NULL) answer->lookup.schema = answer->parsed->schema;
    return &answer->lookup;
}

void lookups_init(struct lookups *lookups, uint64_t hash_seed)
{
    arena_init(&lookups->arena, &lookups->cache->memory.mem, 0);
    map_init(&lookups->by_query, &lookups->cache->memory.mem, hash_seed);
    list_init(&lookups->answers);
}

/* In the order of the queries: that of the map depends on addresses. */
void lookups_free(struct lookups *lookups)
{
    for (struct list *link = NULL; (link = list_pop(&lookups->answers)) != NULL;) {
        struct answer *answer = container_of(link, struct answer, link);
        map_remove(&lookups->by_query, &answer->by_query);
        parsed_release(lookups->cache, answer->parsed);
    }
    map_free(&lookups->by_query);
    arena_free(&lookups->arena);
}
