/* hex.h - hexadecimal digits. Either case is read, and lower case is written. */
#pragma once

#include "base/view.h"

/* The value of a digit, or -1. */
static inline int hex_digit(int c)
{
    if (c >= '0' && c <= '9') return c - '0';
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

/* The value of `count` digits, at most 7, or -1. Reads nothing after a byte that is no digit. */
static inline int hex_number(const void *digits, int count)
{
    int value = 0;
    for (int i = 0; i < count && value >= 0; i++) {
        int digit = hex_digit(((const uint8_t *)digits)[i]);
        value = digit < 0 ? -1 : value * 16 + digit;
    }
    return value;
}

/* Writes two digits for each byte, and no terminator. Returns their end. */
static inline char *hex_put(char *out, const uint8_t *bytes, size_t size)
{
    for (size_t i = 0; i < 2 * size; i++)
        *out++ = "0123456789abcdef"[bytes[i / 2] >> (i % 2 == 0 ? 4 : 0) & 15];
    return out;
}

/* The same in Java's form of a UUID, which has 36 characters: groups of 8, 4, 4, 4 and 12. */
static inline char *hex_put_uuid(char *out, struct uuid id)
{
    for (size_t i = 0; i < sizeof(id.bytes); i += 2) {
        if (i >= 4 && i <= 10) *out++ = '-';
        out = hex_put(out, id.bytes + i, 2);
    }
    return out;
}
