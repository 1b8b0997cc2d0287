/* needle.c - see needle.h. */
#include "reader/needle.h"

#include <string.h>

#include "base/hex.h"

#define ESCAPE_BYTES 6u
#define CASE_BIT     0x20u

typedef uint8_t lanes __attribute__((vector_size(16)));
typedef uint64_t halves __attribute__((vector_size(16)));

static bool is_letter(uint8_t byte)
{
    return (byte | CASE_BIT) >= 'a' && (byte | CASE_BIT) <= 'z';
}

static uint8_t case_bit(const struct needle *needle, uint8_t byte)
{
    return needle->ignores_case && is_letter(byte) ? CASE_BIT : 0;
}

/* Unicode folds the Kelvin sign to k, and the long s to s. */
static bool has_one_spelling(uint8_t byte, bool ignores_case)
{
    if (byte < ' ' || byte == '"' || byte == '\\' || byte == '/') return false;
    return !ignores_case || (byte < 0x80 && (byte | CASE_BIT) != 'k' && (byte | CASE_BIT) != 's');
}

struct needle needle_of(struct view text, bool ignores_case, const char *excluded)
{
    struct needle needle = {.ignores_case = ignores_case};
    for (uint32_t i = 0, start = 0; i < text.size; i++) {
        if (!has_one_spelling(text.data[i], ignores_case) || strchr(excluded, text.data[i]) != NULL)
            start = i + 1;
        else if (i + 1 - start > needle.text.size)
            needle.text = view_of(text.data + start, i + 1 - start);
    }
    for (uint32_t i = 0; i < needle.text.size; i++) {
        uint8_t byte = needle.text.data[i];
        if (byte >= 0x80)
            needle.has_non_ascii = true;
        else
            needle.has_ascii[byte] = needle.has_ascii[byte ^ case_bit(&needle, byte)] = true;
    }
    return needle;
}

static bool is_at(const struct needle *needle, const uint8_t *at, uint32_t left)
{
    if (*at == '\\') { /* No needle has one. */
        int unit = left >= ESCAPE_BYTES && at[1] == 'u' ? hex_number(at + 2, 4) : -1;
        return unit >= 0x80 ? needle->has_non_ascii : unit >= 0 && needle->has_ascii[unit];
    }
    if (left < needle->text.size) return false;
    for (uint32_t i = 0; i < needle->text.size; i++) {
        uint8_t byte = needle->text.data[i];
        if (((at[i] ^ byte) & ~case_bit(needle, byte)) != 0) return false;
    }
    return true;
}

static lanes load(const uint8_t *at)
{
    lanes loaded;
    memcpy(&loaded, at, sizeof(loaded));
    return loaded;
}

/* One byte of the needle, in every lane. */
struct probe {
    uint32_t at;
    lanes bit, value;
};

static struct probe probe_at(const struct needle *needle, uint32_t at)
{
    uint8_t byte = needle->text.data[at], bit = case_bit(needle, byte);
    return (struct probe){at, (lanes){0} + bit, (lanes){0} + (uint8_t)(byte | bit)};
}

static lanes fits(const struct probe *probe, const uint8_t *at)
{
    return (lanes)((load(at + probe->at) | probe->bit) == probe->value);
}

/* Compares the first, middle and last byte at 16 positions at once. memmem() would need a second
 * pass for the escapes, and cannot ignore case. */
uint32_t needle_find(const struct needle *needle, struct view bytes)
{
    uint32_t size = needle->text.size, at = 0;
    if (size == 0) return 0;
    const struct probe first = probe_at(needle, 0), middle = probe_at(needle, size / 2),
                       last = probe_at(needle, size - 1);
    for (; (uint64_t)at + size + sizeof(lanes) <= bytes.size; at += sizeof(lanes)) {
        const uint8_t *block = bytes.data + at;
        lanes hits = (fits(&first, block) & fits(&middle, block) & fits(&last, block)) |
                     (lanes)((load(block) == '\\') & (load(block + 1) == 'u'));
        if ((((halves)hits)[0] | ((halves)hits)[1]) == 0) continue;
        for (uint32_t i = 0; i < sizeof(lanes); i++)
            if (hits[i] != 0 && is_at(needle, block + i, bytes.size - at - i)) return at + i;
    }
    while (at < bytes.size && !is_at(needle, bytes.data + at, bytes.size - at))
        at++;
    return at;
}
