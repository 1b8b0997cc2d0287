/* clients.h - lists and closes a node's connections, for `dohle client`. Any thread. */
#pragma once

#include "gen/tags/client_close.h"

/* Whether it selects by something, and its address can be parsed. */
bool clients_is_valid_order(const struct client_close_request *order);
