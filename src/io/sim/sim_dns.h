/* sim_dns.h - the simulated resolver. Numeric addresses and "localhost" resolve at once. */
#pragma once

#include "io/sim/sim.h"

/* Gives the node this one DNS name (copied); "" removes it. Nodes may share a name. */
void sim_dns_set(struct sim_node *node, const char *name);

/* Lookups that this node starts from now on take this long. */
void sim_dns_delay(struct sim_node *node, uint32_t delay_ms);
