/* unit_tests.c - the main() of a folder's unit tests: `unit-tests y_test [ARGUMENT...]` runs
 * y_test.c. The Makefile renames each test's main(), and lists the tests in UNIT_TESTS. */
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#ifndef UNIT_TESTS
#define UNIT_TESTS /* For the linters, which compile this file alone. */
#endif

#define UNIT_TEST(name) int name##_main(int count, char **arguments);
UNIT_TESTS
#undef UNIT_TEST

struct unit_test {
    const char *name;
    int (*run)(int count, char **arguments);
};

#define UNIT_TEST(name) {#name, name##_main},
static const struct unit_test tests[] = {UNIT_TESTS{0}};

int main(int count, char **arguments)
{
    if (count < 2) {
        (void)fprintf(stderr, "usage: %s NAME_test [ARGUMENT...]\n", arguments[0]);
        return 2;
    }
    for (const struct unit_test *test = tests; test->name != NULL; test++)
        if (strcmp(test->name, arguments[1]) == 0) return test->run(count - 1, arguments + 1);

    /* A test that the Makefile lists in ALONE has a program of its own beside this one. */
    char path[PATH_MAX];
    int length = snprintf(path, sizeof(path), "%s/%s", dirname(arguments[0]), arguments[1]);
    if (length > 0 && (size_t)length < sizeof(path)) execv(path, arguments + 1);
    (void)fprintf(stderr, "this folder has no test \"%s\"\n", arguments[1]);
    return 2;
}
