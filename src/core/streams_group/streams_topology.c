/* streams_topology.c - see streams_topology.h. A check that returns false has set `problem`, or
 * ran out of memory. */
#include "core/streams_group/streams_topology.h"

#include "base/view_sort.h"
#include "core/join.h"
#include "core/metadata/image.h"
#include "core/streams_group/streams_internal.h"

#define SUMMARY_NAMES_MAX 3u

struct streams_topic *streams_topology_topic(const struct streams_topology *topology,
                                             struct view name)
{
    uint32_t index = names_place(&topology->topic_names, name);
    return index == NAMES_NONE ? NULL : &topology->topics[index];
}

int32_t streams_topology_task(const struct streams_topology *topology,
                              struct view subtopology,
                              int32_t partition)
{
    assert(topology->ready);
    uint32_t index = names_place(&topology->subtopology_ids, subtopology);
    if (index == NAMES_NONE || partition < 0) return -1;
    uint32_t number = topology->first_task[index] + (uint32_t)partition;
    return number < topology->first_task[index + 1] ? (int32_t)number : -1;
}

struct view streams_topology_input(const streams_subtopology *subtopology, int32_t index)
{
    if (index < subtopology->source_topics.count) return subtopology->source_topics.items[index];
    index -= subtopology->source_topics.count;
    if (index >= subtopology->repartition_source_topics.count) return VIEW_NULL;
    return subtopology->repartition_source_topics.items[index].name;
}

bool streams_topology_reads(const streams_subtopology *subtopology, struct view topic)
{
    struct view name;
    for (int32_t i = 0; !(name = streams_topology_input(subtopology, i)).null; i++)
        if (view_equal(name, topic)) return true;
    return false;
}

struct view streams_topology_summary(struct arena *arena, struct view *names, uint32_t count)
{
    struct view text = VIEW_EMPTY;
    view_sort(names, count);
    for (uint32_t i = 0; i < MIN(count, SUMMARY_NAMES_MAX); i++)
        text = JOIN(arena, text, i == 0 ? VIEW_EMPTY : VIEW(", "), names[i]);
    if (count <= SUMMARY_NAMES_MAX) return text;
    return JOIN(arena, text, VIEW(" and "), join_number(arena, count - SUMMARY_NAMES_MAX),
                VIEW(" additional topics"));
}

bool streams_topology_invalid(struct streams_topology *t, struct view problem)
{
    t->invalid = true;
    t->problem = problem;
    return false;
}

bool streams_topology_not_ready(struct streams_topology *t,
                                enum streams_status status,
                                struct view problem)
{
    t->status = status;
    t->problem = problem;
    return false;
}

static bool each_subtopology(struct streams_topology *t,
                             bool (*check)(struct streams_topology *, const streams_subtopology *))
{
    for (int32_t s = 0; s < t->value->subtopologies.count; s++)
        if (!check(t, &t->value->subtopologies.items[s])) return false;
    return true;
}

/* ---- indexing -------------------------------------------------------------------------------- */

static int64_t item_count(const struct streams_group_topology_value *value)
{
    int64_t count = value->subtopologies.count;
    for (int32_t s = 0; s < value->subtopologies.count; s++) {
        const streams_subtopology *sub = &value->subtopologies.items[s];
        count += (int64_t)sub->source_topics.count + sub->repartition_source_topics.count +
                 sub->repartition_sink_topics.count + sub->state_changelog_topics.count;
        for (int32_t i = 0; i < sub->copartition_groups.count; i++)
            count += 1 + (int64_t)sub->copartition_groups.items[i].source_topics.count +
                     sub->copartition_groups.items[i].repartition_source_topics.count;
    }
    return count;
}

