/* group_record.c - encodes and decodes the records of __consumer_offsets. */
#include "base/bytes.h"
#include "base/reader.h"
#include "core/group/group_internal.h"

/* Upper bounds for what a batch needs besides the keys and values. */
#define BATCH_OVERHEAD_BYTES  128u
#define RECORD_OVERHEAD_BYTES 20u

bool group_record_put(struct step *step,
                      const struct wire_message *key_message,
                      const void *key,
                      struct step_part value)
{
    static const struct step_part none = {.bytes.null = true};
    struct step_part k = {key_message, key, .version = key_message->version_max};
    if (step_room(step) == 0) return false;
    if (step->record_count == 0) step->record_bytes = 0;
    /* Each key repeats the group id, so a small request could otherwise take much memory. */
    if (step->record_bytes > step->batch_bytes_max) {
        step->unencodable = true;
        return step_add_keyed(step, none, none);
    }
    if (value.value == NULL) value = none;
    if (!step_encode_now(step, &k) || (value.value != NULL && !step_encode_now(step, &value)))
        return false;
    step->record_bytes += (size_t)k.bytes.size + value.bytes.size;
    return step_add_keyed(step, k, value);
}

static size_t batch_bytes(const struct step *step)
{
    if (step->record_count == 0) return 0;
    return BATCH_OVERHEAD_BYTES + (size_t)step->record_count * RECORD_OVERHEAD_BYTES +
           step->record_bytes;
}

bool group_step_is_full(const struct step *step)
{
    return step_room(step) == 0 || batch_bytes(step) > step->batch_bytes_max / 2;
}

bool group_step_is_too_large(const struct step *step)
{
    return step_room(step) == 0 || step->unencodable || batch_bytes(step) > step->batch_bytes_max;
}

enum groups_result group_record_decode(struct arena *arena,
                                       const struct wire_message *message,
                                       struct view bytes,
                                       const void **out)
{
    *out = NULL;
    if (bytes.null) return GROUPS_OK;
    struct reader in = reader_of(bytes);
    int16_t prefix = (int16_t)reader_be16(&in); /* A key's type, or a value's version. */
    bool value = message->kind == WIRE_COORDINATOR_VALUE;
    const struct wire_form *form = wire_form(message, value ? prefix : message->version_min);
    if (form == NULL || in.fault != READER_OK) return GROUPS_E_FAULT;
    void *decoded = arena_get(arena, message->size_bytes);
    if (decoded == NULL || !wire_decode(&in, form, arena, decoded))
        return arena->failed ? GROUPS_E_MEMORY : GROUPS_E_FAULT;
    *out = decoded;
    return GROUPS_OK;
}
