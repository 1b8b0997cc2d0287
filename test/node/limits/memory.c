/* Preloaded into a server: the machine seems to have TEST_MEMORY_MIB of memory. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <unistd.h>

long sysconf(int name)
{
    long (*real)(int);
    *(void **)&real = dlsym(RTLD_NEXT, "sysconf");
    const char *mib = getenv("TEST_MEMORY_MIB");
    if (name != _SC_PHYS_PAGES || mib == NULL) return real(name);
    return strtol(mib, NULL, 10) * 1024 * 1024 / real(_SC_PAGESIZE);
}
