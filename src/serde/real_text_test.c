/* real_text_test.c - compares real_text() with printf and strtod. */
#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "serde/real_text.h"

#define DRAWS 5000

static uint64_t draw(uint64_t *seed)
{
    *seed = *seed * UINT64_C(6364136223846793005) + 1;
    return *seed ^ *seed >> 32;
}

static void check_digits(double value, bool single, enum real_digits digits)
{
    char expected[REAL_TEXT_BYTES], got[REAL_TEXT_BYTES + 1];
    int most = single ? FLT_DECIMAL_DIG : DBL_DECIMAL_DIG, precision = single ? FLT_DIG : DBL_DIG;
    if (digits == REAL_ALL_DIGITS && single && value != 0 && value > -FLT_MIN && value < FLT_MIN)
        precision = most;
    for (;; precision = digits == REAL_ALL_DIGITS ? most : precision + 1) {
        (void)snprintf(expected, sizeof(expected), "%.*g", precision, value);
        if ((single ? strtof(expected, NULL) : strtod(expected, NULL)) == value) break;
    }
    got[real_text(got, value, single, digits)] = '\0';
    assert_string_equal(got, expected);
}

static void check(double value, bool single)
{
    if (!isfinite(value)) return;
    check_digits(value, single, REAL_FEWEST_DIGITS);
    check_digits(value, single, REAL_ALL_DIGITS);
}

static void check_double(uint64_t bits)
{
    double value;
    memcpy(&value, &bits, sizeof(value));
    check(value, false);
}

static void check_float(uint32_t bits)
{
    float value;
    memcpy(&value, &bits, sizeof(value));
    check(value, true);
}

/* These include both zeros, and the least and the greatest values. */
static void powers_of_two_and_their_neighbours(void **state)
{
    for (uint64_t exponent = 0; exponent < 1 << 12; exponent++)
        for (int step = -1; step <= 1; step++) {
            check_double((exponent << 52) + (uint64_t)step);
            if (exponent < 1 << 9) check_float((uint32_t)((exponent << 23) + (uint64_t)step));
        }
}

static void drawn_bits_and_subnormal_values(void **state)
{
    uint64_t seed = 1;
    for (int i = 0; i < DRAWS; i++) {
        check_double(draw(&seed));
        check_float((uint32_t)draw(&seed));
        check_double(draw(&seed) >> (12 + i % 52));
        check_float((uint32_t)draw(&seed) >> (9 + i % 23));
    }
}

/* With each number of digits, on both sides of the limits for an exponent. */
static void decimals(void **state)
{
    uint64_t seed = 2;
    char text[48];
    for (uint64_t limit = 10; limit <= UINT64_C(1000000000000000000); limit *= 10)
        for (int exponent = -25; exponent <= 20; exponent++)
            for (int i = 0; i < 6; i++) {
                (void)snprintf(text, sizeof(text), "%s%llue%d", i % 2 == 0 ? "" : "-",
                               (unsigned long long)(i == 0 ? limit - 1 : draw(&seed) % limit),
                               exponent);
                check(strtod(text, NULL), false);
                check(strtof(text, NULL), true);
            }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(powers_of_two_and_their_neighbours),
        cmocka_unit_test(drawn_bits_and_subnormal_values),
        cmocka_unit_test(decimals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
