/* share_state_test.c - the share coordinator's log is pruned, not compacted. Over seeded histories
 * of initializations, writes and deletions, a load that starts anywhere in the redundant prefix
 * must give the state of the machine that wrote the log. If an operator has enabled compaction, the
 * log must still load, and no record may count as finished that was not. */
#include "test/rig/consumer_group.h"

#include "core/share/share_state.h"

#define PARTITIONS 3
#define STEPS      200

struct world {
    struct crig *rig;
    struct share_states live;
    uint64_t random;
    bool acknowledged[PARTITIONS][STEPS + 20]; /* By a write since the last initialization. */
};

static int32_t below(struct world *w, int64_t end)
{
    w->random = w->random * 6364136223846793005u + 1442695040888963407u;
    return (int32_t)((w->random >> 33) % (uint64_t)end);
}

static void commit(struct world *w, const struct step *step)
{
    struct crig *rig = w->rig;
    if (step->record_count == 0) return;
    rig->log[rig->log_count].key.bytes = rig_heap(step_encode(&rig->arena, &step->records->key));
    rig->log[rig->log_count++].value.bytes =
        rig_heap(step_encode(&rig->arena, &step->records->value));
    assert_int_equal(share_states_apply(&w->live, step, rig->log_count - 1), SHARE_STATES_OK);
}

static struct share_request request_for(enum share_operation operation, int32_t partition)
{
    return (struct share_request){
        .operation = operation, .group = VIEW("g"), .state.key = {crig_topic_id("foo"), partition}
    };
}

static struct share_state run(struct world *w, struct share_request in)
{
    struct step step;
    crig_begin(w->rig, &step, 0);
    struct share_state out = share_states_decide(&w->live, &step, &in);
    commit(w, &step);
    bool *acknowledged = w->acknowledged[in.state.key.partition];
    if (in.operation == SHARE_INITIALIZE && step.record_count > 0) {
        share_states_initialized(&w->live, step.arena, &in);
        memset(acknowledged, 0, sizeof(w->acknowledged[0]));
    }
    for (int32_t i = 0; out.error_code == KAFKA_NONE && i < in.state.state_batches.count; i++) {
        const share_batch *batch = &in.state.state_batches.items[i];
        for (int64_t offset = batch->first_offset; offset <= batch->last_offset; offset++)
            acknowledged[offset] |= batch->delivery_state == SHARE_ACKNOWLEDGED;
    }
    return out;
}

static void act(struct world *w, int32_t index)
{
    static const enum share_operation operations[] = {SHARE_INITIALIZE, SHARE_READ,  SHARE_WRITE,
                                                      SHARE_WRITE,      SHARE_WRITE, SHARE_WRITE,
                                                      SHARE_DELETE};
    struct share_request in =
        request_for(operations[below(w, ARRAY_SIZE(operations))], below(w, PARTITIONS));
    share_batch batch = {.first_offset = index + below(w, 9),
                         .delivery_count = (int16_t)below(w, 3),
                         .delivery_state = below(w, 2) == 0 ? SHARE_AVAILABLE : SHARE_ACKNOWLEDGED};
    struct step step;
    batch.last_offset = batch.first_offset + below(w, 5);
    in.state.state_epoch = in.state.leader_epoch = index / 20;
    in.state.start_offset = below(w, index + 1);
    if (in.operation == SHARE_WRITE) in.state.state_batches = (struct share_batches){&batch, 1};
    run(w, in);
    w->rig->now++;
    crig_begin(w->rig, &step, 0);
    if (below(w, 8) == 0 && share_states_clean(&w->live, &step, INT64_MAX) == STEP_MORE)
        commit(w, &step);
}