static bool allocate(struct streams_topology *t, uint64_t seed)
{
    int64_t items = item_count(t->value);
    uint32_t subtopologies = (uint32_t)t->value->subtopologies.count;
    if (items > STREAMS_TOPOLOGY_ITEMS_MAX)
        return streams_topology_invalid(
            t, JOIN(t->arena, VIEW("The topology has more than "),
                    join_number(t->arena, STREAMS_TOPOLOGY_ITEMS_MAX),
                    VIEW(" subtopologies, topics and copartition groups.")));
    const struct streams_group_topology_value *sorted = streams_canonical(t->arena, t->value);
    if (sorted == NULL) return streams_topology_invalid(t, VIEW("The topology cannot be stored."));
    t->value = sorted;
    t->topics = group_array(t->arena, items, sizeof(*t->topics));
    t->first_task = group_array(t->arena, subtopologies + 1, sizeof(*t->first_task));
    return t->topics != NULL && t->first_task != NULL &&
           names_init(&t->topic_names, t->arena, (uint32_t)items, seed) &&
           names_init(&t->subtopology_ids, t->arena, subtopologies, seed);
}

static struct streams_topic *add_topic(struct streams_topology *t, struct view name)
{
    (void)names_see(&t->topic_names, name);
    struct streams_topic *topic = &t->topics[names_place(&t->topic_names, name)];
    topic->name = name;
    return topic;
}

static bool indexes_valid(const int16_t *indexes, int32_t count, int32_t end)
{
    for (int32_t i = 0; i < count; i++)
        if (indexes[i] < 0 || indexes[i] >= end) return false;
    return true;
}

static bool index_subtopology(struct streams_topology *t, const streams_subtopology *sub)
{
    struct view problem = VIEW_NULL;
    if (sub->subtopology_id.size > STREAMS_ID_BYTES_MAX) problem = VIEW(" has too long an id.");
    if (names_see(&t->subtopology_ids, sub->subtopology_id) > 1)
        problem = VIEW(" is listed twice.");
    if (streams_topology_input(sub, 0).null) problem = VIEW(" has no source topic.");
    for (int32_t i = 0; i < sub->source_topics.count; i++)
        add_topic(t, sub->source_topics.items[i])->source = true;
    for (int32_t i = 0; i < sub->state_changelog_topics.count; i++)
        add_topic(t, sub->state_changelog_topics.items[i].name)->internal =
            &sub->state_changelog_topics.items[i];
    for (int32_t i = 0; i < sub->repartition_source_topics.count; i++) {
        struct streams_topic *topic = add_topic(t, sub->repartition_source_topics.items[i].name);
        topic->internal = &sub->repartition_source_topics.items[i];
        topic->wanted = MAX(topic->wanted, topic->internal->partitions);
        topic->repartition = true;
        topic->fixed = topic->wanted > 0;
        if (topic->internal->partitions < 0) problem = VIEW(" has a negative partition count.");
    }
    for (int32_t i = 0; i < sub->copartition_groups.count; i++) {
        const streams_copartition_group *group = &sub->copartition_groups.items[i];
        if (!indexes_valid(group->source_topics.items, group->source_topics.count,
                           sub->source_topics.count) ||
            !indexes_valid(group->repartition_source_topics.items,
                           group->repartition_source_topics.count,
                           sub->repartition_source_topics.count))
            problem = VIEW(" has a copartition group with an invalid topic index.");
    }
    return problem.null || streams_topology_invalid(t, JOIN(t->arena, VIEW("Subtopology "),
                                                            sub->subtopology_id, problem));
}

static bool look_up_topics(struct streams_topology *t, const struct groups *groups)
{
    uint32_t count = t->topic_names.size;
    struct view *names = group_array(t->arena, count, sizeof(*names));
    struct engine_topics found = {group_array(t->arena, count, sizeof(void *)), 0};
    if (names == NULL || found.items == NULL) return false;
    for (uint32_t i = 0; i < count; i++)
        names[i] = t->topics[i].name;
    view_sort(names, count);
    for (uint32_t i = 0; groups->image != NULL && i < count; i++) {
        const struct image_topic *topic = image_topic(groups->image, names[i]);
        if (topic == NULL) continue;
        streams_topology_topic(t, names[i])->existing = topic->partition_count;
        found.items[found.count++] = topic;
    }
    return engine_topics_hash(groups, t->arena, &found, &t->hash);
}

