/* actor_sharer.c - the members of a share group on the first data partition. Checks that a record
 * is not lost, held by two members at once, or delivered after its acknowledgement was confirmed.
 */
#include <stdio.h>

#include "gen/share_fetch_request.h"
#include "gen/share_fetch_response.h"
#include "gen/share_group_heartbeat_request.h"
#include "gen/share_group_heartbeat_response.h"
#include "sim/clients/calls.h"
#include "sim/cluster/inspect.h"

#define GROUP       "share"
#define MEMBERS     2
#define OFFSETS_MAX 4096
#define HELD_MAX    64
#define LOCK_US     1000000 /* As in shape.c. */

enum { ACCEPT = 1, RELEASE = 2, REJECT = 3 };

struct deliveries {
    struct sharer *members[MEMBERS];
    int64_t first;              /* The lowest offset delivered. */
    int64_t metadata_offset;    /* At the latest confirmation. */
    bool finished[OFFSETS_MAX]; /* A member has sent ACCEPT or REJECT. */
    int64_t confirmed_us[OFFSETS_MAX];
    /* Of batches that arrived before the ledger had their predecessors; checked in the audit. */
    uint32_t early_crcs[OFFSETS_MAX];
};

struct sharer {
    struct actor actor;
    struct deliveries *all, storage; /* The first member's storage is used. */
    bool assigned, auditing;
    bool in_doubt; /* A request is in flight or has failed: the next one opens a session. */
    bool current;  /* The request's broker is not a deposed leader. */
    char member[36];
    uint32_t sessions;
    int32_t epoch, broker;
    int32_t leader_epoch; /* When the request was sent. */
    int64_t sent_us, received_us;
    int64_t contested; /* An offset that it holds and another member got; -1: none. */
    struct share_fetch_request_acknowledgement_batch held[HELD_MAX];
    int8_t types[HELD_MAX];
    int32_t held_count;
};

static int64_t first_unfinished(const struct sharer *s)
{
    struct world *world = s->actor.world;
    int64_t end = MIN(inspect_ledger(world, 0)->end, OFFSETS_MAX);
    for (int64_t offset = MAX(s->all->first, world->history.logs[0].deletable); offset < end;
         offset++)
        if (!s->all->finished[offset]) return offset;
    return -1;
}

static void send_heartbeat(struct actor *actor)
{
    struct view topic = calls_data_topic(actor);
    struct share_group_heartbeat_request request = {.group_id = VIEW(GROUP),
                                                    .member_id = view_of_string(actor->name),
                                                    .rack_id = VIEW_NULL,
                                                    .subscribed_topic_names.items = &topic,
                                                    .subscribed_topic_names.count = 1};
    int32_t node_id = actor_coordinator(actor, ACTOR_GROUP, GROUP);
    if (node_id != 0) actor_send(actor, node_id, API_SHARE_GROUP_HEARTBEAT, 1, &request);
}

static void send_fetch(struct sharer *s, int32_t leader)
{
    struct actor *actor = &s->actor;
    struct world *world = actor->world;
    if (s->in_doubt || leader != s->broker) {
        (void)snprintf(s->member, sizeof(s->member), "%s-%u", actor->name, s->sessions++);
        s->epoch = s->held_count = 0;
        s->contested = -1;
    }
    for (int32_t i = 0; i < s->held_count; i++) {
        s->types[i] =
            (int8_t)(world->storm ? ACCEPT + chance_below(&actor->chance, REJECT) : ACCEPT);
        s->all->finished[s->held[i].first_offset] |= s->types[i] != RELEASE;
    }
    struct share_fetch_request_fetch_partition partitions[] = {
        {.acknowledgement_batches.items = s->held, .acknowledgement_batches.count = s->held_count},
        {.partition_index = 1}, /* Never acknowledged. It may belong to another shard or broker. */
    };
    struct share_fetch_request_fetch_topic topic = {.topic_id =
                                                        world->history.topics[WORLD_DATA_TOPIC].id,
                                                    .partitions.items = partitions,
                                                    .partitions.count = 2};
    struct share_fetch_request request = {.group_id = VIEW(GROUP),
                                          .member_id = view_of_string(s->member),
                                          .share_session_epoch = s->epoch++,
                                          .max_bytes = 5000,
                                          .batch_size = 3,
                                          .topics.items = &topic,
                                          .topics.count = 1};
    request.max_wait_ms = (int32_t)chance_below(&actor->chance, 200);
    request.max_records = 1 + (int32_t)chance_below(&actor->chance, 12);
    request.share_acquire_mode = (int8_t)chance_below(&actor->chance, 2);
    s->in_doubt = true;
    s->broker = leader;
    s->sent_us = sim_now_us(world->sim);
    s->leader_epoch = inspect_ledger(world, 0)->leader_epoch;
    s->current = inspect_has_applied(world, leader, s->all->metadata_offset);
    actor_send(actor, leader, API_SHARE_FETCH, 2, &request);
}

/* A lost record keeps the audit from finishing. */
static void step(struct actor *actor)
{
    struct sharer *s = container_of(actor, struct sharer, actor);
    if (!s->assigned) {
        send_heartbeat(actor);
        return;
    }
    actor->finished = s->auditing ? first_unfinished(s) < 0 : !actor->world->storm;
    int32_t leader = actor->finished ? 0 : actor_leader(actor, 0);
    if (leader != 0) send_fetch(s, leader);
}

