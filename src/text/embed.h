/* embed.h - a file as read-only bytes of the program, from LABEL_start to LABEL_end.
 *
 * The path is relative to the repository. List it in the Makefile as a dependency of the object. */
#pragma once

#include <stdint.h>

#define EMBED(label, path)                                                                         \
    __asm__(".pushsection .rodata\n" #label "_start:\n.incbin \"" path "\"\n" #label               \
            "_end:\n.byte 0\n.popsection\n");                                                      \
    extern const uint8_t label##_start[] __attribute__((visibility("hidden")));                    \
    extern const uint8_t label##_end[] __attribute__((visibility("hidden")))
