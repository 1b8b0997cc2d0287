/* replica_survey.c - see replica_survey.h. */
#include "admin/tasks/replica_survey.h"

#include <stdio.h>
#include <stdlib.h>

#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "gen/describe_log_dirs_request.h"
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"

#define VERSION_MAX   4
#define LISTING_POLLS 100
#define POLL_MS       20

enum { DEBUGGING_REPLICA_ID = -2, LATEST = -1, LIST_OFFSETS_VERSION_MAX = 7 };

typedef struct describe_log_dirs_response_describe_log_dirs_topic reported_topic;
typedef struct describe_log_dirs_response_describe_log_dirs_partition reported_partition;

static int16_t report_error(const void *response)
{
    return ((const struct describe_log_dirs_response *)response)->error_code;
}

/* Returns whether the broker is still listing its directories. */
static bool take_report(struct talk *talk,
                        struct survey_broker *broker,
                        const struct describe_log_dirs_response *response)
{
    bool outdated = false;
    bool listed = repair_list_read(response->tags, &outdated);
    broker->reached = true;
    broker->connections = talk_broker_connections(talk, broker->id);
    broker->report = !listed || response->results.count <= 0 ? NULL : response;
    return outdated;
}

/* The first request makes a broker list its directories again. Returns NULL, or the problem. */
static const char *ask_brokers(struct talk *talk, struct survey *survey)
{
    uint8_t tags[REPAIR_LIST_REQUEST_TAGS_BYTES];
    struct describe_log_dirs_request request = {.tags = repair_list_request_write(true, tags)};
    struct talk_call *calls =
        talk_try_all(talk, &(struct talk_question){&wire_describe_log_dirs_request, &request,
                                                   VERSION_MAX, report_error});
    if (calls == NULL) return "out of memory";
    request.tags = repair_list_request_write(false, tags);
    for (int polls = 1;; polls++) {
        bool listing = false;
        for (int32_t i = 0; i < survey->broker_count; i++) {
            survey->denied = calls[i].error == KAFKA_CLUSTER_AUTHORIZATION_FAILED;
            if (survey->denied)
                return "CLUSTER_AUTHORIZATION_FAILED: this user may not describe the cluster";
            if (calls[i].response != NULL &&
                take_report(talk, &survey->brokers[i], calls[i].response))
                listing = true;
            else
                calls[i].response = NULL; /* It is not asked again. */
        }
        if (!listing || polls == LISTING_POLLS) return NULL;
        talk_pause(talk, POLL_MS);
        for (int32_t i = 0; i < survey->broker_count; i++)
            if (calls[i].response != NULL) talk_start(talk, &calls[i]);
        for (int32_t i = 0; i < survey->broker_count; i++)
            (void)talk_finish(talk, &calls[i]);
    }
}

bool survey_take(struct talk *talk, struct survey *out)
{
    int32_t count = MAX(talk->metadata->brokers.count, 0);
    *out = (struct survey){talk, talk_get(talk, (size_t)count * sizeof(*out->brokers)),
                           .broker_count = count};
    if (out->brokers == NULL) {
        (void)snprintf(talk->problem, sizeof(talk->problem), "out of memory");
        return false;
    }
    for (int32_t i = 0; i < count; i++)
        out->brokers[i].id = talk->metadata->brokers.items[i].node_id;
    const char *problem = ask_brokers(talk, out);
    if (problem != NULL) (void)snprintf(talk->problem, sizeof(talk->problem), "%s", problem);
    return problem == NULL;
}

/* ---- partitions ------------------------------------------------------------------------------ */

enum position_result { POSITION_KNOWN, POSITION_UNKNOWN, POSITION_UNUSABLE };

static enum position_result ask_position(struct talk *talk,
                                         struct talk_destination to,
                                         const struct survey_target *replica,
                                         struct log_position *out)
{
    struct offset_for_leader_epoch_request_offset_for_leader_partition part = {
        .partition = replica->partition,
        .current_leader_epoch = -1,
        .tags = LOG_POSITION_REQUEST,
    };
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {
        .topic = replica->topic, .partitions = {&part, 1}
    };
    struct offset_for_leader_epoch_request in = {
        .replica_id = DEBUGGING_REPLICA_ID, .topics = {&topic, 1}
    };
    const struct offset_for_leader_epoch_response *response = talk_ask(
        talk, to,
        &(struct talk_question){&wire_offset_for_leader_epoch_request, &in, INT16_MAX, NULL});
    if (response == NULL || response->topics.count != 1 ||
        response->topics.items->partitions.count != 1)
        return POSITION_UNKNOWN;
    if (response->topics.items->partitions.items->error_code == KAFKA_KAFKA_STORAGE_ERROR)
        return POSITION_UNUSABLE;
    return log_position_read(response->topics.items->partitions.items->tags, out)
               ? POSITION_KNOWN
               : POSITION_UNKNOWN;
}

