/* streams_topology_test.c - generated topologies, with every list shuffled, must get the same
 * result, and the partition counts of a plain iteration to the fixed point. */
#include "test/rig/consumer_group.h"

#include "core/streams_group/streams_internal.h"

#define SUBTOPOLOGIES_MAX 14
#define LIST_MAX          4

typedef struct streams_group_topology_value topology_value;
typedef struct streams_group_topology_value_topic_info topic_info;

static const struct view sources[] = {VIEW("foo"), VIEW("bar"), VIEW("baz")};
static const int32_t source_partitions[] = {1, 4, 2};
static uint64_t random_state;

static int32_t below(int32_t end)
{
    random_state = random_state * 6364136223846793005u + 1442695040888963407u;
    return (int32_t)((random_state >> 33) % (uint32_t)end);
}

static struct view numbered(struct arena *arena, const char *prefix, int32_t number)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%s%d", prefix, number);
    return arena_copy(arena, view_of_string(text));
}

#define ADD(list) (&(list).items[(list).count++])

/* Subtopologies without topics. */
static topology_value *new_topology(struct arena *arena, int32_t count)
{
    topology_value *value = arena_get(arena, sizeof(*value));
    assert_true(GROUP_RESERVE(arena, value->subtopologies, count));
    for (int32_t s = 0; s < count; s++) {
        streams_subtopology *sub = ADD(value->subtopologies);
        sub->subtopology_id = numbered(arena, "", s);
        assert_true(
            GROUP_RESERVE(arena, sub->source_topics, LIST_MAX) &&
            GROUP_RESERVE(arena, sub->repartition_source_topics, LIST_MAX) &&
            GROUP_RESERVE(arena, sub->repartition_sink_topics, 2 * LIST_MAX * SUBTOPOLOGIES_MAX) &&
            GROUP_RESERVE(arena, sub->state_changelog_topics, LIST_MAX) &&
            GROUP_RESERVE(arena, sub->copartition_groups, LIST_MAX));
    }
    return value;
}

static topic_info *add_repartition(topology_value *value,
                                   int32_t from,
                                   int32_t to,
                                   struct view name)
{
    topic_info *topic = ADD(value->subtopologies.items[to].repartition_source_topics);
    *ADD(value->subtopologies.items[from].repartition_sink_topics) = topic->name = name;
    return topic;
}

static void add_copartition_group(struct arena *arena, streams_subtopology *sub)
{
    streams_copartition_group *group = ADD(sub->copartition_groups);
    assert_true(GROUP_RESERVE(arena, group->source_topics, LIST_MAX) &&
                GROUP_RESERVE(arena, group->repartition_source_topics, LIST_MAX));
    for (int32_t i = 0; i < sub->source_topics.count; i++)
        if (below(3) == 0) *ADD(group->source_topics) = (int16_t)i;
    for (int32_t i = 0; i < sub->repartition_source_topics.count; i++)
        if (below(3) > 0) *ADD(group->repartition_source_topics) = (int16_t)i;
}

/* With cycles, topics with two writers, fixed counts and overlapping copartition groups. */
static topology_value *generate(struct arena *arena, bool copartitioned)
{
    int32_t count = 2 + below(SUBTOPOLOGIES_MAX - 1), topics = 0;
    topology_value *value = new_topology(arena, count);
    for (int32_t s = 0; s < count; s++) {
        streams_subtopology *sub = &value->subtopologies.items[s];
        for (int32_t i = s == 0 ? 0 : below(LIST_MAX); i > 0; i--) {
            topic_info *topic = add_repartition(value, below(below(8) == 0 ? count : s), s,
                                                numbered(arena, "r", topics++));
            if (below(10) == 0) topic->partitions = 3 + 2 * below(2);
            streams_subtopology *writer = &value->subtopologies.items[below(count)];
            if (below(6) == 0) *ADD(writer->repartition_sink_topics) = topic->name;
        }
        for (int32_t i = 0; i < 3; i++)
            if (below(6) == 0) *ADD(sub->source_topics) = sources[i];
        if (streams_topology_input(sub, 0).null) *ADD(sub->source_topics) = sources[below(3)];
        for (int32_t i = below(3); i > 0; i--)
            ADD(sub->state_changelog_topics)->name = numbered(arena, "c", topics++);
        for (int32_t i = copartitioned ? below(3) : 0; i > 0; i--)
            add_copartition_group(arena, sub);
    }
    return value;
}

