/* sort.c - see sort.h. */
#include "base/sort.h"

#include <string.h>

struct heap {
    uint8_t *items;
    size_t item_bytes;
    sort_compare *compare; /* NULL: `compare_with` applies. */
    sort_compare_with *compare_with;
    const void *context;
};

static inline bool is_less(const struct heap *heap, size_t i, size_t k)
{
    const uint8_t *a = heap->items + i * heap->item_bytes;
    const uint8_t *b = heap->items + k * heap->item_bytes;
    return (heap->compare != NULL ? heap->compare(a, b) : heap->compare_with(a, b, heap->context)) <
           0;
}

static inline void swap_bytes(uint8_t *a, uint8_t *b, size_t size)
{
    uint64_t word;
    memcpy(&word, a, size);
    memcpy(a, b, size);
    memcpy(b, &word, size);
}

static inline void swap(const struct heap *heap, size_t i, size_t k)
{
    size_t size = heap->item_bytes;
    uint8_t *a = heap->items + i * size;
    uint8_t *b = heap->items + k * size;
    size_t at = 0;
    for (; at + sizeof(uint64_t) <= size; at += sizeof(uint64_t))
        swap_bytes(a + at, b + at, sizeof(uint64_t));
    if (at < size) swap_bytes(a + at, b + at, sizeof(uint32_t));
}

/* Finds the path to a leaf first, then the item's place on it from below. That takes half the
 * comparisons of a search from above, because most items belong near a leaf, and finds the same
 * place. */
static void sift_down(const struct heap *heap, size_t root, size_t count)
{
    size_t at = root;
    unsigned depth = 0;
    for (size_t child = 2 * at + 1; child < count; child = 2 * at + 1, depth++)
        at = child + (child + 1 < count && is_less(heap, child, child + 1));
    for (; depth > 0 && !is_less(heap, root, at); depth--)
        at = (at - 1) / 2;
    while (depth-- > 0) {
        size_t child = ((at + 1) >> depth) - 1;
        swap(heap, root, child);
        root = child;
    }
}

static void sort(const struct heap *heap, size_t count)
{
    assert(heap->item_bytes % sizeof(uint32_t) == 0);
    for (size_t i = count / 2; i-- > 0;)
        sift_down(heap, i, count);
    while (count-- > 1) {
        swap(heap, 0, count);
        sift_down(heap, 0, count);
    }
}

void sort_items(void *items, size_t count, size_t item_bytes, sort_compare *compare)
{
    assert(compare != NULL);
    sort(&(struct heap){items, item_bytes, compare, NULL, NULL}, count);
}

void sort_items_with(void *items,
                     size_t count,
                     size_t item_bytes,
                     sort_compare_with *compare,
                     const void *context)
{
    sort(&(struct heap){items, item_bytes, NULL, compare, context}, count);
}
