/* transaction_test.c - the transaction coordinator's state machine. Every record is also loaded
 * into a second machine, which must reach the same state. */
#include "core/transaction/transaction.h"

#include "test/rig/core.h"

#include "gen/transaction_log_value.h"

#define ID            VIEW("tx")
#define TIMEOUT_MS    60000
#define EXPIRATION_MS 500000
#define LAST          32766

static const struct transaction_producer new_instance = {-1, -1};

struct fixture {
    struct rig_mem heap, spare_heap;
    struct arena arena, scratch;
    struct transactions live, replayed;
    struct step step;
    struct transaction_producer producer; /* Of the last successful response. */
    struct view key, value;               /* The last record. */
    int64_t now_ms, next_id;
};

static int setup(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof(*f));
    struct transaction_options options = {.abort_interval_ms = 1,
                                          .expiration_ms = EXPIRATION_MS,
                                          .expiration_interval_ms = 1,
                                          .version = 2};
    assert(f != NULL);
    rig_mem_init(&f->heap);
    rig_mem_init(&f->spare_heap);
    arena_init(&f->arena, &f->heap.mem, 0);
    arena_init(&f->scratch, &f->spare_heap.mem, 0);
    transactions_init(&f->live, &f->heap.mem, &options, 1);
    transactions_init(&f->replayed, &f->spare_heap.mem, &options, 2);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    assert_true(transactions_release(&f->live, UINT32_MAX));
    assert_true(transactions_release(&f->replayed, UINT32_MAX));
    arena_free(&f->arena);
    arena_free(&f->scratch);
    assert_int_equal(mem_used(&f->heap.mem) + mem_used(&f->spare_heap.mem), 0);
    free(f);
    return 0;
}

static const struct transaction_metadata *stored(const struct fixture *f)
{
    return &transactions_find(&f->live, ID)->now;
}

static struct step *begin(struct fixture *f)
{
    arena_free(&f->arena);
    step_begin(&f->step, &f->arena, f->now_ms, f->now_ms);
    if (f->live.spare_producer_id < 0 && f->next_id >= 0)
        transactions_supply_producer_id(&f->live, f->next_id++);
    return &f->step;
}

static void compare(const struct transaction_metadata *a, const struct transaction_metadata *b)
{
    assert_int_equal(a->state, b->state);
    assert_int_equal(a->producer.id, b->producer.id);
    assert_int_equal(a->producer.epoch, b->producer.epoch);
    assert_int_equal(a->next_producer_id, b->next_producer_id);
    assert_int_equal(a->timeout_ms, b->timeout_ms);
    assert_int_equal(a->start_wall_ms, b->start_wall_ms);
    assert_int_equal(a->update_wall_ms, b->update_wall_ms);
    assert_int_equal(a->version, b->version);
    assert_int_equal(a->partitions.count, b->partitions.count);
    for (uint32_t i = 0; i < a->partitions.count; i++)
        assert_true(view_equal(a->partitions.keys[i], b->partitions.keys[i]));
}

static enum kafka_error commit(struct fixture *f, enum kafka_error error)
{
    if (f->step.record_count == 0) return error;
    assert_true(error == KAFKA_NONE || error == KAFKA_CONCURRENT_TRANSACTIONS);
    arena_reset(&f->scratch);
    f->key = step_encode(&f->scratch, &f->step.records[0].key);
    f->value = step_encode(&f->scratch, &f->step.records[0].value);
    assert_int_equal(transactions_load(&f->replayed, &f->scratch, f->key, f->value),
                     TRANSACTIONS_OK);
    if (transactions_apply(&f->live, &f->step) != TRANSACTIONS_OK) return KAFKA_NOT_COORDINATOR;
    assert_memory_equal(f->live.counts, f->replayed.counts, sizeof(f->live.counts));
    if (transactions_find(&f->live, ID) != NULL)
        compare(stored(f), &transactions_find(&f->replayed, ID)->now);
    return error;
}

