/* streams_repartition.c - the partition counts of repartition topics.
 *
 * 1. A topic without a fixed count gets the largest input of the subtopologies that write it. This
 *    is the least fixed point, found by spreading the counts of source and fixed topics, largest
 *    first, so each subtopology is visited once.
 * 2. Copartitioned topics get one count. As in Kafka, that does not change the topics after them.
 * 3. An existing topic may keep a count that rule 1 gives if it stops at the first input that is
 *    known, as Kafka and earlier releases do. Their applications must keep running. */
#include "base/sort.h"
#include "core/join.h"
#include "core/streams_group/streams_internal.h"

struct reader_link {
    struct reader_link *next;
    uint32_t subtopology;
};

/* What is known about the topic with the same index. */
struct vertex {
    struct reader_link *readers;
    uint32_t visited; /* In this round of spreading. */
    uint32_t parent;  /* In its set of copartitioned topics; the root is its own. */
    bool copartitioned;
    /* Of a root. */
    const struct streams_topic *anchor; /* A source or fixed topic of the set. */
    int32_t largest;
};

struct solver {
    struct streams_topology *t;
    struct vertex *vertices;
    uint32_t *stack, depth;
    uint32_t *visited; /* These two by subtopology. */
    int32_t *given;    /* Its largest source or fixed input. */
    uint32_t round;
};

/* Of a source or fixed topic; else 0. */
static int32_t given_count(const struct streams_topic *topic)
{
    return topic->source ? topic->existing : topic->fixed ? topic->wanted : 0;
}

static uint32_t index_of(const struct solver *s, struct view name)
{
    return names_place(&s->t->topic_names, name);
}

static bool solver_init(struct solver *s, struct streams_topology *t)
{
    uint32_t topics = t->topic_names.size, subtopologies = (uint32_t)t->value->subtopologies.count;
    *s = (struct solver){.t = t,
                         .vertices = group_array(t->arena, topics, sizeof(*s->vertices)),
                         .stack = group_array(t->arena, topics, sizeof(*s->stack)),
                         .visited = group_array(t->arena, subtopologies, sizeof(*s->visited)),
                         .given = group_array(t->arena, subtopologies, sizeof(*s->given))};
    if (t->arena->failed) return false;
    for (uint32_t i = 0; i < topics; i++)
        s->vertices[i].parent = i;
    for (uint32_t at = 0; at < subtopologies; at++) {
        const streams_subtopology *sub = &t->value->subtopologies.items[at];
        struct view name;
        for (int32_t i = 0; !(name = streams_topology_input(sub, i)).null; i++) {
            uint32_t index = index_of(s, name);
            struct reader_link *link = arena_take(t->arena, sizeof(*link));
            if (link == NULL) return false;
            *link = (struct reader_link){s->vertices[index].readers, at};
            s->vertices[index].readers = link;
            s->given[at] = MAX(s->given[at], given_count(&t->topics[index]));
        }
    }
    return true;
}

/* ---- spreading ------------------------------------------------------------------------------- */

typedef void reached_function(struct solver *s, uint32_t topic, int32_t count);

static void visit_sinks(struct solver *s, uint32_t at, int32_t count, reached_function *reached)
{
    const streams_subtopology *sub = &s->t->value->subtopologies.items[at];
    if (s->visited[at] == s->round || s->given[at] > count) return;
    s->visited[at] = s->round;
    for (int32_t i = 0; i < sub->repartition_sink_topics.count; i++) {
        uint32_t index = index_of(s, sub->repartition_sink_topics.items[i]);
        if (index == NAMES_NONE || s->vertices[index].visited == s->round) continue;
        const struct streams_topic *topic = &s->t->topics[index];
        if (!topic->repartition || topic->fixed) continue;
        s->vertices[index].visited = s->round;
        reached(s, index, count);
        if (!topic->source) s->stack[s->depth++] = index;
    }
}

/* Report the topics downstream of `from` that this round has not reached yet. Its count does not
 * pass a subtopology with a larger source or fixed input. */
static void spread(struct solver *s, uint32_t from, reached_function *reached)
{
    int32_t count = given_count(&s->t->topics[from]);
    for (s->stack[s->depth++] = from; s->depth > 0;) {
        uint32_t index = s->stack[--s->depth];
        for (struct reader_link *link = s->vertices[index].readers; link != NULL; link = link->next)
            visit_sinks(s, link->subtopology, count, reached);
    }
}

static void derive(struct solver *s, uint32_t topic, int32_t count)
{
    s->t->topics[topic].wanted = count;
}

static int larger_first(const void *a, const void *b, const void *topics)
{
    const struct streams_topic *all = topics;
    return given_count(&all[*(const uint32_t *)b]) - given_count(&all[*(const uint32_t *)a]);
}

