/* connector.c - see connector.h. */
#include "io/connector.h"

#include <errno.h>

static uint32_t pending_count(const struct io_connector *connector)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < IO_ADDRESSES_MAX; i++)
        count += connector->attempts[i] != NULL;
    return count;
}

static bool has_untried(const struct io_connector *connector)
{
    return connector->next < connector->addresses->count;
}

static void note_failure(struct io_connector *connector, uint32_t index, int error)
{
    assert(error < 0 && error != -EINPROGRESS);
    connector->refused[index] = error == -ECONNREFUSED;
    if (connector->error != -ECONNREFUSED) connector->error = error;
    connector->next_ms =
        io_now_ms(connector->io) + (has_untried(connector) ? 0 : IO_NEXT_ADDRESS_MS);
}

static void start_attempt(struct io_connector *connector, uint32_t index)
{
    struct io_address address = connector->addresses->items[index];
    struct io_stream *stream = NULL;
    address.port = connector->port;
    int error = io_connect(connector->io, &address, &stream);
    if (error != 0) {
        note_failure(connector, index, error);
        return;
    }
    connector->attempts[index] = stream;
    io_stream_watch(connector->io, stream, IO_WRITABLE, connector->events, connector->context);
    connector->next_ms = pending_count(connector) == connector->addresses->count
                             ? INT64_MAX
                             : io_now_ms(connector->io) + IO_NEXT_ADDRESS_MS;
}

int io_connector_step(struct io_connector *connector)
{
    assert(connector->addresses->count > 0);
    while (has_untried(connector) || pending_count(connector) > 0) {
        if (io_now_ms(connector->io) < connector->next_ms) return -EINPROGRESS;
        uint32_t index = connector->next++ % connector->addresses->count;
        if (connector->attempts[index] == NULL) start_attempt(connector, index);
    }
    assert(connector->error < 0);
    return connector->error;
}

int io_connector_event(struct io_connector *connector, struct io_stream *stream, int ready)
{
    uint32_t index = 0;
    while (index < IO_ADDRESSES_MAX && connector->attempts[index] != stream)
        index++;
    assert(index < IO_ADDRESSES_MAX);
    connector->attempts[index] = NULL;
    if (!(ready & IO_HANGUP)) {
        connector->winner = index;
        io_connector_cancel(connector);
        return 0;
    }
    uint8_t byte;
    int64_t got = io_stream_recv(connector->io, stream, &byte, 1);
    int error = got < 0 && got != -EAGAIN ? (int)got : -ECONNRESET;
    io_stream_close(connector->io, stream);
    note_failure(connector, index, error);
    return error;
}

void io_connector_cancel(struct io_connector *connector)
{
    for (uint32_t i = 0; i < IO_ADDRESSES_MAX; i++) {
        if (connector->attempts[i] != NULL) io_stream_close(connector->io, connector->attempts[i]);
        connector->attempts[i] = NULL;
    }
}
