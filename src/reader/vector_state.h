/* vector_state.h - undoes what isa-l 2.30 leaves behind.
 *
 * Its AVX-512 CRC returns without clearing the upper halves of the vector registers. SSE code is
 * slower until that is done: needle_find() four times, on an AMD EPYC. */
#pragma once

/* The programs that Zig builds have neither isa-l nor __builtin_cpu_supports(). */
#if defined(__x86_64__) && !defined(__clang__)
[[gnu::target("avx")]] static inline void vector_state_clear_avx(void)
{
    __builtin_ia32_vzeroupper();
}

/* Call it after a CRC. */
static inline void vector_state_clear(void)
{
    if (__builtin_cpu_supports("avx")) vector_state_clear_avx();
}
#else
static inline void vector_state_clear(void)
{
}
#endif
