/* notice.h - tells the other replicas of each damaged one to keep their copies, however long it
 * waits for the healer. Private to this folder. */
#pragma once

#include "broker/replica/replica.h"

/* Send the notices that are due. Returns when to be called next, on the monotonic clock. */
int64_t notices_turn(struct node *node);
