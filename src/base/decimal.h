/* decimal.h - parses unsigned decimal numbers: digits only, without a sign or spaces. */
#pragma once

#include "base/view.h"

/* The number of digits that `text` begins with. */
static inline uint32_t decimal_digits(struct view text)
{
    uint32_t count = 0;
    while (count < text.size && text.data[count] >= '0' && text.data[count] <= '9')
        count++;
    return count;
}

/* The value of all of `text`; -1 if it is empty, has another character, or exceeds `max`. */
static inline int64_t decimal_parse(struct view text, int64_t max)
{
    int64_t value = 0;
    if (text.size == 0 || decimal_digits(text) != text.size) return -1;
    for (uint32_t i = 0; i < text.size; i++) {
        int digit = text.data[i] - '0';
        if (digit > max || value > (max - digit) / 10) return -1;
        value = value * 10 + digit;
    }
    return value;
}
