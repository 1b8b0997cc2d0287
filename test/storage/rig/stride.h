/* stride.h - which points the crash and fault tests try.
 *
 * Every SWEEP_STRIDE-th one, 5 by default, and with a journal every SWEEP_JOURNAL_STRIDE-th, 149
 * by default. 0 omits those runs. test/storage/sweeps tries more. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

static inline uint64_t stride_step(bool journal)
{
    const char *text = getenv(journal ? "SWEEP_JOURNAL_STRIDE" : "SWEEP_STRIDE");
    if (text != NULL && text[0] != '\0') return strtoull(text, NULL, 10);
    return journal ? 149 : 5;
}

static inline bool stride_covers(bool journal)
{
    return stride_step(journal) > 0;
}

/* The first point, from 1. It varies so that the steps that all scripts share are all tried. */
static inline uint64_t stride_first(const char *name, uint64_t variant, bool journal)
{
    for (; *name != '\0'; name++)
        variant += (uint8_t)*name;
    return 1 + variant % stride_step(journal);
}
