/* real_text.h - the floats and doubles of decoded records, as text. */
#pragma once

#include <stddef.h>

#define REAL_TEXT_BYTES 32

/* What to do if 15 digits do not read back as the same double, or 6 as the same float. */
enum real_digits {
    REAL_FEWEST_DIGITS, /* Add digits until they do. */
    REAL_ALL_DIGITS,    /* Use 17 or 9, as libprotobuf does. It also does for a subnormal float. */
};

#ifdef __cplusplus
extern "C" {
#endif

/* Writes a finite value as "%.*g" does, and returns the size. `single`: the value is a float's.
 * `out` has REAL_TEXT_BYTES; no NUL is added. */
size_t real_text(char *out, double value, bool single, enum real_digits digits);

#ifdef __cplusplus
}
#endif
