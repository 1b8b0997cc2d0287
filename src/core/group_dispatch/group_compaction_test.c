/* group_compaction_test.c - one group id goes through seeded histories of all four types, with
 * upgrades, downgrades, deletions and offset commits. Its log is then loaded while the cleaner
 * works on it: before any record, a longer prefix may be compacted. Each such load must succeed,
 * and give the state that the whole log gives.
 *
 * Usage: group_compaction_test [SEEDS] */
#include "test/rig/consumer_group.h"

#include "base/xxh3.h"
#include "core/config.h"
#include "core/share_group/share_group.h"
#include "core/streams_group/streams_internal.h"
#include "gen/join_group_request.h"
#include "gen/join_group_response.h"
#include "gen/offset_commit_request.h"
#include "gen/share_group_heartbeat_request.h"
#include "gen/share_group_heartbeat_response.h"
#include "gen/sync_group_request.h"
#include "gen/sync_group_response.h"

#define ACTIONS     120
#define RECORDS_MAX 4000
#define PARTITIONS  4
#define PRODUCER    7

struct call {
    struct group_wait wait;
    struct join_group_response join;
    struct sync_group_response sync;
};

struct world {
    struct crig *rig;
    uint64_t random;
    uint32_t seed;
    bool transactional[RECORDS_MAX]; /* With a null key: the commit marker. */
    bool in_transaction;
    uint32_t deleted_at; /* The length of the log after the last deletion of the group. */
};

static uint32_t seed_count = 150;
static uint32_t upgrades, downgrades, deletions;

static uint32_t below(struct world *w, uint32_t end)
{
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(w->random >> 33) % end;
}

static struct view setting(void *context, struct view name)
{
    return view_of_string(config_find(CONFIG_BROKER, name)->default_text);
}

static struct groups *new_groups(struct crig *rig)
{
    struct group_options options = crig_options;
    options.setting = setting;
    options.initial_delay_ms = 0;
    struct groups *groups = groups_new(&rig->heap.mem, &options, 5, rig->now);
    groups_configure(groups, rig->image, &rig->options);
    return groups;
}

/* ---- histories ------------------------------------------------------------------------------- */

static const char *const member_ids[] = {"a", "b", "c"};

static struct group_member *any_member(struct world *w)
{
    struct group *group = crig_group(w->rig);
    if (group == NULL || group->members.count == 0) return NULL;
    struct list *link = group->member_list.next;
    for (uint32_t skipped = below(w, group->members.count); skipped > 0; skipped--)
        link = link->next;
    return container_of(link, struct group_member, link);
}

static void consumer_heartbeat(struct world *w)
{
    static const char *const instances[] = {NULL, NULL, "i"};
    uint32_t who = below(w, ARRAY_SIZE(member_ids));
    const struct consumer_group *group = crig_consumer(w->rig);
    const struct consumer_member *member =
        group == NULL ? NULL : crig_member(group, view_of_string(member_ids[who]));
    struct crig_beat beat = {
        .names = below(w, 6) > 0 ? "foo" : "", .owned = "", .rebalance = 60000};
    beat.instance = instances[who];
    if (member != NULL) beat.epoch = MAX(member->current.epoch, 0);
    if (member != NULL && below(w, 3) == 0) beat.epoch = who == 2 && below(w, 2) == 0 ? -2 : -1;
    crig_beat(w->rig, member_ids[who], beat);
}

static struct call *new_call(struct crig *rig)
{
    struct call *call = arena_get(&rig->arena, sizeof(*call));
    call->wait = (struct group_wait){.arena = &rig->arena, .version = 3};
    return call;
}

static void classic_join(struct crig *rig, struct view id)
{
    struct join_group_request_join_group_request_protocol protocol = {
        .name = VIEW("range"), .metadata = VIEW("\0\0\0\0\0\1\0\3foo\xff\xff\xff\xff")};
    struct join_group_request in = {
        .group_id = VIEW("g"),
        .member_id = arena_copy(&rig->arena, id),
        .group_instance_id = VIEW_NULL,
        .session_timeout_ms = 60000,
        .rebalance_timeout_ms = 60000,
        .protocol_type = VIEW("consumer"),
        .protocols = {&protocol, 1}
    };
    struct group_join join = {.request = &in, .client_id = VIEW("app"), .client_host = VIEW("/h")};
    struct call *call = new_call(rig);
    struct step step;
    call->wait.join = &call->join;
    for (enum step_result result = STEP_MORE; result == STEP_MORE; crig_commit(rig, &step)) {
        crig_begin(rig, &step, 3);
        result = group_join(rig->groups, &step, &join, &call->wait);
    }
}

