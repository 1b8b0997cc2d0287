/* out_test.c - bytes as text, columns, caps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sys/memory.h"
#include "text/nearest.h"
#include "text/out_integer.h"
#include "text/table.h"

static struct mem mem;
static struct out out;

static int setup(void **state)
{
    memory_init(&mem, 0);
    out_init(&out, &mem);
    return 0;
}

static int teardown(void **state)
{
    out_free(&out);
    assert_int_equal(mem.used_bytes, 0);
    return 0;
}

static void expect(const char *text)
{
    struct view got = out_so_far(&out);
    if (!view_is(got, text)) print_error("got  %.*s\nwant %s\n", (int)got.size, got.data, text);
    assert_true(view_is(got, text));
    out_reset(&out);
}

static void test_base64(void **state)
{
    out_base64(&out, VIEW(""));
    expect("");
    out_base64(&out, VIEW("f"));
    expect("Zg==");
    out_base64(&out, VIEW("fo"));
    expect("Zm8=");
    out_base64(&out, VIEW("foo\xff\xfe\xfd"));
    expect("Zm9v//79");
}

static void test_uuid(void **state)
{
    out_uuid(&out, (struct uuid){{0}});
    expect("AAAAAAAAAAAAAAAAAAAAAA");
    out_uuid(&out, (struct uuid){{[15] = 1}}); /* Kafka's id of the metadata topic. */
    expect("AAAAAAAAAAAAAAAAAAAAAQ");
    struct uuid ones;
    memset(&ones, 0xff, sizeof(ones));
    out_uuid(&out, ones);
    expect("_____________________w");
}

static void test_quoted(void **state)
{
    out_quoted(&out, VIEW("a\"b\\\n\x01\x7f\xc3\xa9"));
    expect("\"a\\\"b\\\\\\n\\u0001\\u007f\xc3\xa9\"");
    out_quoted(&out, VIEW("\xc0\x80|\xed\xa0\x80|\xf5|\xe2\x82"));
    expect("\"\xef\xbf\xbd\xef\xbf\xbd|\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd|\xef\xbf\xbd|"
           "\xef\xbf\xbd\xef\xbf\xbd\"");
}

static const struct {
    const char *text, *quoted, *cell;
} pieces[] = {
    {"a",                "a",                "a"               },
    {" ",                " ",                " "               },
    {"~",                "~",                "~"               },
    {"!#[]",             "!#[]",             "!#[]"            },
    {"\"",               "\\\"",             "\""              },
    {"\\",               "\\\\",             "\\"              },
    {"\n\r\t",           "\\n\\r\\t",        "\\n\\r\\t"       },
    {"\x1f",             "\\u001f",          "\\u001f"         },
    {"\x7f",             "\\u007f",          "\\u007f"         },
    {"\xc2\x9f",         "\\u009f",          "\\u009f"         },
    {"\xc2\xa0",         "\xc2\xa0",         "\xc2\xa0"        },
    {"\xc3\xa9",         "\xc3\xa9",         "\xc3\xa9"        },
    {"\xe2\x80\xa8",     "\\u2028",          "\\u2028"         },
    {"\xe2\x82\xac",     "\xe2\x82\xac",     "\xe2\x82\xac"    },
    {"\xf0\x9f\x98\x80", "\xf0\x9f\x98\x80", "\xf0\x9f\x98\x80"},
    {"\xff",             "\xef\xbf\xbd",     "\\xff"           },
    {"\x80",             "\xef\xbf\xbd",     "\\x80"           },
};

static void check_piece(size_t index, int before, int after, size_t filled_bytes)
{
    static const char plain[] = "0123456789abcdefghij";
    char text[64], expected[400];
    (void)snprintf(text, sizeof(text), "%.*s%s%.*s", before, plain, pieces[index].text, after,
                   plain);
    (void)snprintf(expected, sizeof(expected), "%*s\"%.*s%s%.*s\"%.*s%s%.*s", (int)filled_bytes, "",
                   before, plain, pieces[index].quoted, after, plain, before, plain,
                   pieces[index].cell, after, plain);
    out_free(&out);
    out_repeat(&out, ' ', filled_bytes);
    out_quoted(&out, view_of_string(text));
    out_escaped(&out, view_of_string(text));
    expect(expected);
    assert_int_equal(out_is_utf8(view_of_string(text)), strncmp(pieces[index].cell, "\\x", 2) != 0);
}

