/* actor_lister.c - looks up offsets with ListOffsets and OffsetForLeaderEpoch, for the checker in
 * places.h. One request covers the partitions of a topic that have the same leader. In an audit it
 * makes every kind of lookup on every data partition. */
#include "gen/list_offsets_request.h"
#include "gen/list_offsets_response.h"
#include "gen/offset_for_leader_epoch_request.h"
#include "gen/offset_for_leader_epoch_response.h"
#include "sim/checkers/places.h"
#include "sim/clients/calls.h"

#define NEWEST_VERSION 11
#define BY_TIME        0
#define FIRST_MS       1790000000000 /* See history_timestamp_ms(). */

static const int64_t lookups[] = {PLACES_LATEST,
                                  PLACES_EARLIEST,
                                  PLACES_MAX_TIMESTAMP,
                                  PLACES_EARLIEST_LOCAL,
                                  PLACES_TIERED,
                                  PLACES_PENDING,
                                  BY_TIME,
                                  BY_TIME,
                                  BY_TIME,
                                  PLACES_OF_EPOCH,
                                  PLACES_OF_EPOCH};

struct lister {
    struct actor actor;
    struct places_one queries[HISTORY_PARTITIONS_MAX]; /* In flight. */
    bool leads[HISTORY_PARTITIONS_MAX];                /* Otherwise the response may be stale. */
    int32_t count;
    bool auditing;
    uint8_t audited[HISTORY_LOGS_MAX]; /* How many of `lookups`. */
};

/* Mostly just before, at or just after a record. */
static int64_t choose_time(struct chance *chance, const struct history_log *log)
{
    if (chance_percent(chance, 10)) return chance_percent(chance, 50) ? 0 : 2 * FIRST_MS;
    if (log->end == 0 || chance_percent(chance, 30)) return FIRST_MS + chance_below(chance, 5000);
    int64_t timestamp_ms = log->entries[chance_below(chance, (uint32_t)log->end)].timestamp_ms;
    return MAX(timestamp_ms, 1) + chance_below(chance, 3) - 1;
}

static void add_query(struct lister *self, uint32_t log, int64_t lookup, int16_t version)
{
    struct world *world = self->actor.world;
    struct chance *chance = &self->actor.chance;
    const struct history_log *known = &world->history.logs[log];
    struct places_one *query = &self->queries[self->count];
    *query = (struct places_one){
        .log = log, .version = version, .timestamp = lookup, .current_epoch = -1};
    if (lookup == BY_TIME) query->timestamp = choose_time(chance, known);
    if (lookup == PLACES_OF_EPOCH)
        query->of_epoch = (int32_t)chance_below(chance, (uint32_t)known->leader_epoch + 3) - 1;
    if (version >= 4 && !self->auditing && chance_percent(chance, 30))
        query->current_epoch = known->leader_epoch - 1 + (int32_t)chance_below(chance, 3);
    places_ask(&world->history, query);
    /* Another leader's log may start earlier, and a late request may still append to it. */
    if (!world_is_single(world)) query->start_low = 0;
    query->tiered =
        world->features[FEATURE_TIERED_STORAGE] && log / HISTORY_PARTITIONS_MAX == WORLD_DATA_TOPIC;
    query->quiet = self->auditing && world_is_single(world);
    self->leads[self->count++] = calls_leads(world, log, self->actor.routes[log].leader);
}

static void send_list_offsets(struct lister *self, int32_t leader)
{
    struct actor *actor = &self->actor;
    struct list_offsets_request_list_offsets_partition partitions[HISTORY_PARTITIONS_MAX];
    for (int32_t i = 0; i < self->count; i++)
        partitions[i] = (struct list_offsets_request_list_offsets_partition){
            .partition_index = (int32_t)(self->queries[i].log % HISTORY_PARTITIONS_MAX),
            .current_leader_epoch = self->queries[i].current_epoch,
            .timestamp = self->queries[i].timestamp};
    struct list_offsets_request_list_offsets_topic topic = {
        .name = calls_topic_of(actor, self->queries[0].log),
        .partitions.items = partitions,
        .partitions.count = self->count};
    struct list_offsets_request request = {
        .replica_id = -1, .topics.items = &topic, .topics.count = 1};
    if (!actor->world->features[FEATURE_TRANSACTIONS] && self->queries[0].version >= 2)
        request.isolation_level = (int8_t)chance_below(&actor->chance, 2);
    actor_send(actor, leader, API_LIST_OFFSETS, self->queries[0].version, &request);
}

