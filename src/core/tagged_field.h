/* tagged_field.h - writing a tagged field that no schema has. reader_find_tag() reads it. */
#pragma once

#include "base/arena.h"

/* The `tags` of a struct whose only tagged field is this one, in `arena`. Null: out of memory. */
MUST_USE struct view tagged_field_encode(struct arena *arena, uint32_t tag, struct view value);
