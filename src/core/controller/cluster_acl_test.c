/* cluster_acl_test.c - CreateAcls, DeleteAcls, DescribeAcls: checks in order, filters, doubles. */
#include "test/rig/controller.h"

#include "core/acl/acl_filter.h"
#include "gen/access_control_entry_record.h"
#include "gen/create_acls_request.h"
#include "gen/create_acls_response.h"
#include "gen/delete_acls_request.h"
#include "gen/delete_acls_response.h"
#include "gen/describe_acls_request.h"
#include "gen/describe_acls_response.h"

#define TOPIC_TYPE 2
#define ANY        1
#define LITERAL    3
#define PREFIXED   4
#define READ       3
#define ALLOW      3

static struct view authorizer(void *context, struct view name)
{
    (void)context;
    return view_is(name, "authorizer.class.name") ? VIEW("org.example.Authorizer") : VIEW_NULL;
}

/* One entry; its error and the number of records. */
static const char *create(struct cluster_rig *rig,
                          struct create_acls_request_acl_creation *entries,
                          int32_t count)
{
    struct create_acls_request in = {0};
    struct create_acls_response out;
    wire_defaults(&wire_create_acls_response, &out);
    in.creations.items = entries;
    in.creations.count = count;
    struct step *step = rig_step(rig);
    assert_int_equal(cluster_create_acls(rig->cluster, step, &in, &out), STEP_DONE);
    uint32_t records = step->record_count;
    rig_append(rig);
    rig->size = 0;
    rig_print(rig, "%u:", records);
    for (int32_t i = 0; i < out.results.count; i++)
        rig_print(rig, " %d", out.results.items[i].error_code);
    rig_check(rig);
    return rig->text;
}

static struct create_acls_request_acl_creation good(const char *topic, int8_t pattern)
{
    return (struct create_acls_request_acl_creation){
        .resource_type = TOPIC_TYPE,
        .resource_name = view_of_string(topic),
        .resource_pattern_type = pattern,
        .principal = VIEW("User:alice"),
        .host = VIEW("*"),
        .operation = READ,
        .permission_type = ALLOW,
    };
}

static void test_checks(void **state)
{
    (void)state;
    struct cluster_rig rig;
    rig_start_with(&rig, 0, false, authorizer);
    struct create_acls_request_acl_creation bad[10];
    for (size_t i = 0; i < ARRAY_SIZE(bad); i++)
        bad[i] = good("t", LITERAL);
    bad[0].resource_type = 4; /* The cluster has one name. */
    bad[1].resource_name = VIEW("");
    bad[2].resource_type = ANY;
    bad[3].resource_pattern_type = ANY;
    bad[4].operation = 77;
    bad[5].permission_type = ANY;
    bad[6].principal = VIEW("alice");
    bad[7].host = VIEW("");
    bad[8].host = VIEW("10.0.0.0/33");
    assert_string_equal(create(&rig, bad, 10), "1: 42 42 42 42 42 42 42 42 42 0");
    static const struct {
        struct view host;
        int16_t error;
    } hosts[] = {
        {VIEW("10.0.0.0/8"),          KAFKA_NONE           },
        {VIEW("fe80::/10"),           KAFKA_NONE           },
        {VIEW("::ffff:10.0.0.0/104"), KAFKA_INVALID_REQUEST},
        {VIEW("a/8"),                 KAFKA_INVALID_REQUEST},
        {VIEW("10.0.0.0/"),           KAFKA_INVALID_REQUEST},
        {VIEW("any text"),            KAFKA_NONE           },
    };
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        struct create_acls_request_acl_creation entry = good("h", LITERAL);
        char wanted[16];
        entry.host = hosts[i].host;
        (void)snprintf(wanted, sizeof(wanted), "%d: %d", hosts[i].error == 0, hosts[i].error);
        assert_string_equal(create(&rig, &entry, 1), wanted);
    }
    /* What exists already, or comes twice, is written once. */
    struct create_acls_request_acl_creation twice[] = {good("t", LITERAL), good("u", LITERAL),
                                                       good("u", LITERAL)};
    assert_string_equal(create(&rig, twice, 3), "1: 0 0 0");
    rig_stop(&rig);
    rig_start(&rig, 0, false); /* Without an authorizer nothing is managed. */
    assert_string_equal(create(&rig, twice, 3), "0: 54 54 54");
    rig_stop(&rig);
    rig_start_with(&rig, 25, false, authorizer); /* Below 4.4-IV1 there are no ranges. */
    struct create_acls_request_acl_creation range = good("h", LITERAL);
    range.host = VIEW("10.0.0.0/8");
    assert_string_equal(create(&rig, &range, 1), "0: 35");
    rig_stop(&rig);
}

