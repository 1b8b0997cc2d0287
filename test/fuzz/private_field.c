/* private_field.c - any bytes as the value of a private tagged field. The first byte chooses the
 * field, and the same bytes are also searched for it as a struct's tagged fields.
 *
 * Checked beside the sanitizers: a value that is written again can be read, and is then stable; its
 * JSON is valid; and no memory is kept. */
#include "fuzz.h"

#include "sys/memory.h"
#include "text/json_tree/json_tree.h"
#include "text/private_value.h"

#define JSON_DEPTH_MAX 16

static void write_again(const struct wire_private *layout, struct arena *arena, const void *value)
{
    struct wire_private_decoded again = {0};
    struct view written = wire_private_encode(layout, arena, value, 1);
    assert(!written.null && wire_private_read(layout, written, again.value));
    assert(view_equal(wire_private_encode(layout, arena, again.value, 1), written));
}

static void print(const struct wire_private *layout, struct arena *arena, struct view bytes)
{
    struct json_tree_error error;
    struct out json;
    struct json_writer writer = {.out = &json};
    out_init(&json, arena->mem);
    JSON_PUT(&writer, JSON_OBJECT(NULL));
    private_value_json(&writer, layout, bytes);
    json_writer_end(&writer);
    assert(json_tree_parse(out_so_far(&json), JSON_TREE_STRICT, JSON_DEPTH_MAX, arena, &error) !=
           NULL);
    out_free(&json);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mem mem;
    struct arena arena;
    struct wire_private_decoded decoded;
    if (size == 0) return 0;
    const struct wire_private *layout =
        wire_private_layouts[wire_private_places[data[0] % wire_private_place_count].layout];
    struct view bytes = view_of(data + 1, (uint32_t)size - 1);
    struct reader in = reader_of(bytes);
    memory_init(&mem, 0);
    arena_init(&arena, &mem, 0);
    if (wire_private_decode(layout, &in, &decoded)) {
        write_again(layout, &arena, decoded.value);
        print(layout, &arena, bytes);
    }
    if (wire_private_read(layout, bytes, decoded.value)) write_again(layout, &arena, decoded.value);
    arena_free(&arena);
    assert(mem_used(&mem) == 0);
    return 0;
}
