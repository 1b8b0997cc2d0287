/* balance_growth.c - see balance_growth.h. */
#include "core/balance/balance_growth.h"

#define WINDOW_MS 2000

void balance_growth_add(struct balance_growth *growth, struct balance_size size)
{
    struct balance_size last = growth->last;
    growth->last = size;
    if (last.now_ms == 0 || last.broker != size.broker || size.bytes < last.bytes) return;
    growth->window_bytes += size.bytes - last.bytes;
    growth->window_ms += size.now_ms - last.now_ms;
    if (growth->window_ms < WINDOW_MS) return;
    growth->bytes_per_s = growth->window_bytes * 1000 / growth->window_ms;
    growth->window_bytes = growth->window_ms = 0;
}
