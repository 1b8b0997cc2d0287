/* sim_middlebox.c - see sim_middlebox.h. sim_stream.c applies these times, and resets connections.
 */
#include "io/sim/sim_middlebox.h"

#include "io/sim/sim_inside.h"

void sim_middlebox_refuse(struct sim_node *from, struct sim_node *to, int64_t until_us)
{
    from->refused_until_us[to->id] = until_us;
}

void sim_middlebox_accept(struct sim_node *node, int64_t until_us)
{
    node->accepts_until_us = until_us;
}
