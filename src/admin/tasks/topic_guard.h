/* topic_guard.h - the topics that the cluster itself needs, and what a change of them would lose.
 *
 * Each text is a constant sentence, in lower case and without a full stop. */
#pragma once

#include "admin/tasks/configs.h"

/* The name of the schema registry's topic on the bootstrap broker, in the arena. The null view if
 * the broker does not tell. Reports nothing, and waits briefly at most. */
struct view topic_guard_registry_topic(struct talk *talk);

/* The same for the list in dohle.protected.topics, which is empty on Kafka. */
struct view topic_guard_protected_topics(struct talk *talk);

/* What goes with the topic's records, or NULL for an ordinary topic. `registry` may be null;
 * _schemas counts as a registry's topic in any case. */
const char *topic_guard_loss(struct view topic, struct view registry);

/* The same, but NULL also if the change cannot make the topic delete records. */
const char *topic_guard_config_loss(struct view topic,
                                    struct view registry,
                                    const configs_change *change);

/* What adding partitions breaks, or NULL for an ordinary topic. */
const char *topic_guard_growth_loss(struct view topic, struct view registry);

/* False: the topic is only compacted, so DeleteRecords would fail, which is reported. True if its
 * configs are unknown. */
MUST_USE bool topic_guard_may_delete_records(struct talk *talk, struct view topic);
