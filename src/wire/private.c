/* private.c - see private.h and private_table.h. */
#include "wire/private_table.h"

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "a number begins with its low bytes");

static uint64_t sign_extend(const struct wire_private_field *field, uint64_t number)
{
    if ((field->flags & WIRE_PRIVATE_SIGNED) == 0) return number;
    uint64_t sign = UINT64_C(1) << (8U * field->width - 1);
    return (number ^ sign) - sign;
}

uint64_t wire_private_number(const struct wire_private_field *field, const void *value)
{
    uint64_t number = 0;
    assert(field->encoding <= WIRE_PRIVATE_PRESENT);
    memcpy(&number, (const uint8_t *)value + field->offset, MIN(field->width, sizeof(number)));
    return sign_extend(field, number);
}

/* ---- reading --------------------------------------------------------------------------------- */

static uint64_t read_fixed(struct reader *in, uint32_t width)
{
    uint64_t number = 0;
    for (uint32_t i = 0; i < width; i++)
        number = number << 8 | reader_u8(in);
    return number;
}

static int64_t read_integer(const struct wire_private_field *field, struct reader *in)
{
    int64_t number;
    if (field->encoding == WIRE_PRIVATE_FIXED)
        number = (int64_t)sign_extend(field, read_fixed(in, field->width));
    else if ((field->flags & WIRE_PRIVATE_SIGNED) == 0)
        number = (int64_t)reader_uvarlong(in);
    else
        number = field->width == sizeof(int32_t) ? reader_varint(in) : reader_varlong(in);
    if ((field->flags & WIRE_PRIVATE_NON_NEGATIVE) && number < 0) reader_fail(in, READER_VALUE);
    if (field->flags & WIRE_PRIVATE_MIN) return MAX(number, field->argument);
    return field->flags & WIRE_PRIVATE_MAX ? MIN(number, field->argument) : number;
}

static void read_counters(const struct wire_private_field *field, struct reader *in, uint8_t *slot)
{
    size_t count = reader_u8(in);
    for (size_t i = 0; i < count; i++) {
        uint64_t counter = reader_uvarlong(in);
        if (i < (size_t)field->argument)
            memcpy(slot + i * sizeof(counter), &counter, sizeof(counter));
    }
}

static void read_view(const struct wire_private_field *field, struct reader *in, uint8_t *slot)
{
    uint32_t size = (uint32_t)(field->width == 0 ? reader_left(in) : read_fixed(in, field->width));
    const uint8_t *bytes = reader_take(in, size);
    struct view view = bytes == NULL ? VIEW_EMPTY : view_of(bytes, size);
    memcpy(slot, &view, sizeof(view));
}

static void read_field(const struct wire_private_field *field, struct reader *in, uint8_t *slot)
{
    switch (field->encoding) {
    case WIRE_PRIVATE_FIXED:
    case WIRE_PRIVATE_VARINT: {
        int64_t number = read_integer(field, in);
        memcpy(slot, &number, MIN(field->width, sizeof(number)));
        break;
    }
    case WIRE_PRIVATE_BOOL: *slot = reader_u8(in) != 0; break;
    case WIRE_PRIVATE_BIT:
        *slot = (field->argument == 0 ? reader_u8(in) : in->at[-1] >> field->argument) & 1;
        break;
    case WIRE_PRIVATE_PRESENT: *slot = true; break;
    case WIRE_PRIVATE_UUID:
        for (size_t i = 0; i < sizeof(struct uuid); i++)
            slot[i] = reader_u8(in);
        break;
    case WIRE_PRIVATE_COUNTERS: read_counters(field, in, slot); break;
    default: read_view(field, in, slot);
    }
}

static bool ends_before(const struct wire_private_field *field, const struct reader *in)
{
    if (field->encoding == WIRE_PRIVATE_PRESENT) return reader_left(in) < (size_t)field->argument;
    return (field->flags & WIRE_PRIVATE_OPTIONAL) && reader_left(in) == 0;
}

bool wire_private_decode(const struct wire_private *layout,
                         struct reader *in,
                         struct wire_private_decoded *out)
{
    assert(layout->size_bytes <= sizeof(out->value));
    memset(out->value, 0, layout->size_bytes);
    out->field_count = 0;
    while (out->field_count < layout->field_count && in->fault == READER_OK) {
        const struct wire_private_field *field =
            &wire_private_fields[layout->fields + out->field_count];
        if (ends_before(field, in)) break;
        read_field(field, in, out->value + field->offset);
        out->ends[out->field_count++] = (uint32_t)(in->at - in->start);
    }
    if (layout->exact_size && reader_left(in) > 0) reader_fail(in, READER_TAGS);
    return in->fault == READER_OK;
}

