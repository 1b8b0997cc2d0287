/* fuzz.h - what several targets share. */
#pragma once

#include <string.h>

#include "base/view.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Takes the bytes before the next separator, or else all, from `rest`. */
static inline struct view fuzz_until(struct view *rest, struct view separator)
{
    const uint8_t *mark = memmem(rest->data, rest->size, separator.data, separator.size);
    struct view part =
        view_of(rest->data, mark != NULL ? (uint32_t)(mark - rest->data) : rest->size);
    uint32_t taken = MIN(part.size + separator.size, rest->size);
    *rest = view_of(rest->data + taken, rest->size - taken);
    return part;
}
