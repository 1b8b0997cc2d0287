/* cmocka_hooks.c - linked into every unit test: selects cases by DOHLE_CASE, as Suite in dohle.py
 * does, limits each to DOHLE_CASE_SECONDS of CPU time, and prints a stack trace when an assertion
 * fails in a sanitized build. */
#include <dlfcn.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <unistd.h>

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

static void time_is_up(int number)
{
    static const char message[] = "FAIL the case used more CPU time than DOHLE_CASE_SECONDS\n";
    (void)number;
    if (write(STDERR_FILENO, message, sizeof(message) - 1) > 0 && print_stack_trace != NULL)
        print_stack_trace();
    _exit(1);
}

static CMFixtureFunction *next_setup; /* cmocka runs the cases in order. */

/* Not wall time: most unit tests run at the lowest priority, and may wait long for a core. */
static int start_case(void **state)
{
    const char *seconds = getenv("DOHLE_CASE_SECONDS");
    struct itimerval limit = {.it_value.tv_sec = seconds == NULL ? 0 : strtol(seconds, NULL, 10)};
    if (sigaction(SIGPROF, &(struct sigaction){.sa_handler = time_is_up}, NULL) != 0 ||
        setitimer(ITIMER_PROF, &limit, NULL) != 0)
        abort();
    CMFixtureFunction setup = *next_setup++;
    return setup == NULL ? 0 : setup(state);
}

int hook_run_group(const char *name,
                   const struct CMUnitTest *tests,
                   size_t count,
                   CMFixtureFunction setup,
                   CMFixtureFunction teardown)
{
    run_group *run = (run_group *)dlsym(RTLD_NEXT, "_cmocka_run_group_tests");
    const char *patterns = getenv("DOHLE_CASE");
    bool all = patterns == NULL || *patterns == '\0';
    struct CMUnitTest *selected = calloc(count, sizeof(*selected));
    CMFixtureFunction *setups = next_setup = calloc(count, sizeof(*setups));
    if (selected == NULL || setups == NULL) abort();
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (tests[i].name == NULL || !(all || is_selected(patterns, tests[i].name))) continue;
        setups[kept] = tests[i].setup_func;
        selected[kept] = tests[i];
        selected[kept++].setup_func = start_case;
    }
    (void)fflush(stdout);
    int failed = kept == 0 ? 0 : run(name, selected, kept, setup, teardown);
    free(setups);
    free(selected);
    return failed;
}

void hook_fail(const char *file, int line)
{
    if (print_stack_trace != NULL) print_stack_trace();
    ((fail_at *)dlsym(RTLD_NEXT, "_fail"))(file, line);
}
