/* cmocka_hooks.c - linked into every unit test: selects cases by DOHLE_CASE, as Suite in dohle.py
 * does, and prints a stack trace when an assertion fails in a sanitized build. */
#include <dlfcn.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

typedef int run_group(const char *name,
                      const struct CMUnitTest *tests,
                      size_t count,
                      CMFixtureFunction setup,
                      CMFixtureFunction teardown);
typedef void fail_at(const char *file, int line);

/* These two take the place of the shared library's functions, and then call them. */
run_group hook_run_group __asm__("_cmocka_run_group_tests");
fail_at hook_fail __asm__("_fail");
/* NULL without a sanitizer. */
void print_stack_trace(void) __asm__("__sanitizer_print_stack_trace") __attribute__((weak));

/* `pattern` ends at a newline or NUL. Its only wildcard is `*`. */
static bool matches(const char *pattern, const char *name)
{
    const char *after_star = NULL;
    const char *retry = NULL;
    while (*name != '\0') {
        if (*pattern == '*') {
            after_star = ++pattern;
            retry = name;
        } else if (*pattern == *name) {
            pattern++;
            name++;
        } else if (after_star != NULL) {
            pattern = after_star;
            name = ++retry;
        } else {
            return false;
        }
    }
    while (*pattern == '*')
        pattern++;
    return *pattern == '\0' || *pattern == '\n';
}

static bool is_selected(const char *patterns, const char *name)
{
    (void)printf("CASE %s\n", name);
    for (const char *at = patterns; *at != '\0'; at++)
        if ((at == patterns || at[-1] == '\n') && matches(at, name)) return true;
    return false;
}

int hook_run_group(const char *name,
                   const struct CMUnitTest *tests,
                   size_t count,
                   CMFixtureFunction setup,
                   CMFixtureFunction teardown)
{
    run_group *run = (run_group *)dlsym(RTLD_NEXT, "_cmocka_run_group_tests");
    const char *patterns = getenv("DOHLE_CASE");
    if (patterns == NULL || *patterns == '\0') return run(name, tests, count, setup, teardown);
    struct CMUnitTest *selected = calloc(count, sizeof(*selected));
    if (selected == NULL) abort();
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (tests[i].name != NULL && is_selected(patterns, tests[i].name))
            selected[kept++] = tests[i];
    (void)fflush(stdout);
    int failed = kept == 0 ? 0 : run(name, selected, kept, setup, teardown);
    free(selected);
    return failed;
}

void hook_fail(const char *file, int line)
{
    if (print_stack_trace != NULL) print_stack_trace();
    ((fail_at *)dlsym(RTLD_NEXT, "_fail"))(file, line);
}