/* An Apache Kafka replica that does not lead tells only its end offset. */
static bool ask_end(struct talk *talk,
                    struct talk_destination to,
                    const struct survey_target *replica,
                    struct log_position *out)
{
    struct list_offsets_request_list_offsets_partition part = {
        .partition_index = replica->partition, .current_leader_epoch = -1, .timestamp = LATEST};
    struct list_offsets_request_list_offsets_topic topic = {
        .name = replica->topic, .partitions = {&part, 1}
    };
    struct list_offsets_request in = {
        .replica_id = DEBUGGING_REPLICA_ID, .topics = {&topic, 1}
    };
    const struct list_offsets_response *response = talk_ask(
        talk, to,
        &(struct talk_question){&wire_list_offsets_request, &in, LIST_OFFSETS_VERSION_MAX, NULL});
    if (response == NULL || response->topics.count != 1 ||
        response->topics.items->partitions.count != 1 ||
        response->topics.items->partitions.items->error_code != KAFKA_NONE)
        return false;
    *out = (struct log_position){-1, response->topics.items->partitions.items->offset,
                                 .high_watermark = -1};
    return true;
}

bool survey_position(struct talk *talk,
                     struct talk_destination to,
                     const struct survey_target *replica,
                     struct log_position *out)
{
    if (talk_reach(talk, to) == NULL) return false;
    enum position_result result = ask_position(talk, to, replica, out);
    return result == POSITION_KNOWN ||
           (result == POSITION_UNKNOWN && ask_end(talk, to, replica, out));
}

static const struct survey_broker *find_broker(const struct survey *survey, int32_t id)
{
    for (int32_t i = 0; i < survey->broker_count; i++)
        if (survey->brokers[i].id == id) return &survey->brokers[i];
    return NULL;
}

static int by_name(const void *name, const void *topic)
{
    return view_compare(*(const struct view *)name, ((const reported_topic *)topic)->name);
}

static int by_index(const void *index, const void *partition)
{
    int32_t a = *(const int32_t *)index;
    int32_t b = ((const reported_partition *)partition)->partition_index;
    return (a > b) - (a < b);
}

/* A broker sorts its report. The empty view: the replica is not in it. */
static struct view reported_tags(const struct survey_broker *broker,
                                 struct view name,
                                 int32_t index)
{
    const struct describe_log_dirs_response_describe_log_dirs_result *first =
        broker->report->results.items;
    if (first->topics.count <= 0) return VIEW_EMPTY;
    const reported_topic *topic =
        bsearch(&name, first->topics.items, (size_t)first->topics.count, sizeof(*topic), by_name);
    if (topic == NULL || topic->partitions.count <= 0) return VIEW_EMPTY;
    const reported_partition *partition =
        bsearch(&index, topic->partitions.items, (size_t)topic->partitions.count,
                sizeof(*partition), by_index);
    return partition == NULL ? VIEW_EMPTY : partition->tags;
}

static bool has_id(const int32_t *ids, int32_t count, int32_t id)
{
    return image_ids_have((struct image_ids){ids, (uint32_t)MAX(count, 0)}, id);
}

static bool is_offline(const partition_metadata *state, int32_t id)
{
    return has_id(state->offline_replicas.items, state->offline_replicas.count, id);
}