static void assert_same_state(struct world *w, struct share_states *loaded, int32_t partition)
{
    struct share_request in = request_for(SHARE_READ, partition);
    struct step step;
    in.state.leader_epoch = INT32_MAX;
    crig_begin(w->rig, &step, 0);
    struct share_state a = share_states_decide(&w->live, &step, &in),
                       b = share_states_decide(loaded, &step, &in);
    assert_int_equal(a.error_code, b.error_code);
    assert_int_equal(a.state_epoch, b.state_epoch);
    assert_int_equal(a.leader_epoch, b.leader_epoch);
    assert_int_equal(a.start_offset, b.start_offset);
    assert_int_equal(a.delivery_complete_count, b.delivery_complete_count);
    assert_int_equal(a.state_batches.count, b.state_batches.count);
    for (int32_t i = 0; i < a.state_batches.count; i++) {
        const share_batch *x = &a.state_batches.items[i], *y = &b.state_batches.items[i];
        assert_true(x->first_offset == y->first_offset && x->last_offset == y->last_offset);
        assert_true(x->delivery_state == y->delivery_state &&
                    x->delivery_count == y->delivery_count);
    }
}

static void release(struct share_states *all)
{
    while (!share_states_release(all))
        ;
}

/* Only the active coordinator prunes, so the log does not change during a load. */
static void check_load(struct world *w)
{
    struct crig *rig = w->rig;
    struct share_states loaded;
    uint32_t pruned = (uint32_t)below(w, share_states_needed_from(&w->live, rig->log_count) + 1);
    share_states_init(&loaded, &rig->heap.mem, rig->image, 3, 2);
    for (uint32_t i = pruned; i < rig->log_count; i++)
        assert_int_equal(share_states_load(&loaded, &rig->arena, rig->log[i].key.bytes,
                                           rig->log[i].value.bytes, i),
                         SHARE_STATES_OK);
    for (int32_t p = 0; p < PARTITIONS; p++)
        assert_same_state(w, &loaded, p);
    release(&loaded);
}

static bool is_superseded(const struct crig *rig, uint32_t at, uint32_t compacted)
{
    for (uint32_t i = at + 1; i < compacted; i++)
        if (view_equal(rig->log[i].key.bytes, rig->log[at].key.bytes)) return true;
    return false;
}

static bool is_acknowledged(struct share_batches batches, int64_t offset)
{
    for (int32_t i = 0; i < batches.count; i++)
        if (batches.items[i].first_offset <= offset && offset <= batches.items[i].last_offset)
            return batches.items[i].delivery_state == SHARE_ACKNOWLEDGED;
    return false;
}

/* The cleaner moves on during the load. It removes updates, so their batches can be lost. */
static void check_compacted_load(struct world *w)
{
    struct crig *rig = w->rig;
    struct share_states loaded;
    uint32_t compacted = 0;
    share_states_init(&loaded, &rig->heap.mem, rig->image, 3, 2);
    for (uint32_t i = 0; i < rig->log_count; i++) {
        if (below(w, 1 + rig->log_count / 3) == 0)
            compacted += (uint32_t)below(w, rig->log_count - compacted + 1);
        if (is_superseded(rig, i, compacted)) continue;
        assert_int_equal(share_states_load(&loaded, &rig->arena, rig->log[i].key.bytes,
                                           rig->log[i].value.bytes, i),
                         SHARE_STATES_OK);
    }
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct share_request in = request_for(SHARE_READ, p);
        struct step step;
        in.state.leader_epoch = INT32_MAX;
        crig_begin(rig, &step, 0);
        struct share_state a = share_states_decide(&w->live, &step, &in),
                           b = share_states_decide(&loaded, &step, &in);
        assert_int_equal(a.error_code, b.error_code);
        assert_int_equal(a.state_epoch, b.state_epoch);
        assert_int_equal(a.start_offset, b.start_offset);
        for (int64_t offset = 0; offset < STEPS + 20; offset++)
            assert_true(!is_acknowledged(b.state_batches, offset) || w->acknowledged[p][offset]);
    }
    release(&loaded);
}

static void begin(struct world *w, void **state, uint64_t seed)
{
    crig_setup(state);
    *w = (struct world){.rig = *state, .random = seed};
    crig_topic(w->rig, "foo", PARTITIONS);
    share_states_init(&w->live, &w->rig->heap.mem, w->rig->image, 3, 1);
}

static void any_pruned_or_compacted_log_loads(void **state)
{
    struct world w;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        begin(&w, state, seed);
        for (int32_t i = 0; i < STEPS; i++) {
            arena_reset(&w.rig->arena);
            act(&w, i);
            check_load(&w);
            if (i % 4 == 0) check_compacted_load(&w);
        }
        release(&w.live);
        crig_teardown(state);
    }
}

