/* freshness.c - see freshness.h. */
#include "copy/cluster/freshness.h"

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

enum copy_result freshness_check(struct brokers *brokers)
{
    struct metadata_request no_topics = {.allow_auto_topic_creation = true};
    call_list calls = ask_all(brokers, &no_topics);
    backup_foreach (call, calls)
        backup_foreach (other, calls)
            if (call->response != NULL && !lists(call->response, other->to.number))
                return brokers_later(
                    brokers,
                    "broker %d may have outdated records, because broker %d no longer lists it; see `dohle cluster health`",
                    other->to.number, call->to.number);
    return COPY_OK;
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
