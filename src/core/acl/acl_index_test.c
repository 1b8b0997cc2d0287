/* acl_index_test.c - the index against a linear scan of the same ACLs. */
#include "core/acl/acl_index.h"

#include "test/rig/core.h"

#define ACLS_MAX    24
#define PICK(array) ((array)[pick(ARRAY_SIZE(array))])

static const char *const names[] = {"*", "a", "ab", "abc", "b", "*a"};
static const char *const principals[] = {"User:a",  "User:b",   "User:*",  "Group:a",
                                         "Group:*", "Group:ab", "Group:c", "group:a"};
static const char *const groups[] = {"Group:c",      "Group:ab", "Group:*",
                                     "Group:zzzzzz", "Group:a",  "Group:b"};
#define UNKNOWN UINT32_MAX
static uint32_t member_of; /* Bit n for groups[n], or UNKNOWN. */
static const int8_t operations[] = {ACL_READ, ACL_WRITE, ACL_DESCRIBE, ACL_ALTER_CONFIGS,
                                    ACL_DESCRIBE_CONFIGS};

/* `clients` has bit n if the host matches 10.0.0.n. */
static const struct host {
    const char *text;
    struct acl_network network;
    uint8_t clients;
} hosts[] = {
    {"*",           {ACL_ANY_HOST, 0, {0}},        0xff},
    {"0.0.0.0/0",   {ACL_IPV4, 0, {0}},            0xff},
    {"10.0.0.5",    {ACL_IPV4, 32, {10, 0, 0, 5}}, 0x20},
    {"10.0.0.1/30", {ACL_IPV4, 30, {10, 0, 0, 1}}, 0x0f},
    {"::/0",        {ACL_IPV6, 0, {0}},            0   },
    {"localhost",   {ACL_NO_HOST, 0, {0}},         0   },
};

static struct model {
    struct access_control_entry_record acl;
    const struct host *host;
} model[ACLS_MAX];
static uint32_t count;

static uint32_t pick(size_t below)
{
    static uint64_t counter;
    return (uint32_t)(map_hash(++counter, VIEW("acl tests")) % below);
}

static bool covers(const struct access_control_entry_record *acl, struct view name)
{
    if (acl->pattern_type == ACL_LITERAL)
        return view_is(acl->resource_name, "*") || view_equal(acl->resource_name, name);
    return view_equal(acl->resource_name,
                      view_of(name.data, MIN(name.size, acl->resource_name.size)));
}

static bool has_operation(const struct access_control_entry_record *acl, int8_t operation)
{
    int8_t implied = acl->operation == ACL_ALTER_CONFIGS ? ACL_DESCRIBE_CONFIGS : acl->operation;
    if (acl->operation == ACL_READ || acl->operation == ACL_WRITE) implied = ACL_DESCRIBE;
    return acl->operation == ACL_ALL || acl->operation == operation ||
           (acl->permission_type == ACL_ALLOW && implied == operation);
}

static bool applies_to_groups(const struct access_control_entry_record *acl)
{
    if (member_of == UNKNOWN && acl->permission_type == ACL_ALLOW) return false;
    for (uint32_t i = 0; i < ARRAY_SIZE(groups); i++)
        if ((member_of >> i & 1) && view_is(acl->principal, groups[i])) return true;
    return false;
}

static struct view pick_groups(struct arena *arena)
{
    struct view chosen[ARRAY_SIZE(groups)];
    uint32_t chosen_count = 0;
    member_of = pick(3) == 0 ? 0 : pick(1U << ARRAY_SIZE(groups));
    if (pick(6) == 0) member_of = UNKNOWN;
    for (uint32_t i = 0; i < ARRAY_SIZE(groups); i++)
        if (member_of >> i & 1)
            chosen[chosen_count++] = view_of_string(groups[i] + strlen("Group:"));
    if (member_of == UNKNOWN) return ACL_GROUPS_UNKNOWN;
    return acl_groups_checked(acl_groups_of(arena, chosen, chosen_count));
}

static bool scan_group_denials(const struct acl_query *query)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct access_control_entry_record *acl = &model[i].acl;
        if (acl->resource_type == query->resource_type && acl->permission_type == ACL_DENY &&
            applies_to_groups(acl) && has_operation(acl, query->operation) &&
            (model[i].host->clients >> query->address.bytes[3] & 1))
            return true;
    }
    return false;
}

static enum acl_result scan(const struct acl_query *query, const char *principal)
{
    enum acl_result result = ACL_NONE_FOUND;
    for (uint32_t i = 0; i < count; i++) {
        const struct access_control_entry_record *acl = &model[i].acl;
        if (acl->resource_type != query->resource_type || !covers(acl, query->resource_name))
            continue;
        if (result == ACL_NONE_FOUND) result = ACL_NONE_MATCHED;
        if (!view_is(acl->principal, principal) && !view_is(acl->principal, "User:*") &&
            !applies_to_groups(acl))
            continue;
        if (!(model[i].host->clients >> query->address.bytes[3] & 1) ||
            !has_operation(acl, query->operation))
            continue;
        if (acl->permission_type == ACL_DENY) return ACL_DENIED;
        result = ACL_ALLOWED;
    }
    return result;
}

