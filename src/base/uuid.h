/* uuid.h - Kafka's text form of a UUID: URL-safe base64 without padding. */
#pragma once

#include "base/view.h"

#define UUID_BASE64_BYTES 22U

/* Writes UUID_BASE64_BYTES characters and no terminator. */
void uuid_to_base64(struct uuid uuid, void *out);

/* False unless `text` is exactly UUID_BASE64_BYTES digits. Like Kafka, ignores the four unused bits
 * of the last digit. */
MUST_USE bool uuid_from_base64(struct view text, struct uuid *out);
