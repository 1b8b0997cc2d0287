/* sim_flaws_test.c - which reads see a flaw that spares io_stream_send_file(). */
#include "io/sim/sim_flaws.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static bool is_same(const void *context, const void *address)
{
    return context == address;
}

static void only_a_read_into_a_send_buffer_is_spared(void **state)
{
    struct sim_world *world = sim_world_new(1, &(struct sim_options){.cache_miss_percent = 101});
    struct sim_node *node = sim_node_new(world, "node");
    struct io *io = sim_node_start(node);
    struct io_file *file = NULL;
    struct sim_flaw flaw = sim_flaw_of_bit(0, 0);
    uint8_t byte = 0;
    flaw.spares_send_file = true;
    assert_int_equal(io_disk_open(io, "/segment", IO_OPEN_WRITE | IO_OPEN_CREATE, &file), 0);
    assert_int_equal(io_disk_write(io, file, &byte, 1, 0), 1);
    assert_int_equal(io_disk_sync(io, file), 0);
    assert_true(sim_flaws_add(node, "/segment", flaw));

    uint8_t sent = 1;
    sim_flaws_set_send_buffers(node, (struct sim_send_buffers){is_same, &sent});
    assert_int_equal(io_disk_read_cached(io, file, &sent, 1, 0), 1);
    assert_int_equal(sent, 0);
    assert_int_equal(io_disk_read_cached(io, file, &byte, 1, 0), 1);
    assert_int_equal(byte, 1);
    sim_world_free(world);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_read_into_a_send_buffer_is_spared),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
