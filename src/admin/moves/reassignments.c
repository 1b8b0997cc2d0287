/* reassignments.c - see reassignments.h. */
#include "admin/moves/reassignments.h"

#include <stdio.h>

#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "gen/elect_leaders_request.h"
#include "gen/list_partition_reassignments_request.h"

static void set_problem(struct talk *talk, const char *what, int16_t error, struct view message)
{
    (void)snprintf(talk->problem, sizeof(talk->problem), "%s: %s%s%.*s", what,
                   kafka_error_name(error), message.size > 0 ? ": " : "", (int)message.size,
                   message.size > 0 ? (const char *)message.data : "");
}

const reassignments *reassignments_list(struct talk *talk)
{
    struct list_partition_reassignments_request request = {.timeout_ms = talk->timeout_ms,
                                                           .topics.count = -1};
    const reassignments *response = talk_try(
        talk, TALK_ANY,
        &(struct talk_question){&wire_list_partition_reassignments_request, &request, 0, NULL});
    if (response == NULL || response->error_code == KAFKA_NONE) return response;
    set_problem(talk, "ListPartitionReassignments", response->error_code, response->error_message);
    return NULL;
}

int32_t reassignments_count(const reassignments *list)
{
    int32_t count = 0;
    for (int32_t i = 0; i < list->topics.count; i++)
        count += MAX(list->topics.items[i].partitions.count, 0);
    return count;
}

const reassignment *reassignments_find(const reassignments *list,
                                       struct view topic,
                                       int32_t partition)
{
    for (int32_t t = 0; t < list->topics.count; t++) {
        if (!view_equal(list->topics.items[t].name, topic)) continue;
        for (int32_t i = 0; i < list->topics.items[t].partitions.count; i++)
            if (list->topics.items[t].partitions.items[i].partition_index == partition)
                return &list->topics.items[t].partitions.items[i];
    }
    return NULL;
}

int32_t *reassignments_replicas(struct arena *arena,
                                const reassignment *ongoing,
                                enum reassignments_side side,
                                int32_t *count)
{
    bool adding = side == REASSIGNMENTS_BEFORE;
    const int32_t *left_out =
        adding ? ongoing->adding_replicas.items : ongoing->removing_replicas.items;
    int32_t left_out_count =
        adding ? ongoing->adding_replicas.count : ongoing->removing_replicas.count;
    int32_t *ids = arena_get(arena, (size_t)(MAX(ongoing->replicas.count, 0) + 1) * sizeof(*ids));
    *count = 0;
    for (int32_t i = 0; ids != NULL && i < ongoing->replicas.count; i++)
        if (!balance_contains(left_out, left_out_count, ongoing->replicas.items[i]))
            ids[(*count)++] = ongoing->replicas.items[i];
    return ids;
}

/* The controller cancels a reassignment only while an original replica is in the ISR. */
static void advise_on_cancellation(struct talk *talk, const struct balance_partition *p)
{
    size_t at = strlen(talk->problem);
    (void)snprintf(
        talk->problem + at, sizeof(talk->problem) - at,
        "; start the broker of an original replica, or give up the records that are not copied with `dohle cluster elect %.*s %d --unclean`; then run the command again",
        (int)p->topic.size, (const char *)p->topic.data, p->index);
}

