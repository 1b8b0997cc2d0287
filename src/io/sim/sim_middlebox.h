/* sim_middlebox.h - firewalls and proxies, which make a running process look dead, or the reverse.
 * Times are world times; one in the past removes the device. */
#pragma once

#include "io/sim/sim.h"

/* New connections from one node to the other are refused until then. */
void sim_middlebox_refuse(struct sim_node *from, struct sim_node *to, int64_t until_us);

/* Resets both ends of every open connection between the two nodes. */
void sim_middlebox_reset(struct sim_node *a, struct sim_node *b);

/* Until then, a connection to a port on which the node does not listen is accepted and closed. */
void sim_middlebox_accept(struct sim_node *node, int64_t until_us);