static void classic_sync(struct crig *rig, const struct group_member *member)
{
    struct sync_group_request in = {.group_id = VIEW("g"),
                                    .member_id = member->id,
                                    .generation_id = member->group->epoch,
                                    .group_instance_id = VIEW_NULL,
                                    .protocol_type = VIEW_NULL,
                                    .protocol_name = VIEW_NULL};
    struct call *call = new_call(rig);
    struct step step;
    call->wait.sync = &call->sync;
    crig_begin(rig, &step, 3);
    assert_int_equal(group_sync(rig->groups, &step, &in, &call->wait), STEP_DONE);
    crig_commit(rig, &step);
}

static void engine_join(struct world *w, bool share)
{
    static struct view foo = VIEW("foo");
    static struct streams_group_heartbeat_request_subtopology reader = {
        .subtopology_id = VIEW("0"), .source_topics = {&foo, 1}
    };
    static struct streams_group_heartbeat_request_topology topology = {
        .subtopologies = {&reader, 1}
    };
    struct view id = view_of_string(member_ids[below(w, ARRAY_SIZE(member_ids))]);
    struct share_group_heartbeat_request share_in = {
        .group_id = VIEW("g"),
        .member_id = id,
        .rack_id = VIEW_NULL,
        .subscribed_topic_names = {&foo, 1}
    };
    struct share_group_heartbeat_response share_out = {0};
    streams_request streams_in = {.group_id = VIEW("g"),
                                  .member_id = id,
                                  .instance_id = VIEW_NULL,
                                  .rack_id = VIEW_NULL,
                                  .process_id = id,
                                  .topology = &topology};
    streams_response streams_out = {0};
    struct engine_heartbeat h = {.type = share ? &share_group_type : &streams_group_type,
                                 .request = share ? (void *)&share_in : (void *)&streams_in,
                                 .response = share ? (void *)&share_out : (void *)&streams_out,
                                 .arrived_ms = w->rig->now};
    struct step step;
    for (enum step_result result = STEP_MORE; result == STEP_MORE; crig_commit(w->rig, &step)) {
        crig_begin(w->rig, &step, 1);
        result = engine_heartbeat(w->rig->groups, &step, &h);
    }
}

static void expire_member(struct world *w)
{
    const struct group_member *member = any_member(w);
    struct step step;
    if (member == NULL) return;
    struct group_member_filter filter = {VIEW("g"), arena_copy(&w->rig->arena, member->id),
                                         VIEW_NULL};
    crig_begin(w->rig, &step, 0);
    assert_int_equal(group_force_expiry(w->rig->groups, &step, &filter), KAFKA_NONE);
    crig_commit(w->rig, &step);
}

static void append_transactional(struct world *w, struct view key, struct view value)
{
    struct crig *rig = w->rig;
    w->transactional[rig->log_count] = true;
    rig->log[rig->log_count].key.bytes = rig_heap(key);
    rig->log[rig->log_count++].value.bytes = rig_heap(value);
    rig->offset++;
    w->in_transaction = !key.null;
}

static enum groups_result load_record(struct world *w, struct groups *groups, uint32_t at)
{
    const struct step_record *record = &w->rig->log[at];
    struct groups_place place = {at, w->transactional[at] ? PRODUCER : -1};
    if (record->key.bytes.null) return offsets_load_marker(groups, PRODUCER, true);
    return groups_load(groups, &w->rig->arena, record->key.bytes, record->value.bytes, place);
}