/* A negative `target_count` cancels. */
static enum reassignments_result alter(struct talk *talk, const struct balance_partition *p)
{
    int32_t count = p->target_count;
    struct alter_partition_reassignments_request_reassignable_partition change = {
        .partition_index = p->index, .replicas.items = p->target, .replicas.count = count};
    struct alter_partition_reassignments_request_reassignable_topic changes = {
        .name = p->topic, .partitions.items = &change, .partitions.count = 1};
    struct alter_partition_reassignments_request request = {.timeout_ms = talk->timeout_ms,
                                                            .allow_replication_factor_change =
                                                                count != p->current_count,
                                                            .topics.items = &changes,
                                                            .topics.count = 1};
    const struct alter_partition_reassignments_response *response = talk_try(
        talk, TALK_ANY,
        &(struct talk_question){&wire_alter_partition_reassignments_request, &request, 1, NULL});
    if (response == NULL) return REASSIGNMENTS_UNKNOWN;
    int16_t error = response->error_code;
    struct view message = response->error_message;
    if (error == KAFKA_NONE && response->responses.count == 1 &&
        response->responses.items->partitions.count == 1) {
        error = response->responses.items->partitions.items->error_code;
        message = response->responses.items->partitions.items->error_message;
    } else if (error == KAFKA_NONE) {
        error = KAFKA_UNKNOWN_SERVER_ERROR;
    }
    if (error == KAFKA_NONE || (count < 0 && (error == KAFKA_NO_REASSIGNMENT_IN_PROGRESS ||
                                              error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)))
        return REASSIGNMENTS_DONE;
    char what[300];
    (void)snprintf(what, sizeof(what), "reassigning %.*s-%d", (int)p->topic.size,
                   (const char *)p->topic.data, p->index);
    set_problem(talk, what, error, message);
    if (count < 0 && error == KAFKA_INVALID_REPLICA_ASSIGNMENT) advise_on_cancellation(talk, p);
    if (error == KAFKA_NOT_CONTROLLER || error == KAFKA_REQUEST_TIMED_OUT)
        return REASSIGNMENTS_UNKNOWN;
    return response->error_code == KAFKA_NONE ? REASSIGNMENTS_REFUSED : REASSIGNMENTS_DENIED;
}

enum reassignments_result reassignments_start(struct talk *talk,
                                              const struct balance_partition *partition)
{
    assert(partition->target_count > 0);
    return alter(talk, partition);
}

enum reassignments_result reassignments_cancel(struct talk *talk,
                                               struct view topic,
                                               int32_t partition)
{
    return alter(
        talk, &(struct balance_partition){.topic = topic, .index = partition, .target_count = -1});
}

bool reassignments_prefer_directory(struct talk *talk,
                                    int32_t broker,
                                    struct view topic,
                                    int32_t partition,
                                    struct view path)
{
    struct alter_replica_log_dirs_request_alter_replica_log_dir_topic wanted = {
        .name = topic, .partitions.items = &partition, .partitions.count = 1};
    struct alter_replica_log_dirs_request_alter_replica_log_dir directory = {
        .path = path, .topics.items = &wanted, .topics.count = 1};
    struct alter_replica_log_dirs_request request = {.dirs.items = &directory, .dirs.count = 1};
    struct talk_question question = {&wire_alter_replica_log_dirs_request, &request, 2, NULL};
    const struct alter_replica_log_dirs_response *response =
        talk_try(talk, TALK_BROKER(broker), &question);
    if (response == NULL) return false;
    int16_t error = KAFKA_UNKNOWN_SERVER_ERROR;
    if (response->results.count == 1 && response->results.items->partitions.count == 1)
        error = response->results.items->partitions.items->error_code;
    /* A broker that lacks the replica says so, and remembers the directory. */
    if (error == KAFKA_NONE || error == KAFKA_REPLICA_NOT_AVAILABLE ||
        error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return true;
    set_problem(talk, "AlterReplicaLogDirs", error, VIEW_NULL);
    return false;
}

void reassignments_elect(struct talk *talk, struct view topic, int32_t partition, bool unclean)
{
    struct elect_leaders_request_topic_partitions wanted = {
        .topic = topic, .partitions.items = &partition, .partitions.count = 1};
    struct elect_leaders_request request = {.election_type = unclean ? 1 : 0,
                                            .topic_partitions.items = &wanted,
                                            .topic_partitions.count = 1,
                                            .timeout_ms = talk->timeout_ms};
    (void)talk_try(talk, TALK_ANY,
                   &(struct talk_question){&wire_elect_leaders_request, &request, 2, NULL});
}
