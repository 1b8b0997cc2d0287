/* registry_topic.c - records of _schemas, one a line, with a tab between key and value.
 *
 * Checked beside the sanitizers: a record that is written again can be read, and means the same;
 * the records can be applied again after the image is cleared; and no memory is kept. */
#include "fuzz.h"

#include "broker/registry/record_json.h"
#include "sys/memory.h"

static void write_again(struct json_tokener *tokener,
                        struct arena *arena,
                        const struct registry_record *record)
{
    struct registry_record again;
    struct out key;
    struct out value;
    out_init(&key, arena->mem);
    out_init(&value, arena->mem);
    record_json_key(&key, record);
    if (!record->tombstone) record_json_value(&value, record);
    assert(record_json_decode(tokener, out_so_far(&key),
                              record->tombstone ? VIEW_NULL : out_so_far(&value), arena,
                              &again) == RECORD_JSON_OK);
    assert(again.kind == record->kind && again.tombstone == record->tombstone);
    assert(again.version == record->version && again.id == record->id);
    assert(again.deleted == record->deleted && again.member_count == record->member_count);
    out_free(&key);
    out_free(&value);
}

static void load(struct json_tokener *tokener, struct registry_image *image, struct view rest)
{
    struct arena arena;
    arena_init(&arena, image->mem, 0);
    while (rest.size > 0) {
        struct registry_record record;
        struct view value = fuzz_until(&rest, VIEW("\n"));
        struct view key = fuzz_until(&value, VIEW("\t"));
        enum record_json_result result =
            record_json_decode(tokener, key, value.size > 0 ? value : VIEW_NULL, &arena, &record);
        assert(result != RECORD_JSON_NO_MEMORY);
        if (result == RECORD_JSON_ID_ONLY)
            assert(registry_image_reserve_id(image, record.subject, record.id));
        if (result != RECORD_JSON_OK) continue;
        assert(registry_image_apply(image, &record) != REGISTRY_NO_MEMORY);
        assert(registry_mode_in_scope(image, record.subject) != REGISTRY_MODE_UNSET);
        (void)record_json_alias_of(&arena, registry_find_subject(image, record.subject));
        if (record.kind != REGISTRY_OTHER) write_again(tokener, &arena, &record);
    }
    arena_free(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mem mem;
    struct registry_image image;
    struct json_tokener *tokener = json_tokener_new();
    assert(tokener != NULL);
    memory_init(&mem, 0);
    registry_image_init(&image, &mem, 1);
    load(tokener, &image, view_of(data, (uint32_t)size));
    registry_image_clear(&image);
    load(tokener, &image, view_of(data, (uint32_t)size));
    registry_image_free(&image);
    json_tokener_free(tokener);
    assert(mem_used(&mem) == 0);
    return 0;
}
