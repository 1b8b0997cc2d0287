/* wire_paste_dump.c - dumps with an offset column: xxd, hexdump, od, Wireshark, tcpdump, Netty and
 * `wire show --format rows`. The offsets are validated, so a missing row is noticed. */
#include <ctype.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "text/wire_paste.h"

#define HEX_DIGITS "0123456789abcdefABCDEF"

struct row {
    const char *offset, *data;
    size_t offset_digits, gap, group_digits;
    bool colon;
};

static const char *next_line(const char *at)
{
    at += strcspn(at, "\r\n");
    return at + strspn(at, "\r\n");
}

static bool split_row(const char *at, struct row *out)
{
    at += strspn(at, " \t|");
    if (strncmp(at, "0x", 2) == 0) at += 2;
    *out = (struct row){.offset = at, .offset_digits = strspn(at, HEX_DIGITS)};
    at += out->offset_digits;
    out->colon = *at == ':' || *at == '|';
    at += out->colon;
    out->gap = strspn(at, " \t");
    out->data = at + out->gap;
    out->group_digits = strspn(out->data, HEX_DIGITS);
    return out->offset_digits >= 4 && out->offset_digits <= 8 &&
           (*at == '\0' || isspace((uint8_t)*at));
}

/* The line where the dump begins, or NULL. Strict, because plain hex in groups looks similar. */
static const char *first_row(const char *at)
{
    struct row row;
    while (*at != '\0' && !split_row(at, &row))
        at = next_line(at);
    if (*at == '\0' || row.gap == 0) return NULL;
    bool zero = strspn(row.offset, "0") == row.offset_digits;
    bool aligned = row.offset[row.offset_digits - 1] == '0';
    bool od = zero && (row.offset_digits == 6 || row.offset_digits == 7);
    bool bytes =
        row.group_digits == 2 && strspn(row.data, HEX_DIGITS " ") >= 23 && row.data[5] == ' ';
    return row.colon || od || (zero && bytes) || (aligned && row.gap >= 2 && row.group_digits == 2)
               ? at
               : NULL;
}

bool wire_paste_has_rows(const char *text)
{
    return first_row(text) != NULL;
}

static bool is_octal(const struct row *row)
{
    return !row->colon && row->group_digits % 3 == 0;
}

static void put_group(const char *at, size_t size, const struct row *row, struct out *out)
{
    uint64_t word = strtoull(at, NULL, is_octal(row) ? 8 : 16);
    for (size_t i = 0; i < size; i++) {
        char pair[] = {at[2 * i], at[2 * i + 1], '\0'};
        out_char(out, (char)(row->colon ? strtoul(pair, NULL, 16) : word >> 8 * i));
    }
}

/* Append the row's bytes, up to its text column. od and hexdump print little-endian words. */
static void read_usual_row(const struct row *row, struct out *out)
{
    bool octal = is_octal(row);
    size_t digits_per_byte = octal ? 3 : 2, count = 0;
    for (const char *at = row->data;;) {
        size_t digits = strspn(at, octal ? "01234567" : HEX_DIGITS),
               size = digits / digits_per_byte;
        if (size == 0 || (size > 8 && !row->colon) || digits % digits_per_byte != 0 ||
            digits > row->group_digits)
            return;
        if (at[digits] != '\0' && !isspace((uint8_t)at[digits])) return;
        put_group(at, size, row, out);
        count += size;
        size_t gap = strspn(at + digits, " ");
        at += digits + gap;
        /* hexdump -x, od -tx1 -c */
        bool wide = !row->colon && (digits > 2 || row->offset_digits == 7) && gap == row->gap;
        if (gap != 1 && !wide && !(gap == 2 && count == 8 && digits == 2)) return;
    }
}

/* Cells that look like those of a hex dump, so the caller has to choose. */
static void read_other_row(const struct row *row, enum wire_paste_cells cells, struct out *out)
{
    const char *at = row->data;
    int radix = cells == WIRE_PASTE_BITS ? 2 : cells == WIRE_PASTE_SWAPPED ? 16 : 10;
    while (*at == '-' || isxdigit((uint8_t)*at)) {
        char *end = NULL;
        uint64_t word = strtoull(at, &end, radix);
        size_t digits = (size_t)(end - at), gap = strspn(end, " ");
        size_t size = radix == 16 ? digits / 2 : digits == 5 ? 2 : 1; /* 5: hexdump -d */
        if (end == at || size > 8) return;
        for (size_t i = 0; i < size; i++)
            out_char(out, (char)(word >> 8 * i));
        at = end + gap;
        /* xxd -e aligns a short last word to the right. Other wide gaps precede the text column. */
        size_t next = strspn(at, HEX_DIGITS);
        bool last = radix == 16 && digits == 8 && gap + next == 9 && next % 2 == 0;
        if (radix != 10 && gap != 1 && !last) return;
    }
}

