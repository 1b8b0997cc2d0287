/* text_file_test.c - which bytes are text, and where the text begins. */
#include "text/text_file.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void skips_one_whole_mark(void **)
{
    assert_true(view_is(text_file_without_mark(VIEW("\xef\xbb\xbf")), ""));
    assert_true(view_is(text_file_without_mark(VIEW("\xef\xbb\xbf\xef\xbb\xbf")), "\xef\xbb\xbf"));
    assert_true(view_is(text_file_without_mark(VIEW("\xef\xbb")), "\xef\xbb"));
    assert_true(text_file_without_mark(VIEW_NULL).null);
}

static void refuses_utf16_but_not_latin1(void **)
{
    assert_true(text_file_is_text(VIEW_EMPTY));
    assert_true(text_file_is_text(VIEW("\xff=\xfc\r\n")));
    assert_false(text_file_is_text(VIEW("\xff\xfe\x2d\x4e")));
    assert_false(text_file_is_text(VIEW("\xfe\xff\x4e\x2d")));
    assert_false(text_file_is_text(VIEW("a\0")));
    assert_false(text_file_is_utf16(VIEW("a\0")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(skips_one_whole_mark),
        cmocka_unit_test(refuses_utf16_but_not_latin1),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