/* Names of what a filter means, as DescribeAcls tells it: by resource, in order. */
static const char *describe(struct cluster_rig *rig, int8_t pattern, const char *name)
{
    struct describe_acls_request in = {
        .resource_type_filter = ANY,
        .resource_name_filter = name == NULL ? VIEW_NULL : view_of_string(name),
        .pattern_type_filter = pattern,
        .principal_filter = VIEW_NULL,
        .host_filter = VIEW_NULL,
        .operation = ANY,
        .permission_type = ANY,
    };
    struct describe_acls_response out;
    wire_defaults(&wire_describe_acls_response, &out);
    struct step *step = rig_step(rig);
    struct acl_selection selection;
    const struct delete_acls_request_delete_acls_filter filter = acl_filter_of(&in);
    assert_true(acl_filter_select(cluster_image(rig->cluster), &filter, step->arena, &selection));
    assert_true(acl_filter_describe(selection, step->arena, &out));
    rig->size = 0;
    rig_print(rig, "%d", out.error_code);
    for (int32_t i = 0; i < out.resources.count; i++)
        rig_print(rig, " %.*s%s/%d", (int)out.resources.items[i].resource_name.size,
                  (const char *)out.resources.items[i].resource_name.data,
                  out.resources.items[i].pattern_type == PREFIXED ? "..." : "",
                  out.resources.items[i].acls.count);
    return rig->text;
}

static const char *erase(struct cluster_rig *rig,
                         struct delete_acls_request_delete_acls_filter *filters,
                         int32_t count)
{
    struct delete_acls_request in = {0};
    struct delete_acls_response out;
    wire_defaults(&wire_delete_acls_response, &out);
    in.filters.items = filters;
    in.filters.count = count;
    struct step *step = rig_step(rig);
    assert_int_equal(cluster_delete_acls(rig->cluster, step, &in, &out), STEP_DONE);
    uint32_t records = step->record_count;
    rig_append(rig);
    rig->size = 0;
    rig_print(rig, "%u:", records);
    for (int32_t i = 0; i < out.filter_results.count; i++)
        rig_print(rig, " %d/%d", out.filter_results.items[i].error_code,
                  out.filter_results.items[i].matching_acls.count);
    rig_check(rig);
    return rig->text;
}

static void test_filters(void **state)
{
    (void)state;
    struct cluster_rig rig;
    rig_start_with(&rig, 0, false, authorizer);
    struct create_acls_request_acl_creation entries[] = {
        good("orders", LITERAL), good("ord", PREFIXED), good("*", LITERAL), good("orders", LITERAL),
        good("other", LITERAL)};
    entries[3].principal = VIEW("User:bob");
    assert_string_equal(create(&rig, entries, 5), "5: 0 0 0 0 0");
    assert_string_equal(describe(&rig, ANY, NULL), "0 */1 orders/2 other/1 ord.../1");
    assert_string_equal(describe(&rig, LITERAL, "orders"), "0 orders/2");
    assert_string_equal(describe(&rig, PREFIXED, "orders"), "0");
    assert_string_equal(describe(&rig, 2, "orders"), "0 */1 orders/2 ord.../1"); /* MATCH */
    assert_string_equal(describe(&rig, ANY, "ord"), "0 ord.../1");
    assert_string_equal(describe(&rig, 9, NULL), "0"); /* An unknown pattern. */
    struct delete_acls_request_delete_acls_filter filters[] = {
        {.resource_type_filter = TOPIC_TYPE,
         .resource_name_filter = VIEW("orders"),
         .pattern_type_filter = LITERAL,
         .principal_filter = VIEW("User:bob"),
         .host_filter = VIEW_NULL,
         .operation = ANY,
         .permission_type = ANY},
        {.resource_type_filter = ANY,
         .resource_name_filter = VIEW("orders"),
         .pattern_type_filter = 2,
         .principal_filter = VIEW_NULL,
         .host_filter = VIEW_NULL,
         .operation = READ,
         .permission_type = ALLOW},
        {.resource_type_filter = 99,
         .pattern_type_filter = ANY,
         .operation = ANY,
         .permission_type = ANY},
        {.resource_type_filter = ANY,
         .pattern_type_filter = ANY,
         .operation = 99,
         .permission_type = ANY},
    };
    /* What two filters mean is listed twice and removed once. */
    assert_string_equal(erase(&rig, filters, 4), "4: 0/1 0/4 42/0 42/0");
    assert_string_equal(describe(&rig, ANY, NULL), "0 other/1");
    assert_string_equal(erase(&rig, filters, 2), "0: 0/0 0/0");
    rig_stop(&rig);
}

