/* authentication_reply.c - the responses that only SASL needs. See authentication.h. */
#include "net/connection/output.h"

void authentication_reply_raw(struct request *request, struct view token)
{
    assert(request->connection->request_count == 1);
    if (!token.null) {
        uint8_t *out = output_reserve(request->connection, 4 + token.size);
        if (out == NULL) {
            request_close(request, "not enough memory for the response");
            return;
        }
        store_be32(out, token.size);
        if (token.size > 0) memcpy(out + 4, token.data, token.size);
    }
    request_finish(request);
}

void authentication_reply_and_close(struct request *request, void *response)
{
    struct connection *connection = request->connection;
    if (response != NULL)
        request_reply(request, response);
    else
        request_finish(request);
    if (connection == NULL || connection->state == CONNECTION_CLOSED) return;
    output_flush(connection);
    connection_close(connection, NULL);
}
