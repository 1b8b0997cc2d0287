/* host_port_test.c - the forms of HOST:PORT. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sys/host_port.h"

static void every_form_is_split_and_checked(void **state)
{
    static const struct {
        const char *text, *host;
        int32_t port;
        bool numeric;
    } cases[] = {
        {"a:9092",          "a",         9092,  false},
        {"localhost:0",     "localhost", 0,     true },
        {"[::1]:65535",     "::1",       65535, true },
        {"::1:80",          "::1",       80,    true },
        {"[::1]",           "::1",       -1,    false},
        {"[::1:80",         "[::1",      80,    false},
        {"127.0.0.1:65536", "127.0.0.1", -1,    false},
        {"a:1x",            "a",         -1,    false},
        {"a:",              "a",         -1,    false},
        {":1",              "",          1,     false},
        {"",                "",          -1,    false},
    };
    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct host_port parts = host_port_split(view_of_string(cases[i].text));
        struct sockaddr_storage address;
        socklen_t size;
        assert_true(view_is(parts.host, cases[i].host));
        assert_int_equal(host_port_number(parts.port), cases[i].port);
        assert_int_equal(host_port_address(cases[i].text, &address, &size),
                         cases[i].numeric ? cases[i].port : -1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_form_is_split_and_checked)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
