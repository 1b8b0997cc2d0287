/* view_sort.c - heapsort: no memory, no bad case that a client could choose. */
#include "base/view_sort.h"

/* Down to a leaf, then back up: half the comparisons, because most items belong near a leaf. */
static void sift(struct view *heap, uint32_t root, uint32_t count)
{
    struct view moving = heap[root];
    uint32_t at = root;
    for (uint32_t child; (child = 2 * at + 1) < count; at = child) {
        if (child + 1 < count && view_compare(heap[child], heap[child + 1]) < 0) child++;
        heap[at] = heap[child];
    }
    for (; at > root && view_compare(heap[(at - 1) / 2], moving) < 0; at = (at - 1) / 2)
        heap[at] = heap[(at - 1) / 2];
    heap[at] = moving;
}

void view_sort(struct view *views, uint32_t count)
{
    for (uint32_t i = count / 2; i > 0; i--)
        sift(views, i - 1, count);
    for (uint32_t end = count; end > 1; end--) {
        struct view last = views[end - 1];
        views[end - 1] = views[0];
        views[0] = last;
        sift(views, 0, end - 1);
    }
}

bool view_sort_contains(const struct view *views, uint32_t count, struct view wanted)
{
    for (uint32_t low = 0, high = count; low < high;) {
        uint32_t middle = low + (high - low) / 2;
        int order = view_compare(views[middle], wanted);
        if (order == 0) return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}
