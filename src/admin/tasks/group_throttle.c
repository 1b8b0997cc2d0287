/* group_throttle.c - which members of a group a quota delays. See group.h. */
#include "admin/tasks/group.h"
#include "gen/describe_cluster_request.h"
#include "gen/describe_cluster_response.h"
#include "gen/tags/throttled_consumers.h"

static bool is_client(const struct group_member *member, const struct throttled_consumer *client)
{
    struct view id =
        view_of(member->client_id.data, MIN(member->client_id.size, (uint32_t)UINT8_MAX));
    return member->host.size > 0 && view_equal(id, client->client_id) &&
           view_equal(view_of(member->host.data + 1, member->host.size - 1),
                      client->host); /* "/" */
}

static bool is_behind_at(const struct group_description *d, int32_t leader)
{
    for (uint32_t i = 0; i < d->offsets.count; i++) {
        const struct offset_row *row = &d->offsets.items[i];
        if (row->leader == leader && row->error == KAFKA_NONE && row->committed < row->end)
            return true;
    }
    return false;
}

void group_load_throttling(struct talk *talk, struct group_description *d)
{
    struct describe_cluster_request request;
    wire_defaults(&wire_describe_cluster_request, &request);
    request.tags = THROTTLED_CONSUMERS_REQUEST;
    struct talk_question question = {&wire_describe_cluster_request, &request, 0, NULL};
    if (d->count == 0 || !talk_is_dohle(talk)) return;
    for (int32_t b = 0; b < talk->metadata->brokers.count; b++) {
        int32_t id = talk->metadata->brokers.items[b].node_id;
        const struct describe_cluster_response *response =
            is_behind_at(d, id) ? talk_try(talk, TALK_BROKER(id), &question) : NULL;
        struct reader clients;
        struct throttled_consumer client;
        if (response == NULL || !throttled_consumers_find(response->tags, &clients)) continue;
        while (throttled_consumer_next(&clients, &client))
            for (uint32_t i = 0; i < d->count; i++)
                d->members[i].throttled |= is_client(&d->members[i], &client);
    }
}
