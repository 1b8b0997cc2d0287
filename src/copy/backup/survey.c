/* survey.c - see survey.h. */
#include "copy/backup/survey.h"

#include "admin/moves/log_dirs.h"
#include "copy/backup/renewal.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"

#define LOG_DIRS_VERSION 4
#define EPOCHS_VERSION   4

typedef struct offset_for_leader_epoch_request_offset_for_leader_topic epoch_topic;
typedef struct offset_for_leader_epoch_request_offset_for_leader_partition epoch_partition;

/* NULL if the state has none. */
static struct backup_partition *find_partition(const struct backup_state *state,
                                               struct view name,
                                               int32_t index)
{
    const struct backup_topic *topic = backup_find_topic(state, name);
    if (topic == NULL || (uint32_t)index >= topic->partitions.count) return NULL;
    return &topic->partitions.items[index];
}

/* The partition's metadata if the broker leads it, or NULL. */
static const partition_metadata *led_by(const struct brokers *brokers,
                                        int32_t broker,
                                        struct view topic,
                                        int32_t index)
{
    const partition_metadata *metadata = talk_find_partition(&brokers->talk, topic, index);
    return metadata != NULL && metadata->leader_id == broker ? metadata : NULL;
}

void survey_starts(struct brokers *brokers, struct backup_state *state)
{
    struct offset_rows rows = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, &rows, OFFSETS_START);
    backup_foreach (row, rows) {
        struct backup_partition *partition = find_partition(state, row->topic, row->partition);
        if (partition != NULL && row->error == KAFKA_NONE && row->start > partition->start)
            partition->start = MIN(row->start, partition->end);
    }
}

/* ---- sizes ----------------------------------------------------------------------------------- */

static void read_sizes(struct brokers *brokers, struct backup_state *state, int32_t broker)
{
    struct describe_log_dirs_request request = {0};
    BACKUP_ARRAY(&brokers->talk.arena, request.topics.items, state->topics.count);
    backup_foreach (topic, state->topics) {
        log_dirs_topic wanted = {.topic = topic->name};
        if (!backup_has_policy(topic, "compact")) continue;
        BACKUP_ARRAY(&brokers->talk.arena, wanted.partitions.items, topic->partitions.count);
        backup_foreach (partition, topic->partitions)
            if (partition->start < partition->end &&
                led_by(brokers, broker, topic->name, backup_index(topic, partition)) != NULL)
                wanted.partitions.items[wanted.partitions.count++] = backup_index(topic, partition);
        if (wanted.partitions.count > 0) request.topics.items[request.topics.count++] = wanted;
    }
    if (request.topics.count == 0) return;
    const log_dirs *response =
        brokers_ask(brokers, broker, &wire_describe_log_dirs_request, &request, LOG_DIRS_VERSION);
    if (response == NULL) return;
    backup_foreach (directory, response->results)
        backup_foreach (topic, directory->topics)
            backup_foreach (in, topic->partitions) {
                struct backup_partition *partition =
                    find_partition(state, topic->name, in->partition_index);
                if (partition != NULL && !in->is_future_key)
                    partition->source.size_bytes = MAX(in->partition_size, 0);
            }
}

void survey_sizes(struct brokers *brokers, struct backup_state *state)
{
    if (!talk_offers(&brokers->talk, &wire_describe_log_dirs_request)) return;
    backup_foreach (broker, brokers->talk.metadata->brokers)
        read_sizes(brokers, state, broker->node_id);
}

/* ---- leader epochs --------------------------------------------------------------------------- */

static epoch_topic changed_epochs(struct brokers *brokers,
                                  const struct backup_topic *topic,
                                  int32_t broker)
{
    epoch_topic out = {.topic = topic->name};
    if (!backup_has_policy(topic, "compact")) return out;
    BACKUP_ARRAY(&brokers->talk.arena, out.partitions.items, topic->partitions.count);
    backup_foreach (partition, topic->partitions) {
        int32_t index = backup_index(topic, partition);
        const partition_metadata *metadata = led_by(brokers, broker, topic->name, index);
        if (metadata != NULL && metadata->leader_epoch > partition->leader_epoch &&
            partition->start < partition->end && partition->last_epoch >= 0)
            out.partitions.items[out.partitions.count++] = (epoch_partition){
                index, metadata->leader_epoch, .leader_epoch = (int32_t)partition->last_epoch};
    }
    return out;
}

/* As for a follower, the log continues the copy if the last batch's epoch ends no earlier. */
static enum copy_result read_epochs(struct brokers *brokers,
                                    struct backup_state *state,
                                    int32_t broker)
{
    struct offset_for_leader_epoch_request request = {.replica_id = -1};
    enum copy_result result = COPY_OK;
    BACKUP_ARRAY(&brokers->talk.arena, request.topics.items, state->topics.count);
    backup_foreach (topic, state->topics) {
        epoch_topic wanted = changed_epochs(brokers, topic, broker);
        if (wanted.partitions.count > 0) request.topics.items[request.topics.count++] = wanted;
    }
    if (request.topics.count == 0) return COPY_OK;
    const struct offset_for_leader_epoch_response *response = brokers_ask(
        brokers, broker, &wire_offset_for_leader_epoch_request, &request, EPOCHS_VERSION);
    if (response == NULL) return COPY_RETRY;
    backup_foreach (topic, response->topics)
        backup_foreach (in, topic->partitions) {
            struct backup_partition *partition = find_partition(state, topic->topic, in->partition);
            const partition_metadata *leader = led_by(brokers, broker, topic->topic, in->partition);
            if (partition == NULL || leader == NULL) continue;
            if (in->error_code == KAFKA_NOT_LEADER_OR_FOLLOWER ||
                in->error_code == KAFKA_UNKNOWN_LEADER_EPOCH ||
                in->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
                result = brokers_later(brokers, "the new leader of %.*s-%d is not ready",
                                       VIEW_ARG(topic->topic), in->partition);
            if (in->error_code == KAFKA_NONE && in->leader_epoch == partition->last_epoch &&
                in->end_offset >= partition->end)
                partition->source.unbroken_epoch = leader->leader_epoch;
        }
    return result;
}

enum copy_result survey_epochs(struct brokers *brokers, struct backup_state *state)
{
    enum copy_result result = COPY_OK;
    if (!talk_offers(&brokers->talk, &wire_offset_for_leader_epoch_request)) return COPY_OK;
    backup_foreach (broker, brokers->talk.metadata->brokers)
        result = copier_worse(result, read_epochs(brokers, state, broker->node_id));
    return result;
}
