/* zookeeper_mode.c - see zookeeper_mode.h. */
#include "admin/zookeeper_mode.h"

#include "gen/api/keys.h"
#include "gen/describe_groups_request.h"
#include "gen/describe_groups_response.h"
#include "gen/describe_user_scram_credentials_request.h"
#include "gen/describe_user_scram_credentials_response.h"
#include "text/percent.h"
#include "text/view_text.h"

bool zookeeper_mode(const struct talk *talk)
{
    return talk->apis[LEADER_AND_ISR_KEY].max > 0;
}

bool zookeeper_mode_needs_controller(const struct wire_message *request)
{
    switch (request->api_key) {
    case API_CREATE_TOPICS:
    case API_DELETE_TOPICS:
    case API_CREATE_PARTITIONS:
    case API_ELECT_LEADERS:
    case API_ALTER_PARTITION_REASSIGNMENTS:
    case API_LIST_PARTITION_REASSIGNMENTS:
    case API_ALTER_USER_SCRAM_CREDENTIALS:
    case API_UPDATE_FEATURES: return true;
    default: return false;
    }
}

const char *zookeeper_mode_first_release(const struct wire_message *request)
{
    switch (request->api_key) {
    case API_ELECT_LEADERS: return "2.2";
    case API_INCREMENTAL_ALTER_CONFIGS: return "2.3";
    case API_ALTER_PARTITION_REASSIGNMENTS:
    case API_LIST_PARTITION_REASSIGNMENTS:
    case API_OFFSET_DELETE: return "2.4";
    case API_DESCRIBE_CLIENT_QUOTAS:
    case API_ALTER_CLIENT_QUOTAS: return "2.6";
    case API_DESCRIBE_USER_SCRAM_CREDENTIALS:
    case API_ALTER_USER_SCRAM_CREDENTIALS:
    case API_UPDATE_FEATURES: return "2.7";
    case API_DESCRIBE_CLUSTER:
    case API_DESCRIBE_PRODUCERS: return "2.8";
    case API_DESCRIBE_TRANSACTIONS:
    case API_LIST_TRANSACTIONS: return "3.0";
    default: return NULL;
    }
}

bool zookeeper_mode_add_group_states(struct talk *talk,
                                     int32_t broker,
                                     const struct list_groups_response *list)
{
    struct list_groups_response_listed_group *groups = list->groups.items;
    int32_t count = list->groups.count;
    if (!zookeeper_mode(talk) || count <= 0 || groups->group_state.size > 0) return true;
    struct describe_groups_request request = {
        .groups.items = talk_get(talk, (size_t)count * sizeof(struct view)), .groups.count = count};
    if (request.groups.items == NULL) return false;
    for (int32_t i = 0; i < count; i++) {
        request.groups.items[i] = groups[i].group_id;
        groups[i].group_state = VIEW("Unknown");
    }
    const struct describe_groups_response *response =
        talk_try(talk, TALK_BROKER(broker),
                 &(struct talk_question){&wire_describe_groups_request, &request, 5, NULL});
    for (int32_t i = 0; response != NULL && i < response->groups.count; i++) {
        const struct describe_groups_response_described_group *found = &response->groups.items[i];
        /* Old releases respond in any order. */
        for (int32_t k = 0; found->error_code == KAFKA_NONE && k < count; k++) {
            if (!view_equal(groups[(i + k) % count].group_id, found->group_id)) continue;
            groups[(i + k) % count].group_state = found->group_state;
            break;
        }
    }
    return response != NULL;
}

/* A release that encodes the names does not find a user under the name that it has listed. */
bool zookeeper_mode_decode_user(struct talk *talk, struct view *name)
{
    struct describe_user_scram_credentials_request_user_name user = {.name = *name};
    const struct describe_user_scram_credentials_request request = {.users.items = &user,
                                                                    .users.count = 1};
    if (!zookeeper_mode(talk) || !view_contains(*name, "%")) return true;
    const struct describe_user_scram_credentials_response *response = talk_try(
        talk, TALK_ANY,
        &(struct talk_question){&wire_describe_user_scram_credentials_request, &request, 0, NULL});
    if (response == NULL || response->results.count != 1 ||
        response->results.items->error_code != KAFKA_RESOURCE_NOT_FOUND)
        return response != NULL;
    void *room = talk_get(talk, name->size);
    struct view decoded = room == NULL ? *name : percent_decode_to(room, *name);
    /* A name that the encoding cannot have produced is not encoded. */
    if (view_equal(percent_encode(&talk->arena, decoded, "-_."), *name)) *name = decoded;
    return true;
}
