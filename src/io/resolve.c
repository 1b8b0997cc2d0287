/* resolve.c - see resolve.h. */
#include "io/resolve.h"

#include "io/backend.h"

int io_addresses_find(const struct io_addresses *addresses, const char *host)
{
    for (uint32_t i = 0; i < addresses->count; i++)
        if (strcmp(addresses->items[i].host, host) == 0) return (int)i;
    return -1;
}

int io_resolve(struct io *io, const char *host, struct io_lookup **out)
{
    assert(strlen(host) < IO_HOST_BYTES);
    return io->backend->resolve(io, host, out);
}

int io_resolve_result(struct io *io, struct io_lookup *lookup, struct io_addresses *out)
{
    return io->backend->resolve_result(io, lookup, out);
}

struct io_lookup *io_resolve_free(struct io *io, struct io_lookup *lookup)
{
    if (lookup != NULL) io->backend->resolve_free(io, lookup);
    return NULL;
}
