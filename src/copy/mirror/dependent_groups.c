/* dependent_groups.c - see dependent_groups.h.
 *
 * No request tells how a group commits. But only transactional commits leave a producer in the
 * group's partition of __consumer_offsets. */
#include "copy/mirror/dependent_groups.h"

#include "base/java_hash.h"
#include "copy/cluster/pipeline.h"
#include "gen/describe_producers_request.h"
#include "gen/describe_producers_response.h"
#include "gen/list_transactions_request.h"
#include "gen/list_transactions_response.h"

static int32_t broker_at(const struct dependent_groups *groups, uint32_t index)
{
    return groups->source->talk.metadata->brokers.items[index].node_id;
}

static bool ask_producers(void *context, uint32_t index, struct talk_call *call)
{
    const struct dependent_groups *groups = context;
    struct describe_producers_request *request = backup_get(call->arena, sizeof(*request));
    struct describe_producers_request_topic_request *topic =
        BACKUP_ARRAY(call->arena, request->topics.items, 1);
    request->topics.count = 1;
    topic->name = groups->offsets->name;
    BACKUP_ARRAY(call->arena, topic->partition_indexes.items, groups->offsets->partitions.count);
    backup_foreach (partition, groups->offsets->partitions)
        if (partition->leader_id == broker_at(groups, index))
            topic->partition_indexes.items[topic->partition_indexes.count++] =
                partition->partition_index;
    call->to = TALK_BROKER(broker_at(groups, index));
    call->question = (struct talk_question){&wire_describe_producers_request, request, 0, NULL};
    return topic->partition_indexes.count > 0;
}

static enum copy_result take_producers(void *context, uint32_t index, const struct talk_call *call)
{
    struct dependent_groups *groups = context;
    const struct describe_producers_response *response = call->response;
    backup_foreach (topic, response->topics)
        backup_foreach (in, topic->partitions) {
            if (in->error_code != KAFKA_NONE || in->partition_index < 0 ||
                in->partition_index >= groups->offsets->partitions.count)
                continue;
            groups->is_described = true;
            groups->is_plain[in->partition_index] = in->active_producers.count <= 0;
        }
    return COPY_OK;
}

static bool ask_transactions(void *context, uint32_t index, struct talk_call *call)
{
    static const struct list_transactions_request all;
    call->to = TALK_BROKER(broker_at(context, index));
    call->question = (struct talk_question){&wire_list_transactions_request, &all, 0, NULL};
    return true;
}

static enum copy_result take_transactions(void *context,
                                          uint32_t index,
                                          const struct talk_call *call)
{
    struct dependent_groups *groups = context;
    const struct list_transactions_response *response = call->response;
    groups->has_transactions |=
        response->error_code != KAFKA_NONE || response->transaction_states.count > 0;
    return COPY_OK;
}

static bool ends_with(struct view name, struct view suffix)
{
    return name.size >= suffix.size &&
           view_equal(view_of(name.data + name.size - suffix.size, suffix.size), suffix);
}

enum copy_result dependent_groups_find(struct brokers *source,
                                       struct arena *arena,
                                       struct dependent_groups *out)
{
    struct talk *talk = &source->talk;
    uint32_t broker_count = (uint32_t)MAX(talk->metadata->brokers.count, 0);
    const topic_metadata *offsets = talk_find_topic(talk, VIEW("__consumer_offsets"));
    enum copy_result result = COPY_OK;
    *out = (struct dependent_groups){.source = source, .has_transactions = true};
    backup_foreach (topic, talk->metadata->topics)
        if (ends_with(topic->name, VIEW("-changelog")) ||
            ends_with(topic->name, VIEW("-repartition")))
            *BACKUP_ADD(arena, out->streams_topics) = topic->name;
    if (offsets != NULL && offsets->partitions.count > 0 &&
        talk_offers(talk, &wire_describe_producers_request)) {
        out->offsets = offsets;
        BACKUP_ARRAY(arena, out->is_plain, offsets->partitions.count);
        result = pipeline_run(source,
                              (struct pipeline){broker_count, ask_producers, take_producers, out});
    }
    if (result != COPY_OK || out->is_described ||
        !talk_offers(talk, &wire_list_transactions_request))
        return result;
    if (!talk_coordinators_online(talk, "__transaction_state", "transactions")) return COPY_RETRY;
    out->has_transactions = false;
    result = pipeline_run(
        source, (struct pipeline){broker_count, ask_transactions, take_transactions, out});
    out->has_transactions |= result != COPY_OK;
    return result;
}

bool dependent_groups_has(const struct dependent_groups *groups, struct view id)
{
    backup_foreach (topic, groups->streams_topics)
        if (topic->size > id.size && topic->data[id.size] == '-' &&
            view_equal(view_of(topic->data, id.size), id))
            return true;
    if (!groups->is_described) return groups->has_transactions;
    return !groups->is_plain[java_hash_partition(id, (uint32_t)groups->offsets->partitions.count)];
}