static void a_leader_from_before_an_initialization_is_fenced(void **state)
{
    struct world w;
    begin(&w, state, 0);
    struct share_request write = request_for(SHARE_WRITE, 0), check = request_for(SHARE_READ, 0);
    write.continues = check.continues = true;
    write.state.start_offset = 5;
    for (int deleted = 0; deleted <= 2; deleted++) {
        struct share_request initialize = request_for(SHARE_INITIALIZE, 0);
        /* Used state is initialized again only in a new epoch, or after its deletion. */
        initialize.state.state_epoch += deleted > 0;
        write.state.state_epoch = initialize.state.state_epoch;
        if (deleted == 2) run(&w, request_for(SHARE_DELETE, 0));
        assert_int_equal(run(&w, initialize).error_code, KAFKA_NONE);
        assert_int_equal(run(&w, write).error_code, KAFKA_FENCED_STATE_EPOCH);
        assert_int_equal(run(&w, check).error_code, KAFKA_FENCED_STATE_EPOCH);
        assert_int_equal(run(&w, request_for(SHARE_READ, 0)).start_offset, 0);
        assert_int_equal(run(&w, write).error_code, KAFKA_NONE);
        assert_int_equal(run(&w, check).start_offset, 5);
    }
    release(&w.live);
    crig_teardown(state);
}

/* A coordinator that was loaded after an initialization knows only the progress. */
static void a_leader_that_is_ahead_of_the_state_is_fenced(void **state)
{
    struct world w;
    begin(&w, state, 0);
    struct share_request write = request_for(SHARE_WRITE, 0);
    write.state.start_offset = 5;
    write.state.delivery_complete_count = 2;
    run(&w, request_for(SHARE_INITIALIZE, 0));
    run(&w, request_for(SHARE_READ, 0));
    assert_int_equal(run(&w, write).error_code, KAFKA_NONE);
    write.continues = true;
    for (int64_t start = 4; start <= 6; start++) {
        for (int32_t count = -1; count <= 3; count++) {
            bool ahead = start == 6 || (start == 5 && count == 3);
            write.confirmed = (struct share_progress){start, count};
            assert_int_equal(run(&w, write).error_code,
                             ahead ? KAFKA_FENCED_STATE_EPOCH : KAFKA_NONE);
        }
    }
    release(&w.live);
    crig_teardown(state);
}

static void writes_do_not_add_up_beyond_the_limit_of_batches(void **state)
{
    struct world w;
    begin(&w, state, 0);
    struct share_request write = request_for(SHARE_WRITE, 0);
    share_batch *batches = arena_get(&w.rig->arena, (SHARE_BATCHES_MAX + 1) * sizeof(*batches));
    struct step step;
    for (int64_t i = 0; i <= SHARE_BATCHES_MAX; i++)
        batches[i].first_offset = batches[i].last_offset = 2 * i;
    run(&w, request_for(SHARE_INITIALIZE, 0));
    write.state.state_batches = (struct share_batches){batches, SHARE_BATCHES_MAX};
    crig_begin(w.rig, &step, 0);
    assert_int_equal(share_states_decide(&w.live, &step, &write).error_code, KAFKA_NONE);
    commit(&w, &step);

    write.state.state_batches = (struct share_batches){&batches[SHARE_BATCHES_MAX], 1};
    crig_begin(w.rig, &step, 0);
    assert_int_equal(share_states_decide(&w.live, &step, &write).error_code, KAFKA_INVALID_REQUEST);
    write.state.start_offset = 1;
    assert_int_equal(share_states_decide(&w.live, &step, &write).error_code, KAFKA_NONE);
    release(&w.live);
    crig_teardown(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_pruned_or_compacted_log_loads),
        cmocka_unit_test(a_leader_from_before_an_initialization_is_fenced),
        cmocka_unit_test(a_leader_that_is_ahead_of_the_state_is_fenced),
        cmocka_unit_test(writes_do_not_add_up_beyond_the_limit_of_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
