/* quota_order.h - the order in which Kafka describes client quotas.
 *
 * Kafka iterates over hash maps (here those of Java 17), and tests of clients compare the resulting
 * lists. A map's size and the order within a slot also depend on its history, so the order can
 * differ after removals and between entities whose slots collide. */
#pragma once

#include "gen/describe_client_quotas_response.h"

/* Sort the entries, and the entity and the values of each, in place. `filtered`: the request has
 * components. O(n log n). Any thread. */
void quota_order_sort(struct describe_client_quotas_response *response, bool filtered);
