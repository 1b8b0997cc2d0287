/* group_record.c - encodes and decodes the records of __consumer_offsets. */
#include "base/bytes.h"
#include "base/reader.h"
#include "core/group/group_internal.h"

bool group_record_put(struct step *step,
                      const struct wire_message *key_message,
                      const void *key,
                      struct step_part value)
{
    struct step_part k = {key_message, key, .version = key_message->version_max};
    if (step_room(step) == 0 || !step_encode_now(step, &k)) return false;
    if (value.value == NULL) return step_add_keyed(step, k, (struct step_part){.bytes = VIEW_NULL});
    return step_encode_now(step, &value) && step_add_keyed(step, k, value);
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
