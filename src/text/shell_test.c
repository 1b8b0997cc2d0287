/* shell_test.c - the forms of a quoted word. test/cli/habits gives them to real shells. */
#include "text/shell.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

/* The buffer has exactly the promised size, so that the sanitizer checks it. */
static void expect(const char *text, const char *word)
{
    char *out = malloc(SHELL_QUOTE_BYTES(strlen(text)));
    assert_string_equal(shell_quote(out, view_of_string(text)), word);
    free(out);
}

static void quotes_only_what_a_shell_would_change(void **)
{
    expect("User:CN=a,O=b+c@d/e-f_1.2", "User:CN=a,O=b+c@d/e-f_1.2");
    expect("", "''");
    expect("=ls", "'=ls'");
    expect("~ $a *\\!", "'~ $a *\\!'");
    expect("''", "''\\'''\\'''");
    expect("Z\xc3\xbcrich", "'Z\xc3\xbcrich'");
}

static void hides_control_characters_and_invalid_utf8(void **)
{
    expect("-a\nb\x1b%'", "\"$(printf '\\055a\\012b\\033\\045\\047')\"");
    expect("\xc2\x9b", "\"$(printf '\\302\\233')\"");
    expect("\xff", "\"$(printf '\\377')\"");
    expect("a\n\n", "\"$(printf 'a')\n\n\"");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quotes_only_what_a_shell_would_change),
        cmocka_unit_test(hides_control_characters_and_invalid_utf8),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