static void read_row(const struct row *row, enum wire_paste_cells cells, struct out *out)
{
    if (cells == WIRE_PASTE_USUAL)
        read_usual_row(row, out);
    else
        read_other_row(row, cells, out);
}

/* Expand a "*" line: repeat the last `period` bytes until there are `size`. */
static bool repeat_row(struct out *out, size_t period, size_t size)
{
    if (period == 0 || size > WIRE_INPUT_MAX || size < out->size_bytes ||
        (size - out->size_bytes) % period != 0)
        return false;
    while (out->size_bytes < size && !out->failed)
        out_char(out, out->text[out->size_bytes - period]);
    return true;
}

/* Read rows until the offsets start again. Returns the rest of the text; NULL: invalid. */
static const char *read_block(const char *at,
                              int radix,
                              enum wire_paste_cells cells,
                              struct out *out)
{
    size_t base = 0, row_bytes = 0;
    bool repeat = false;
    for (; *at != '\0'; at = next_line(at)) {
        struct row row;
        char *end = NULL;
        repeat = repeat || at[strspn(at, " \t")] == '*';
        if (!split_row(at, &row)) continue;
        size_t offset = strtoul(row.offset, &end, radix);
        if (end != row.offset + row.offset_digits) return NULL;
        if (radix == 8 && row.offset_digits != 7) return NULL; /* Only od prints octal. */
        if (out->size_bytes > 0 && offset == 0) break;
        if (out->size_bytes == 0) base = offset;
        size_t position = offset - base;
        if (repeat && !repeat_row(out, row_bytes, position)) return NULL;
        repeat = false;
        /* A final offset removes the padding of the last word. */
        if (row.group_digits == 0 && position < out->size_bytes && out->size_bytes - position < 4)
            out->size_bytes = position;
        if (position != out->size_bytes) return NULL;
        read_row(&row, cells, out);
        row_bytes = out->size_bytes - position;
    }
    return repeat ? NULL : at;
}

/* If `bytes` are a whole TCP packet: the packet from its IP header on, and its payload. */
static bool find_packet(struct view bytes, struct view *packet, struct view *payload)
{
    /* Raw IP, BSD loopback, Ethernet, Linux cooked, VLAN, Linux cooked v2. */
    static const uint32_t link_bytes[] = {0, 4, 14, 16, 18, 20};
    enum { TCP = 6, TCP_BYTES = 20, IPV6_BYTES = 40, ETHERNET_MIN = 60 };
    for (size_t i = 0; i < ARRAY_SIZE(link_bytes) && link_bytes[i] + IPV6_BYTES <= bytes.size;
         i++) {
        const uint8_t *ip = bytes.data + link_bytes[i];
        bool v4 = ip[0] >> 4 == 4 && ip[9] == TCP, v6 = ip[0] >> 4 == 6 && ip[6] == TCP;
        uint32_t header = v4 ? (ip[0] & 15u) * 4 : IPV6_BYTES, left = bytes.size - link_bytes[i];
        uint32_t total = v4 ? load_be16(ip + 2) : IPV6_BYTES + (uint32_t)load_be16(ip + 4);
        if ((!v4 && !v6) || total > left || header + TCP_BYTES > total) continue;
        header += (uint32_t)(ip[header + 12] >> 4) * 4;
        if (header > total || (total < left && bytes.size > ETHERNET_MIN)) continue;
        *packet = view_of(ip, total);
        *payload = view_of(ip + header, total - header);
        return true;
    }
    return false;
}

static void put_captured(struct out *out, struct view packet)
{
    /* Big-endian pcap 2.4 of raw IP. */
    static const uint8_t file[24] = {0xa1, 0xb2, 0xc3, 0xd4, 0, 2, 0, 4, [17] = 4, [23] = 101};
    uint8_t header[16] = {0};
    if (out->size_bytes == 0) out_bytes(out, file, sizeof(file));
    store_be32(header + 8, packet.size);
    store_be32(header + 12, packet.size);
    out_bytes(out, header, sizeof(header));
    out_view(out, packet);
}

bool wire_paste_dump(const char *text, int radix, enum wire_paste_cells cells, struct out *out)
{
    struct out block;
    bool capture = false;
    const char *at = first_row(text);
    out_init(&block, out->mem);
    while (at != NULL && *at != '\0' && !out->failed) {
        out_reset(&block);
        at = read_block(at, radix, cells, &block);
        out->failed = block.failed;
        if (at == NULL) break;
        struct view packet = VIEW_EMPTY, payload = out_so_far(&block);
        bool is_packet = find_packet(payload, &packet, &payload);
        capture = capture || (is_packet && out->size_bytes == 0 && *at != '\0');
        if (!capture) out_view(out, payload);
        if (capture && is_packet) put_captured(out, packet);
    }
    out_free(&block);
    return at != NULL;
}
