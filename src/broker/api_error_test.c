/* api_error_test.c - every version of every API has an error response that carries the error. */
#include "broker/api_error.h"

#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "test/rig/core.h"

#define CODE 0x5a6b /* "Zk" */

static void check(const struct wire_api *wire, int16_t version, bool in_items, struct arena *arena)
{
    struct api api = {.net.api_key = wire->key, .error_in_items = in_items};
    const struct wire_form *form = wire_form(wire->response, version);
    void *in = arena_get(arena, wire->request->size_bytes);
    void *out = arena_get(arena, wire->response->size_bytes);
    assert_true(wire_sample(wire_form(wire->request, version), arena, in));
    assert_true(api_error_build(&(struct api_error){&api, version, CODE, arena, false}, in, out));
    if (wire_unsupported(form, out) != NULL)
        fail_msg("%s %d cannot be encoded", wire->name, version);
    uint8_t *bytes = arena_get(arena, wire_size(form, out));
    size_t size = wire_encode(form, out, bytes, NULL, 0, NULL);
    bool has_no_place = wire->key == API_DESCRIBE_LOG_DIRS && version < 3;
    if (!has_no_place && memmem(bytes, size, "Zk", 2) == NULL)
        fail_msg("%s %d has no error", wire->name, version);
}

static void test_every_version(void **state)
{
    uint32_t count;
    const struct wire_api *apis = wire_apis(&count);
    for (uint32_t i = 0; i < count; i++) {
        for (int16_t version = apis[i].request->version_min; version <= apis[i].served_max;
             version++) {
            check(&apis[i], version, false, *state);
            check(&apis[i], version, true, *state);
        }
    }
}

static void test_items_keep_their_keys(void **state)
{
    struct api api = {.net.api_key = API_ALTER_REPLICA_LOG_DIRS};
    struct alter_replica_log_dirs_request in;
    struct alter_replica_log_dirs_response out;
    assert_true(wire_sample(wire_form(&wire_alter_replica_log_dirs_request, 2), *state, &in));
    in.dirs.items->topics.items->name = VIEW("orders");
    in.dirs.items->topics.items->partitions.items[0] = 7;
    assert_true(api_error_build(&(struct api_error){&api, 2, CODE, *state, false}, &in, &out));
    assert_int_equal(out.results.count, 1);
    assert_true(view_is(out.results.items->topic_name, "orders"));
    assert_int_equal(out.results.items->partitions.items->partition_index, 7);
}

int main(void)
{
    struct rig_mem mem;
    struct arena arena;
    rig_mem_init(&mem);
    arena_init(&arena, &mem.mem, 0);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_prestate(test_every_version, &arena),
        cmocka_unit_test_prestate(test_items_keep_their_keys, &arena),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
