/* stride.h - which points the crash and fault tests try.
 *
 * Every SWEEP_STRIDE-th one, 5 by default. test/storage/sweeps tries them all. */
#pragma once

#include <stdint.h>
#include <stdlib.h>

static inline uint64_t stride_step(void)
{
    const char *text = getenv("SWEEP_STRIDE");
    uint64_t step = text == NULL ? 0 : strtoull(text, NULL, 10);
    return step == 0 ? 5 : step;
}

/* The first point, from 1. It varies so that the steps that all scripts share are all tried. */
static inline uint64_t stride_first(const char *name, uint64_t variant)
{
    for (; *name != '\0'; name++)
        variant += (uint8_t)*name;
    return 1 + variant % stride_step();
}
