/* quorum_check.h - asks the controller quorum whether a broker has the current metadata. */
#pragma once

#include "copy/cluster/brokers.h"

enum quorum_check {
    QUORUM_CHECK_CURRENT, /* It has fetched all that was committed when the check began. */
    QUORUM_CHECK_UNCONFIRMED,
    QUORUM_CHECK_DENIED,
    QUORUM_CHECK_UNSUPPORTED,
};

/* Sends DescribeQuorum through that broker, for up to half of the client's timeout. It usually
 * takes one idle fetch of the quorum. Replaces the last response of brokers_ask(). */
MUST_USE enum quorum_check quorum_check_broker(struct brokers *brokers, int32_t broker);
