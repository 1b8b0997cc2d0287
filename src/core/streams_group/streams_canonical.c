/* streams_canonical.c - a topology with all its lists sorted, so that nothing that is derived from
 * it depends on the order in which a member sent them. The record keeps the member's order, because
 * Kafka compares it with the topology of each member that joins. */
#include "base/sort.h"
#include "base/view_sort.h"
#include "core/streams_group/streams_internal.h"

typedef struct streams_group_topology_value topology_value;
typedef struct streams_group_topology_value_topic_info topic_info;
typedef struct streams_group_topology_value_topic_config topic_config;

#define SORT(list, compare)                                                                        \
    sort_items((list).items, (size_t)(list).count, sizeof(*(list).items), compare)

static int order(int32_t a, int32_t b)
{
    return (a > b) - (a < b);
}

static int compare_numbers(const void *a, const void *b)
{
    return order(*(const int32_t *)a, *(const int32_t *)b);
}

static int compare_topics(const void *left, const void *right)
{
    const topic_info *a = left, *b = right;
    int result = view_compare(a->name, b->name);
    if (result == 0) result = order(a->partitions, b->partitions);
    return result != 0 ? result : order(a->replication_factor, b->replication_factor);
}

static int compare_indexes(const int16_t *a, int32_t a_count, const int16_t *b, int32_t b_count)
{
    for (int32_t i = 0; i < MIN(a_count, b_count); i++)
        if (a[i] != b[i]) return order(a[i], b[i]);
    return order(a_count, b_count);
}

static int compare_groups(const void *left, const void *right)
{
    const streams_copartition_group *a = left, *b = right;
    int result = compare_indexes(a->source_topics.items, a->source_topics.count,
                                 b->source_topics.items, b->source_topics.count);
    if (result != 0) return result;
    return compare_indexes(a->repartition_source_topics.items, a->repartition_source_topics.count,
                           b->repartition_source_topics.items, b->repartition_source_topics.count);
}

/* A list of topics, whose items begin with their name, before and after it was sorted. */
struct sorted_topics {
    const uint8_t *before, *after;
    size_t item_bytes;
    int32_t count;
};

static struct view name_at(const uint8_t *items, size_t item_bytes, int32_t index)
{
    struct view name;
    memcpy(&name, items + (size_t)index * item_bytes, sizeof(name));
    return name;
}

/* An invalid index stays as it is. */
static int32_t new_index(const struct sorted_topics *topics, int32_t index)
{
    if (index < 0 || index >= topics->count) return index;
    struct view name = name_at(topics->before, topics->item_bytes, index);
    int32_t low = 0;
    for (int32_t high = topics->count; low < high;) {
        int32_t middle = low + (high - low) / 2;
        if (view_compare(name_at(topics->after, topics->item_bytes, middle), name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void renumber(struct arena *arena,
                     const struct sorted_topics *topics,
                     int16_t *indexes,
                     int32_t count)
{
    int32_t *numbers = group_array(arena, count, sizeof(*numbers));
    if (numbers == NULL) return;
    for (int32_t i = 0; i < count; i++)
        numbers[i] = new_index(topics, indexes[i]);
    sort_items(numbers, (size_t)count, sizeof(*numbers), compare_numbers);
    for (int32_t i = 0; i < count; i++)
        indexes[i] = (int16_t)numbers[i];
}

/* `original` has the same lists as `sub`, and keeps their order. */
static void sort_subtopology(struct arena *arena,
                             const streams_subtopology *original,
                             streams_subtopology *sub)
{
    struct sorted_topics sources = {(const uint8_t *)original->source_topics.items,
                                    (const uint8_t *)sub->source_topics.items, sizeof(struct view),
                                    sub->source_topics.count};
    struct sorted_topics repartitions = {(const uint8_t *)original->repartition_source_topics.items,
                                         (const uint8_t *)sub->repartition_source_topics.items,
                                         sizeof(topic_info), sub->repartition_source_topics.count};
    view_sort(sub->source_topics.items, (uint32_t)sub->source_topics.count);
    view_sort(sub->repartition_sink_topics.items, (uint32_t)sub->repartition_sink_topics.count);
    SORT(sub->repartition_source_topics, compare_topics);
    SORT(sub->state_changelog_topics, compare_topics);
    for (int32_t i = 0; i < sub->copartition_groups.count; i++) {
        streams_copartition_group *group = &sub->copartition_groups.items[i];
        renumber(arena, &sources, group->source_topics.items, group->source_topics.count);
        renumber(arena, &repartitions, group->repartition_source_topics.items,
                 group->repartition_source_topics.count);
    }
    SORT(sub->copartition_groups, compare_groups);
}

topology_value *streams_canonical(struct arena *arena, const topology_value *value)
{
    topology_value *copy = engine_record_copy(arena, &wire_streams_group_topology_value, value);
    if (copy == NULL) return NULL;
    for (int32_t s = 0; s < copy->subtopologies.count; s++)
        sort_subtopology(arena, &value->subtopologies.items[s], &copy->subtopologies.items[s]);
    SORT(copy->subtopologies, streams_group_compare_keys);
    return arena->failed ? NULL : copy;
}

static int compare_configs(const void *left, const void *right)
{
    const topic_config *a = left, *b = right;
    int result = view_compare(a->key, b->key);
    return result != 0 ? result : view_compare(a->value, b->value);
}

static struct view canonical_bytes(struct arena *arena, const topology_value *value)
{
    topology_value *copy = streams_canonical(arena, value);
    if (copy == NULL) return VIEW_NULL;
    for (int32_t s = 0; s < copy->subtopologies.count; s++) {
        streams_subtopology *sub = &copy->subtopologies.items[s];
        for (int32_t i = 0; i < sub->repartition_source_topics.count; i++)
            SORT(sub->repartition_source_topics.items[i].topic_configs, compare_configs);
        for (int32_t i = 0; i < sub->state_changelog_topics.count; i++)
            SORT(sub->state_changelog_topics.items[i].topic_configs, compare_configs);
    }
    return engine_record_encode(arena, &wire_streams_group_topology_value, copy);
}

bool streams_canonical_equal(struct arena *arena, const topology_value *a, const topology_value *b)
{
    struct view x = engine_record_encode(arena, &wire_streams_group_topology_value, a);
    struct view y = engine_record_encode(arena, &wire_streams_group_topology_value, b);
    /* So an oversized request is not sorted. */
    if (x.size != y.size) return false;
    return view_equal(x, y) || view_equal(canonical_bytes(arena, a), canonical_bytes(arena, b));
}