/* Whether the other member had its locks throughout this fetch, provided its session has lasted. */
static bool locks_overlap(const struct sharer *s, const struct sharer *other)
{
    return !other->in_doubt && other->broker == s->broker && other->received_us < s->sent_us &&
           s->received_us < other->sent_us + LOCK_US * 9 / 10 &&
           other->leader_epoch == inspect_ledger(s->actor.world, 0)->leader_epoch;
}

static void deliver(struct sharer *s, int64_t offset, struct view records)
{
    struct world *world = s->actor.world;
    struct batch_scan scan = batch_scan_of(records);
    struct batch_header header;
    struct view batch;
    bool found = false;
    assert(offset < OFFSETS_MAX && s->held_count < HELD_MAX);
    while (!found && batch_next(&scan, &header, &batch))
        found = header.base_offset <= offset && offset <= batch_last_offset(&header);
    int64_t confirmed_us = s->all->confirmed_us[offset];
    bool repeated = confirmed_us != 0 && confirmed_us < s->sent_us;
    if (repeated && !s->current) excuse(world, EXCUSE_DEPOSED_SHARE_LEADER);
    if (!found || (repeated && s->current)) {
        history_violation(&world->history, "%s acquired offset %lld %s", s->member,
                          (long long)offset,
                          found ? "after its acknowledgement was confirmed" : "without its record");
        return;
    }
    struct ledger *ledger = inspect_ledger(world, 0);
    if (header.base_offset <= ledger->end || !batch_crc_valid(&header, batch))
        ledger_batch(ledger, s->actor.name, &header, batch);
    else
        s->all->early_crcs[header.base_offset] = header.crc;
    for (int m = 0; m < MEMBERS; m++) {
        struct sharer *other = s->all->members[m];
        for (int32_t i = 0; i < other->held_count; i++)
            if (other->held[i].first_offset == offset && locks_overlap(s, other))
                other->contested = offset;
    }
    s->held[s->held_count] = (struct share_fetch_request_acknowledgement_batch){
        .first_offset = offset,
        .last_offset = offset,
        .acknowledge_types.items = &s->types[s->held_count],
        .acknowledge_types.count = 1};
    s->held_count++;
    s->all->first = MIN(s->all->first, offset);
    world->counts[COUNT_SHARE_DELIVERIES]++;
}

static void on_partition(struct sharer *s, const struct share_fetch_response_partition_data *data)
{
    struct world *world = s->actor.world;
    s->received_us = sim_now_us(world->sim);
    if (s->contested >= 0)
        history_violation(&world->history, "offset %lld was held by %s and another member at once",
                          (long long)s->contested, s->member);
    for (int32_t i = 0; data->acknowledge_error_code == KAFKA_NONE && i < s->held_count; i++) {
        if (s->types[i] == RELEASE) continue;
        s->all->confirmed_us[s->held[i].first_offset] = s->received_us;
        s->all->metadata_offset = world->metadata.ledger.end;
        world->counts[COUNT_SHARE_CONFIRMED]++;
    }
    s->held_count = 0;
    s->in_doubt = !actor_succeeded(&s->actor, data->error_code);
    for (int32_t i = 0; i < data->acquired_records.count; i++) {
        const struct share_fetch_response_acquired_records *range =
            &data->acquired_records.items[i];
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++)
            deliver(s, offset, data->records);
    }
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct sharer *s = container_of(actor, struct sharer, actor);
    const struct share_group_heartbeat_response *heartbeat = response;
    const struct share_fetch_response *fetch = response;
    if (!s->auditing) actor_pause(actor, chance_percent(&actor->chance, 3) ? 2000 : 100);
    if (api == API_SHARE_GROUP_HEARTBEAT)
        s->assigned = actor_succeeded(actor, heartbeat->error_code) &&
                      heartbeat->assignment->topic_partitions.count > 0;
    else if (actor_succeeded(actor, fetch->error_code))
        on_partition(s, fetch->responses.items[0].partitions.items);
}

static void audit(struct actor *actor)
{
    struct sharer *s = container_of(actor, struct sharer, actor);
    s->auditing = true;
    for (int offset = 0; offset < OFFSETS_MAX; offset++) {
        if (s->all->early_crcs[offset] == 0) continue;
        const struct ledger *ledger = inspect_ledger(actor->world, 0);
        bool found = false;
        for (uint32_t i = 0; i < ledger->count; i++)
            found |= ledger->entries[i].base_offset == offset &&
                     ledger->entries[i].crc == s->all->early_crcs[offset];
        if (!found)
            history_violation(&actor->world->history,
                              "I4: a share consumer got an uncommitted batch at offset %d", offset);
    }
}

void actor_sharer_add(struct world *world)
{
    static const struct actor_kind kind = {"sharer", sizeof(struct sharer), step, on_response,
                                           audit};
    struct deliveries *all = NULL;
    for (int m = 0; m < MEMBERS; m++) {
        struct sharer *s = actor_new(world, &kind);
        if (all == NULL) all = &s->storage;
        s->all = all;
        all->members[m] = s;
        all->first = INT64_MAX;
    }
}
