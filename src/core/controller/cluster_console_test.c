/* cluster_console_test.c - console sessions: repeated and late requests, expiry, limits, snapshots.
 */
#include "test/rig/controller.h"

#include "core/controller/cluster_console.h"

/* Returns the size of the session's ciphertext afterwards. */
static uint32_t send_at(struct cluster_rig *rig, int64_t wall_ms, struct console_session_request in)
{
    struct console_session out;
    struct step *step = rig_step(rig);
    step->wall_ms = wall_ms;
    assert_int_equal(cluster_console_step(cluster_image(rig->cluster), step, &in, &out), STEP_DONE);
    rig_append(rig);
    return out.ciphertext.size;
}

#define SEND(wall_ms, what, ...)                                                                   \
    send_at(*state, wall_ms,                                                                       \
            (struct console_session_request){.action = CONSOLE_SESSION_##what, __VA_ARGS__})

static struct uuid id_of(uint32_t number)
{
    struct uuid id = {0};
    memcpy(&id, &number, sizeof(number));
    return id;
}

/* Without the entry of the start offset. */
static uint32_t count(const struct cluster_rig *rig)
{
    return image_count(rig->follower, IMAGE_SESSION) - 1;
}

static void test_one_renewal_wins_and_none_undoes_a_logout(void **state)
{
    int64_t first = ((struct cluster_rig *)*state)->offset;
    assert_int_equal(SEND(0, CREATE, .ciphertext = VIEW("a")), 1);
    assert_int_equal(SEND(0, REPLACE, .revision = first, .ciphertext = VIEW("bb")), 2);
    assert_int_equal(SEND(0, REPLACE, .revision = first, .ciphertext = VIEW("ccc")), 2);
    assert_int_equal(SEND(0, CREATE, .ciphertext = VIEW("a")), 2);
    rig_check(*state);
    assert_int_equal(SEND(0, DELETE, .revision = 0), 0);
    assert_int_equal(SEND(0, REPLACE, .revision = first + 1, .ciphertext = VIEW("ccc")), 0);
    assert_int_equal(SEND(0, REPLACE, .revision = first, .ciphertext = VIEW("ccc")), 0);
    assert_int_equal(count(*state), 0);
}

static void test_a_renewal_does_not_extend_a_session(void **state)
{
    int64_t first = ((struct cluster_rig *)*state)->offset;
    assert_int_equal(SEND(0, CREATE, .ciphertext = VIEW("a")), 1);
    assert_int_equal(
        SEND(CONSOLE_SESSION_MS - 1, REPLACE, .revision = first, .ciphertext = VIEW("bb")), 2);
    assert_int_equal(SEND(CONSOLE_SESSION_MS, READ, .revision = 0), 0);
    assert_int_equal(SEND(CONSOLE_SESSION_MS, CREATE, .id = id_of(1), .ciphertext = VIEW("a")), 1);
    assert_int_equal(count(*state), 1);
}

static void test_a_user_displaces_only_own_sessions(void **state)
{
    for (uint32_t i = 0; i < 20; i++)
        SEND(i, CREATE, .id = id_of(i), .owner = i > 0, .ciphertext = VIEW("a"));
    for (uint32_t i = 0; i < 20; i++)
        assert_int_equal(SEND(20, READ, .id = id_of(i)), i == 0 || i > 3);
}

static void test_the_total_is_limited(void **state)
{
    static const uint8_t large[CONSOLE_SESSION_BYTES + 1];
    assert_int_equal(SEND(0, CREATE, .ciphertext = view_of(large, sizeof(large))), 0);
    for (uint32_t i = 0; i < 70; i++)
        SEND(i, CREATE, .id = id_of(i), .owner = i,
             .ciphertext = view_of(large, CONSOLE_SESSION_BYTES));
    assert_int_equal(count(*state), CONSOLE_SESSIONS_BYTES / CONSOLE_SESSION_BYTES);
    for (uint32_t i = 70; i < 70 + CONSOLE_SESSIONS_MAX; i++)
        SEND(i, CREATE, .id = id_of(i), .owner = i, .ciphertext = VIEW("a"));
    assert_int_equal(count(*state), CONSOLE_SESSIONS_MAX);
    assert_int_equal(SEND(0, READ, .id = id_of(69)), 0);
}

static void test_a_controller_that_lacks_a_session_ends_it_everywhere(void **state)
{
    struct cluster_rig *rig = *state;
    struct console_session out;
    struct console_session_request logout = {.action = CONSOLE_SESSION_DELETE};
    assert_int_equal(SEND(0, CREATE, .ciphertext = VIEW("a")), 1);
    struct step *step = rig_step(rig);
    struct image *without_sessions = image_new(step->arena->mem, 0);
    assert_int_equal(cluster_console_step(without_sessions, step, &logout, &out), STEP_DONE);
    image_free(without_sessions);
    rig_append(rig);
    assert_int_equal(SEND(0, READ, .revision = 0), 0);
    assert_int_equal(SEND(0, CREATE, .id = id_of(1), .ciphertext = VIEW("a")), 1);
    assert_int_equal(SEND(0, READ, .id = id_of(1)), 1);
    rig_check(rig);
}

static void test_unknown_sessions_write_nothing(void **state)
{
    struct cluster_rig *rig = *state;
    assert_int_equal(SEND(0, CREATE, .ciphertext = VIEW("a")), 1);
    int64_t offset = rig->offset;
    assert_int_equal(SEND(0, READ, .id = id_of(1)), 0);
    assert_int_equal(SEND(0, DELETE, .id = id_of(1)), 0);
    assert_int_equal(SEND(0, CREATE, .id.bytes[15] = 1, .ciphertext = VIEW("a")), 0);
    assert_int_equal(rig->offset, offset);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, rig_setup_22, rig_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_one_renewal_wins_and_none_undoes_a_logout),
        CASE(test_a_renewal_does_not_extend_a_session),
        CASE(test_a_user_displaces_only_own_sessions),
        CASE(test_a_controller_that_lacks_a_session_ends_it_everywhere),
        CASE(test_unknown_sessions_write_nothing),
        CASE(test_the_total_is_limited)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
