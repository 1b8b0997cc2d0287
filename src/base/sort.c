/* sort.c - see sort.h. */
#include "base/sort.h"

#include <string.h>

static void swap(uint8_t *a, uint8_t *b, size_t size)
{
    for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
        uint64_t word;
        memcpy(&word, a + at, sizeof(word));
        memcpy(a + at, b + at, sizeof(word));
        memcpy(b + at, &word, sizeof(word));
    }
}

static void sift_down(uint8_t *items,
                      size_t parent,
                      size_t count,
                      size_t size,
                      sort_compare *compare)
{
    for (size_t child; (child = 2 * parent + 1) < count; parent = child) {
        if (child + 1 < count && compare(items + child * size, items + (child + 1) * size) < 0)
            child++;
        if (compare(items + parent * size, items + child * size) >= 0) return;
        swap(items + parent * size, items + child * size, size);
    }
}

void sort_items(void *items, size_t count, size_t item_bytes, sort_compare *compare)
{
    assert(item_bytes % sizeof(uint64_t) == 0);
    for (size_t i = count / 2; i-- > 0;)
        sift_down(items, i, count, item_bytes, compare);
    while (count-- > 1) {
        swap(items, (uint8_t *)items + count * item_bytes, item_bytes);
        sift_down(items, 0, count, item_bytes, compare);
    }
}
