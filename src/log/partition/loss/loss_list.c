/* loss_list.c - see loss_list.h. */
#include "log/partition/loss/loss_list.h"

#include <string.h>

bool loss_list_reserve(struct mem *mem, struct loss_list *list, uint32_t more)
{
    if (list->capacity - list->count >= more) return true;
    uint32_t capacity = MAX(list->count + more, 2 * list->capacity);
    struct log_loss *items = mem_take(mem, capacity * sizeof(*items));
    if (items == NULL) return false;
    if (list->count > 0) memcpy(items, list->items, list->count * sizeof(*items));
    mem_put(mem, list->items, list->capacity * sizeof(*items));
    list->items = items;
    list->capacity = capacity;
    return true;
}

static bool follows(const struct log_loss *a, const struct log_loss *b)
{
    return a->start != b->start ? a->start > b->start : a->end > b->end;
}

bool loss_list_add(struct mem *mem, struct loss_list *list, const struct log_loss *loss)
{
    assert(loss->start <= loss->end);
    if (!loss_list_reserve(mem, list, 1)) return false;
    uint32_t at = list->count++;
    for (; at > 0 && follows(&list->items[at - 1], loss); at--)
        list->items[at] = list->items[at - 1];
    list->items[at] = *loss;
    return true;
}

void loss_list_remove(struct loss_list *list, const struct log_loss *loss)
{
    uint32_t at = (uint32_t)(loss - list->items);
    assert(at < list->count);
    list->count--;
    memmove(&list->items[at], &list->items[at + 1], (list->count - at) * sizeof(*loss));
}

struct log_loss *loss_list_find(const struct loss_list *list, enum log_loss_place place)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (list->items[i].place == place) return &list->items[i];
    return NULL;
}

void loss_list_free(struct mem *mem, struct loss_list *list)
{
    mem_put(mem, list->items, list->capacity * sizeof(list->items[0]));
    *list = (struct loss_list){0};
}
