/* topics_describe.c - kafka-topics --describe. See topics.h. */
#include <stdlib.h>

#include "admin/resources/topics.h"
#include "admin/tasks/replication.h"
#include "cli/scripts/topics.h"
#include "gen/describe_topic_partitions_request.h"
#include "gen/describe_topic_partitions_response.h"

#define PAGE_PARTITIONS 2000

typedef struct describe_topic_partitions_response_describe_topic_partitions_response_partition
    partition_details;

struct description {
    struct script *script;
    struct replication replication;
    struct script_topics topics;
    int32_t at; /* The topic that is being printed. */
    const struct describe_topic_partitions_response *page;
};

static const partition_details *find_in_page(const struct description *d, int32_t index)
{
    for (int32_t t = 0; d->page != NULL && t < d->page->topics.count; t++) {
        if (!view_equal(d->page->topics.items[t].name, d->topics.items[d->at]->name)) continue;
        const partition_details *first = d->page->topics.items[t].partitions.items;
        for (int32_t p = 0; p < d->page->topics.items[t].partitions.count; p++)
            if (first[p].partition_index == index) return &first[p];
    }
    return NULL;
}

/* Only DescribeTopicPartitions has the eligible leader replicas. NULL: they are unavailable. */
static const partition_details *details_of(struct description *d, int32_t index)
{
    struct talk *talk = &d->script->talk;
    if (script_has(d->script, "topic-id")) return NULL; /* As in Kafka. */
    const partition_details *found = find_in_page(d, index);
    if (found != NULL || !talk_offers(talk, &wire_describe_topic_partitions_request)) return found;
    struct describe_topic_partitions_request_cursor cursor = {
        .topic_name = d->topics.items[d->at]->name, .partition_index = index};
    struct describe_topic_partitions_request request = {.response_partition_limit = PAGE_PARTITIONS,
                                                        .cursor = &cursor};
    request.topics.count = MIN(d->topics.count - d->at, PAGE_PARTITIONS);
    SCRIPT_LIST(d->script, request.topics.items, request.topics.count);
    for (int32_t i = 0; i < request.topics.count; i++)
        request.topics.items[i].name = d->topics.items[d->at + i]->name;
    d->page = talk_try(
        talk, TALK_ANY,
        &(struct talk_question){&wire_describe_topic_partitions_request, &request, 0, NULL});
    return find_in_page(d, index);
}

static void put_ids(struct out *out, const char *label, const int32_t *ids, int32_t count)
{
    out_format(out, "\t%s: ", label);
    for (int32_t i = 0; i < count; i++)
        out_format(out, "%s%d", i > 0 ? "," : "", ids[i]);
}
#define PUT_IDS(out, label, list) put_ids(out, label, (list).items, (list).count)

static void put_partition(struct description *d, const partition_metadata *partition)
{
    struct out *out = d->script->out;
    struct view name = d->topics.items[d->at]->name;
    const replication_reassignment *moving =
        replication_find_reassignment(&d->replication, name, partition->partition_index);
    const partition_details *details = details_of(d, partition->partition_index);
    out_format(out, "\tTopic: %s\tPartition: %d\tLeader: %s", script_shown(d->script, name),
               partition->partition_index,
               partition->leader_id < 0 ? "none"
                                        : script_format(d->script, "%d", partition->leader_id));
    PUT_IDS(out, "Replicas", partition->replica_nodes);
    PUT_IDS(out, "Isr", partition->isr_nodes);
    if (moving != NULL) {
        PUT_IDS(out, "Adding Replicas", moving->adding_replicas);
        PUT_IDS(out, "Removing Replicas", moving->removing_replicas);
    }
    if (details != NULL) {
        PUT_IDS(out, "Elr", details->eligible_leader_replicas);
        PUT_IDS(out, "LastKnownElr", details->last_known_elr);
    }
    out_text(out, details != NULL ? "\n" : "\tElr: N/A\tLastKnownElr: N/A\n");
}

