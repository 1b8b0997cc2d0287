/* sasl_test.c - Kerberos name rules, --add-scram, and SCRAM against a false server or without
 * memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "security/sasl/kerberos.h"
#include "security/sasl/scram_argument.h"
#include "sys/memory.h"

static struct mem mem;
static struct arena arena;

static struct view constant(void *context, struct view name)
{
    return *(const struct view *)context;
}

/* NULL: no rule applies. */
static const char *short_name(const char *rules, const char *principal)
{
    struct view text = view_of_string(rules);
    struct sasl_settings settings = {.lookup = constant, .context = &text, .arena = &arena};
    struct kerberos_config config = {.realm = VIEW("HOME"),
                                     .rules = kerberos_rules_parse(&settings)};
    struct view name = sasl_settings_valid(&settings)
                           ? kerberos_rules_apply(&config, &arena, view_of_string(principal))
                           : VIEW("invalid");
    kerberos_rules_free(config.rules);
    return view_string(view_copy(&arena, name));
}

static void kerberos_rules_map_principals(void **state)
{
    const char *rules =
        "RULE:[1:$1@$0](.*@AWAY)s/@.*//L, RULE:[2:$1](App\\..*)s/App\\.(.*)/$1/g, DEFAULT";
    assert_string_equal(short_name(rules, "Ann@AWAY"), "ann");
    assert_string_equal(short_name(rules, "App.billing/host@ANY"), "billing");
    assert_string_equal(short_name(rules, "Ann/host@HOME"), "Ann");
    assert_string_equal(short_name("RULE:[2:$1-$2]s/a/o/g/U", "aa/ba@X"), "OO-BO");
    assert_string_equal(short_name("RULE:[1:$1]s/a/o/", "aa@X"), "oa");
    assert_string_equal(short_name("RULE:[1:$1]/L", "JÜRGEN@X"), "jürgen");
    assert_null(short_name(rules, "ann@HOME2"));
    assert_null(short_name(rules, "ann\\@HOME@OTHER"));
    assert_null(short_name("RULE:[1:$1@$0], DEFAULT", "ann@HOME"));
    static const char *const invalid[] = {"default",
                                          "DEFAULT/L",
                                          "RULE:[1:$1/L",
                                          "RULE:[1:$1]/l",
                                          "RULE:[1:$2]",
                                          "RULE:[1:$]",
                                          "RULE:[1:$1](a",
                                          "RULE:[1:$1]([)",
                                          "RULE:[1:$1]s/a/b",
                                          "RULE:[2:$1]s/a/b/L/g",
                                          "RULE:[1:$1]s/(a)/$2/"};
    for (size_t i = 0; i < ARRAY_SIZE(invalid); i++)
        assert_string_equal(short_name(invalid[i], "ann@HOME"), "invalid");
}

/* The user of RFC 7677, 3. */
static struct user_scram_credential_record example_user(void)
{
    struct user_scram_credential_record user;
    assert_null(scram_argument_parse(
        &arena, VIEW("SCRAM-SHA-256=[name=user,password=\"pencil\",salt=W22ZaJ0SNY7soEsUEjb6gQ==]"),
        &user));
    return user;
}

static void add_scram_derives_keys_or_explains(void **state)
{
    struct user_scram_credential_record user = example_user();
    assert_string_equal((const char *)view_base64(&arena, user.stored_key).data,
                        "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=");
    assert_string_equal((const char *)view_base64(&arena, user.server_key).data,
                        "wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=");
    static const char *const invalid[] = {"",
                                          "name=a",
                                          "password=b",
                                          "name=a,password=b,c",
                                          "name=a,password=\"b",
                                          "name=a,password=b,iterations=4095",
                                          "name=a,password=b,salt=?",
                                          "name=a,salt=AAAA,saltedpassword=AAAA"};
    for (size_t i = 0; i < ARRAY_SIZE(invalid); i++)
        assert_non_null(scram_argument_parse(
            &arena, view_format(&arena, "SCRAM-SHA-512=[%s]", invalid[i]), &user));
}

static bool find_credential(struct sasl_exchange *exchange,
                            struct view name,
                            struct sasl_credential *out)
{
    const struct user_scram_credential_record *user = exchange->context;
    *out = (struct sasl_credential){.salt = user->salt,
                                    .stored_key = user->stored_key,
                                    .server_key = user->server_key,
                                    .iterations = user->iterations};
    return true;
}

/* Returns the first result that is not a success. */
static enum sasl_status log_in(struct user_scram_credential_record user,
                               struct view password,
                               size_t server_limit_bytes)
{
    struct sasl_profile profile = {.enabled[SASL_SCRAM_SHA_256] = true,
                                   .find_credential = find_credential};
    struct sasl_login login = {
        .mechanism = SASL_SCRAM_SHA_256, .username = VIEW("a,b"), .password = password};
    struct sasl_exchange server = {
        .mechanism = login.mechanism, .profile = &profile, .context = &user};
    struct sasl_exchange client = {
        .mechanism = login.mechanism, .login = &login, .thread = SASL_THREAD_COMPUTE};
    arena_init(&server.arena, &mem, server_limit_bytes);
    arena_init(&client.arena, &mem, 0);
    enum sasl_status status;
    while ((status = sasl_step(&client, server.output)) == SASL_CONTINUE) {
        status = sasl_step(&server, client.output);
        if (status != SASL_CONTINUE && status != SASL_COMPLETE) break;
        assert_true(view_equal(server.user, login.username));
        assert_true(status == SASL_CONTINUE || view_is(password, "pencil"));
    }
    sasl_exchange_free(&server);
    sasl_exchange_free(&client);
    return status;
}

static void scram_client_verifies_the_server(void **state)
{
    struct user_scram_credential_record user = example_user();
    assert_int_equal(log_in(user, VIEW("pencil"), 0), SASL_COMPLETE);
    user.server_key = user.stored_key;
    assert_int_equal(log_in(user, VIEW("pencil"), 0), SASL_FAILED);
    user.iterations = INT32_MAX;
    assert_int_equal(log_in(user, VIEW("pencil"), 0), SASL_FAILED);
}

static void no_failed_allocation_admits_a_wrong_password(void **state)
{
    struct user_scram_credential_record user = example_user();
    enum sasl_status status = SASL_RETRIABLE;
    for (size_t limit = 8; status == SASL_RETRIABLE; limit += 8)
        status = log_in(user, VIEW("pen"), limit);
    assert_int_equal(status, SASL_FAILED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(kerberos_rules_map_principals),
        cmocka_unit_test(add_scram_derives_keys_or_explains),
        cmocka_unit_test(scram_client_verifies_the_server),
        cmocka_unit_test(no_failed_allocation_admits_a_wrong_password),
    };
    memory_init(&mem, 0);
    arena_init(&arena, &mem, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
