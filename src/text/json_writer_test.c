/* json_writer_test.c - commas, nesting, escapes and numbers of the JSON writer. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sys/memory.h"
#include "text/json_writer.h"

static struct mem mem;
static struct out out;

static void expect(const char *text)
{
    out_char(&out, '\0');
    assert_string_equal(out.text, text);
    out_free(&out);
}

static void commas_separate_values_at_every_depth(void **state)
{
    struct json_writer w = {.out = &out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_ARRAY("a"), JSON_END, JSON_OBJECT("b"), JSON_END);
    JSON_PUT(&w, JSON_IF(false, JSON_NULL("x")), JSON_ARRAY("c"), JSON_IF(false, JSON_NULL(NULL)));
    expect("{\"a\":[],\"b\":{},\"c\":[");
    JSON_ELEMENT(&w, JSON_BOOL("d", 2), JSON_RAW("e", VIEW("[1]")));
    JSON_PUT(&w, JSON_NULL(NULL), JSON_OBJECT(NULL), JSON_KEY(VIEW("\"")), JSON_ARRAY(NULL));
    json_writer_end_line(&w);
    JSON_ELEMENT(&w, JSON_BOOL("f", false));
    expect("{\"d\":true,\"e\":[1]},null,{\"\\\"\":[]}]}\n{\"f\":false}");
}

static void strings_are_escaped_and_valid_utf8(void **state)
{
    JSON_LINE(&out, JSON_STRING("a\n", VIEW("\"\\\0\xff\xc3\xa9\xe2\x80\xa8")),
              JSON_STRING("b", VIEW_NULL), JSON_NULLABLE("c", VIEW_NULL), JSON_TEXT("d", NULL));
    expect("{\"a\\n\":\"\\\"\\\\\\u0000\xef\xbf\xbd\xc3\xa9\\u2028\",\"b\":\"\",\"c\":null,"
           "\"d\":null}\n");
    JSON_LINE(&out, JSON_BASE64("a", VIEW("ab")), JSON_HEX("b", VIEW("ab")),
              JSON_UUID("c", (struct uuid){{0}}));
    expect("{\"a\":\"YWI=\",\"b\":\"6162\",\"c\":\"AAAAAAAAAAAAAAAAAAAAAA\"}\n");
}

static void appended_text_and_binary_values_become_strings(void **state)
{
    struct json_writer w = {.out = &out};
    JSON_PUT(&w, JSON_OBJECT(NULL));
    json_writer_bytes(&w, "a", VIEW("\xff"));
    json_writer_bytes(&w, "b", VIEW_NULL);
    size_t start = out.size_bytes;
    out_text(&out, "\"x");
    json_writer_quote(&w, "c", start);
    json_writer_end(&w);
    expect("{\"aBase64\":\"/w==\",\"b\":null,\"c\":\"\\\"x\"}");
}

static void numbers_keep_their_whole_range(void **state)
{
    const int32_t ids[] = {1, -2};
    struct json_writer w = {.out = &out};
    JSON_PUT(&w, JSON_ARRAY(NULL), JSON_INT(NULL, INT64_MIN), JSON_UINT(NULL, UINT64_MAX),
             JSON_INT_OR_NULL(NULL, 0), JSON_INT_OR_NULL(NULL, -1), JSON_INTS(NULL, ids, 2),
             JSON_INTS(NULL, NULL, 0), JSON_DOUBLE(NULL, 2), JSON_FIXED(NULL, 0.126, 2),
             JSON_FIXED(NULL, NAN, 2), JSON_END);
    expect("[-9223372036854775808,18446744073709551615,0,null,[1,-2],[],2.0,0.13,\"NaN\"]");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commas_separate_values_at_every_depth),
        cmocka_unit_test(strings_are_escaped_and_valid_utf8),
        cmocka_unit_test(appended_text_and_binary_values_become_strings),
        cmocka_unit_test(numbers_keep_their_whole_range),
    };
    memory_init(&mem, 0);
    out_init(&out, &mem);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
