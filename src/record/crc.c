/* crc.c - isa-l's functions with the conventions of crc.h.
 *
 * crc32_iscsi neither inverts at the start nor at the end and takes an int; crc32_gzip_refl does
 * both. */
#include "record/crc.h"

#include <limits.h>

#include <isa-l/crc.h>

/* isa-l 2.30's AVX-512 functions return without clearing the upper halves of the vector registers.
 * Until that is done, SSE code can take four times as long. */
#ifdef __x86_64__
[[gnu::target("avx")]] static void clear_with_avx(void)
{
    __builtin_ia32_vzeroupper();
}
#endif

static uint32_t after_vectors(uint32_t crc)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx")) clear_with_avx();
#endif
    return crc;
}

uint32_t crc_32c_more(uint32_t crc, const void *bytes, size_t size_bytes)
{
    assert(bytes != NULL || size_bytes == 0);
    /* isa-l's signature lacks a const; it only reads. */
    union {
        const void *given;
        unsigned char *taken;
    } at = {.given = bytes};
    uint32_t value = ~crc;

    while (size_bytes > 0) {
        size_t piece = MIN(size_bytes, (size_t)INT_MAX);
        value = crc32_iscsi(at.taken, (int)piece, value);
        at.taken += piece;
        size_bytes -= piece;
    }
    return after_vectors(~value);
}

uint32_t crc_32c(const void *bytes, size_t size_bytes)
{
    return crc_32c_more(0, bytes, size_bytes);
}

uint32_t crc_32_more(uint32_t crc, const void *bytes, size_t size_bytes)
{
    assert(bytes != NULL || size_bytes == 0);
    return after_vectors(crc32_gzip_refl(crc, bytes, size_bytes));
}

uint32_t crc_32(const void *bytes, size_t size_bytes)
{
    return crc_32_more(0, bytes, size_bytes);
}