/* Returns the eligible replicas, if its broker names them. */
static uint64_t examine_copy(const struct survey *survey,
                             const struct survey_partition *partition,
                             struct replica_copy *copy)
{
    const partition_metadata *state = partition->state;
    const struct survey_broker *broker = find_broker(survey, copy->broker);
    uint64_t eligible = 0;
    struct survey_target replica = {.topic = partition->topic, .partition = state->partition_index};
    struct log_position position;
    if (broker == NULL || !broker->reached) {
        copy->condition = COPY_DOWN;
    } else if (broker->report != NULL) {
        struct view tags = reported_tags(broker, partition->topic, state->partition_index);
        /* Its metadata still has a leader if it leaves the replica out. */
        if (!repair_copy_read(tags, copy, &eligible))
            copy->condition = state->leader_id < 0 ? COPY_OPENING : COPY_INTACT;
    } else if (state->leader_id >= 0) {
        copy->condition = is_offline(state, copy->broker) ? COPY_FAILED : COPY_INTACT;
    } else if (!is_offline(state, copy->broker) &&
               survey_position(survey->talk, TALK_BROKER(copy->broker), &replica, &position)) {
        copy->last_epoch = position.last_epoch;
        copy->end = copy->known_end = position.end;
    } else {
        copy->condition = COPY_FAILED;
    }
    return eligible;
}

bool survey_epoch_had_leader(const partition_metadata *state, int32_t epoch)
{
    return epoch >= 0 && epoch < state->leader_epoch;
}

static void forget_doubtful_epochs(struct survey_partition *partition)
{
    bool has_sound_epoch = false;
    for (uint32_t i = 0; i < partition->count; i++)
        has_sound_epoch |=
            survey_epoch_had_leader(partition->state, partition->copies[i].last_epoch);
    for (uint32_t i = 0; i < partition->count && has_sound_epoch; i++)
        if (!survey_epoch_had_leader(partition->state, partition->copies[i].last_epoch))
            partition->copies[i].last_epoch = -1;
}

bool survey_partition(const struct survey *survey,
                      struct view topic,
                      const partition_metadata *state,
                      struct survey_partition *out)
{
    uint32_t count = (uint32_t)state->replica_nodes.count;
    *out = (struct survey_partition){
        .topic = topic,
        .state = state,
        .copies = talk_get(survey->talk, count * sizeof(*out->copies)),
        .count = count,
    };
    if (out->copies == NULL) return false;
    uint64_t eligible = 0;
    for (uint32_t i = 0; i < count; i++) {
        out->copies[i] =
            (struct replica_copy){.broker = state->replica_nodes.items[i], .last_epoch = -1};
        eligible |= examine_copy(survey, out, &out->copies[i]);
    }
    for (uint32_t i = 0; i < count; i++, eligible >>= 1)
        out->copies[i].eligible =
            (eligible & 1) != 0 || count == 1 ||
            has_id(state->isr_nodes.items, state->isr_nodes.count, out->copies[i].broker);
    if (state->leader_id < 0) forget_doubtful_epochs(out);
    out->plan = repair_plan_of(MAX(state->leader_id, IMAGE_NO_LEADER), out->copies, count);
    return true;
}

/* ---- set-aside records ----------------------------------------------------------------------- */

void survey_each_copy(const struct describe_log_dirs_response *report,
                      void (*each)(void *context,
                                   struct view topic,
                                   int32_t partition,
                                   const struct replica_copy *copy),
                      void *context)
{
    for (int32_t t = 0; t < report->results.items->topics.count; t++) {
        const reported_topic *topic = &report->results.items->topics.items[t];
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            struct replica_copy copy = {0};
            uint64_t eligible = 0;
            if (repair_copy_read(topic->partitions.items[p].tags, &copy, &eligible))
                each(context, topic->name, topic->partitions.items[p].partition_index, &copy);
        }
    }
}

void survey_each_set_aside(const struct describe_log_dirs_response *report,
                           void (*each)(void *context, const struct survey_set_aside *entry),
                           void *context)
{
    for (int32_t d = 0; d < report->results.count; d++)
        for (int32_t t = 0; t < report->results.items[d].topics.count; t++) {
            const reported_topic *topic = &report->results.items[d].topics.items[t];
            struct survey_set_aside entry = {.directory = report->results.items[d].log_dir,
                                             .name = topic->name};
            if (topic->partitions.count < 1 ||
                !set_aside_entry_read(topic->partitions.items->tags, &entry.offset_first))
                continue;
            entry.size_bytes = (uint64_t)MAX(topic->partitions.items->partition_size, 0);
            each(context, &entry);
        }
}

/* ---- actions --------------------------------------------------------------------------------- */

