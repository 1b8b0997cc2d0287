/* classic_record_test.c - the GroupMetadata records with too long a member id that releases up to
 * 0.6.0 could write. */
#include "test/rig/group_teller.h"

#include "core/join.h"

#define GROUP_KEY   "0002 0001 67"
#define UUID_SUFFIX "-00000000-0000-4000-8000-000000000000"

/* A 16-bit length and `size` bytes, of which `suffix` is the end. */
static struct view long_string(struct teller *t, uint16_t size, const char *suffix)
{
    uint8_t *bytes = arena_get(&t->arena, 2u + size);
    store_be16(bytes, size);
    memset(bytes + 2, 'i', size);
    memcpy(bytes + 2 + size - strlen(suffix), suffix, strlen(suffix));
    return view_of(bytes, 2u + size);
}

/* Generation 2 of type "c" with protocol "p". The members are "A" and a static one. */
static struct view group_value(struct teller *t,
                               struct view leader,
                               struct view member_id,
                               struct view instance)
{
    /* Client "c" on host "/", timeouts of 5 s and 10 s, no subscription, the assignment "x". */
    struct view rest = rig_hex(&t->arena, "0001 63 0001 2f 00001388 00002710 00000000 00000001 78");
    return JOIN(&t->arena, rig_hex(&t->arena, "0003 0001 63 00000002 0001 70"), leader,
                rig_hex(&t->arena, "00000000000f4240 00000002 0001 41 ffff"), rest, member_id,
                instance, rest);
}

static enum groups_result load(struct teller *t, const char *key, struct view value)
{
    struct groups_place place = {t->offset++, -1};
    return groups_load(t->groups, &t->arena, rig_hex(&t->arena, key), value, place);
}

static void check_recovery(struct teller *t, struct view value)
{
    struct step step;
    struct view offset = rig_hex(&t->arena, "0003 000000000000002a ffffffff 0000 00000000000f4240");
    assert_int_equal(load(t, "0001 0001 67 0003 666f6f 00000000", offset), GROUPS_OK);
    assert_int_equal(load(t, GROUP_KEY, value), GROUPS_OK);
    teller_begin(t, &step, 0);
    assert_true(groups_loaded(t->groups, &step));
    assert_int_equal(offsets_find(t->groups, VIEW("g"), VIEW("foo"), 0, (struct uuid){{0}}).offset,
                     42);

    t->ids['A'][0] = 'A';
    teller_until(t, 5000);
    beats(t, 'A', 2, NULL);
    teller_until(t, 11000);
    beats(t, 'A', 2, NULL);
    joins(t, 'A', (struct teller_wish){.type = "c", .protocols = "p"});
    syncs(t, 'A', 3, "A=y");
    assert_story(t, "  5000 A beats: 0\n"
                    " 11000 A beats: 27\n"
                    " 11000 A joins\n"
                    " 11000 A: generation 3, p, leads A\n"
                    " 11000 A syncs A=y\n"
                    "       log: generation 3, A=y\n"
                    " 11000 A: has y\n");
}

static void member_with_a_long_id_loads_and_expires(void **state)
{
    struct teller *t = *state;
    check_recovery(t, group_value(t, VIEW("\0\1A"), long_string(t, 32804, UUID_SUFFIX),
                                  long_string(t, 32767, "")));
}

static void leader_with_a_long_id_loads_and_expires(void **state)
{
    struct teller *t = *state;
    struct view id = long_string(t, 32768, UUID_SUFFIX);
    check_recovery(t, group_value(t, id, id, long_string(t, 32731, "")));
}

static void other_defects_fail_the_load(void **state)
{
    struct teller *t = *state;
    struct view a = VIEW("\0\1A"), id = long_string(t, 32804, UUID_SUFFIX);
    struct view whole = group_value(t, a, id, a), usual = group_value(t, a, VIEW("\0\1B"), a);
    const struct view values[] = {
        view_of(whole.data, whole.size - 1),
        view_of(usual.data, usual.size - 1),
        JOIN(&t->arena, whole, VIEW("x")),
        group_value(t, a, long_string(t, 32805, UUID_SUFFIX), a),
        group_value(t, a, long_string(t, 32804, ""), a),
        group_value(t, a, VIEW("\xff\xff"), a),
        group_value(t, a, id, id),
    };
    for (size_t i = 0; i < ARRAY_SIZE(values); i++)
        assert_int_equal(load(t, GROUP_KEY, values[i]), GROUPS_E_FAULT);
    assert_int_equal(load(t, GROUP_KEY, whole), GROUPS_OK);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, teller_setup, teller_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(member_with_a_long_id_loads_and_expires),
        TEST(leader_with_a_long_id_loads_and_expires),
        TEST(other_defects_fail_the_load),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