static bool derive_all(struct solver *s)
{
    struct streams_topology *t = s->t;
    uint32_t *seeds = group_array(t->arena, t->topic_names.size, sizeof(*seeds)), count = 0;
    if (seeds == NULL) return false;
    for (uint32_t i = 0; i < t->topic_names.size; i++)
        if (given_count(&t->topics[i]) > 0) seeds[count++] = i;
    sort_items_with(seeds, count, sizeof(*seeds), larger_first, t->topics);
    s->round++;
    for (uint32_t i = 0; i < count; i++)
        spread(s, seeds[i], derive);
    for (uint32_t i = 0; i < t->topic_names.size; i++)
        if (t->topics[i].repartition && t->topics[i].wanted == 0)
            return streams_topology_invalid(
                t, JOIN(t->arena, VIEW("Cannot derive the partition count of repartition topic "),
                        t->topics[i].name, VIEW(": no source topic leads to it.")));
    return true;
}

/* ---- copartitioning -------------------------------------------------------------------------- */

static uint32_t root_of(struct solver *s, uint32_t index)
{
    while (s->vertices[index].parent != index)
        index = s->vertices[index].parent = s->vertices[s->vertices[index].parent].parent;
    return index;
}

/* Groups that share a topic become one set. */
static void join_group(struct solver *s,
                       const streams_subtopology *sub,
                       const streams_copartition_group *group)
{
    int32_t sources = group->source_topics.count;
    uint32_t root = NAMES_NONE;
    for (int32_t i = 0; i < sources + group->repartition_source_topics.count; i++) {
        int32_t input = i < sources ? group->source_topics.items[i]
                                    : sub->source_topics.count +
                                          group->repartition_source_topics.items[i - sources];
        uint32_t index = index_of(s, streams_topology_input(sub, input));
        s->vertices[index].copartitioned = true;
        if (root == NAMES_NONE) root = root_of(s, index);
        s->vertices[root_of(s, index)].parent = root;
    }
}

static bool add_to_set(struct solver *s, uint32_t index)
{
    struct streams_topology *t = s->t;
    const struct streams_topic *topic = &t->topics[index];
    struct vertex *root = &s->vertices[root_of(s, index)];
    root->largest = MAX(root->largest, topic->existing > 0 ? topic->existing : topic->wanted);
    if (given_count(topic) == 0) return true;
    if (root->anchor == NULL) root->anchor = topic;
    if (given_count(topic) == given_count(root->anchor)) return true;
    return streams_topology_not_ready(
        t, STREAMS_INCORRECTLY_PARTITIONED_TOPICS,
        JOIN(t->arena, VIEW("Copartitioned topics differ in their number of partitions: "),
             root->anchor->name, VIEW("="), join_number(t->arena, given_count(root->anchor)),
             VIEW(", "), topic->name, VIEW("="), join_number(t->arena, given_count(topic))));
}

/* A set follows its source and fixed topics. Without any, it follows its largest topic, where
 * one that exists keeps its count: Kafka 4.4.0 creates them with another. */
static bool copartition(struct solver *s)
{
    struct streams_topology *t = s->t;
    for (int32_t at = 0; at < t->value->subtopologies.count; at++) {
        const streams_subtopology *sub = &t->value->subtopologies.items[at];
        for (int32_t i = 0; i < sub->copartition_groups.count; i++)
            join_group(s, sub, &sub->copartition_groups.items[i]);
    }
    for (uint32_t i = 0; i < t->topic_names.size; i++)
        if (s->vertices[i].copartitioned && !add_to_set(s, i)) return false;
    for (uint32_t i = 0; i < t->topic_names.size; i++) {
        const struct vertex *root = &s->vertices[root_of(s, i)];
        if (!s->vertices[i].copartitioned || !t->topics[i].repartition) continue;
        t->topics[i].wanted = root->anchor != NULL ? given_count(root->anchor) : root->largest;
    }
    return true;
}

/* ---- existing topics ------------------------------------------------------------------------- */

static void keep(struct solver *s, uint32_t topic, int32_t count)
{
    if (!s->vertices[topic].copartitioned && s->t->topics[topic].existing == count)
        s->t->topics[topic].wanted = count;
}

/* One round for each distinct count that is kept, and one for the first that is not. */
static void keep_existing(struct solver *s)
{
    const struct streams_topology *t = s->t;
    for (uint32_t i = 0; i < t->topic_names.size; i++) {
        const struct streams_topic *topic = &t->topics[i];
        if (!topic->repartition || topic->existing == 0 || topic->existing == topic->wanted)
            continue;
        s->round++;
        for (uint32_t from = 0; from < t->topic_names.size; from++)
            if (given_count(&t->topics[from]) == topic->existing) spread(s, from, keep);
        if (topic->existing != topic->wanted) return;
    }
}

bool streams_repartition_decide(struct streams_topology *t)
{
    struct solver s;
    if (!solver_init(&s, t) || !derive_all(&s) || !copartition(&s)) return false;
    keep_existing(&s);
    return true;
}
