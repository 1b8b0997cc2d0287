/* percent_test.c - the exact bytes of percent-encoding, and what decoding leaves alone. */
#include "text/percent.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void encodes_all_but_letters_digits_and_the_kept(void **)
{
    char out[64];
    assert_int_equal(percent_encode_to(out, VIEW("aZ9-/ %\0\xc3\xbc"), "/"), 22);
    assert_string_equal(out, "aZ9%2D/%20%25%00%C3%BC");
    assert_int_equal(percent_encode_to(out, VIEW_NULL, ""), 0);
    assert_string_equal(out, "");
}

static void decodes_in_place_and_keeps_what_is_no_escape(void **)
{
    char text[] = "%2f%2F+%2541%%g0%0g%41";
    assert_true(view_is(percent_decode_to(text, view_of_string(text)), "//+%41%%g0%0gA"));
    assert_true(view_is(percent_decode_to(text, view_of("%41", 2)), "%4"));
}

static void every_byte_survives(void **)
{
    uint8_t bytes[256];
    char text[3 * sizeof(bytes) + 1];
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (uint8_t)i;
    struct view all = view_of(bytes, sizeof(bytes));
    uint32_t size = percent_encode_to(text, all, "-._~");
    assert_true(view_equal(percent_decode_to(text, view_of(text, size)), all));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(encodes_all_but_letters_digits_and_the_kept),
        cmocka_unit_test(decodes_in_place_and_keeps_what_is_no_escape),
        cmocka_unit_test(every_byte_survives),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
