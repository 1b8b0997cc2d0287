/* connections.h - lists and closes the connections of all brokers. Results are in the client's
 * arena. */
#pragma once

#include "admin/talk.h"
#include "gen/tags/client_close.h"
#include "gen/tags/client_list.h"
#include "text/json_writer.h"

struct connections_row {
    int32_t broker;
    struct client_entry entry;
};

struct connections_list {
    struct connections_row *rows; /* Sorted by user, address, client id and broker. */
    size_t count;
};

/* These return false if a broker has not done its part, which is reported. `out` then has the part
 * of the others. The texts of a request have at most INT16_MAX bytes. */
MUST_USE bool connections_list(struct talk *talk,
                               const struct client_list_request *selection,
                               struct connections_list *out);
MUST_USE bool connections_close(struct talk *talk,
                                const struct client_close_request *order,
                                struct clients_closed *out);

/* The name of the API of its last request, or NULL. */
const char *connections_last_request(const struct client_entry *entry);

void connections_put_json(struct json_writer *writer, const struct connections_row *row);
