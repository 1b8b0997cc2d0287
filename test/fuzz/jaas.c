/* jaas.c - any text as a JAAS entry and as a JAAS file.
 *
 * Checked beside the sanitizers: an error leaves no option, and values are terminated text. */
#include "security/sasl/jaas.h"

#include <string.h>

#include "sys/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void validate(struct jaas jaas)
{
    assert(jaas.error == NULL || (jaas.modules == 0 && jaas.options == NULL && jaas.line > 0));
    for (const struct jaas_option *option = jaas.options; option != NULL; option = option->next) {
        assert(option->module & jaas.modules);
        assert(strlen((const char *)option->value.data) == option->value.size);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mem mem;
    struct arena arena;
    memory_init(&mem, 0);
    arena_init(&arena, &mem, 0);
    validate(jaas_parse_entry(&arena, view_of(data, (uint32_t)size)));
    validate(jaas_parse_file(&arena, view_of(data, (uint32_t)size), VIEW("KafkaServer")));
    assert(arena.used_bytes <= 1024 + 64 * size);
    arena_free(&arena);
    return 0;
}
