/* authentication.c - the identity of an inbound connection. */
#include "net/inside.h"

bool authentication_open(struct connection *connection)
{
    if (connection->listener->protocol == LISTENER_PLAINTEXT) return true;
    struct authentication *auth = mem_get(connection->shard->mem, sizeof(*auth));
    if (auth == NULL) return false;
    auth->frame_max_bytes = UINT32_MAX;
    connection->auth = auth;
    return true;
}

void authentication_close(struct connection *connection)
{
    struct authentication *auth = connection->auth;
    if (auth == NULL) return;
    buf_release(auth->principal);
    connection->auth = mem_put(connection->shard->mem, auth, sizeof(*auth));
}

bool authentication_set_principal(struct connection *connection, const struct principal *principal)
{
    struct authentication *auth = connection->auth;
    struct view type = principal->type, name = principal->name;
    struct buf *copy = buf_new(connection->shard->mem, type.size + name.size);
    if (copy == NULL) return false;
    if (type.size > 0) memcpy(copy->data, type.data, type.size);
    if (name.size > 0) memcpy(copy->data + type.size, name.data, name.size);
    buf_release(auth->principal);
    auth->principal = copy;
    auth->type_bytes = type.size;
    auth->token_authenticated = principal->token_authenticated;
    return true;
}
