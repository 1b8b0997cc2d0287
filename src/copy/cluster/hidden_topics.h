/* hidden_topics.h - selected topics that the source hides from a user who may not describe them. */
#pragma once

#include "copy/cluster/brokers.h"

enum hidden_from { HIDDEN_FROM_BACKUP, HIDDEN_FROM_MIRROR };

/* Warns about those that it hides, or may hide. Returns how many are known to exist. */
uint32_t hidden_topics_warn(struct brokers *brokers, enum hidden_from copy);