static void send_epochs(struct lister *self, int32_t leader)
{
    struct actor *actor = &self->actor;
    struct offset_for_leader_epoch_request_offset_for_leader_partition
        partitions[HISTORY_PARTITIONS_MAX];
    for (int32_t i = 0; i < self->count; i++)
        partitions[i] = (struct offset_for_leader_epoch_request_offset_for_leader_partition){
            .partition = (int32_t)(self->queries[i].log % HISTORY_PARTITIONS_MAX),
            .current_leader_epoch = self->queries[i].current_epoch,
            .leader_epoch = self->queries[i].of_epoch};
    struct offset_for_leader_epoch_request_offset_for_leader_topic topic = {
        .topic = calls_topic_of(actor, self->queries[0].log),
        .partitions.items = partitions,
        .partitions.count = self->count};
    struct offset_for_leader_epoch_request request = {
        .replica_id = -1, .topics.items = &topic, .topics.count = 1};
    actor_send(actor, leader, API_OFFSET_FOR_LEADER_EPOCH, actor_version(actor, 2, 4), &request);
}

/* Returns HISTORY_LOGS_MAX if nothing is left to do. */
static uint32_t choose_log(struct lister *self)
{
    struct world *world = self->actor.world;
    uint32_t log = 0;
    if (!self->auditing)
        return world->storm ? world_any_log(world, &self->actor.chance) : HISTORY_LOGS_MAX;
    while (log < HISTORY_LOGS_MAX &&
           (!world_is_data_log(world, log) || self->audited[log] == ARRAY_SIZE(lookups)))
        log++;
    return log;
}

static void step(struct actor *actor)
{
    struct lister *self = container_of(actor, struct lister, actor);
    struct chance *chance = &actor->chance;
    uint32_t log = choose_log(self);
    actor->finished = log == HISTORY_LOGS_MAX;
    int32_t leader = actor->finished ? 0 : actor_leader(actor, log);
    if (leader == 0) return;
    int64_t lookup =
        lookups[self->auditing ? self->audited[log] : chance_below(chance, ARRAY_SIZE(lookups))];
    int16_t version = NEWEST_VERSION;
    if (!self->auditing && chance_percent(chance, 30)) version = actor_version(actor, 1, version);
    if (!self->auditing && chance_percent(chance, 2)) lookup = PLACES_PENDING - 1; /* Undefined. */
    self->count = 0;
    for (int32_t p = 0; p < (int32_t)HISTORY_PARTITIONS_MAX; p++) {
        uint32_t other = history_log_of(log / HISTORY_PARTITIONS_MAX, p);
        if (actor->routes[other].leader == leader && self->audited[other] == self->audited[log])
            add_query(self, other, lookup, version);
    }
    if (lookup == PLACES_OF_EPOCH)
        send_epochs(self, leader);
    else
        send_list_offsets(self, leader);
}

static void on_result(struct lister *self, int32_t i, int32_t partition, struct places_one result)
{
    struct world *world = self->actor.world;
    struct places_one *query = &self->queries[i];
    if (partition != (int32_t)(query->log % HISTORY_PARTITIONS_MAX))
        history_violation(&world->history, "a lookup returns another partition");
    if (!self->leads[i]) {
        excuse(world, EXCUSE_DEPOSED_LEADER_OFFSETS);
        actor_discard(&self->actor);
        return;
    }
    query->error = result.error;
    query->offset = result.offset;
    query->timestamp_ms = result.timestamp_ms;
    query->epoch = result.epoch;
    world->counts[COUNT_LOOKUPS] += places_answered(&world->history, query);
    if (actor_succeeded(&self->actor, query->error)) self->audited[query->log] += self->auditing;
}

static void on_list_offsets(struct lister *self, const struct list_offsets_response *in)
{
    assert(in->topics.count == 1 && in->topics.items[0].partitions.count == self->count);
    for (int32_t i = 0; i < self->count; i++) {
        const struct list_offsets_response_list_offsets_partition_response *result =
            &in->topics.items[0].partitions.items[i];
        on_result(self, i, result->partition_index,
                  (struct places_one){.error = result->error_code,
                                      .offset = result->offset,
                                      .timestamp_ms = result->timestamp,
                                      .epoch = result->leader_epoch});
    }
}

static void on_epochs(struct lister *self, const struct offset_for_leader_epoch_response *in)
{
    assert(in->topics.count == 1 && in->topics.items[0].partitions.count == self->count);
    for (int32_t i = 0; i < self->count; i++) {
        const struct offset_for_leader_epoch_response_epoch_end_offset *result =
            &in->topics.items[0].partitions.items[i];
        on_result(self, i, result->partition,
                  (struct places_one){.error = result->error_code,
                                      .offset = result->end_offset,
                                      .timestamp_ms = -1,
                                      .epoch = result->leader_epoch});
    }
}

static void on_response(struct actor *actor, int16_t api, const void *response)
{
    struct lister *self = container_of(actor, struct lister, actor);
    if (!self->auditing) actor_pause(actor, 200);
    if (api == API_LIST_OFFSETS)
        on_list_offsets(self, response);
    else
        on_epochs(self, response);
}

static void audit(struct actor *actor)
{
    struct lister *self = container_of(actor, struct lister, actor);
    self->auditing = true;
    memset(self->audited, 0, sizeof(self->audited));
}

void actor_lister_add(struct world *world)
{
    static const struct actor_kind kind = {"lister", sizeof(struct lister), step, on_response,
                                           audit};
    struct lister *self = actor_new(world, &kind);
    self->actor.strict = true;
}
