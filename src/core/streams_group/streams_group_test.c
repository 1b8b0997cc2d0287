/* streams_group_test.c - a seeded simulation of one streams group, with lost responses, failed
 * appends and allocations, timeouts, static members, and reloads of a compacted log.
 *
 * Usage: streams_group_test [SEEDS] */
#include "test/rig/consumer_group.h"

#include "core/config.h"
#include "core/streams_group/streams_internal.h"

#define CLIENTS    6
#define PROCESSES  3
#define PARTITIONS 5
#define TASKS      (2 * PARTITIONS) /* Subtopology 0 is stateful, 1 is not. */

struct client {
    char id[16], process[8], instance[8];
    int32_t epoch;
    uint8_t owned[TASKS], assigned[TASKS];
};

struct world {
    struct crig *rig;
    struct client clients[CLIENTS];
    uint64_t random;
    uint32_t seed, next_id;
    bool faults;
};

static uint32_t seed_count = 100;

#define REQUIRE(w, condition) ((condition) ? (void)0 : violated((w), #condition))

static void violated(const struct world *w, const char *condition)
{
    fail_msg("seed %u: %s", w->seed, condition);
}

static uint32_t below(struct world *w, uint32_t end)
{
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(w->random >> 33) % end;
}

static bool fault(struct world *w, uint32_t one_in)
{
    return w->faults && below(w, one_in) == 0;
}

static struct view setting(void *context, struct view name)
{
    if (view_is(name, "group.streams.num.standby.replicas")) return VIEW("1");
    return view_of_string(config_find(CONFIG_BROKER, name)->default_text);
}

static struct engine_group *group_of(const struct world *w)
{
    return engine_group_find(w->rig->groups, &streams_group_type, VIEW("g"));
}

static bool superseded(const struct crig *rig, uint32_t at)
{
    for (uint32_t i = at + 1; i < rig->log_count; i++)
        if (view_equal(rig->log[i].key.bytes, rig->log[at].key.bytes)) return true;
    return rig->log[at].value.bytes.null;
}

static void reload(struct world *w)
{
    struct crig *rig = w->rig;
    struct group_options options = {.setting = setting};
    struct step step;
    uint32_t compacted = below(w, rig->log_count + 1);
    groups_free(rig->groups);
    rig->groups = groups_new(&rig->heap.mem, &options, w->random, rig->now);
    crig_options_set(rig);
    arena_reset(&rig->arena);
    for (uint32_t i = 0; i < rig->log_count; i++)
        if (i >= compacted || !superseded(rig, i))
            REQUIRE(w, groups_load(rig->groups, &rig->arena, rig->log[i].key.bytes,
                                   rig->log[i].value.bytes,
                                   (struct groups_place){i, -1}) == GROUPS_OK);
    crig_begin(rig, &step, 0);
    REQUIRE(w, groups_loaded(rig->groups, &step));
}

static bool commit(struct world *w, const struct step *step)
{
    struct crig *rig = w->rig;
    if (fault(w, 20)) {
        groups_failed(rig->groups, KAFKA_COORDINATOR_NOT_AVAILABLE);
        return false;
    }
    for (uint32_t i = 0; i < step->record_count; i++) {
        rig->log[rig->log_count].key.bytes = rig_heap(step->records[i].key.bytes);
        rig->log[rig->log_count++].value.bytes = rig_heap(step->records[i].value.bytes);
    }
    rig->heap.fail_in = fault(w, 40) ? (int64_t)below(w, 6) : -1;
    bool applied = groups_apply(rig->groups, step, 0) == GROUPS_OK;
    rig->heap.fail_in = -1;
    if (!applied) reload(w);
    return applied;
}

static void pass_time(struct world *w, int64_t ms)
{
    struct step step;
    w->rig->now += ms;
    for (crig_begin(w->rig, &step, 0); groups_tick(w->rig->groups, &step);
         crig_begin(w->rig, &step, 0))
        commit(w, &step);
}

