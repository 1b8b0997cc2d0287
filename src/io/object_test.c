/* object_test.c - the contract of object.h, against a real folder and the simulated store. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <setjmp.h>

#include <cmocka.h>
#include <errno.h>
#include <unistd.h>

#include "io/posix/posix.h"
#include "io/sim/sim_object.h"
#include "sys/memory.h"

struct rig {
    struct mem mem;
    struct sim_world *world; /* NULL: a real folder. */
    struct sim_node *node;
    struct io *io;
    struct io_object_config config;
    struct io_object_store *store;
    struct io_object_op op;
    char dir[32], root[48];
    char listed[4096], last[64]; /* Keys, each followed by a space; the last of them. */
};

static void collect(struct io_object_op *op)
{
    struct rig *rig = container_of(op, struct rig, op);
    for (int64_t i = 0; op->entries != NULL && i < op->result; i++) {
        const char *key = op->entries[i].key;
        if (key == NULL) break;
        size_t used = strlen(rig->listed);
        (void)snprintf(rig->listed + used, sizeof(rig->listed) - used, "%s ", key);
        (void)snprintf(rig->last, sizeof(rig->last), "%s", key);
    }
}

static void open_store(struct rig *rig)
{
    char error[IO_OBJECT_ERROR_BYTES];
    rig->config = (struct io_object_config){
        .backend = IO_OBJECT_FOLDER, .root = rig->root, .create_root = true};
    assert_int_equal(io_object_open(rig->io, &rig->config, &rig->store, error), 0);
    rig->op = (struct io_object_op){.done = collect};
}

static int open_folder(void **state)
{
    struct rig *rig = *state = calloc(1, sizeof(*rig));
    memory_init(&rig->mem, 0);
    rig->io = posix_new(&rig->mem);
    posix_forgo_sync(rig->io);
    (void)snprintf(rig->dir, sizeof(rig->dir), "/tmp/dohle-object-XXXXXX");
    assert_non_null(mkdtemp(rig->dir));
    (void)snprintf(rig->root, sizeof(rig->root), "%s/root", rig->dir);
    open_store(rig);
    return 0;
}

static int open_sim(void **state)
{
    struct rig *rig = *state = calloc(1, sizeof(*rig));
    rig->world = sim_world_new(7, &(struct sim_options){.waits = true});
    rig->node = sim_node_new(rig->world, "n");
    rig->io = sim_node_start(rig->node);
    open_store(rig);
    return 0;
}

/* Each test deletes its objects, so a file or directory that remains is a leak. */
static int close_rig(void **state)
{
    struct rig *rig = *state;
    io_object_close(rig->store);
    uint32_t callbacks = io_turn(rig->io, 0);
    if (rig->world == NULL) assert_int_equal(callbacks, 0);
    assert_int_equal(io_mem(rig->io)->used_bytes, 0);
    io_free(rig->io);
    if (rig->world == NULL) assert_true(rmdir(rig->root) == 0 && rmdir(rig->dir) == 0);
    sim_world_free(rig->world);
    free(rig);
    return 0;
}

static int64_t finish(struct rig *rig)
{
    assert_true(rig->op.in_flight);
    while (rig->op.in_flight)
        io_turn(rig->io, INT64_MAX);
    assert_int_equal(rig->op.result < 0, rig->op.error[0] != '\0');
    return rig->op.result;
}

static int64_t put(struct rig *rig, const char *key, const char *text)
{
    io_object_put(rig->store, &rig->op, key, text, strlen(text));
    return finish(rig);
}

static int64_t get(struct rig *rig, const char *key, uint64_t offset, char out[4])
{
    io_object_get(rig->store, &rig->op, key, offset, out, 4);
    return finish(rig);
}

static int64_t erase(struct rig *rig, const char *key)
{
    io_object_delete(rig->store, &rig->op, key);
    return finish(rig);
}

static const char *list(struct rig *rig, const char *prefix, const char *after)
{
    rig->listed[0] = '\0';
    do {
        io_object_list(rig->store, &rig->op, prefix, after);
        assert_true(finish(rig) >= 0);
        after = rig->last;
    } while (rig->op.more);
    return rig->listed;
}

static void reads_ranges(void **state)
{
    struct rig *rig = *state;
    char out[4];
    assert_int_equal(get(rig, "a/b/c", 0, out), -ENOENT);
    assert_int_equal(put(rig, "a/b/c", "old"), 0);
    assert_int_equal(put(rig, "a/b/c", "0123456"), 0);
    assert_int_equal(get(rig, "a/b/c", 1, out), 4);
    assert_memory_equal(out, "1234", 4);
    assert_int_equal(rig->op.object_bytes, 7);
    assert_int_equal(get(rig, "a/b/c", 5, out), 2);
    assert_int_equal(get(rig, "a/b/c", 7, out), 0);
    assert_int_equal(get(rig, "a/b/c", UINT64_MAX, out), 0);
    assert_int_equal(put(rig, "a/b/c", ""), 0);
    assert_int_equal(get(rig, "a/b/c", 0, out), 0);
    assert_int_equal(erase(rig, "a/b/c"), 0);
    assert_int_equal(erase(rig, "a/b/c"), 0);
    assert_int_equal(get(rig, "a/b/c", 0, out), -ENOENT);
}

