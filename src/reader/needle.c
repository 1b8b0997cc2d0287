/* needle.c - see needle.h. */
#include "reader/needle.h"

#include <string.h>

#include "base/bytes.h"
#include "base/hex.h"
#include "text/json_tree/json_number.h"

#define ESCAPE_BYTES 6
#define PROBES       4u
#define BLOCK_BYTES  32u
#define FIRST_BITS   UINT64_C(0x0101010101010101) /* Of each byte. */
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

static void add_bytes(struct needle *needle, struct view text)
{
    for (uint32_t i = 0; i < text.size; i++) {
        uint8_t byte = text.data[i];
        if (byte >= 0x80)
            needle->has_non_ascii = true;
        else
            needle->has_ascii[byte] = needle->has_ascii[byte ^ case_bit(needle, byte)] = true;
    }
}

struct needle needle_of(struct view text, bool ignores_case, const char *excluded)
{
    struct needle needle = {.value = VIEW_NULL, .ignores_case = ignores_case};
    for (uint32_t i = 0, start = 0; i < text.size; i++) {
        if (!has_one_spelling(text.data[i], ignores_case) || strchr(excluded, text.data[i]) != NULL)
            start = i + 1;
        else if (i + 1 - start > needle.text.size)
            needle.text = view_of(text.data + start, i + 1 - start);
    }
    add_bytes(&needle, needle.text);
    return needle;
}

struct needle needle_of_member(struct view name,
                               struct view value,
                               const struct json_number *number)
{
    struct needle needle = needle_of(name, false, "");
    if (needle.text.size < name.size || needle_of(value, false, "").text.size < value.size)
        needle.text = VIEW_EMPTY;
    needle.value = value;
    needle.number = number;
    add_bytes(&needle, value);
    return needle;
}

static const uint8_t *skip_space(const uint8_t *at, const uint8_t *end)
{
    while (at < end && *at <= ' ')
        at++;
    return at;
}

static bool has_number(const struct json_number *wanted, const uint8_t *at, const uint8_t *end)
{
    struct json_number found;
    const uint8_t *last = at;
    while (last < end && ((*last >= '0' && *last <= '9') || *last == '.' || *last == '-' ||
                          *last == '+' || (*last | CASE_BIT) == 'e'))
        last++;
    return json_number_parse((const char *)at, (size_t)(last - at), &found) &&
           json_number_compare(&found, wanted) == 0;
}

/* `at` follows the name. */
static bool has_value(const struct needle *needle, const uint8_t *at, const uint8_t *end)
{
    struct view value = needle->value;
    if (at == end || *at != '"') return false;
    at = skip_space(at + 1, end);
    if (at == end || *at != ':') return false;
    at = skip_space(at + 1, end);
    if (at < end && *at == '[') return true;
    at += at < end && *at == '"';
    if (needle->number != NULL) return has_number(needle->number, at, end);
    if ((size_t)(end - at) <= value.size) return false;
    uint8_t next = at[value.size];
    return (next == '"' || next == ',' || next == '}' || next <= ' ') &&
           view_equal(view_of(at, value.size), value);
}

static bool is_at(const struct needle *needle, const uint8_t *at, const uint8_t *end)
{
    if (*at == '\\') { /* No needle has one. */
        int unit = end - at >= ESCAPE_BYTES && at[1] == 'u' ? hex_number(at + 2, 4) : -1;
        return unit >= 0x80 ? needle->has_non_ascii : unit >= 0 && needle->has_ascii[unit];
    }
    if ((size_t)(end - at) < needle->text.size) return false;
    for (uint32_t i = 0; i < needle->text.size; i++) {
        uint8_t byte = needle->text.data[i];
        if (at[i] != byte && (at[i] ^ byte) != case_bit(needle, byte)) return false;
    }
    return needle->value.null || has_value(needle, at + needle->text.size, end);
}

static lanes load(const uint8_t *at)
{
    lanes loaded;
    memcpy(&loaded, at, sizeof(loaded));
    return loaded;
}

/* Four bytes of the needle, each in every lane. */
struct probes {
    uint32_t at[PROBES];
    lanes value[PROBES];
    lanes bit; /* Is set in every byte before the comparison. */
};

/* The ids of one topic often begin alike, so most probes are near the end. */
static struct probes probes_of(const struct needle *needle)
{
    uint32_t last = needle->text.size - 1;
    struct probes probes = {
        .at = {0, last / 2, last - last / 4, last},
        .bit = (lanes){0}
          + (uint8_t)(needle->ignores_case ? CASE_BIT : 0)
    };
    for (uint32_t i = 0; i < PROBES; i++)
        probes.value[i] = probes.bit | needle->text.data[probes.at[i]];
    return probes;
}

static inline lanes fits(const struct probes *probes, uint32_t i, const uint8_t *at, bool folds)
{
    lanes bytes = load(at + probes->at[i]);
    return (lanes)((folds ? bytes | probes->bit : bytes) == probes->value[i]);
}

/* The lanes in which the needle or an escape may begin. */
static inline halves look(const struct probes *probes, const uint8_t *at, bool folds)
{
    return (halves)((fits(probes, 0, at, folds) & fits(probes, 1, at, folds) &
                     fits(probes, 2, at, folds) & fits(probes, 3, at, folds)) |
                    (lanes)(load(at) == '\\'));
}

/* Returns the first block before `stop` that has a candidate, or else the first that is not before.
 */
static inline const uint8_t *pass_blocks(const struct probes *probes,
                                         const uint8_t *at,
                                         const uint8_t *stop,
                                         bool folds)
{
    for (; at < stop; at += BLOCK_BYTES) {
        halves hits = look(probes, at, folds) | look(probes, at + sizeof(lanes), folds);
        if ((hits[0] | hits[1]) != 0) break;
    }
    return at;
}

/* NULL: no candidate of the block is one. */
static const uint8_t *check_block(const struct needle *needle,
                                  const struct probes *probes,
                                  const uint8_t *block,
                                  const uint8_t *end)
{
    const halves hits[] = {look(probes, block, true), look(probes, block + sizeof(lanes), true)};
    for (uint32_t word = 0; word < BLOCK_BYTES; word += sizeof(uint64_t))
        for (uint64_t bits =
                 __builtin_bswap64(load_be64((const uint8_t *)hits + word)) & FIRST_BITS;
             bits != 0; bits &= bits - 1) {
            const uint8_t *at = block + word + __builtin_ctzll(bits) / 8;
            if (is_at(needle, at, end)) return at;
        }
    return NULL;
}

/* memmem() would need a second pass for the escapes, and cannot ignore case. */
uint32_t needle_find(const struct needle *needle, struct view bytes)
{
    if (needle->text.size == 0 || bytes.size == 0) return 0;
    const uint8_t *at = bytes.data, *end = at + bytes.size;
    const uint8_t *stop = end - MIN((size_t)needle->text.size + BLOCK_BYTES, (size_t)bytes.size);
    const struct probes probes = probes_of(needle);
    for (;; at += BLOCK_BYTES) {
        at = needle->ignores_case ? pass_blocks(&probes, at, stop, true)
                                  : pass_blocks(&probes, at, stop, false);
        if (at >= stop) break;
        const uint8_t *found = check_block(needle, &probes, at, end);
        if (found != NULL) return (uint32_t)(found - bytes.data);
    }
    for (uint8_t first = needle->text.data[0] | CASE_BIT; at < end; at++)
        if (((*at | CASE_BIT) == first || *at == '\\') && is_at(needle, at, end)) break;
    return (uint32_t)(at - bytes.data);
}
