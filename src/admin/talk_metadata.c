/* talk_metadata.c - the cluster's metadata, sorted for lookups. See talk.h. */
#include <fnmatch.h>
#include <stdlib.h>

#include "admin/talk_route.h"
#include "gen/metadata_request.h"
#include "text/nearest.h"

static int compare_topics(const void *a, const void *b)
{
    return view_compare(((const topic_metadata *)a)->name, ((const topic_metadata *)b)->name);
}

static int compare_partitions(const void *a, const void *b)
{
    int32_t one = ((const partition_metadata *)a)->partition_index;
    int32_t two = ((const partition_metadata *)b)->partition_index;
    return (one > two) - (one < two);
}

bool talk_try_metadata(struct talk *talk)
{
    return talk_try_metadata_call(talk, &(struct talk_call){.fail_fast = true});
}

bool talk_try_metadata_call(struct talk *talk, struct talk_call *call)
{
    struct metadata_request request;
    wire_defaults(&wire_metadata_request, &request);
    request.topics.count = -1;
    call->question =
        (struct talk_question){&wire_metadata_request, &request, TALK_METADATA_VERSION, NULL};
    const struct metadata_response *metadata = talk_try_call(talk, call);
    call->question.body = NULL;
    if (metadata == NULL) return false;
    topic_metadata *topics = metadata->topics.items;
    if (metadata->topics.count > 1)
        qsort(topics, (size_t)metadata->topics.count, sizeof(*topics), compare_topics);
    for (int32_t i = 0; i < metadata->topics.count; i++)
        if (topics[i].partitions.count > 1)
            qsort(topics[i].partitions.items, (size_t)topics[i].partitions.count,
                  sizeof(partition_metadata), compare_partitions);
    talk->metadata = metadata;
    talk_route_take_metadata(talk);
    return true;
}

bool talk_has_broker(const struct talk *talk, int32_t id)
{
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        if (talk->metadata->brokers.items[i].node_id == id) return true;
    return false;
}

const topic_metadata *talk_find_topic(const struct talk *talk, struct view name)
{
    topic_metadata key = {.name = name};
    if (talk->metadata->topics.count <= 0) return NULL;
    return bsearch(&key, talk->metadata->topics.items, (size_t)talk->metadata->topics.count,
                   sizeof(key), compare_topics);
}

const partition_metadata *talk_find_partition(const struct talk *talk,
                                              struct view topic,
                                              int32_t index)
{
    const topic_metadata *found = talk_find_topic(talk, topic);
    partition_metadata key = {.partition_index = index};
    if (found == NULL || found->partitions.count <= 0) return NULL;
    return bsearch(&key, found->partitions.items, (size_t)found->partitions.count, sizeof(key),
                   compare_partitions);
}

/* A user who creates one of these gives it the wrong partitions and cleanup policy. */
static bool is_created_by_brokers(const char *topic)
{
    return strcmp(topic, "__consumer_offsets") == 0 || strcmp(topic, "__transaction_state") == 0 ||
           strcmp(topic, "__share_group_state") == 0 || strcmp(topic, "__remote_log_metadata") == 0;
}

const topic_metadata *talk_topic(struct talk *talk, const char *name)
{
    const topic_metadata *topic = talk_find_topic(talk, view_of_string(name));
    if (topic != NULL) return topic;
    struct nearest nearest = nearest_to(view_of_string(name));
    for (int32_t i = 0; i < talk->metadata->topics.count; i++) {
        struct view other = talk->metadata->topics.items[i].name;
        char *text = arena_get(&talk->arena, other.size + 1u);
        if (text != NULL && other.size > 0)
            nearest_offer(&nearest, memcpy(text, other.data, other.size));
    }
    /* With `locate`, the login is the caller's. */
    bool secured =
        talk->security.tls != NULL || talk->security.login != NULL || talk->locate != NULL;
    talk_report(talk, TALK_ERROR, "topic \"%s\" does not exist%s", name,
                secured ? ", or this user may not describe it" : "");
    if (strchr(name, ',') != NULL)
        talk_report(talk, TALK_HINT, "a topic's name has no comma; give each topic separately");
    else if (is_created_by_brokers(name))
        talk_report(talk, TALK_HINT, "the brokers create this topic when they first need it");
    else if (nearest.best != NULL)
        talk_report(talk, TALK_HINT, "did you mean \"%s\"?", nearest.best);
    else if (fnmatch("*[!a-zA-Z0-9._-]*", name, 0) == 0)
        talk_report(
            talk, TALK_HINT,
            "a topic's name has only letters, digits, '.', '_' and '-'; see `dohle topic list`");
    else
        talk_report(
            talk, TALK_HINT,
            "list topics with `dohle topic list`, or create it with `dohle topic create %s`", name);
    return NULL;
}

bool talk_coordinators_online(struct talk *talk, const char *topic, const char *what)
{
    const topic_metadata *found = talk_find_topic(talk, view_of_string(topic));
    int32_t offline = 0;
    for (int32_t i = 0; found != NULL && i < found->partitions.count; i++)
        offline += found->partitions.items[i].leader_id < 0;
    if (offline == 0) return true;
    talk_report(talk, TALK_ERROR, "%s may be missing: %d of the %d partitions of %s have no leader",
                what, offline, found->partitions.count, topic);
    return false;
}
