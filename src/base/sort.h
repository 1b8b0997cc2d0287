/* sort.h - sorts an array in place. Unlike qsort() it never allocates, and it orders equal items
 * the same way with every C library. Heapsort: O(n log n), not stable. */
#pragma once

#include "base/base.h"

typedef int sort_compare(const void *a, const void *b);

/* `item_bytes` is a multiple of 8. */
void sort_items(void *items, size_t count, size_t item_bytes, sort_compare *compare);
