/* bytes_text.c - see bytes_text.h. */
#include "client/bytes_text.h"

#include <stdio.h>

const char *client_bytes_text(uint64_t bytes, char out[CLIENT_NUMBER_BYTES])
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB"};
    double number = (double)bytes;
    size_t unit = 0;
    while (number >= 1024 && unit + 1 < ARRAY_SIZE(units)) {
        number /= 1024;
        unit++;
    }
    (void)snprintf(out, CLIENT_NUMBER_BYTES, unit == 0 ? "%.0f %s" : "%.1f %s", number,
                   bytes == 1 ? "byte" : units[unit]);
    return out;
}
