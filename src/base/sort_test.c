/* sort_test.c - compares sort.h with a textbook heapsort. Responses such as DescribeAcls show the
 * order of equal items, so that must match too. */
#include "base/sort.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { COUNT_MAX = 130, WORDS_MAX = 5 };

static int compare_keys(const void *a, const void *b)
{
    return *(const int32_t *)a - *(const int32_t *)b;
}

static int compare_indexes(const void *a, const void *b, const void *context)
{
    const int32_t *keys = context;
    return keys[*(const int32_t *)a] - keys[*(const int32_t *)b];
}

static void exchange(int32_t *order, int32_t a, int32_t b)
{
    int32_t first = order[a];
    order[a] = order[b];
    order[b] = first;
}

static void reference_sift(const int32_t *keys, int32_t *order, int32_t at, int32_t count)
{
    for (int32_t child = 2 * at + 1; child < count; at = child, child = 2 * at + 1) {
        if (child + 1 < count && keys[order[child]] < keys[order[child + 1]]) child++;
        if (keys[order[at]] >= keys[order[child]]) return;
        exchange(order, at, child);
    }
}

static void check(const int32_t *keys, int32_t count, size_t words)
{
    int32_t expected[COUNT_MAX] = {0};
    int32_t order[COUNT_MAX] = {0};
    int32_t items[COUNT_MAX * WORDS_MAX] = {0};
    for (int32_t i = 0; i < count; i++) {
        expected[i] = order[i] = i;
        for (size_t word = 0; word < words; word++)
            items[i * words + word] = word == 0 ? keys[i] : i;
    }
    for (int32_t i = count / 2; i-- > 0;)
        reference_sift(keys, expected, i, count);
    for (int32_t end = count - 1; end > 0; end--) {
        exchange(expected, 0, end);
        reference_sift(keys, expected, 0, end);
    }
    sort_items(items, (size_t)count, words * sizeof(*items), compare_keys);
    sort_items_with(order, (size_t)count, sizeof(*order), compare_indexes, keys);
    assert_memory_equal(order, expected, sizeof(order));
    for (int32_t i = 0; i < count; i++) {
        assert_true(i == 0 || items[(i - 1) * words] <= items[i * words]);
        for (size_t word = 0; word < words; word++)
            assert_int_equal(items[i * words + word], word == 0 ? keys[expected[i]] : expected[i]);
    }
}

static void sorts_items_of_any_size(void **state)
{
    uint32_t random = 1;
    int32_t keys[COUNT_MAX] = {0};
    for (int32_t count = 0; count <= COUNT_MAX; count++) {
        for (uint32_t distinct = 1; distinct < 1000; distinct *= 3) {
            for (int32_t i = 0; i < count; i++) {
                random = random * 1664525U + 1013904223U;
                keys[i] = (int32_t)((random >> 16) % distinct);
            }
            check(keys, count, 1 + (size_t)count % WORDS_MAX);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(sorts_items_of_any_size)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