/* ---- partition counts ------------------------------------------------------------------------ */

static bool check_missing(struct streams_topology *t, bool sources)
{
    struct view *names = group_array(t->arena, t->topic_names.size, sizeof(*names));
    uint32_t count = 0;
    if (names == NULL) return false;
    for (uint32_t i = 0; i < t->topic_names.size; i++)
        if (t->topics[i].existing == 0 && t->topics[i].source == sources)
            names[count++] = t->topics[i].name;
    if (count == 0) return true;
    struct view list = streams_topology_summary(t->arena, names, count);
    if (sources)
        return streams_topology_not_ready(
            t, STREAMS_MISSING_SOURCE_TOPICS,
            JOIN(t->arena, VIEW("Source topics "), list, VIEW(" are missing.")));
    return streams_topology_not_ready(t, STREAMS_MISSING_INTERNAL_TOPICS,
                                      JOIN(t->arena, VIEW("Internal topics are missing: "), list));
}

static int32_t partitions_of(const struct streams_topic *topic)
{
    return topic->source ? topic->existing : topic->wanted;
}

/* The largest partition count among the inputs. */
static int32_t task_count(const struct streams_topology *t, const streams_subtopology *sub)
{
    int32_t count = 0;
    struct view name;
    for (int32_t i = 0; !(name = streams_topology_input(sub, i)).null; i++) {
        int32_t partitions = partitions_of(streams_topology_topic(t, name));
        count = MAX(count, partitions);
    }
    return count;
}

static bool decide_tasks(struct streams_topology *t, const streams_subtopology *sub)
{
    uint32_t *first = &t->first_task[sub - t->value->subtopologies.items];
    int32_t count = task_count(t, sub);
    for (int32_t i = 0; i < sub->state_changelog_topics.count; i++) {
        struct streams_topic *topic =
            streams_topology_topic(t, sub->state_changelog_topics.items[i].name);
        topic->wanted = MAX(topic->wanted, count);
    }
    t->task_inputs +=
        (int64_t)count * (sub->source_topics.count + sub->repartition_source_topics.count);
    if (t->task_inputs > STREAMS_TASK_INPUTS_MAX)
        return streams_topology_invalid(
            t, VIEW("The tasks of the topology have too many input partitions."));
    first[1] = first[0] + (uint32_t)count;
    return first[1] <= STREAMS_TASKS_MAX ||
           streams_topology_invalid(t, JOIN(t->arena, VIEW("The topology has more than "),
                                            join_number(t->arena, STREAMS_TASKS_MAX),
                                            VIEW(" tasks.")));
}

static bool check_existing(struct streams_topology *t)
{
    for (uint32_t i = 0; i < t->topic_names.size; i++) {
        const struct streams_topic *topic = &t->topics[i];
        if (topic->internal == NULL || topic->existing == 0 || topic->existing == topic->wanted)
            continue;
        return streams_topology_not_ready(
            t, STREAMS_INCORRECTLY_PARTITIONED_TOPICS,
            JOIN(t->arena, VIEW("Existing topic "), topic->name,
                 VIEW(" has different number of partitions: expected "),
                 join_number(t->arena, topic->wanted), VIEW(", found "),
                 join_number(t->arena, topic->existing)));
    }
    return true;
}

const struct streams_topology *streams_topology_configure(
    const struct groups *groups,
    struct arena *arena,
    const struct streams_group_topology_value *value)
{
    struct streams_topology *t = arena_get(arena, sizeof(*t));
    if (t == NULL) return NULL;
    t->value = value;
    t->arena = arena;
    t->ready = allocate(t, groups->seed) && each_subtopology(t, index_subtopology) &&
               look_up_topics(t, groups) && check_missing(t, true) &&
               streams_repartition_decide(t) && each_subtopology(t, decide_tasks) &&
               check_existing(t) && check_missing(t, false);
    return arena->failed ? NULL : t;
}
