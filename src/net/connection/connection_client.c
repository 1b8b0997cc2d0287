/* connection_client.c - the client id and the software that a connection's client has named.
 *
 * They are only informational, so they stay as they were if memory is short. */
#include "net/connection/connection_inside.h"

_Static_assert(NET_SOFTWARE_BYTES <= UINT8_MAX, "a size fits in a byte");

static size_t size_of(const struct connection_client *client)
{
    return sizeof(*client) + client->id_bytes + client->name_bytes + client->version_bytes;
}

struct view connection_client_id(const struct connection *connection)
{
    const struct connection_client *client = connection->client;
    return client == NULL ? VIEW_EMPTY : view_of(client->texts, client->id_bytes);
}

struct view connection_software(const struct connection *connection)
{
    const struct connection_client *client = connection->client;
    if (client == NULL) return VIEW_EMPTY;
    return view_of(client->texts + client->id_bytes, client->name_bytes);
}

struct view connection_software_version(const struct connection *connection)
{
    const struct connection_client *client = connection->client;
    if (client == NULL) return VIEW_EMPTY;
    return view_of(client->texts + client->id_bytes + client->name_bytes, client->version_bytes);
}

void connection_client_free(struct connection *connection)
{
    struct connection_client *client = connection->client;
    if (client != NULL)
        connection->client = mem_put(connection->shard->mem, client, size_of(client));
}

static struct view cut(struct view text, uint32_t max_bytes)
{
    return view_of(text.data, MIN(text.size, max_bytes));
}

static char *put(char *out, struct view text)
{
    if (text.size > 0) memcpy(out, text.data, text.size);
    return out + text.size;
}

static void replace(struct connection *connection,
                    struct view id,
                    struct view name,
                    struct view version)
{
    const struct connection_client *old = connection->client;
    if (old != NULL && view_equal(id, connection_client_id(connection)) &&
        view_equal(name, connection_software(connection)) &&
        view_equal(version, connection_software_version(connection)))
        return;
    struct connection_client *client =
        mem_get(connection->shard->mem, sizeof(*client) + id.size + name.size + version.size);
    if (client == NULL) return;
    client->opened_s = old != NULL ? old->opened_s : connection->affinity.last_move_s;
    client->id_bytes = (uint8_t)id.size;
    client->name_bytes = (uint8_t)name.size;
    client->version_bytes = (uint8_t)version.size;
    (void)put(put(put(client->texts, id), name), version);
    connection_client_free(connection);
    connection->client = client;
}

void connection_set_client_id(struct connection *connection, struct view id)
{
    replace(connection, cut(id, UINT8_MAX), connection_software(connection),
            connection_software_version(connection));
}

void connection_set_software(struct connection *connection, struct view name, struct view version)
{
    replace(connection, connection_client_id(connection), cut(name, NET_SOFTWARE_BYTES),
            cut(version, NET_SOFTWARE_BYTES));
}
