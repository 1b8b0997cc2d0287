/* providers.h - Kafka's file, directory and environment config providers.
 *
 *   config.providers=file
 *   config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
 *   ssl.key.password=${file:/etc/kafka/secrets.properties:key}
 *
 * Only for a file that the process's own user wrote, never for a value that came from a client. */
#pragma once

#include "sys/properties.h"

/* Replaces the variables in all values; the new values are in the arena and followed by NUL.
 * Returns NULL, or an error about `*failed` that has no secret. A variable that cannot be resolved
 * is an error, because Kafka would use its text as the password. Blocks. */
MUST_USE const char *providers_resolve(struct properties *properties,
                                       struct arena *arena,
                                       const struct property **failed);

/* Is this the name of a provider's class or of one of its parameters? */
bool providers_setting(struct view name);

/* A constant error if the value of a dynamic config has a variable, else NULL. */
const char *providers_validate_dynamic(struct view value);
