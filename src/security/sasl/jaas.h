/* jaas.h - JAAS login configurations: the value of sasl.jaas.config, and JAAS files.
 *
 * No class is ever loaded: the four login modules that Kafka uses are keywords, and any other is an
 * error. Pure but for the arena, which holds all results. */
#pragma once

#include "base/arena.h"

enum jaas_module { JAAS_PLAIN = 1, JAAS_SCRAM = 2, JAAS_OAUTHBEARER = 4, JAAS_KERBEROS = 8 };

struct jaas_option {
    const struct jaas_option *next; /* The one before it in the text. */
    enum jaas_module module;
    struct view name, value; /* Followed by NUL. */
};

struct jaas {
    unsigned modules; /* A set of enum jaas_module. */
    const struct jaas_option *options;
    const char *error; /* Never quotes an option. NULL: the text is valid. */
    uint32_t line;     /* Of the error, from 1. */
};

/* Exactly one `Module flag name=value ...;`. */
struct jaas jaas_parse_entry(struct arena *arena, struct view text);

/* The modules of one `Section { ... };` of a file. None if the file has no such section. */
struct jaas jaas_parse_file(struct arena *arena, struct view text, struct view section);

/* Null if the module does not have the option. */
struct view jaas_option(const struct jaas *jaas, enum jaas_module module, const char *name);
