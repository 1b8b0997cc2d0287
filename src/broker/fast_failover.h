/* fast_failover.h - the setting that enables everything in docs/reference/failover.md. */
#pragma once

#include "broker/broker.h"

static inline bool fast_failover_enabled(const struct node *node)
{
    return view_is(broker_setting(node, VIEW("dohle.fast.failover.enable")), "true");
}
