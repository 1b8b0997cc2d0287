/* view_sort.c - see view_sort.h. */
#include "base/view_sort.h"

#include "base/sort.h"

static int compare_views(const void *a, const void *b)
{
    return view_compare(*(const struct view *)a, *(const struct view *)b);
}

void view_sort(struct view *views, uint32_t count)
{
    sort_items(views, count, sizeof(*views), compare_views);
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