static struct view pick(struct step *step, const char *const *texts, uint32_t count)
{
    const char *text = texts[step_random(step) % count];
    return text == NULL ? VIEW_NULL : view_of_string(text);
}

/* With `open` 0 it describes one ACL; with 1 any field may be left open. */
static struct delete_acls_request_delete_acls_filter random_filter(struct step *step, uint32_t open)
{
    static const char *const names[] = {"*", "*a", "a", "ab", "abc", "b", NULL};
    static const char *const principals[] = {"User:a", "User:b", "User:*", NULL};
    static const char *const hosts[] = {"*", "10.0.0.1", NULL};
    return (struct delete_acls_request_delete_acls_filter){
        .resource_type_filter = (int8_t)(3 - step_random(step) % (2 + open)),
        .resource_name_filter = pick(step, names, 6 + open),
        .pattern_type_filter = (int8_t)(PREFIXED - step_random(step) % (2 + 2 * open)),
        .principal_filter = pick(step, principals, 3 + open),
        .host_filter = pick(step, hosts, 2 + open),
        .operation = open && step_random(step) % 3 == 0 ? ANY : READ,
        .permission_type = (int8_t)(ALLOW - step_random(step) % (2 + open)),
    };
}

static uint32_t count_by_reading_all(const struct image *image,
                                     const struct delete_acls_request_delete_acls_filter *filter)
{
    uint32_t count = 0;
    for (const struct image_object *at = NULL; (at = image_next(image, IMAGE_ACL, at)) != NULL;) {
        struct access_control_entry_record entry;
        acl_decode(at, &entry);
        count += acl_filter_matches(filter, &entry);
    }
    return count;
}

static void test_indexes_find_what_reading_all_finds(void **state)
{
    (void)state;
    struct cluster_rig rig;
    char wanted[32];
    /* Not the rig's step, whose first number only counts the steps. */
    struct step dice = {
        .random = {1, 99}
    };
    uint32_t deleted_by_type[4] = {0};
    rig_start_with(&rig, 0, false, authorizer);
    for (uint32_t i = 0; i < 3000; i++) {
        bool deletes = i % 6 == 5;
        struct delete_acls_request_delete_acls_filter filter = random_filter(&dice, deletes);
        uint32_t count = count_by_reading_all(cluster_image(rig.cluster), &filter);
        struct create_acls_request_acl_creation entry = {
            .resource_type = filter.resource_type_filter,
            .resource_name = filter.resource_name_filter,
            .resource_pattern_type = filter.pattern_type_filter,
            .principal = filter.principal_filter,
            .host = filter.host_filter,
            .operation = filter.operation,
            .permission_type = filter.permission_type,
        };
        if (deletes) {
            (void)snprintf(wanted, sizeof(wanted), "%u: 0/%u", count, count);
            assert_string_equal(erase(&rig, &filter, 1), wanted);
            deleted_by_type[filter.resource_type_filter] += count;
        } else {
            assert_string_equal(create(&rig, &entry, 1), count == 0 ? "1: 0" : "0: 0");
        }
    }
    for (uint32_t type = ANY; type < ARRAY_SIZE(deleted_by_type); type++)
        assert_true(deleted_by_type[type] > 200);
    rig_stop(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_checks),
        cmocka_unit_test(test_filters),
        cmocka_unit_test(test_indexes_find_what_reading_all_finds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
