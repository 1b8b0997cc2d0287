/* regex_test.c - expressions on which RE2 and RE2/J disagree behave as in RE2/J. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
/* cmocka wants the lines above first. */
#include <cmocka.h>

#include "regex/regex.h"
#include "sys/memory.h"

static const struct {
    const char *pattern, *matching, *other, *error;
} rows[] = {
    {"(?<n>a)b.*",                "abc",      "b",        NULL                                },
    {"[(?<n>]+",                  "<n>",      "P",        NULL                                },
    {"\\Q(?<n>\\E{2}",            "(?<n>>",   "(?<n>",    NULL                                },
    {"([a-z]{1,50}\\.){1,30}x",   "ab.c.x",   "x",        NULL                                },
    {"(a{1,600}b){2,3}",          "ababab",   "abababab", NULL                                },
    {"(a{1,600}b){2,}",           "abababab", "ab",       NULL                                },
    {"(a{1,600}b)(?i){2}c",       "ababC",    "abABc",    NULL                                },
    {"([])[:digit:]]{1,600}){2}", ")1",       "1",        NULL                                },
    {"a|\\\u00e9",                "\u00e9",   "e",        NULL                                },
    {"\\C",                       NULL,       NULL,       "invalid escape sequence"           },
    {"(?<n>a)(?P<n>b)",           NULL,       NULL,       "duplicate capture group name"      },
    {"(?<=a)b",                   NULL,       NULL,       "invalid named capture"             },
    {"a{1001}",                   NULL,       NULL,       "invalid repeat count"              },
    {"(a{600}){2}*",              NULL,       NULL,       "invalid nested repetition operator"},
    {"(a",                        NULL,       NULL,       "missing closing )"                 },
    {"(a{0,1000}){0,990}",        NULL,       NULL,       "pattern too large"                 }, /* RE2/J has no limit. */
};

static void dialect(void **state)
{
    struct mem mem;
    struct arena arena;
    (void)state;
    memory_init(&mem, 0);
    arena_init(&arena, &mem, 0);
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++) {
        struct view error = VIEW_EMPTY;
        struct regex *regex = regex_new(&arena, view_of_string(rows[i].pattern), &error);
        if (!view_is(error, rows[i].error != NULL ? rows[i].error : ""))
            fail_msg("%s", rows[i].pattern);
        if (regex == NULL) continue;
        assert_true(regex_matches(regex, view_of_string(rows[i].matching)));
        assert_false(regex_matches(regex, view_of_string(rows[i].other)));
        regex_free(regex);
    }
    arena_free(&arena);
}

static void size_predicts_expensive_expressions(void **state)
{
    (void)state;
    assert_true(regex_size(VIEW("orders-.*")) < 100);
    assert_true(regex_size(VIEW("\\pL{100}")) > 100000);
    assert_true(regex_size(VIEW("(a{500}){500}")) > 100000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(dialect),
        cmocka_unit_test(size_predicts_expensive_expressions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