static enum kafka_error init(struct fixture *f, struct transaction_producer from)
{
    struct transaction_request request = {ID, from, 0};
    enum kafka_error error = commit(f, transaction_init(&f->live, begin(f), &request, TIMEOUT_MS));
    if (error == KAFKA_NONE) f->producer = request.producer;
    return error;
}

static enum kafka_error add(struct fixture *f, const char *topic, int32_t partition)
{
    struct transaction_request request = {ID, f->producer, 0};
    struct view key = transaction_key(begin(f)->arena, view_of_string(topic), partition);
    if (key.null) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    return commit(
        f, transaction_add(&f->live, &f->step, &request, (struct transaction_partitions){&key, 1}));
}

static enum kafka_error end(struct fixture *f,
                            struct transaction_producer from,
                            bool committed,
                            int16_t version)
{
    struct transaction_request request = {ID, from, version};
    enum kafka_error error = commit(f, transaction_end(&f->live, begin(f), &request, committed));
    if (error == KAFKA_NONE) f->producer = request.producer;
    return error;
}

static void complete(struct fixture *f)
{
    struct transaction *transaction = transactions_next_prepared(&f->live);
    assert_non_null(transaction);
    assert_non_null(transactions_next_prepared(&f->replayed));
    transaction_begin_completion(&f->live, transaction, f);
    assert_int_equal(commit(f, transaction_complete(&f->live, begin(f), transaction)), KAFKA_NONE);
}

static void advance_to(struct fixture *f, int64_t now_ms)
{
    const struct transaction *aborted;
    f->now_ms = now_ms;
    while (transactions_tick(&f->live, begin(f), now_ms, &aborted))
        assert_int_equal(commit(f, KAFKA_NONE), KAFKA_NONE);
    assert_true(transactions_deadline_ms(&f->live) > now_ms);
}

static struct transaction_producer at_epoch(struct fixture *f, int16_t epoch)
{
    assert_int_equal(init(f, new_instance), KAFKA_NONE);
    transactions_find(&f->live, ID)->now.producer.epoch = f->producer.epoch = epoch;
    return f->producer;
}

static void init_recognizes_a_retry(void **state)
{
    struct fixture *f = *state;
    struct transaction_producer old = at_epoch(f, 10);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(init(f, old), KAFKA_NONE);
        assert_int_equal(f->producer.epoch, 11);
    }
    old = f->producer;
    assert_int_equal(init(f, new_instance), KAFKA_NONE);
    assert_int_equal(init(f, old), KAFKA_PRODUCER_FENCED);
    assert_int_equal(add(f, "t", 0), KAFKA_NONE);
    assert_int_equal(init(f, old), KAFKA_PRODUCER_FENCED);
    assert_int_equal(stored(f)->state, TRANSACTION_ONGOING);
}

static void init_replaces_an_exhausted_producer_id(void **state)
{
    struct fixture *f = *state;
    struct transaction_producer old = at_epoch(f, LAST);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(init(f, old), KAFKA_NONE);
        assert_int_equal(f->producer.id, old.id + 1);
        assert_int_equal(f->producer.epoch, 0);
    }
    old.epoch--;
    assert_int_equal(init(f, old), KAFKA_PRODUCER_FENCED);
}

static void reload(struct fixture *f)
{
    assert_int_equal(transactions_load(&f->live, &f->scratch, f->key, f->value), TRANSACTIONS_OK);
}

static void a_new_coordinator_recognizes_a_retry(void **state)
{
    struct fixture *f = *state;
    for (int16_t epoch = LAST - 1; epoch <= LAST; epoch++) {
        struct transaction_producer old = at_epoch(f, epoch);
        assert_int_equal(init(f, old), KAFKA_NONE);
        struct transaction_producer first = f->producer;
        reload(f);
        assert_int_equal(init(f, old), KAFKA_NONE);
        assert_int_equal(f->producer.id, first.id);
        assert_int_equal(f->producer.epoch, first.epoch);
    }
    struct transaction_producer replaced = f->producer;
    assert_int_equal(init(f, new_instance), KAFKA_NONE);
    reload(f);
    assert_int_equal(init(f, replaced), KAFKA_PRODUCER_FENCED);
}