static int16_t action_error(const void *response)
{
    const struct alter_replica_log_dirs_response *out = response;
    if (out->results.count != 1 || out->results.items->partitions.count < 1)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    int16_t error = KAFKA_NONE;
    for (int32_t i = 0; i < out->results.items->partitions.count && error == KAFKA_NONE; i++)
        error = out->results.items->partitions.items[i].error_code;
    return error;
}

static const char *advice_for(int16_t error)
{
    switch (error) {
    case KAFKA_CLUSTER_AUTHORIZATION_FAILED:
        return "this needs the Alter permission on the cluster";
    case KAFKA_INVALID_REQUEST: return "its release cannot do that";
    case KAFKA_ELECTION_NOT_NEEDED: return "another broker leads it now, so nothing was changed";
    case KAFKA_NOT_ENOUGH_REPLICAS:
        return "no other replica is in sync to fetch it from; start or repair one, or add one with "
               "`dohle cluster rebalance --topic TOPIC --replication-factor N`";
    case KAFKA_UNSUPPORTED_VERSION: return "this needs metadata.version 3.7-IV2 or later";
    case KAFKA_REPLICA_NOT_AVAILABLE: return "its log is still being opened; try again";
    case KAFKA_KAFKA_STORAGE_ERROR:
        return "its log directory or its files cannot be used; the broker's log has the reason";
    default: return "run `dohle repair` to see its present state";
    }
}

bool survey_act(const struct survey *survey,
                enum repair_action action,
                const struct survey_target *target)
{
    int32_t partition = target->partition;
    return survey_act_on_all(survey, action, target, &partition, 1);
}

bool survey_act_on_all(const struct survey *survey,
                       enum repair_action action,
                       const struct survey_target *target,
                       int32_t *partitions,
                       int32_t count)
{
    struct talk *talk = survey->talk;
    const struct survey_broker *broker = find_broker(survey, target->broker);
    /* Any other broker would take the request for a move. */
    if (broker == NULL || broker->report == NULL) {
        talk_report(talk, TALK_ERROR,
                    "broker %d is down, or is Apache Kafka, which `dohle repair` does not cover",
                    target->broker);
        return false;
    }
    uint8_t tags[REPAIR_ACTION_TAGS_BYTES];
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic topic = {
        .name = target->topic, .partitions = {partitions, count}
    };
    struct alter_replica_log_dirs_request_alter_replica_log_dir directory = {
        .path = action == REPAIR_ACTION_DELETE ? target->directory : VIEW_EMPTY,
        .topics = {&topic, 1}
    };
    struct alter_replica_log_dirs_request request = {
        .dirs = {&directory, 1},
          .tags = repair_action_write(action, tags)
    };
    struct talk_question question = {&wire_alter_replica_log_dirs_request, &request, 2,
                                     action_error};
    int16_t error = KAFKA_NONE;
    do {
        const void *response = talk_ask(talk, TALK_BROKER(target->broker), &question);
        if (response == NULL) return false;
        error = action_error(response);
    } while (error == KAFKA_REPLICA_NOT_AVAILABLE && talk_backoff(talk, 0));
    /* Set-aside records that are gone need no deletion. */
    if (error == KAFKA_NONE || (action == REPAIR_ACTION_DELETE && error == KAFKA_LOG_DIR_NOT_FOUND))
        return true;
    talk_report(talk, TALK_ERROR, "%s: broker %d did not repair %.*s-%d: %s",
                kafka_error_name(error), target->broker, (int)target->topic.size,
                (const char *)target->topic.data, partitions[0], advice_for(error));
    return false;
}

const partition_metadata *survey_await_electable(const struct survey *survey,
                                                 const struct survey_partition *partition,
                                                 int32_t broker)
{
    struct talk *talk = survey->talk;
    const partition_metadata *before = partition->state;
    do {
        const partition_metadata *now =
            talk_find_partition(talk, partition->topic, before->partition_index);
        if (now != NULL && (now->leader_id < 0 ? !is_offline(now, broker)
                                               : now->leader_epoch > before->leader_epoch))
            return now;
    } while (talk_backoff(talk, 0));
    talk_report(
        talk, TALK_ERROR,
        "broker %d cannot lead %.*s-%d yet; run `dohle repair` again. Below metadata.version "
        "3.7-IV2, first restart the broker that the metadata names as the leader",
        broker, (int)partition->topic.size, (const char *)partition->topic.data,
        before->partition_index);
    return NULL;
}
