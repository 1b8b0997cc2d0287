/* tagged_field.c - see tagged_field.h. */
#include "core/tagged_field.h"

#include "core/join.h"

struct view tagged_field_encode(struct arena *arena, uint32_t tag, struct view value)
{
    const uint32_t numbers[] = {tag, value.size};
    uint8_t varints[10];
    uint32_t size = 0;
    for (size_t i = 0; i < ARRAY_SIZE(numbers); i++) {
        uint32_t rest = numbers[i];
        for (; rest >= 0x80; rest >>= 7)
            varints[size++] = (uint8_t)(rest | 0x80);
        varints[size++] = (uint8_t)rest;
    }
    return JOIN(arena, view_of(varints, size), value);
}
