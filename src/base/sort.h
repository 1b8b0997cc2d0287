/* sort.h - sorts an array in place. Unlike qsort() it never allocates, and it orders equal items
 * the same way with every C library. Heapsort: O(n log n) for any input, not stable. */
#pragma once

#include "base/base.h"

typedef int sort_compare(const void *a, const void *b);
typedef int sort_compare_with(const void *a, const void *b, const void *context);

/* `item_bytes` is a multiple of 4. */
void sort_items(void *items, size_t count, size_t item_bytes, sort_compare *compare);

/* The same, for a comparison that needs `context`. */
void sort_items_with(void *items,
                     size_t count,
                     size_t item_bytes,
                     sort_compare_with *compare,
                     const void *context);
