/* resolver.c - a preloaded getaddrinfo() that sends no query. "service.test" is 127.0.0.1, unless
 * the file that LOOKUP_FAILS names exists. No other name resolves. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int getaddrinfo(const char *name,
                const char *service,
                const struct addrinfo *hints,
                struct addrinfo **out)
{
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (name == NULL || strcmp(name, "127.0.0.1") == 0) return real(name, service, hints, out);
    if (strcmp(name, "service.test") != 0) return EAI_NONAME;
    const char *path = getenv("LOOKUP_FAILS");
    return path != NULL && access(path, F_OK) == 0 ? EAI_AGAIN
                                                   : real("127.0.0.1", service, hints, out);
}
