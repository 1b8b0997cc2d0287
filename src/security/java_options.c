/* java_options.c - splits KAFKA_OPTS at white space, as Kafka's start script does. */
#include "security/java_options.h"

#include <stdlib.h>
#include <string.h>

#include "security/sasl/text.h"

struct view java_options_property(struct arena *arena, const char *name)
{
    struct view value = VIEW_NULL;
    for (const char *at = getenv("KAFKA_OPTS"); at != NULL && *at != '\0';) {
        struct view word = view_of(at, (uint32_t)strcspn(at, " \t\n"));
        at += MAX(word.size, 1u);
        if (sasl_skip(&word, "-D") && sasl_skip(&word, name) && sasl_skip(&word, "=")) value = word;
    }
    return sasl_copy(arena, value);
}

void java_options_export(struct arena *arena)
{
    struct view path = java_options_property(arena, "java.security.krb5.conf");
    if (path.size > 0 && setenv("KRB5_CONFIG", sasl_string(path), 1) != 0) arena->failed = true;
}
