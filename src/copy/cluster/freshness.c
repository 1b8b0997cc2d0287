/* freshness.c - see freshness.h. */
#include "copy/cluster/freshness.h"

#include "copy/cluster/quorum_check.h"
#include "copy/selection.h"
#include "gen/metadata_request.h"

#define METADATA_VERSION 12
#define SILENCE_MS       2000

typedef BACKUP_LIST(struct talk_call) call_list;

/* The finished calls, which replace the last response of brokers_ask(). A single broker has nobody
 * to disagree with. */
static call_list ask_all(struct brokers *brokers, const struct metadata_request *request)
{
    struct talk *talk = &brokers->talk;
    call_list calls = {0};
    if (talk->metadata->brokers.count < 2) return calls;
    arena_reset(&brokers->response);
    backup_foreach (broker, talk->metadata->brokers)
        *BACKUP_ADD(&brokers->response, calls) = (struct talk_call){
            .to = TALK_BROKER(broker->node_id), .timeout_ms = SILENCE_MS, .fail_fast = true};
    backup_foreach (call, calls) {
        call->question =
            (struct talk_question){&wire_metadata_request, request, METADATA_VERSION, NULL};
        call->arena = &brokers->response;
        talk_start(talk, call);
    }
    backup_foreach (call, calls)
        (void)talk_finish(talk, call);
    return calls;
}

static bool lists(const struct metadata_response *metadata, int32_t id)
{
    backup_foreach (broker, metadata->brokers)
        if (broker->node_id == id) return true;
    return false;
}

static enum copy_result check_lists(struct brokers *brokers, call_list calls)
{
    backup_foreach (call, calls)
        backup_foreach (other, calls)
            if (call->response != NULL && !lists(call->response, other->to.number))
                return brokers_later(
                    brokers,
                    "broker %d may have outdated records, because broker %d no longer lists it; see `dohle cluster health`",
                    other->to.number, call->to.number);
    return COPY_OK;
}

enum copy_result freshness_check(struct brokers *brokers)
{
    struct metadata_request no_topics = {.allow_auto_topic_creation = true};
    return check_lists(brokers, ask_all(brokers, &no_topics));
}

static bool agrees_on_leaders(const struct talk *talk, const struct talk_call *call)
{
    const struct metadata_response *response = call->response;
    backup_foreach (topic, response->topics)
        backup_foreach (seen, topic->partitions) {
            const partition_metadata *known =
                talk_find_partition(talk, topic->name, seen->partition_index);
            if (known == NULL || seen->leader_epoch > known->leader_epoch) return false;
            if (known->leader_id == call->to.number &&
                (seen->leader_id != known->leader_id || seen->leader_epoch != known->leader_epoch))
                return false;
        }
    return true;
}

enum copy_result freshness_check_coordinators(struct brokers *brokers, const char *topic)
{
    struct metadata_request_metadata_request_topic wanted = {.name = view_of_string(topic)};
    struct metadata_request request = {.topics.items = &wanted, .topics.count = 1};
    if (talk_find_topic(&brokers->talk, wanted.name) == NULL) return COPY_OK;
    call_list calls = ask_all(brokers, &request);
    backup_foreach (call, calls)
        if (call->response != NULL && !agrees_on_leaders(&brokers->talk, call))
            return brokers_later(
                brokers,
                "a coordinator is moving: broker %d has other leaders for %s; see `dohle cluster health`",
                call->to.number, topic);
    return COPY_OK;
}

/* ---- brokers that are out of reach ----------------------------------------------------------- */

static bool matters(const struct brokers *brokers, const topic_metadata *topic)
{
    return topic->is_internal || selection_has_topic(brokers->job, topic->name);
}

/* A broker that has a replica, and is fenced as far as the metadata knows; or -1. */
static int32_t find_unlisted(const struct metadata_response *metadata)
{
    backup_foreach (topic, metadata->topics)
        backup_foreach (partition, topic->partitions)
            backup_foreach (id, partition->replica_nodes)
                if (!lists(metadata, *id)) return *id;
    return -1;
}

enum new_topics { NEW_TOPICS_COUNT, NEW_TOPICS_ARE_IGNORED };

static enum copy_result compare_leaders(struct brokers *brokers,
                                        int32_t witness,
                                        enum new_topics new_topics)
{
    struct metadata_request all = {.topics.count = -1, .allow_auto_topic_creation = true};
    const struct metadata_response *current =
        brokers_ask(brokers, witness, &wire_metadata_request, &all, METADATA_VERSION);
    if (current == NULL) return COPY_RETRY;
    backup_foreach (topic, current->topics) {
        if (!matters(brokers, topic)) continue;
        backup_foreach (seen, topic->partitions) {
            const partition_metadata *known =
                talk_find_partition(&brokers->talk, topic->name, seen->partition_index);
            if (known == NULL ? new_topics == NEW_TOPICS_COUNT
                              : seen->leader_epoch > known->leader_epoch)
                return brokers_later(brokers, "%.*s-%d has a new leader", VIEW_ARG(topic->name),
                                     seen->partition_index);
        }
    }
    return COPY_OK;
}

enum copy_result freshness_confirm(struct brokers *brokers, const char *advice)
{
    const struct metadata_response *metadata = brokers->talk.metadata;
    struct metadata_request no_topics = {.allow_auto_topic_creation = true};
    if (metadata->brokers.count <= 0) return brokers_later(brokers, "the cluster lists no broker");
    int32_t witness = metadata->brokers.items[0].node_id;
    int32_t absent = find_unlisted(metadata);
    call_list calls = ask_all(brokers, &no_topics);
    backup_foreach (call, calls) {
        if (call->response == NULL)
            absent = call->to.number;
        else
            witness = call->to.number;
    }
    enum copy_result result = check_lists(brokers, calls);
    if (result != COPY_OK || (absent < 0 && calls.count == 0)) return result;
    if (absent < 0) {
        /* A broker that has just been unfenced is listed again before it knows its successors.
         * The client's metadata may be from it, but one of two brokers is another. */
        int32_t first = calls.items[0].to.number;
        result = compare_leaders(brokers, first, NEW_TOPICS_ARE_IGNORED);
        return result == COPY_OK ? compare_leaders(brokers, witness, NEW_TOPICS_ARE_IGNORED)
                                 : result;
    }
    enum quorum_check found = quorum_check_broker(brokers, witness);
    if (found == QUORUM_CHECK_UNCONFIRMED)
        return brokers_later(
            brokers,
            "broker %d may have outdated records: broker %d is out of reach, and the controller quorum does not confirm the leaders; see `dohle cluster health`, or %s",
            witness, absent, advice);
    if (found != QUORUM_CHECK_CURRENT)
        copy_warn(
            brokers->job,
            "could not check whether broker %d, which is out of reach, has newer records: that needs %s",
            absent,
            found == QUORUM_CHECK_DENIED ? "the permission Describe on the cluster"
                                         : "Dohle, or Kafka 3.3 or later in KRaft mode");
    return compare_leaders(brokers, witness, NEW_TOPICS_COUNT);
}
