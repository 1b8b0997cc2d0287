/* utf8_repair_test.c - the result of utf8_repair is valid, and never above its limit. */
#include "base/utf8_repair.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void check(const char *text, uint32_t max_bytes, const char *expected)
{
    _Alignas(16) uint8_t block[256];
    struct arena arena = {.at = block, .end = block + sizeof(block)};
    struct view repaired = utf8_repair(&arena, view_of_string(text), max_bytes);
    assert_false(arena.failed);
    assert_true(view_equal(repaired, view_of_string(expected)));
}

static void cuts_valid_text_between_characters(void **state)
{
    (void)state;
    check("abc", 3, "abc");
    check("abcd", 3, "abc");
    check("ab\xc3\xa9", 3, "ab");
}

static void cuts_repaired_text_between_characters(void **state)
{
    (void)state;
    check("a\xff", 4, "a\xef\xbf\xbd");
    check("a\xff", 3, "a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cuts_valid_text_between_characters),
        cmocka_unit_test(cuts_repaired_text_between_characters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
