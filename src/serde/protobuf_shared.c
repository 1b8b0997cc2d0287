/* protobuf_shared.c - loads the adapter, and with it the system's libprotobuf. Only for Linux.
 *
 * libprotobuf has only a C++ interface, which cannot be called through dlsym(). So the adapter is a
 * shared object that links it. The program carries that object, to remain one file. */
#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "serde/protobuf_adapter.h"
#include "sys/library.h"

static const uint8_t adapter[] = {
#embed "src/serde/protobuf_adapter.so"
};

struct functions {
    const struct protobuf_adapter *dohle_protobuf_adapter;
};

const char *protobuf_adapter_load(const struct protobuf_adapter **out)
{
    static const struct library_symbol symbols[] = {LIBRARY_SHARED_SYMBOL(dohle_protobuf_adapter)};
    struct functions lib = {0};
    char path[32];
    int fd = memfd_create("dohle-protobuf.so", MFD_CLOEXEC);
    bool written = fd >= 0 && write(fd, adapter, sizeof(adapter)) == (ssize_t)sizeof(adapter);
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
    const char *problem =
        written ? library_load(path, symbols, ARRAY_SIZE(symbols), &lib) : strerror(errno);
    if (fd >= 0) (void)close(fd);
    *out = lib.dohle_protobuf_adapter;
    return problem;
}