static void swap_bytes(uint8_t *items, size_t item_bytes, int32_t a, int32_t b)
{
    for (size_t i = 0; i < item_bytes; i++) {
        uint8_t byte = items[(size_t)a * item_bytes + i];
        items[(size_t)a * item_bytes + i] = items[(size_t)b * item_bytes + i];
        items[(size_t)b * item_bytes + i] = byte;
    }
}

static void shuffle(void *items, int32_t count, size_t item_bytes)
{
    for (int32_t i = 1; i < count; i++)
        swap_bytes(items, item_bytes, i, below(i + 1));
}

#define SHUFFLE(list) shuffle((list).items, (list).count, sizeof(*(list).items))

static void swap_indexes(int16_t *indexes, int32_t count, int32_t a, int32_t b)
{
    for (int32_t i = 0; i < count; i++)
        indexes[i] = (int16_t)(indexes[i] == a ? b : indexes[i] == b ? a : indexes[i]);
    shuffle(indexes, count, sizeof(*indexes));
}

static void shuffle_subtopology(streams_subtopology *sub)
{
    streams_copartition_group *groups = sub->copartition_groups.items;
    for (int32_t i = 1; i < sub->source_topics.count; i++) {
        int32_t other = below(i + 1);
        swap_bytes((uint8_t *)sub->source_topics.items, sizeof(struct view), i, other);
        for (int32_t g = 0; g < sub->copartition_groups.count; g++)
            swap_indexes(groups[g].source_topics.items, groups[g].source_topics.count, i, other);
    }
    for (int32_t i = 1; i < sub->repartition_source_topics.count; i++) {
        int32_t other = below(i + 1);
        swap_bytes((uint8_t *)sub->repartition_source_topics.items, sizeof(topic_info), i, other);
        for (int32_t g = 0; g < sub->copartition_groups.count; g++)
            swap_indexes(groups[g].repartition_source_topics.items,
                         groups[g].repartition_source_topics.count, i, other);
    }
    SHUFFLE(sub->repartition_sink_topics);
    SHUFFLE(sub->state_changelog_topics);
    SHUFFLE(sub->copartition_groups);
}

static topology_value *shuffled(struct arena *arena, const topology_value *value)
{
    topology_value *copy = engine_record_copy(arena, &wire_streams_group_topology_value, value);
    SHUFFLE(copy->subtopologies);
    for (int32_t s = 0; s < copy->subtopologies.count; s++)
        shuffle_subtopology(&copy->subtopologies.items[s]);
    return copy;
}

static const struct streams_topology *configure(struct crig *rig, const topology_value *value)
{
    const struct streams_topology *t = streams_topology_configure(rig->groups, &rig->arena, value);
    assert_non_null(t);
    return t;
}

static bool has_counts(const struct streams_topology *t)
{
    return t->ready || (!t->invalid && t->status == STREAMS_MISSING_INTERNAL_TOPICS);
}

static void assert_same_counts(const struct streams_topology *a, const struct streams_topology *b)
{
    assert_int_equal(a->invalid, b->invalid);
    assert_int_equal(a->status, b->status);
    for (uint32_t i = 0; has_counts(a) && i < a->topic_names.size; i++)
        assert_int_equal(a->topics[i].wanted, streams_topology_topic(b, a->topics[i].name)->wanted);
}

static int setup(void **state)
{
    crig_setup(state);
    random_state = 1;
    for (size_t i = 0; i < ARRAY_SIZE(sources); i++)
        crig_topic(*state, (const char *)sources[i].data, source_partitions[i]);
    return 0;
}

static void order_and_ids_do_not_matter(void **state)
{
    struct crig *rig = *state;
    int solved = 0;
    for (int round = 0; round < 1000; round++) {
        arena_reset(&rig->arena);
        const topology_value *value = generate(&rig->arena, true);
        topology_value *other = shuffled(&rig->arena, value);
        const struct streams_topology *a = configure(rig, value), *b = configure(rig, other);
        assert_true(streams_canonical_equal(&rig->arena, value, other));
        assert_true(view_equal(a->problem, b->problem));
        assert_same_counts(a, b);
        for (int32_t s = 0; s < other->subtopologies.count; s++)
            other->subtopologies.items[s].subtopology_id = numbered(&rig->arena, "x", s);
        assert_false(streams_canonical_equal(&rig->arena, value, other));
        assert_same_counts(a, configure(rig, other));
        solved += has_counts(a);
    }
    assert_in_range(solved, 400, 950);
}