static void commit_offset(struct world *w, bool transactional)
{
    struct crig *rig = w->rig;
    struct offset_commit_request_offset_commit_request_partition partition = {
        .partition_index = transactional, .committed_offset = rig->offset};
    struct offsets_commit commit = {.group_id = VIEW("g"), .generation = -1, .retention_ms = -1};
    struct offsets_put put = {VIEW("foo"), crig_topic_id("foo"), &partition};
    struct step step;
    crig_begin(rig, &step, 9);
    if (offsets_commit_put(rig->groups, &step, &commit, &put) != KAFKA_NONE) return;
    if (!transactional) {
        crig_commit(rig, &step);
        return;
    }
    if (w->in_transaction)
        append_transactional(w, VIEW_NULL, VIEW_NULL);
    else
        append_transactional(w, step.records[0].key.bytes, step.records[0].value.bytes);
    assert_int_equal(load_record(w, rig->groups, rig->log_count - 1), GROUPS_OK);
}

static void delete_group(struct world *w)
{
    struct step step;
    enum kafka_error error;
    crig_begin(w->rig, &step, 2);
    assert_int_equal(group_delete(w->rig->groups, &step, VIEW("g"), &error), STEP_DONE);
    crig_commit(w->rig, &step);
    if (error == KAFKA_NONE) w->deleted_at = w->rig->log_count;
    deletions += error == KAFKA_NONE;
}

static const struct group_type *type_in_use(struct crig *rig)
{
    const struct group *group = crig_group(rig);
    return group != NULL && group->members.count > 0 ? group->type : NULL;
}

static void act(struct world *w)
{
    struct crig *rig = w->rig;
    const struct group_type *before = type_in_use(rig), *consumer = &consumer_group_type.base;
    const struct group_member *member = any_member(w);
    uint32_t kind = below(w, 24);
    if (kind < 7)
        consumer_heartbeat(w);
    else if (kind < 9)
        classic_join(rig, member != NULL && kind == 8 ? member->id : VIEW_EMPTY);
    else if (kind < 11 && member != NULL)
        classic_sync(rig, member);
    else if (kind < 13)
        engine_join(w, kind == 12);
    else if (kind < 18)
        expire_member(w);
    else if (kind < 21)
        commit_offset(w, kind > 18);
    else
        delete_group(w);
    crig_until(rig, rig->now + 2);
    while (groups_answer(rig->groups) != NULL)
        ;
    upgrades += before == &classic_group_type && type_in_use(rig) == consumer;
    downgrades += before == consumer && type_in_use(rig) == &classic_group_type;
}

/* ---- loading --------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t hash, uint64_t value)
{
    const uint64_t both[] = {hash, value};
    return xxh3_64((const uint8_t *)both, sizeof(both));
}

static uint64_t mix_bytes(uint64_t hash, struct view bytes)
{
    return mix(hash, bytes.size == 0 ? 0 : xxh3_64(bytes.data, bytes.size));
}

static uint64_t mix_set(uint64_t hash, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->count; i++)
        hash = mix(mix(hash, (uint32_t)set->items[i].partition), (uint32_t)set->items[i].epoch);
    return mix(hash, set->count);
}

static uint64_t member_digest(const struct group_member *base)
{
    const struct group *group = base->group;
    uint64_t hash = mix(mix_bytes(mix_bytes(0, base->id), base->instance), (uint32_t)base->epoch);
    if (group->type == &classic_group_type) return hash;
    const struct engine_member *member = engine_member_of(base);
    for (size_t i = 0; i < ARRAY_SIZE(member->records); i++)
        hash = mix_bytes(hash, member->records[i].body);
    if (group->type != &consumer_group_type.base) return hash;
    hash = mix(hash, group_find_instance(group, base->instance) == base);
    hash = mix_set(hash, &consumer_member_of(member)->current.assigned);
    hash = mix_set(hash, &consumer_member_of(member)->current.pending);
    return mix_set(hash, consumer_target(consumer_group_of(member->group), base->id));
}

/* A group without a record or an offset counts as missing. */
static uint64_t digest(const struct groups *groups)
{
    const struct group *group = groups_find(groups, VIEW("g"));
    if (group == NULL ||
        (group->protocol_type.null && group->epoch == 0 && group->offsets.count == 0))
        return 0;
    uint64_t hash = mix(mix_bytes(0, group->type->name), (uint32_t)group->epoch);
    list_foreach (link, &group->member_list)
        hash += member_digest(container_of(link, struct group_member, link));
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct uuid id = crig_topic_id("foo");
        const struct consumer_group *consumer = consumer_group_find(groups, VIEW("g"));
        hash = mix(hash, (uint64_t)offsets_find(groups, VIEW("g"), VIEW("foo"), p, id).offset);
        if (consumer != NULL) hash = mix(hash, consumer_owners_count(consumer, id, p));
    }
    if (group->type == &classic_group_type) return mix(hash, classic_group_of(group)->downgraded);
    for (size_t i = 0; i < ENGINE_MEMBER; i++)
        hash = mix_bytes(hash, engine_group_of(group)->records[i].body);
    return mix(hash, (uint32_t)engine_group_of(group)->assignment_epoch);
}

