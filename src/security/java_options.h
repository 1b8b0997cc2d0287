/* java_options.h - the system properties that a Kafka operator passes to the JVM. */
#pragma once

#include "base/arena.h"

/* The last -DNAME=VALUE in the environment variable KAFKA_OPTS, copied to the arena and followed
 * by NUL. Null: none. */
struct view java_options_property(struct arena *arena, const char *name);

/* Passes java.security.krb5.conf to the Kerberos library. Call it before any thread starts. */
void java_options_export(struct arena *arena);
