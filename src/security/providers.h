/* providers.h - Kafka's file, directory and environment config providers.
 *
 *   config.providers=file
 *   config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
 *   ssl.key.password=${file:/etc/kafka/secrets.properties:key}
 */
#pragma once

#include "core/config.h"
#include "sys/properties.h"

/* Replaces the variables in all values; the new values are in the arena and followed by NUL.
 * Returns NULL, or an error about `*failed` that has no secret. A variable that cannot be resolved
 * is an error, because Kafka would use its text as the password. Only for a file that the process's
 * own user wrote. Blocks. */
MUST_USE const char *providers_resolve(struct properties *properties,
                                       struct arena *arena,
                                       const struct property **failed);

/* Resolves a value of that file once more, to follow the provider's files. `lookup` reads the
 * file's settings. Otherwise as providers_resolve(). */
MUST_USE const char *providers_resolve_again(config_lookup *lookup,
                                             void *context,
                                             struct arena *arena,
                                             struct view *value);

/* Is this the name of a provider's class or of one of its parameters? */
bool providers_setting(struct view name);

bool providers_has_variable(struct view value);

/* Resolves a value that came from a client. `lookup` must read the configuration file alone, and a
 * provider is usable only if it has an allowlist there. Otherwise as providers_resolve(). */
MUST_USE const char *providers_resolve_dynamic(config_lookup *lookup,
                                               void *context,
                                               struct arena *arena,
                                               struct view *value);
