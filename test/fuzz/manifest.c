/* manifest.c - any text as the manifest of a remote segment.
 *
 * Checked beside the sanitizers: the chunks and indexes of an accepted one follow each other. */
#include "tier/manifest.h"

#include "sys/memory.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void validate(const struct tier_manifest *manifest)
{
    assert((uint64_t)manifest->chunk_count * manifest->chunk_bytes >= manifest->size_bytes);
    for (uint32_t i = 0; i < MIN(manifest->chunk_count, 1000U); i++)
        assert(tier_manifest_chunk_at(manifest, i) < tier_manifest_chunk_at(manifest, i + 1));
    for (uint32_t i = 1; i < TIER_INDEX_COUNT; i++)
        assert(manifest->indexes[i].position ==
               manifest->indexes[i - 1].position + manifest->indexes[i - 1].size_bytes);
    assert(manifest->described == (manifest->description.epoch_count > 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct mem mem;
    struct buf *buf = NULL;
    char why[IO_OBJECT_ERROR_BYTES];
    memory_init(&mem, 0);
    if (tier_manifest_read(&mem, NULL, view_of(data, (uint32_t)size), &buf, why) == TIER_OK)
        validate((const struct tier_manifest *)buf->data);
    buf_release(buf);
    assert(mem_used(&mem) == 0);
    return 0;
}
