/* tls_test.c - distinguished names and principal mapping rules. */
#include "security/tls/tls_private.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* `expected` NULL: no rule applies. */
static void expect_mapping(const char *text, const char *name, const char *expected)
{
    struct tls_rule *rules;
    struct tls_error error;
    char out[TLS_NAME_BYTES];
    assert_true(tls_rules_parse(view_of_string(text), &rules, &error));
    assert_int_equal(tls_rules_apply(rules, name, out), expected != NULL);
    if (expected != NULL) assert_string_equal(out, expected);
    tls_rules_free(rules);
}

static void the_first_matching_rule_applies(void **state)
{
    const char *rules =
        "RULE:^CN=(.*?),OU=apps.*$/$1/L, RULE:^CN=(.*?),OU=(.*?),O=.*$/$1@$2/U,, DEFAULT";
    expect_mapping(rules, "CN=Billing,OU=apps,O=Example", "billing");
    expect_mapping(rules, "CN=Büro,OU=ops,O=Example", "BÜRO@OPS");
    expect_mapping(rules, "O=Example", "O=Example");
    expect_mapping("RULE:CN=admin/admin/", "CN=admin,O=Example", NULL);
    expect_mapping("RULE:^CN=(.*)$/$1/L", "CN=admİn", "admi\u0307n");
    expect_mapping("RULE:^CN=(.*)$/$1/U", "CN=Straße", "STRASSE");
    expect_mapping("RULE:^CN=(.*)$/$1/U", "CN=\ufb01le", NULL);
    expect_mapping("RULE:^CN=(.*)$/$1/,DEFAULT", "CN=a\rb", NULL);
    expect_mapping("RULE:(?i)^CN=kafka$/kafka/", "CN=\u212aafka", NULL);
    expect_mapping("RULE:(?i)^cn=(.*),o=Mü+ller$/$1/", "CN=é,O=MüüLLER", "é");
    expect_mapping("RULE:(?i)^cn=(.*),o=Müller$/$1/", "CN=a,O=MÜLLER", NULL);
    expect_mapping("RULE:^.*\\bCN=(\\w+)\\b.*$/$1/", "O=x,CN=app,XCN=b", "app");
    expect_mapping("RULE:^CN=(admin)\\b.*$/$1/,DEFAULT", "CN=adminé", NULL);
    expect_mapping("", "CN=a", NULL);
}

static void replacements_follow_java(void **state)
{
    expect_mapping("RULE:^CN=\\Q[[\\E[]\\[]$/x/", "CN=[[]", "x");
    expect_mapping("RULE:.*/x/", "CN=a", "xx");
    expect_mapping("RULE:^CN=(.*)$/$10$2\\$1/", "CN=a", "a0$2$1");
    expect_mapping("RULE:^CN=(?<user>.*)\\/(b)?$/${user}\\/$2/", "CN=a/", "a/");
}

static void invalid_rules_are_rejected(void **state)
{
    const char *const texts[] = {"default",        "DEFAULT/L",        "rule:a/b/",
                                 "RULE:a/b",       "RULE:a/b\\",       "RULE:a/b/L/U",
                                 "RULE:(/b/",      "RULE:(?!a).*/b/",  "RULE:[a-z&&[^b]]/b/",
                                 "RULE:[a&&b]/b/", "RULE:[a[0-9]]/b/", "RULE:[[:alpha:]]/b/",
                                 "RULE:(?U)a+/b/", "RULE:\\101/b/",    "RULE:(?i)[ü]/b/",
                                 "RULE:a/$1/",     "RULE:(a)/$/",      "RULE:(a)/$2$3/",
                                 "RULE:(a)/${b}/"};
    for (size_t i = 0; i < ARRAY_SIZE(texts); i++) {
        struct tls_rule *rules;
        struct tls_error error;
        assert_false(tls_rules_parse(view_of_string(texts[i]), &rules, &error));
        tls_rules_free(rules);
    }
}

static void add(X509_NAME *name, const char *type, struct view value)
{
    assert_true(
        X509_NAME_add_entry_by_txt(name, type, MBSTRING_UTF8, value.data, (int)value.size, -1, 0));
}

/* A NUL byte (CVE-2009-2408), a separator or truncation must not yield another principal. */
static void names_cannot_imitate_others(void **state)
{
    char out[TLS_NAME_BYTES];
    X509_NAME *name = X509_NAME_new();
    add(name, "emailAddress", VIEW("a@b"));
    add(name, "O", VIEW(" x,CN=admin "));
    add(name, "CN", VIEW("admin\0x"));
    assert_true(tls_name_format(name, out));
    assert_string_equal(out,
                        "CN=admin\\00x,O=\\ x\\,CN\\=admin\\ ,1.2.840.113549.1.9.1=#1603614062");
    for (int i = 0; i < 200; i++)
        add(name, "OU", VIEW("0123456789"));
    assert_false(tls_name_format(name, out));
    X509_NAME_free(name);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_matching_rule_applies),
        cmocka_unit_test(replacements_follow_java),
        cmocka_unit_test(invalid_rules_are_rejected),
        cmocka_unit_test(names_cannot_imitate_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
