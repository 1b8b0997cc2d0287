/* library.h - shared libraries that are loaded only when a setting needs them. */
#pragma once

#include "base/base.h"

struct library_symbol {
    const char *name;
    size_t offset; /* Of its pointer in the caller's struct. */
};

/* For a list of function names: the members of `struct functions`, and the table that fills it. */
#define LIBRARY_POINTER(name) __typeof__(name) *(name);
#define LIBRARY_SYMBOL(name)  {#name, offsetof(struct functions, name)},

/* Loads `file` for the life of the process and sets every pointer of `functions`. Returns NULL, or
 * an error that is valid until the thread's next call. */
MUST_USE const char *library_load(const char *file,
                                  const struct library_symbol *symbols,
                                  size_t count,
                                  void *functions);

/* The same for the first of `files` (NULL-terminated) that works. The error is that of the last. */
MUST_USE const char *library_load_any(const char *const *files,
                                      const struct library_symbol *symbols,
                                      size_t count,
                                      void *functions);
