/* freshness.c - see freshness.h. */
#include "copy/cluster/freshness.h"

#include "gen/metadata_request.h"

#define METADATA_VERSION 12
#define SILENCE_MS       2000

static bool lists(const struct metadata_response *metadata, int32_t id)
{
    backup_foreach (broker, metadata->brokers)
        if (broker->node_id == id) return true;
    return false;
}

enum copy_result freshness_check(struct brokers *brokers)
{
    struct talk *talk = &brokers->talk;
    const struct metadata_response *known = talk->metadata;
    struct metadata_request no_topics = {.allow_auto_topic_creation = true};
    struct talk_call *calls = NULL;
    enum copy_result result = COPY_OK;
    if (known->brokers.count < 2) return COPY_OK;
    BACKUP_ARRAY(&talk->arena, calls, known->brokers.count);
    for (int32_t i = 0; i < known->brokers.count; i++) {
        calls[i] = (struct talk_call){.to = TALK_BROKER(known->brokers.items[i].node_id),
                                      .timeout_ms = SILENCE_MS,
                                      .fail_fast = true};
        calls[i].question =
            (struct talk_question){&wire_metadata_request, &no_topics, METADATA_VERSION, NULL};
        talk_start(talk, &calls[i]);
    }
    for (int32_t i = 0; i < known->brokers.count; i++) {
        const struct metadata_response *other = talk_finish(talk, &calls[i]);
        backup_foreach (broker, known->brokers)
            if (other != NULL && !lists(other, broker->node_id))
                result = brokers_later(
                    brokers,
                    "broker %d may have outdated records, because broker %d no longer lists it; see `dohle cluster health`",
                    broker->node_id, calls[i].to.number);
    }
    return result;
}