static bool read_struct(const struct wire_private *layout, struct reader *in, void *out)
{
    struct wire_private_decoded decoded;
    if (!wire_private_decode(layout, in, &decoded)) return false;
    if (out != NULL) memcpy(out, decoded.value, layout->size_bytes);
    return true;
}

bool wire_private_read(const struct wire_private *layout, struct view tags, void *out)
{
    struct reader in;
    return reader_find_tag(tags, layout->tag, &in) && read_struct(layout, &in, out);
}

bool wire_private_next(const struct wire_private *layout, struct reader *in, void *out)
{
    return reader_left(in) > 0 && read_struct(layout, in, out);
}

/* ---- writing --------------------------------------------------------------------------------- */

struct writer {
    uint8_t *data; /* NULL: it only measures. */
    size_t size_bytes, room_bytes;
};

static void put_bytes(struct writer *out, const void *bytes, size_t size)
{
    if (out->data != NULL && size > 0) {
        assert(size <= out->room_bytes - out->size_bytes);
        memcpy(out->data + out->size_bytes, bytes, size);
    }
    out->size_bytes += size;
}

static void put_fixed(struct writer *out, uint64_t number, uint32_t width)
{
    uint8_t bytes[sizeof(number)];
    assert(width <= sizeof(bytes));
    store_be64(bytes, number);
    put_bytes(out, bytes + sizeof(bytes) - width, width);
}

static void put_varint(struct writer *out, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        put_fixed(out, number | 0x80, 1);
    put_fixed(out, number, 1);
}

static void put_number(struct writer *out, const struct wire_private_field *field, uint64_t number)
{
    if (field->encoding == WIRE_PRIVATE_VARINT)
        put_varint(out,
                   field->flags & WIRE_PRIVATE_SIGNED ? number << 1 ^ -(number >> 63) : number);
    else if (field->encoding != WIRE_PRIVATE_BIT || field->argument == 0)
        put_fixed(out, number, field->width);
    else if (out->data != NULL)
        out->data[out->size_bytes - 1] |= (uint8_t)(number << field->argument);
}

static void put_fields(struct writer *out, const struct wire_private *layout, const uint8_t *in)
{
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct wire_private_field *field = &wire_private_fields[layout->fields + i];
        const void *slot = in + field->offset;
        if (field->encoding < WIRE_PRIVATE_PRESENT) {
            put_number(out, field, wire_private_number(field, in));
        } else if (field->encoding == WIRE_PRIVATE_PRESENT) {
            if (field->argument > 0 && !*(const bool *)slot) return;
        } else if (field->encoding == WIRE_PRIVATE_UUID) {
            put_bytes(out, slot, sizeof(struct uuid));
        } else if (field->encoding == WIRE_PRIVATE_COUNTERS) {
            put_fixed(out, (uint64_t)field->argument, 1);
            for (int c = 0; c < field->argument; c++)
                put_varint(out, ((const uint64_t *)slot)[c]);
        } else {
            const struct view *view = slot;
            assert(field->width == 0 || view->size >> 8U * field->width == 0);
            put_fixed(out, view->size, field->width);
            put_bytes(out, view->data, view->size);
        }
    }
}

static void put_structs(struct writer *out,
                        const struct wire_private *layout,
                        const uint8_t *items,
                        uint32_t count)
{
    if (layout->tag != 0) {
        struct writer measured = {0};
        assert(count == 1);
        put_fields(&measured, layout, items);
        put_varint(out, layout->tag);
        put_varint(out, measured.size_bytes);
    }
    for (size_t i = 0; i < count; i++)
        put_fields(out, layout, items + i * layout->size_bytes);
}

struct view wire_private_write(const struct wire_private *layout,
                               const void *in,
                               uint8_t *out,
                               size_t room_bytes)
{
    struct writer writer = {.room_bytes = room_bytes};
    writer.data = out;
    put_structs(&writer, layout, in, 1);
    return view_of(out, (uint32_t)writer.size_bytes);
}

struct view wire_private_encode(const struct wire_private *layout,
                                struct arena *arena,
                                const void *items,
                                uint32_t count)
{
    struct writer measured = {0};
    if (count == 0) return VIEW_EMPTY;
    put_structs(&measured, layout, items, count);
    struct writer out = {arena_take(arena, measured.size_bytes), 0, measured.size_bytes};
    if (out.data == NULL) return VIEW_NULL;
    put_structs(&out, layout, items, count);
    return view_of(out.data, (uint32_t)out.size_bytes);
}
