/* connection_walk.c - see connection_walk.h. */
#include "net/connection/connection_walk.h"

#include "net/connection/connection_inside.h"

void connection_walk_begin(struct shard *shard, struct connection_walk *walk)
{
    struct connections *all = shard->connections;
    walk->visited = &all->open;
    walk->last_id = watermark_connection_id(shard, all->serial);
    list_append(&all->walks, &walk->link);
}

void connection_walk_end(struct connection_walk *walk)
{
    list_remove(&walk->link);
}

void connection_walk_detach(struct connection *connection)
{
    list_foreach (link, &connection->shard->connections->walks) {
        struct connection_walk *walk = container_of(link, struct connection_walk, link);
        if (walk->visited == &connection->link) walk->visited = connection->link.previous;
    }
}

static int64_t opened_s(const struct connection *connection)
{
    return connection->client != NULL ? connection->client->opened_s
                                      : connection->affinity.last_move_s;
}

static void describe(struct connection *connection, struct connection_facts *out)
{
    const struct authentication *auth = connection->auth;
    int64_t now_ms = io_now_ms(connection->shard->io);
    bool uses_sasl = auth != NULL && connection->listener->protocol != LISTENER_SSL;
    bool has_principal = auth != NULL && auth->principal != NULL;
    struct view user = uses_sasl ? VIEW_NULL : PRINCIPAL_ANONYMOUS;
    *out = (struct connection_facts){
        .connection = connection,
        .id = connection->id,
        .listener = connection->listener,
        .host = connection->address->host,
        .port = connection->port,
        .user = has_principal ? authentication_user(auth) : user,
        .sasl = uses_sasl && has_principal ? auth : NULL,
        .client_id = connection_client_id(connection),
        .software = connection_software(connection),
        .version = connection_software_version(connection),
        .age_s = now_ms / 1000 - opened_s(connection),
        .idle_s = (now_ms - connection->read_ms) / 1000,
        .last_api = (int16_t)(connection->client != NULL ? connection->last_api : -1),
        .of_node = connection->peer == CONNECTION_PEER_BROKER ||
                   connection->listener->kind == WIRE_CONTROLLER,
        .ending =
            connection->state == CONNECTION_DRAINING || connection->state == CONNECTION_REJECTED,
    };
}

bool connection_walk_next(struct shard *shard,
                          struct connection_walk *walk,
                          struct connection_facts *out)
{
    while (walk->visited->next != &shard->connections->open) {
        walk->visited = walk->visited->next;
        struct connection *connection = container_of(walk->visited, struct connection, link);
        /* One that has come from another shard has a new id too. */
        if (connection->id > walk->last_id && connection->move_count == 0) continue;
        describe(connection, out);
        return true;
    }
    return false;
}

void connection_walk_disconnect(struct connection *connection)
{
    connection_end(connection, "an administrator ran `dohle client close`");
}

void connection_walk_note_ended(struct shard *shard, int64_t ordered_ms)
{
    shard->connections->ended_ms = MAX(shard->connections->ended_ms, ordered_ms);
}

bool connection_walk_missed(const struct connection *connection)
{
    int64_t here_ms = connection->shard->connections->ended_ms;
    int64_t there_ms = connection->client != NULL ? connection->client->ended_ms : 0;
    return here_ms > there_ms && opened_s(connection) <= here_ms / 1000 &&
           connection->peer != CONNECTION_PEER_BROKER;
}