/* True: it raised a count. */
static bool raise_sinks(const struct streams_topology *t,
                        const streams_subtopology *sub,
                        int32_t *counts)
{
    int32_t largest = 0;
    bool raised = false;
    struct view name;
    for (int32_t i = 0; !(name = streams_topology_input(sub, i)).null; i++)
        largest = MAX(largest, counts[names_place(&t->topic_names, name)]);
    for (int32_t i = 0; i < sub->repartition_sink_topics.count; i++) {
        uint32_t sink = names_place(&t->topic_names, sub->repartition_sink_topics.items[i]);
        if (t->topics[sink].fixed || counts[sink] >= largest) continue;
        counts[sink] = largest;
        raised = true;
    }
    return raised;
}

static void counts_are_the_least_fixed_point(void **state)
{
    struct crig *rig = *state;
    for (int round = 0; round < 1000; round++) {
        arena_reset(&rig->arena);
        const struct streams_topology *t = configure(rig, generate(&rig->arena, false));
        int32_t *counts = group_array(&rig->arena, t->topic_names.size, sizeof(*counts));
        bool undecided = false;
        for (uint32_t i = 0; i < t->topic_names.size; i++)
            counts[i] =
                t->topics[i].source ? t->topics[i].existing : t->topics[i].internal->partitions;
        for (bool raised = true; raised;) {
            raised = false;
            for (int32_t s = 0; s < t->value->subtopologies.count; s++)
                raised |= raise_sinks(t, &t->value->subtopologies.items[s], counts);
        }
        for (uint32_t i = 0; i < t->topic_names.size; i++) {
            if (!t->topics[i].repartition) continue;
            assert_int_equal(t->topics[i].wanted, counts[i]);
            undecided |= counts[i] == 0;
        }
        assert_int_equal(t->invalid, undecided);
    }
}

static void a_long_chain_in_any_order(void **state)
{
    struct crig *rig = *state;
    topology_value *value = new_topology(&rig->arena, 3000);
    *ADD(value->subtopologies.items[2999].source_topics) = VIEW("bar");
    for (int32_t s = 0; s < 2999; s++)
        add_repartition(value, s + 1, s, numbered(&rig->arena, "r", s));
    const struct streams_topology *t = configure(rig, value);
    assert_true(has_counts(t));
    assert_int_equal(streams_topology_topic(t, VIEW("r0"))->wanted, 4);
}

/* Subtopology 2 merges one partition with four, and writes baz. Kafka and earlier releases give baz
 * either count, depending on the ids or the order. */
static void an_existing_topic_keeps_a_count_that_kafka_may_have_chosen(void **state)
{
    struct crig *rig = *state;
    topology_value *value = new_topology(&rig->arena, 4);
    *ADD(value->subtopologies.items[0].source_topics) = VIEW("foo");
    *ADD(value->subtopologies.items[1].source_topics) = VIEW("bar");
    add_repartition(value, 0, 2, VIEW("left"));
    add_repartition(value, 1, 2, VIEW("right"));
    add_repartition(value, 2, 3, VIEW("baz"));
    for (int32_t existing = 1; existing <= 5; existing++) {
        crig_topic_gone(rig, "baz");
        crig_topic(rig, "baz", existing);
        assert_int_equal(has_counts(configure(rig, value)), existing == 1 || existing == 4);
    }
    crig_topic_gone(rig, "baz");
    crig_topic(rig, "baz", 1);
    *ADD(value->subtopologies.items[2].source_topics) = VIEW("bar");
    assert_int_equal(configure(rig, value)->status, STREAMS_INCORRECTLY_PARTITIONED_TOPICS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, crig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(order_and_ids_do_not_matter),
        TEST(counts_are_the_least_fixed_point),
        TEST(a_long_chain_in_any_order),
        TEST(an_existing_topic_keeps_a_count_that_kafka_may_have_chosen),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