static void rejects_keys_that_leave_the_root(void **state)
{
    static const char *const keys[] = {"", "/a", "a/", "a//b", "../a", "a/..", "a/./b"};
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        assert_int_equal(put(*state, keys[i], "x"), -EINVAL);
}

static void lists_in_byte_order(void **state)
{
    static const char *const keys[] = {"t-1/0/a", "t-1/0/b", "t-1/1/a", "t-1/10/a", "t-1/2/a",
                                       "t.x",     "t/a",     "t0",      "u/a"};
    struct rig *rig = *state;
    for (size_t i = ARRAY_SIZE(keys); i-- > 0;)
        assert_int_equal(put(rig, keys[i], "x"), 0);
    assert_string_equal(list(rig, "", NULL),
                        "t-1/0/a t-1/0/b t-1/1/a t-1/10/a t-1/2/a t.x t/a t0 u/a ");
    assert_string_equal(list(rig, "t-1/1", NULL), "t-1/1/a t-1/10/a ");
    assert_string_equal(list(rig, "t", "t-1/10/a"), "t-1/2/a t.x t/a t0 ");
    assert_string_equal(list(rig, "t-1/0/", "t-1/0/a"), "t-1/0/b ");
    assert_string_equal(list(rig, "v/", NULL), "");
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        assert_int_equal(erase(rig, keys[i]), 0);
}

static void an_upload_is_visible_after_its_last_part(void **state)
{
    struct rig *rig = *state;
    uint32_t size = io_object_part_bytes(rig->store);
    char *part = calloc(1, size), out[4];
    struct io_object_upload *upload = io_object_upload_new(rig->store, "k");
    io_object_upload_part(upload, &rig->op, part, size, false);
    assert_int_equal(finish(rig), 0);
    assert_int_equal(get(rig, "k", 0, out), -ENOENT);
    io_object_upload_part(upload, &rig->op, "end", 3, true);
    assert_int_equal(finish(rig), 0);
    io_object_upload_free(upload);
    assert_int_equal(get(rig, "k", size - 1, out), 4);
    assert_memory_equal(out, "\0end", 4);
    assert_int_equal(erase(rig, "k"), 0);

    upload = io_object_upload_new(rig->store, "abandoned");
    io_object_upload_part(upload, &rig->op, part, size, false);
    assert_int_equal(finish(rig), 0);
    io_object_upload_free(upload);
    io_object_upload_part(io_object_upload_new(rig->store, "cut"), &rig->op, part, size, false);
    io_object_close(rig->store);
    rig->store = NULL;
    assert_false(rig->op.in_flight);
    free(part);
}

static void a_missing_root_is_an_error(void **state)
{
    struct rig *rig = *state;
    char out[4];
    assert_string_equal(list(rig, "", NULL), "");
    assert_int_equal(rmdir(rig->root), 0);
    assert_int_equal(put(rig, "a/b", "x"), -ENODEV);
    assert_int_equal(get(rig, "a/b", 0, out), -ENODEV);
    assert_int_equal(erase(rig, "a/b"), -ENODEV);
    assert_int_equal(io_disk_mkdir(rig->io, rig->root), 0);
}

static void a_hung_request_can_be_cancelled(void **state)
{
    struct rig *rig = *state;
    sim_object_set_faults(rig->world, &(struct sim_object_faults){.hangs = true});
    io_object_put(rig->store, &rig->op, "k", "x", 1);
    io_turn(rig->io, io_now_ms(rig->io) + 60000);
    io_object_cancel(rig->store, &rig->op);
    assert_int_equal(finish(rig), -ECANCELED);
    io_object_put(rig->store, &rig->op, "k", "y", 1);
    io_turn(rig->io, io_now_ms(rig->io) + 60000);
    sim_object_set_faults(rig->world, NULL);
    assert_int_equal(finish(rig), 0);
    assert_true(view_is(sim_object_peek(rig->world, "k"), "y"));
}

static void a_write_outlives_its_failure_and_its_node(void **state)
{
    struct rig *rig = *state;
    sim_object_set_faults(rig->world, &(struct sim_object_faults){.late_per_million = 1000000});
    assert_int_equal(put(rig, "late", "x"), -ETIMEDOUT);
    sim_object_set_faults(rig->world, NULL);
    io_object_put(rig->store, &rig->op, "crashed", "x", 1);
    sim_node_crash(rig->node, SIM_CRASH_WORST, 0);
    sim_pass(rig->world, sim_now_us(rig->world) + 10000000);
    rig->io = sim_node_start(rig->node);
    open_store(rig);
    assert_string_equal(list(rig, "", NULL), "crashed late ");
}

/* clang-format off */
#define FOLDER(test) {#test " (folder)", test, open_folder, close_rig, NULL}
#define SIM(test)    {#test " (sim)", test, open_sim, close_rig, NULL}
/* clang-format on */

int main(void)
{
    const struct CMUnitTest tests[] = {
        FOLDER(reads_ranges),
        SIM(reads_ranges),
        FOLDER(rejects_keys_that_leave_the_root),
        SIM(rejects_keys_that_leave_the_root),
        FOLDER(lists_in_byte_order),
        SIM(lists_in_byte_order),
        FOLDER(an_upload_is_visible_after_its_last_part),
        SIM(an_upload_is_visible_after_its_last_part),
        FOLDER(a_missing_root_is_an_error),
        SIM(a_hung_request_can_be_cancelled),
        SIM(a_write_outlives_its_failure_and_its_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
