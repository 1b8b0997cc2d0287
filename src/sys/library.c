/* library.c - shared libraries that are loaded only when a setting needs them. */
#include "sys/library.h"

#include <dlfcn.h>

const char *library_load(const char *file,
                         const struct library_symbol *symbols,
                         size_t count,
                         void *functions)
{
#ifdef DOHLE_STATIC /* A shared library would bring a second libc into the program. */
    return "the static build cannot load libraries";
#else
    void *library = dlopen(file, RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) return dlerror();
    for (size_t i = 0; i < count; i++) {
        void *found = dlsym(library, symbols[i].name);
        if (found == NULL) return "the installed version is too old";
        memcpy((char *)functions + symbols[i].offset, &found, sizeof(found));
    }
    return NULL;
#endif
}

const char *library_load_any(const char *const *files,
                             const struct library_symbol *symbols,
                             size_t count,
                             void *functions)
{
    const char *error = library_load(*files, symbols, count, functions);
    while (error != NULL && *++files != NULL)
        error = library_load(*files, symbols, count, functions);
    return error;
}
