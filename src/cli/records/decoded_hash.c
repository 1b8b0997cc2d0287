/* decoded_hash.c - see decoded_hash.h. */
#include "cli/records/decoded_hash.h"

#include <inttypes.h>

#include "text/json_tree/json_number.h"

#define DEPTH_MAX 1000

/* The shift carries high bits down, so that the sum of an object's members does not cancel. */
static uint64_t mix(uint64_t hash, uint64_t value)
{
    hash = (hash ^ value) * UINT64_C(0x9e3779b97f4a7c15) + 1;
    return hash ^ hash >> 29;
}

static uint64_t of_bytes(char kind, struct view bytes)
{
    uint64_t hash = mix(0, (uint8_t)kind);
    for (uint32_t i = 0; i < bytes.size; i++)
        hash = mix(hash, bytes.data[i]);
    return hash;
}

static uint64_t of_number(const struct json_number *number)
{
    uint64_t hash = mix(0, number->negative && number->count > 0 ? '-' : '+');
    hash = mix(hash, (uint64_t)number->exponent);
    for (int64_t i = 0; i < number->count; i++)
        hash = mix(hash, (uint64_t)json_number_digit(number, i));
    return hash;
}

static uint64_t of_node(const struct json_node *node)
{
    struct json_number number;
    uint64_t elements = mix(0, '['), members = 0;
    switch (node->kind) {
    case JSON_TREE_STRING: return of_bytes('"', json_tree_view(node));
    case JSON_TREE_ARRAY:
        JSON_TREE_ELEMENTS (element, node)
            elements = mix(elements, of_node(element));
        return elements;
    case JSON_TREE_OBJECT:
        JSON_TREE_NAMES (name, node)
            members += mix(mix(of_node(name), ':'), of_node(name + 1));
        return mix(members, '{');
    default:
        return json_number_of(node, &number) ? of_number(&number)
                                             : of_bytes('=', json_tree_view(node));
    }
}

static const char *as_text(uint64_t hash, char out[DECODED_HASH_BYTES])
{
    (void)snprintf(out, DECODED_HASH_BYTES, "%016" PRIx64, hash);
    return out;
}

const char *decoded_hash_of_json(struct mem *mem, struct view json, char out[DECODED_HASH_BYTES])
{
    struct arena arena;
    struct json_tree_error error;
    arena_init(&arena, mem, 0);
    const struct json_node *root =
        json_tree_parse(json, JSON_TREE_VALUE, DEPTH_MAX, &arena, &error);
    uint64_t hash = root != NULL ? of_node(root) : of_bytes('?', json);
    arena_free(&arena);
    return as_text(hash, out);
}

const char *decoded_hash_of_string(struct view bytes, char out[DECODED_HASH_BYTES])
{
    return as_text(of_bytes('"', bytes), out);
}
