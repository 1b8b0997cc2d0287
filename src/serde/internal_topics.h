/* internal_topics.h - records of __consumer_offsets, __transaction_state and __share_group_state.
 *
 * A key is an int16 type and a message named XKey. A value is an int16 version and an XValue. */
#pragma once

#include "serde/serde.h"

struct wire_message;

bool serde_is_internal_topic(struct view topic);

/* The message of this key, and that of its value. NULL: unknown. */
const struct wire_message *serde_internal_key_message(struct view topic, struct view key);
const struct wire_message *serde_internal_value_message(const struct wire_message *key);

/* As serde_decode(), for the key, or for the value if `value` is not NULL. */
void serde_decode_internal(struct view topic,
                           struct view key,
                           const struct view *value,
                           struct out *json,
                           struct serde_decoded *out);