static void change(struct acl_index *index)
{
    if (pick(ACLS_MAX) < count) {
        uint32_t at = pick(count);
        acl_index_remove(index, &model[at].acl);
        model[at] = model[--count];
        return;
    }
    const struct host *host = model[count].host = &PICK(hosts);
    struct access_control_entry_record *acl = &model[count].acl;
    acl->resource_type = pick(5) > 0 ? ACL_TOPIC : ACL_GROUP;
    acl->resource_name = view_of_string(PICK(names));
    acl->pattern_type = pick(2) > 0 ? ACL_LITERAL : ACL_PREFIXED;
    acl->principal = view_of_string(PICK(principals));
    acl->host = view_of_string(host->text);
    acl->operation = (int8_t)(pick(3) > 0 ? PICK(operations) : ACL_ALL);
    acl->permission_type = pick(3) > 0 ? ACL_ALLOW : ACL_DENY;
    count += acl_index_add(index, acl, host->network);
}

static enum acl_result compare(const struct acl_index *index, struct view login_groups)
{
    /* Each name of an ACL, a name below each, and an unrelated one. */
    static const char *const resources[] = {"",   "a",   "ab",   "abc", "b",   "*a", "*z",
                                            "az", "abz", "abcz", "bz",  "*az", "z"};
    const char *principal = PICK(principals);
    struct access_control_entry_record deciding;
    struct acl_query query = {
        .address = {ACL_IPV4, 32, {10, 0, 0, (uint8_t)pick(8)}},
          .resource_type = ACL_TOPIC
    };
    query.groups = login_groups;
    query.operation = PICK(operations);
    query.resource_name = view_of_string(PICK(resources));
    assert_true(acl_split(view_of_string(principal), &query.principal_type, &query.principal_name));
    enum acl_result result = acl_index_decide(index, &query, &deciding);
    assert_int_equal(result, scan(&query, principal));
    if (result >= ACL_ALLOWED) {
        assert_true(covers(&deciding, query.resource_name));
        assert_int_equal(deciding.permission_type, result == ACL_DENIED ? ACL_DENY : ACL_ALLOW);
    }
    assert_int_equal(acl_index_group_denies_any(index, &query), scan_group_denials(&query));
    bool any = false;
    query.operation = ACL_WRITE;
    for (size_t i = 0; i < ARRAY_SIZE(resources); i++) {
        query.resource_name = view_of_string(resources[i]);
        any = any || scan(&query, principal) == ACL_ALLOWED;
    }
    assert_int_equal(acl_index_allows_any(index, &query), any);
    return result;
}

/* Also CVE-2024-27309: removing an ACL must leave the others of its resource in effect. */
static void test_random_changes_with_failing_allocations(void **state)
{
    struct rig_mem mem;
    uint32_t seen[ACL_DENIED + 1] = {0};
    rig_mem_init(&mem);
    struct acl_index *index = acl_index_new(&mem.mem, 1);
    for (uint32_t i = 0; i < 50000; i++) {
        mem.fail_in = pick(8);
        change(index);
        mem.fail_in = -1;
        struct arena arena;
        arena_init(&arena, &mem.mem, 0);
        seen[compare(index, pick_groups(&arena))]++;
        arena_free(&arena);
    }
    for (size_t i = 0; i < ARRAY_SIZE(seen); i++)
        assert_true(seen[i] > 500);
    assert_null(acl_index_free(index));
    assert_int_equal(mem_used(&mem.mem), 0);
}

static void test_an_invalid_list_of_groups_is_unknown(void **state)
{
    const struct view lists[] = {VIEW("a"), VIEW("a\0b"), VIEW("b\0a\0"), VIEW("a\0\0b\0"),
                                 ACL_GROUPS_UNREAD};
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        assert_true(view_equal(acl_groups_checked(lists[i]), ACL_GROUPS_UNKNOWN));
    assert_false(acl_groups_known(acl_groups_of(NULL, &VIEW("a\0b"), 1)));
    assert_false(acl_groups_contain(ACL_GROUPS_UNKNOWN, VIEW("")));
}

static void test_names(void **state)
{
    int8_t type;
    struct view name;
    assert_int_equal(acl_code(ACL_OPERATIONS, VIEW("describe-configs")), 10);
    assert_int_equal(acl_code(ACL_OPERATIONS, VIEW("TwoPhaseCommit")), 15);
    assert_int_equal(acl_code(ACL_OPERATIONS, VIEW("reads")), 0);
    assert_string_equal(acl_name(ACL_TYPES, 8), "UNKNOWN");
    assert_true(acl_parse_resource(VIEW("user:User:a"), &type, &name));
    assert_true(type == 7 && view_is(name, "User:a"));
    assert_false(acl_parse_resource(VIEW("topic"), &type, &name));
    assert_false(acl_parse_resource(VIEW("cluster:other"), &type, &name));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_changes_with_failing_allocations),
        cmocka_unit_test(test_an_invalid_list_of_groups_is_unknown),
        cmocka_unit_test(test_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