/* Without the replicas that a reassignment adds. */
static int32_t replication_factor(struct description *d, const partition_metadata *partition)
{
    const replication_reassignment *moving = replication_find_reassignment(
        &d->replication, d->topics.items[d->at]->name, partition->partition_index);
    return partition->replica_nodes.count - (moving != NULL ? moving->adding_replicas.count : 0);
}

static int compare_entries(const void *a, const void *b)
{
    return view_compare(((const configs_entry *)a)->name, ((const configs_entry *)b)->name);
}

static void put_topic(struct description *d, struct configs configs)
{
    struct script *script = d->script;
    const topic_metadata *topic = d->topics.items[d->at];
    const char *list = "";
    if (configs.count > 0)
        qsort(configs.items, configs.count, sizeof(*configs.items), compare_entries);
    for (size_t i = 0; i < configs.count; i++)
        if (strcmp(configs_source_name(&configs.items[i]), "DEFAULT_CONFIG") != 0)
            list = script_format(script, "%s%s%s=%s", list, *list != '\0' ? "," : "",
                                 script_shown(script, configs.items[i].name),
                                 script_shown(script, configs.items[i].value));
    if (*list == '\0' && script_has(script, "topics-with-overrides")) return;
    out_format(script->out, "Topic: %s", script_shown(script, topic->name));
    if (!uuid_is_zero(topic->topic_id)) {
        out_text(script->out, "\tTopicId: ");
        out_uuid(script->out, topic->topic_id);
    }
    out_format(script->out, "\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n",
               topic->partitions.count,
               topic->partitions.count > 0 ? replication_factor(d, topic->partitions.items) : 0,
               list);
}

/* Whether any of the options that select partitions is given, and whether one selects this one. */
struct selection {
    bool any, selected;
};

static struct selection select_partition(struct description *d,
                                         const partition_metadata *partition,
                                         int64_t min_isr)
{
    int32_t in_sync = partition->isr_nodes.count;
    min_isr = MIN(min_isr, partition->replica_nodes.count); /* As its leader applies it. */
    const struct {
        const char *option;
        bool applies;
    } rules[] = {
        {"under-replicated-partitions", in_sync < replication_factor(d, partition)},
        {"unavailable-partitions", !talk_has_broker(&d->script->talk, partition->leader_id)},
        {"under-min-isr-partitions", partition->leader_id < 0 || in_sync < min_isr},
        {"at-min-isr-partitions", in_sync == min_isr},
    };
    struct selection result = {0};
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++) {
        if (!script_has(d->script, rules[i].option)) continue;
        result = (struct selection){true, result.selected || rules[i].applies};
    }
    return result;
}

static void describe(struct description *d, struct configs configs)
{
    const topic_metadata *topic = d->topics.items[d->at];
    int64_t min_isr = 1;
    for (size_t i = 0; i < configs.count; i++)
        if (view_is(configs.items[i].name, "min.insync.replicas") &&
            !config_parse_int64(configs.items[i].value, &min_isr))
            min_isr = 1;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        struct selection selection = select_partition(d, &topic->partitions.items[i], min_isr);
        if (i == 0 && !selection.any) put_topic(d, configs);
        if (selection.selected ||
            (!selection.any && !script_has(d->script, "topics-with-overrides")))
            put_partition(d, &topic->partitions.items[i]);
    }
}

int topics_print_descriptions(struct script *script, struct script_topics topics)
{
    struct description d = {.script = script, .replication.talk = &script->talk, .topics = topics};
    struct topics_result *results;
    struct view *names;
    int code = CLI_OK;
    SCRIPT_LIST(script, results, topics.count);
    SCRIPT_LIST(script, names, topics.count);
    for (int32_t i = 0; i < topics.count; i++)
        names[i] = topics.items[i]->name;
    if (topics_describe_configs(&script->talk, names, topics.count, results) != topics.count)
        return CLI_FAILED;
    for (; d.at < topics.count; d.at++) {
        if (results[d.at].error == KAFKA_NONE)
            describe(&d, results[d.at].configs);
        else
            code = script_fail(script, results[d.at].error, results[d.at].message);
    }
    return code;
}
