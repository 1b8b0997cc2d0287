/* repairs.h - the operator who recovers from a mistake, by docs/troubleshooting.md. */
#pragma once

struct world;

/* Run until every node is ready, every ISR is full and every topic has taken a write. Whenever that
 * takes long, do the next thing that the manual says. It is a violation if none helps. */
void repairs_await(struct world *world);