static void build_request(struct arena *arena,
                          const struct client *c,
                          int32_t epoch,
                          bool report,
                          streams_request *in)
{
    static struct view sources[] = {VIEW("foo"), VIEW("bar")};
    static struct streams_group_heartbeat_request_topic_info changelog = {.name = VIEW("baz")};
    static struct streams_group_heartbeat_request_subtopology subtopologies[] = {
        {.subtopology_id = VIEW("0"),
         .source_topics = {sources, 1},
         .state_changelog_topics = {&changelog, 1}},
        {.subtopology_id = VIEW("1"), .source_topics = {sources + 1, 1}},
    };
    static struct streams_group_heartbeat_request_topology topology = {
        .subtopologies = {subtopologies, 2}
    };
    static struct streams_group_heartbeat_request_endpoint endpoint = {.host = VIEW("h"),
                                                                       .port = 1};
    struct streams_tasks tasks = {.arena = arena};
    wire_defaults(&wire_streams_group_heartbeat_request, in);
    in->group_id = VIEW("g");
    in->member_id = view_of_string(c->id);
    in->instance_id = c->instance[0] != '\0' ? view_of_string(c->instance) : VIEW_NULL;
    in->process_id = view_of_string(c->process);
    in->member_epoch = epoch;
    in->rebalance_timeout_ms = 20000;
    in->topology = epoch == 0 ? &topology : NULL;
    in->user_endpoint = c->instance[0] != '\0' ? &endpoint : NULL;
    for (int i = 0; i < TASKS; i++)
        streams_tasks_add(&tasks, (struct streams_task){
                                      .subtopology = subtopologies[i / PARTITIONS].subtopology_id,
                                      .partition = i % PARTITIONS,
                                      .roles[TASK_OWNED] = c->owned[i]});
    if (report || epoch == 0) TASKS_WRITE(&tasks, TASK_OWNED, in);
}

static int task_index(const struct streams_task *task)
{
    return (task->subtopology.data[0] - '0') * PARTITIONS + task->partition;
}

static void give_up(struct client *c)
{
    c->epoch = 0;
    memset(c->owned, 0, sizeof(c->owned));
    memset(c->assigned, 0, sizeof(c->assigned));
}

/* The client starts new tasks at once, and stops revoked ones later. */
static void receive(struct world *w,
                    struct client *c,
                    enum kafka_error error,
                    const streams_response *out)
{
    struct streams_tasks tasks = {.arena = &w->rig->arena};
    REQUIRE(w, error != KAFKA_INVALID_REQUEST && error != KAFKA_STREAMS_INVALID_TOPOLOGY);
    if (error != KAFKA_NONE || out->member_epoch < 0) {
        give_up(c);
        return;
    }
    REQUIRE(w, out->member_epoch >= MAX(c->epoch, 1));
    c->epoch = out->member_epoch;
    if (out->active_tasks.count >= 0) memset(c->assigned, 0, sizeof(c->assigned));
    TASKS_READ(&tasks, TASK_ASSIGNED, out);
    for (uint32_t i = 0; i < tasks.count; i++) {
        c->assigned[task_index(&tasks.items[i])] |= tasks.items[i].roles[TASK_ASSIGNED];
        c->owned[task_index(&tasks.items[i])] |= tasks.items[i].roles[TASK_ASSIGNED];
    }
}

static void heartbeat(struct world *w, struct client *c, int32_t epoch)
{
    struct crig *rig = w->rig;
    struct step step;
    streams_request in;
    streams_response out;
    struct engine_heartbeat h = {
        .type = &streams_group_type, .request = &in, .response = &out, .arrived_ms = rig->now};
    enum step_result result;
    arena_reset(&rig->arena);
    build_request(&rig->arena, c, epoch, !fault(w, 4), &in);
    wire_defaults(&wire_streams_group_heartbeat_response, &out);
    do {
        step_begin(&step, &rig->arena, rig->now, RIG_WALL + rig->now);
        rig->arena.limit_bytes = fault(w, 20) ? rig->arena.used_bytes + 1 + below(w, 8000) : 0;
        result = engine_heartbeat(rig->groups, &step, &h);
        rig->arena.limit_bytes = 0;
    } while (result == STEP_MORE && commit(w, &step));
    if (result == STEP_DONE && !fault(w, 8)) receive(w, c, h.error, &out);
    arena_reset(&rig->arena);
}