/* Transactional records supersede nothing here. */
static bool is_superseded(const struct world *w, uint32_t at, uint32_t compacted)
{
    const struct step_record *log = w->rig->log;
    for (uint32_t i = at + 1; i < compacted; i++)
        if (!w->transactional[i] && view_equal(log[i].key.bytes, log[at].key.bytes)) return true;
    return false;
}

/* The cleaner moves on about once in `pace` records; 0: the log is whole. */
static uint64_t load(struct world *w, uint32_t pace)
{
    struct crig *rig = w->rig;
    struct groups *groups = new_groups(rig);
    uint32_t compacted = pace == 0 || below(w, 2) == 0 ? 0 : below(w, rig->log_count + 1);
    /* Tombstones expire long after the rebalance that follows a downgrade. */
    uint32_t expired = below(w, MIN(compacted, w->deleted_at) + 1);
    for (uint32_t i = 0; i < rig->log_count; i++) {
        if (pace > 0 && below(w, pace) == 0)
            compacted = below(w, 2) == 0 ? rig->log_count
                                         : compacted + below(w, rig->log_count - compacted + 1);
        bool tombstone = !rig->log[i].key.bytes.null && rig->log[i].value.bytes.null;
        if (is_superseded(w, i, compacted) || (tombstone && i < expired)) continue;
        if (load_record(w, groups, i) != GROUPS_OK)
            fail_msg("seed %u: record %u is refused", w->seed, i);
    }
    if (w->deleted_at == rig->log_count && groups_count(groups) > 0)
        fail_msg("seed %u: a deleted group is back", w->seed);
    uint64_t hash = digest(groups);
    groups_free(groups);
    return hash;
}

static void run_seed(struct crig *rig, uint32_t seed)
{
    static struct world w;
    w = (struct world){.rig = rig, .seed = seed, .random = seed};
    groups_free(rig->groups);
    rig->groups = new_groups(rig);
    crig_topic(rig, "foo", PARTITIONS);
    for (uint32_t i = 1; i <= ACTIONS; i++) {
        act(&w);
        assert_true(rig->log_count < RECORDS_MAX - 100);
        if (i % 12 != 0) continue;
        uint64_t whole = load(&w, 0);
        for (int attempt = 0; attempt < 6; attempt++)
            if (load(&w, 1 + rig->log_count / 2) != whole)
                fail_msg("seed %u: another state after %u actions", seed, i);
    }
}

static void any_compaction_gives_the_same_state(void **state)
{
    for (uint32_t seed = 1; seed <= seed_count; seed++) {
        crig_setup(state);
        run_seed(*state, seed);
        crig_teardown(state);
    }
    assert_true(upgrades > seed_count / 2 && downgrades > seed_count / 2 && deletions > seed_count);
}

/* In this history, a classic group's first record directly follows a consumer group's deletion. */
static void a_reused_id_is_no_downgrade(void **state)
{
    crig_setup(state);
    run_seed(*state, 708);
    crig_teardown(state);
}

int main(int count, char **arguments)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(any_compaction_gives_the_same_state),
                                       cmocka_unit_test(a_reused_id_is_no_downgrade)};
    if (count > 1) seed_count = (uint32_t)strtoul(arguments[1], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
