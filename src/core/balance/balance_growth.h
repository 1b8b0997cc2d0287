/* balance_growth.h - estimates the write rate of a partition from the sizes of its log. Pure. */
#pragma once

#include "base/base.h"

struct balance_size {
    int32_t broker;
    int64_t bytes;
    int64_t now_ms; /* Monotonic, and above 0. */
};

/* Starts zeroed. */
struct balance_growth {
    struct balance_size last;
    int64_t window_bytes, window_ms;
    int64_t bytes_per_s; /* Over the last complete window; 0 before the first. */
};

/* An interval in which the log has shrunk, or the broker has changed, is left out. */
void balance_growth_add(struct balance_growth *growth, struct balance_size size);
