/* loss_list.h - an array of losses, in the order of their offsets. Any thread; no I/O. */
#pragma once

#include "base/mem.h"
#include "log/log_damage.h"

/* Starts zeroed. */
struct loss_list {
    struct log_loss *items;
    uint32_t count, capacity;
};

/* Reserve room for `more` entries. False: no memory, and nothing has changed. */
MUST_USE bool loss_list_reserve(struct mem *mem, struct loss_list *list, uint32_t more);

/* Add a copy of `loss`. False: no memory, which cannot happen if room was reserved. */
MUST_USE bool loss_list_add(struct mem *mem, struct loss_list *list, const struct log_loss *loss);

/* `loss` points into the list. */
void loss_list_remove(struct loss_list *list, const struct log_loss *loss);

/* The first entry of this place, or NULL. */
struct log_loss *loss_list_find(const struct loss_list *list, enum log_loss_place place);

void loss_list_free(struct mem *mem, struct loss_list *list);