static void restart(struct world *w, struct client *c)
{
    give_up(c);
    (void)snprintf(c->id, sizeof(c->id), "m%u", w->next_id++);
}

/* A client that was removed may not know yet, but its commits are fenced. */
static void check_owners(struct world *w)
{
    uint8_t active[TASKS] = {0}, in_process[PROCESSES][TASKS] = {0};
    for (int i = 0; group_of(w) != NULL && i < CLIENTS; i++) {
        const struct engine_member *member =
            engine_member_find(group_of(w), view_of_string(w->clients[i].id));
        struct streams_tasks tasks = {.arena = &w->rig->arena};
        if (member == NULL) continue;
        for (int t = 0; t < TASKS; t++)
            if (w->clients[i].owned[t] & ROLE_ACTIVE) REQUIRE(w, ++active[t] == 1);
        streams_tasks_read_current(&tasks, member);
        streams_tasks_sort(&tasks);
        for (uint32_t t = 0; t < tasks.count; t++)
            REQUIRE(w, ++in_process[i % PROCESSES][task_index(&tasks.items[t])] == 1);
    }
}

static void check_settled(struct world *w)
{
    int active = 0, standby = 0;
    REQUIRE(w, view_is(streams_group_type.base.state(&group_of(w)->base), "Stable"));
    REQUIRE(w, group_of(w)->base.members.count == CLIENTS);
    for (int i = 0; i < CLIENTS; i++) {
        int own = 0, stateful = 0;
        for (int t = 0; t < TASKS; t++) {
            own += w->clients[i].owned[t] == ROLE_ACTIVE;
            stateful += t < PARTITIONS && w->clients[i].owned[t] == ROLE_ACTIVE;
            standby += w->clients[i].owned[t] == ROLE_STANDBY;
        }
        REQUIRE(w, own == TASKS / CLIENTS || own == TASKS / CLIENTS + 1);
        REQUIRE(w, stateful == PARTITIONS / CLIENTS || stateful == PARTITIONS / CLIENTS + 1);
        active += own;
    }
    REQUIRE(w, active == TASKS && standby == PARTITIONS);
}

static void act(struct world *w, struct client *c)
{
    if (!fault(w, 2)) memcpy(c->owned, c->assigned, sizeof(c->owned));
    heartbeat(w, c, c->epoch);
    check_owners(w);
    if (fault(w, 15)) {
        heartbeat(w, c, c->instance[0] != '\0' ? ENGINE_EPOCH_LEAVE_STATIC : ENGINE_EPOCH_LEAVE);
        restart(w, c);
    }
    if (fault(w, 60)) restart(w, c);
    if (fault(w, 60)) reload(w);
    pass_time(w, fault(w, 40) ? 30000 : 1000);
}

static void run_seed(struct crig *rig, uint32_t seed)
{
    struct world w = {.rig = rig, .seed = seed, .random = seed, .faults = true};
    reload(&w);
    crig_topic(rig, "foo", PARTITIONS);
    crig_topic(rig, "bar", PARTITIONS - 2);
    for (int i = 0; i < CLIENTS; i++) {
        restart(&w, &w.clients[i]);
        (void)snprintf(w.clients[i].process, sizeof(w.clients[i].process), "p%d", i % PROCESSES);
        if (i < 2) (void)snprintf(w.clients[i].instance, sizeof(w.clients[i].instance), "i%d", i);
    }
    for (int i = 0; i < 150; i++) {
        if (i == 5) crig_topic(rig, "baz", PARTITIONS);
        if (i == 70) crig_topic_from(rig, "bar", PARTITIONS - 2, PARTITIONS);
        act(&w, &w.clients[below(&w, CLIENTS)]);
    }
    w.faults = false;
    for (int i = 0; i < 15 * CLIENTS; i++)
        act(&w, &w.clients[i % CLIENTS]);
    check_settled(&w);
}

static void one_active_owner_and_convergence(void **state)
{
    for (uint32_t seed = 1; seed <= seed_count; seed++) {
        crig_setup(state);
        run_seed(*state, seed);
        crig_teardown(state);
    }
}

int main(int count, char **arguments)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_active_owner_and_convergence)};
    if (count > 1) seed_count = (uint32_t)strtoul(arguments[1], NULL, 10);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