static void an_empty_transaction_commits_at_version_2(void **state)
{
    struct fixture *f = *state;
    at_epoch(f, 3);
    for (int i = 0; i < 4; i++) { /* From Empty, CompleteCommit and CompleteAbort. */
        struct transaction_producer old = f->producer;
        bool committed = i != 2;
        assert_int_equal(end(f, old, committed, 2), KAFKA_NONE);
        complete(f);
        assert_int_equal(end(f, old, committed, 2), KAFKA_NONE);
        assert_int_equal(f->producer.epoch, old.epoch + 1);
    }
    assert_int_equal(init(f, new_instance), KAFKA_NONE);
    assert_int_equal(end(f, f->producer, true, 1), KAFKA_INVALID_TXN_STATE);
}

static void a_prepared_transaction_cannot_change(void **state)
{
    struct fixture *f = *state;
    struct transaction_producer old = at_epoch(f, 3);
    assert_int_equal(add(f, "t", 0), KAFKA_NONE);
    assert_int_equal(end(f, old, true, 2), KAFKA_NONE);
    assert_int_equal(add(f, "t", 1), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(init(f, new_instance), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(end(f, old, false, 0), KAFKA_CONCURRENT_TRANSACTIONS);
    assert_int_equal(end(f, f->producer, false, 2), KAFKA_CONCURRENT_TRANSACTIONS);
    advance_to(f, EXPIRATION_MS);
    assert_int_equal(stored(f)->state, TRANSACTION_PREPARE_COMMIT);
    complete(f);
    assert_int_equal(end(f, old, true, 2), KAFKA_NONE);
    assert_int_equal(f->producer.epoch, 4);
    assert_int_equal(add(f, "t", 0), KAFKA_NONE);
    assert_int_equal(end(f, old, true, 2), KAFKA_PRODUCER_FENCED);
}

static void a_fenced_producer_does_not_get_the_epoch_of_its_successor(void **state)
{
    struct fixture *f = *state;
    struct transaction_producer fenced = at_epoch(f, 3);
    assert_int_equal(init(f, new_instance), KAFKA_NONE);
    assert_int_equal(add(f, "t", 0), KAFKA_NONE);
    assert_int_equal(end(f, f->producer, false, 0), KAFKA_NONE);
    complete(f);
    assert_int_equal(stored(f)->producer.epoch, fenced.epoch + 1);
    assert_int_equal(end(f, fenced, false, 2), KAFKA_PRODUCER_FENCED);
}

static void fencing_the_last_epoch(void **state)
{
    struct fixture *f = *state;
    for (int16_t version = 0; version <= 2; version++) {
        f->live.options.version = version;
        struct transaction_producer old = at_epoch(f, LAST);
        assert_int_equal(add(f, "t", 0), KAFKA_NONE);
        assert_int_equal(init(f, new_instance), KAFKA_CONCURRENT_TRANSACTIONS);
        assert_int_equal(stored(f)->producer.id, old.id);
        assert_int_equal(stored(f)->producer.epoch, INT16_MAX);
        complete(f);
        assert_int_equal(init(f, new_instance), KAFKA_NONE);
        assert_int_equal(f->producer.id, old.id + 1);
        assert_int_equal(end(f, old, true, version), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    }
}

static void a_timeout_waits_for_a_producer_id(void **state)
{
    struct fixture *f = *state;
    struct transaction_producer old = at_epoch(f, LAST);
    f->next_id = -1;
    assert_int_equal(add(f, "t", 0), KAFKA_NONE);
    assert_int_equal(end(f, old, true, 2), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    advance_to(f, TIMEOUT_MS + 1);
    assert_true(f->live.producer_id_wanted);
    f->next_id = 77;
    advance_to(f, TIMEOUT_MS + 2);
    complete(f);
    assert_int_equal(end(f, old, true, 2), KAFKA_PRODUCER_FENCED);
    assert_int_equal(end(f, old, false, 2), KAFKA_NONE);
    assert_int_equal(f->producer.id, 77);
}

static void timeout_and_expiration(void **state)
{
    struct fixture *f = *state;
    at_epoch(f, 3);
    assert_int_equal(add(f, "t", 0), KAFKA_NONE);
    advance_to(f, TIMEOUT_MS);
    assert_int_equal(add(f, "t", 1), KAFKA_NONE); /* It does not extend the timeout. */
    advance_to(f, TIMEOUT_MS + 1);
    assert_int_equal(stored(f)->state, TRANSACTION_PREPARE_ABORT);
    assert_int_equal(stored(f)->producer.epoch, 4);
    complete(f);
    advance_to(f, TIMEOUT_MS + EXPIRATION_MS);
    assert_int_equal(f->live.by_id.count, 1);
    advance_to(f, TIMEOUT_MS + EXPIRATION_MS + 1);
    assert_int_equal(f->live.by_id.count, 0);
    assert_int_equal(transactions_deadline_ms(&f->live), INT64_MAX);
}

static void records(void **state)
{
    struct fixture *f = *state;
    f->live.options.version = 0;
    f->now_ms = 9;
    at_epoch(f, 3);
    assert_int_equal(add(f, "t", 256) | add(f, "ta", 0) | add(f, "t", 1) | add(f, "t", 256),
                     KAFKA_NONE);
    assert_int_equal(f->step.record_count, 0);
    assert_true(view_equal(f->key, rig_hex(&f->scratch, "0000 0002 7478")));
    assert_true(view_equal(
        f->value,
        rig_hex(
            &f->scratch,
            "0000 0000000000000000 0003 0000ea60 01 00000002 0001 74 00000002 00000001 00000100 0002 7461 00000001 00000000 0000000000000009 0000000000000009")));
    for (uint32_t size = 0; size < f->value.size; size++)
        assert_int_equal(
            transactions_load(&f->live, &f->arena, f->key, view_of(f->value.data, size)),
            TRANSACTIONS_E_CORRUPT);
    assert_int_equal(transactions_load(&f->live, &f->arena, VIEW_NULL, f->value),
                     TRANSACTIONS_E_CORRUPT);
    assert_int_equal(
        transactions_load(&f->live, &f->arena, rig_hex(&f->arena, "0009 0002 7478"), VIEW_NULL),
        TRANSACTIONS_OK);
    assert_int_equal(stored(f)->partitions.count, 3);
}

static void every_allocation_may_fail(void **state)
{
    enum kafka_error error = KAFKA_NOT_COORDINATOR;
    for (int64_t allowed = 0; error != KAFKA_NONE; allowed++) {
        teardown(state);
        setup(state);
        struct fixture *f = *state;
        f->heap.fail_in = allowed;
        error = init(f, new_instance);
        for (int32_t i = 0; error == KAFKA_NONE && i < 40; i++)
            error = add(f, "t", i);
        if (error == KAFKA_NONE) error = end(f, f->producer, true, 2);
        assert_true(error == KAFKA_NONE || error == KAFKA_NOT_COORDINATOR ||
                    error == KAFKA_COORDINATOR_NOT_AVAILABLE);
    }
}

static void many_ids_are_small_and_expire_in_one_check(void **state)
{
    struct fixture *f = *state;
    for (uint32_t id[9] = {0}; id[0] < 100000; id[0]++) {
        struct transaction_request request = {view_of(id, sizeof(id)), new_instance, 0};
        assert_int_equal(commit(f, transaction_init(&f->live, begin(f), &request, TIMEOUT_MS)),
                         KAFKA_NONE);
    }
    assert_int_equal(f->live.counts[TRANSACTION_EMPTY], 100000);
    assert_in_range(mem_used(&f->heap.mem), 1, 20u << 20);
    advance_to(f, EXPIRATION_MS);
    assert_int_equal(f->live.by_id.count, 0);
}

#define HISTORY_RECORDS 14

/* Compaction can remove any records but the last, also while they are loaded. */
static void any_compacted_history_loads(void **state)
{
    struct fixture *f = *state;
    struct step_record log[HISTORY_RECORDS];
    uint32_t count = 0;
    for (int action = 0; count < HISTORY_RECORDS; action++) {
        switch (action % 8) {
        case 0: assert_int_equal(init(f, new_instance), KAFKA_NONE); break;
        case 1:
        case 4: assert_int_equal(add(f, "t", action), KAFKA_NONE); break;
        case 2:
        case 5: assert_int_equal(end(f, f->producer, action % 8 == 2, 2), KAFKA_NONE); break;
        case 7:
            advance_to(f, f->now_ms + EXPIRATION_MS + 1);
            assert_true(f->value.null);
            break;
        default: complete(f);
        }
        log[count].key.bytes = rig_heap(f->key);
        log[count].value.bytes = rig_heap(f->value);
        for (uint32_t kept = 1u << count; kept < 2u << count; kept++) {
            struct transactions loaded;
            transactions_init(&loaded, &f->spare_heap.mem, &f->live.options, 3);
            arena_reset(&f->scratch);
            for (uint32_t i = 0; i <= count; i++)
                if (kept >> i & 1)
                    assert_int_equal(transactions_load(&loaded, &f->scratch, log[i].key.bytes,
                                                       log[i].value.bytes),
                                     TRANSACTIONS_OK);
            assert_memory_equal(loaded.counts, f->live.counts, sizeof(loaded.counts));
            assert_int_equal(transactions_next_prepared(&loaded) == NULL,
                             transactions_next_prepared(&f->live) == NULL);
            if (loaded.by_id.count > 0) compare(stored(f), &transactions_find(&loaded, ID)->now);
            assert_true(transactions_release(&loaded, UINT32_MAX));
        }
        count++;
    }
    for (uint32_t i = 0; i < count; i++) {
        free((void *)(uintptr_t)log[i].key.bytes.data);
        free((void *)(uintptr_t)log[i].value.bytes.data);
    }
}

static void load_with_id_0(struct fixture *f, enum transaction_state state, int64_t next_id)
{
    struct transaction_log_value value = {
        .next_producer_id = next_id, .producer_epoch = LAST, .transaction_status = (int8_t)state};
    struct view key = VIEW("\0\0\0\2tx");
    struct view bytes = step_encode(
        &f->scratch, &(struct step_part){&wire_transaction_log_value, &value, .version = 1});
    assert_int_equal(transactions_load(&f->live, &f->scratch, key, bytes), TRANSACTIONS_OK);
    assert_int_equal(transactions_load(&f->replayed, &f->scratch, key, bytes), TRANSACTIONS_OK);
}

static void the_epoch_of_a_stored_producer_id_never_goes_back(void **state)
{
    struct fixture *f = *state;
    load_with_id_0(f, TRANSACTION_PREPARE_COMMIT, 0);
    complete(f);
    assert_int_equal(stored(f)->producer.epoch, LAST);

    load_with_id_0(f, TRANSACTION_EMPTY, -1);
    assert_int_equal(f->live.spare_producer_id, 0);
    assert_int_equal(init(f, new_instance), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    assert_int_equal(init(f, new_instance), KAFKA_NONE);
    assert_int_equal(f->producer.id, 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(init_recognizes_a_retry),
        TEST(init_replaces_an_exhausted_producer_id),
        TEST(a_new_coordinator_recognizes_a_retry),
        TEST(an_empty_transaction_commits_at_version_2),
        TEST(a_prepared_transaction_cannot_change),
        TEST(a_fenced_producer_does_not_get_the_epoch_of_its_successor),
        TEST(fencing_the_last_epoch),
        TEST(a_timeout_waits_for_a_producer_id),
        TEST(timeout_and_expiration),
        TEST(records),
        TEST(any_compacted_history_loads),
        TEST(every_allocation_may_fail),
        TEST(many_ids_are_small_and_expire_in_one_check),
        TEST(the_epoch_of_a_stored_producer_id_never_goes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