/* Text is read in words, and written in parts while the buffer, which begins with 256 bytes, is
 * nearly full. */
static void escapes_do_not_depend_on_their_position(void **state)
{
    for (size_t i = 0; i < ARRAY_SIZE(pieces); i++)
        for (int before = 0; before < 20; before++)
            for (int after = 0; after < 20; after++) {
                check_piece(i, before, after, 0);
                check_piece(i, before, after, 236 + (size_t)(before + 7 * after) % 21);
            }
}

static void integers_are_those_of_printf(void **state)
{
    char expected[48];
    for (uint64_t power = 1, i = 0; i < 20; i++, power *= 10)
        for (uint64_t value = power - 1; value <= power + 1; value++) {
            (void)snprintf(expected, sizeof(expected), "%llu%lld", (unsigned long long)value,
                           (long long)(0 - value));
            out_unsigned(&out, value);
            out_signed(&out, (int64_t)(0 - value));
            expect(expected);
        }
    out_unsigned(&out, UINT64_MAX);
    out_signed(&out, INT64_MIN);
    expect("18446744073709551615-9223372036854775808");
}

static void test_columns_count_characters(void **state)
{
    out_text(&out, "first\n\xc3\xa9");
    out_column(&out, 4);
    out_char(&out, '|');
    out_column(&out, 2);
    expect("first\n\xc3\xa9   |");
}

static void test_wrapped(void **state)
{
    out_text(&out, "  ");
    out_wrapped(&out, "aa bb cc dddddddddd", 3, 8);
    expect("  aa bb\n   cc\n   dddddddddd");
}

static void test_double(void **state)
{
    out_double(&out, 0);
    out_char(&out, ' ');
    out_double(&out, 0.1);
    out_char(&out, ' ');
    out_double(&out, 1e300);
    expect("0.0 0.1 1e+300");
}

static void test_inert_at_the_limit(void **state)
{
    mem.limit_bytes = 1000;
    out_repeat(&out, 'x', 200);
    out_repeat(&out, 'x', 2000);
    assert_true(out.failed);
    out_char(&out, 'y');
    assert_int_equal(out.size_bytes, 200);
    mem.limit_bytes = 0;
}

static void test_nearest(void **state)
{
    assert_int_equal(nearest_distance(VIEW("heartbeat"), VIEW("HaertBeat")), 1);
    assert_int_equal(nearest_distance(VIEW("abc"), VIEW("")), 3);
    struct nearest nearest = nearest_to(VIEW("Heartbeet"));
    nearest_offer(&nearest, "Fetch");
    assert_null(nearest.best);
    nearest_offer(&nearest, "Heartbeat");
    nearest_offer(&nearest, "BrokerHeartbeat");
    assert_string_equal(nearest.best, "Heartbeat");
}

static void table_cells_are_aligned_escaped_and_never_cut(void **state)
{
    static const struct table_column columns[] = {TABLE_LEFT("name", 0), TABLE_RIGHT("n", 9),
                                                  TABLE_LEFT("note", 11)};
    TABLE_HEADINGS(&out, columns);
    TABLE_ROW(&out, columns, VIEW("\xc3\xa9\n"), TABLE_CELL("%d", 42));
    TABLE_ROW(&out, columns, TABLE_PARTITION(VIEW("long-name"), 1), VIEW("7"), VIEW("x"));
    expect("name    n  note\n\xc3\xa9\\n    42\nlong-name-1 7 x\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_base64),
        cmocka_unit_test(test_uuid),
        cmocka_unit_test(test_quoted),
        cmocka_unit_test(escapes_do_not_depend_on_their_position),
        cmocka_unit_test(integers_are_those_of_printf),
        cmocka_unit_test(test_columns_count_characters),
        cmocka_unit_test(table_cells_are_aligned_escaped_and_never_cut),
        cmocka_unit_test(test_wrapped),
        cmocka_unit_test(test_double),
        cmocka_unit_test(test_inert_at_the_limit),
        cmocka_unit_test(test_nearest),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
