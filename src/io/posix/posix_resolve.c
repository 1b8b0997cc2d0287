/* posix_resolve.c - getaddrinfo on a detached thread. See io/resolve.h. */
#include "io/posix/posix_inside.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>

#include "sys/host_port.h"

struct io_lookup {
    _Atomic int references; /* The caller's and the thread's. */
    _Atomic int result;     /* Stored after `addresses`. */
    char host[IO_HOST_BYTES];
    struct io_addresses addresses;
};

static int look_up(struct io_lookup *lookup, int flags)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags}, *found = NULL;
    int code = getaddrinfo(host_port_lookup_name(lookup->host), NULL, &hints, &found);
    if (code != 0) return code == EAI_NONAME || code == EAI_NODATA ? -ENOENT : -EIO;
    struct io_addresses *out = &lookup->addresses;
    for (struct addrinfo *at = found; at != NULL && out->count < IO_ADDRESSES_MAX;
         at = at->ai_next) {
        struct io_address *address = &out->items[out->count];
        if (getnameinfo(at->ai_addr, at->ai_addrlen, address->host, sizeof(address->host), NULL, 0,
                        NI_NUMERICHOST) == 0)
            out->count++;
    }
    freeaddrinfo(found);
    return out->count > 0 ? 0 : -ENOENT;
}

void posix_resolve_free(struct io *io, struct io_lookup *lookup)
{
    if (atomic_fetch_sub(&lookup->references, 1) == 1) free(lookup);
}

static void *lookup_main(void *argument)
{
    struct io_lookup *lookup = argument;
    atomic_store(&lookup->result, look_up(lookup, 0));
    posix_resolve_free(NULL, lookup);
    return NULL;
}

int posix_resolve(struct io *io, const char *host, struct io_lookup **out)
{
    struct io_lookup *lookup = calloc(1, sizeof(*lookup));
    if (lookup == NULL) return -ENOMEM;
    (void)snprintf(lookup->host, sizeof(lookup->host), "%s", host);
    bool numeric = look_up(lookup, AI_NUMERICHOST) == 0;
    atomic_init(&lookup->references, numeric ? 1 : 2);
    atomic_init(&lookup->result, numeric ? 0 : -EINPROGRESS);
    if (!numeric) {
        pthread_t thread;
        if (!posix_thread(&thread, lookup_main, lookup)) {
            free(lookup);
            return -ENOMEM;
        }
        pthread_detach(thread);
    }
    *out = lookup;
    return 0;
}

int posix_resolve_result(struct io *io, struct io_lookup *lookup, struct io_addresses *out)
{
    int result = atomic_load(&lookup->result);
    if (result == 0) *out = lookup->addresses;
    return result;
}
