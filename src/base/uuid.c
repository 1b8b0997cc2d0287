/* uuid.c - see uuid.h. */
#include "base/uuid.h"

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void uuid_to_base64(struct uuid uuid, void *out)
{
    for (uint32_t i = 0; i < UUID_BASE64_BYTES; i++) {
        uint32_t bit = 6 * i;
        uint32_t byte = bit / 8;
        uint32_t pair = (uint32_t)uuid.bytes[byte] << 8 | (byte < 15 ? uuid.bytes[byte + 1] : 0);
        ((char *)out)[i] = digits[pair >> (10 - bit % 8) & 63];
    }
}

bool uuid_from_base64(struct view text, struct uuid *out)
{
    uint32_t bits = 0;
    uint32_t bit_count = 0;
    uint32_t at = 0;
    if (text.size != UUID_BASE64_BYTES) return false;
    for (uint32_t i = 0; i < text.size; i++) {
        uint32_t digit = 0;
        while (digit < 64 && digits[digit] != (char)text.data[i])
            digit++;
        if (digit == 64) return false;
        bits = bits << 6 | digit;
        bit_count += 6;
        if (bit_count < 8) continue;
        bit_count -= 8;
        out->bytes[at++] = (uint8_t)(bits >> bit_count);
    }
    return true;
}
