/* java_options.h - the options that a Kafka operator passes to the JVM.
 *
 * They come from KAFKA_OPTS, the other variables of Kafka's start scripts, those that the JVM reads
 * itself, and argument files. Any thread; reading an argument file blocks. */
#pragma once

#include "base/arena.h"
#include "sys/say.h"

#define JAVA_CHECK_REVOCATION "com.sun.net.ssl.checkRevocation"

struct java_option {
    const struct java_option *next; /* Of lower precedence. */
    struct view text;               /* "-Dname=value", followed by NUL. */
    const char *source;             /* The variable or argument file. */
};

/* The options in this process's environment, in the arena. An argument file that cannot be read
 * stays in the list as "@FILE". */
const struct java_option *java_options_from_environment(struct arena *arena);

/* Those of a running JVM, from its NUL-separated command line and environment. */
const struct java_option *java_options_from_process(struct arena *arena,
                                                    struct view command_line,
                                                    struct view environment);

/* The name and value of a system property. False: the option is something else. */
MUST_USE bool java_options_split(const struct java_option *option,
                                 struct view *name,
                                 struct view *value);

/* The option that decides the system property, or NULL. */
const struct java_option *java_options_find(const struct java_option *options, struct view name);

/* A system property of the environment, copied to the arena and followed by NUL. Null: not set. */
struct view java_options_property(struct arena *arena, const char *name);

/* Passes java.security.krb5.conf to the Kerberos library. Call it before any thread starts. */
void java_options_export(struct arena *arena);

/* ---- java_options_check.c. Values are never logged. ---- */

/* Logs, at `level`, each option of the environment that affects TLS or SASL in Kafka but not here.
 */
void java_options_check(struct arena *arena, const struct say *say, enum say_level level);

/* Logs an error for each TLS or SASL option of a running Kafka that the environment lacks. */
void java_options_compare(struct arena *arena,
                          const struct say *say,
                          const struct java_option *running);
