/* repair.c - see repair.h. */
#include "wire/repair.h"

#include "base/limits.h"
#include "base/utf8_repair.h"
#include "wire/form.h"

/* A struct or an array that is copied before its first change: handlers may share theirs. */
struct block {
    struct arena *arena;
    uint32_t from_bytes; /* Shorter strings stay as they are. */
    const uint8_t *original;
    size_t size_bytes;
    uint8_t *copy;
};

static void block_set(struct block *block, size_t offset, const void *value, size_t size_bytes)
{
    if (block->copy == NULL) {
        block->copy = arena_take(block->arena, block->size_bytes);
        if (block->copy == NULL) return; /* The arena has failed. */
        memcpy(block->copy, block->original, block->size_bytes);
    }
    memcpy(block->copy + offset, value, size_bytes);
}

static void repair_struct(struct block *block, size_t offset, const struct wire_form *form);

static void repair_string(struct block *block, size_t offset)
{
    const struct view *text = (const void *)(block->original + offset);
    if (text->null || text->size < block->from_bytes) return;
    struct view repaired = utf8_repair(block->arena, *text, WIRE_STRING_MAX);
    if (repaired.data != text->data || repaired.size != text->size)
        block_set(block, offset, &repaired, sizeof(repaired));
}

/* The slot at `offset` points to `count` structs of `form`, or to strings if that is NULL. */
static void repair_items(struct block *block,
                         size_t offset,
                         int32_t count,
                         const struct wire_form *form)
{
    struct block items = {.arena = block->arena, .from_bytes = block->from_bytes};
    memcpy(&items.original, block->original + offset, sizeof(items.original));
    if (items.original == NULL || count <= 0) return;
    size_t item_bytes = form != NULL ? wire_form_shape(form)->size_bytes : sizeof(struct view);
    items.size_bytes = (size_t)count * item_bytes;
    for (size_t at = 0; at < items.size_bytes; at += item_bytes) {
        if (form != NULL)
            repair_struct(&items, at, form);
        else
            repair_string(&items, at);
    }
    if (items.copy != NULL) block_set(block, offset, &items.copy, sizeof(items.copy));
}

static int32_t array_count(const struct block *block, size_t offset)
{
    _Static_assert(offsetof(struct wire_array, items) == 0, "repair_items takes an array's slot");
    const struct wire_array *array = (const void *)(block->original + offset);
    return array->count;
}

static void repair_field(struct block *block, size_t struct_offset, const struct wire_op *op)
{
    size_t at = struct_offset + op->offset;
    switch (op->code) {
    case WIRE_OP_STRING: repair_string(block, at); break;
    case WIRE_OP_STRUCT: repair_struct(block, at, wire_op_form(op)); break;
    case WIRE_OP_STRUCT_OR_NULL: repair_items(block, at, 1, wire_op_form(op)); break;
    case WIRE_OP_ARRAY_STRUCT:
        repair_items(block, at, array_count(block, at), wire_op_form(op));
        break;
    case WIRE_OP_ARRAY_STRING:
        if (op->type == WIRE_STRING) repair_items(block, at, array_count(block, at), NULL);
        break;
    default: break;
    }
}

static void repair_struct(struct block *block, size_t offset, const struct wire_form *form)
{
    for (uint32_t i = form->absent_count; i < form->op_count; i++)
        repair_field(block, offset, &wire_form_ops(form)[i]);
    for (uint32_t i = 0; i < form->tagged_count; i++)
        repair_field(block, offset, &wire_form_tagged(form)[i].op);
}

static const void *repair(const struct wire_form *form,
                          const void *in,
                          struct arena *arena,
                          uint32_t from_bytes)
{
    struct block block = {arena, from_bytes, in, wire_form_shape(form)->size_bytes, NULL};
    repair_struct(&block, 0, form);
    if (arena->failed) return NULL;
    return block.copy != NULL ? block.copy : in;
}

const void *wire_repair_lengths(const struct wire_form *form, const void *in, struct arena *arena)
{
    return repair(form, in, arena, WIRE_STRING_MAX + 1);
}

const void *wire_repair_utf8(const struct wire_form *form, const void *in, struct arena *arena)
{
    return repair(form, in, arena, 1);
}
