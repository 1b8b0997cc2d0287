/* jaas.h - JAAS login configurations: the value of sasl.jaas.config, and JAAS files.
 *
 * No class is ever loaded: the four login modules that Kafka uses are keywords, and any other is an
 * error. Pure but for the arena, which holds all results. */
#pragma once

#include "base/arena.h"

enum jaas_module { JAAS_PLAIN = 1, JAAS_SCRAM = 2, JAAS_OAUTHBEARER = 4, JAAS_KERBEROS = 8 };

struct jaas_option {
    const struct jaas_option
        *next; /* Of lower precedence: modules in order, and each from its end. */
    enum jaas_module module;
    struct view name, value; /* Followed by NUL. */
    _Atomic bool withdrawn;  /* Of a PLAIN user; see sasl_profile_withdraw_users(). */
};

struct jaas {
    unsigned modules; /* A set of enum jaas_module. */
    const struct jaas_option *options;
    const char *error;      /* Never quotes an option. NULL: the text is valid. */
    const char *difference; /* How Java reads a valid text differently, or NULL. */
    uint32_t line;          /* Of the error or the difference, from 1. */
    uint32_t shadowed_line; /* Of the first option that an earlier module overrides; 0: none. */
};

/* A warning, for its `shadowed_line`. */
#define JAAS_SHADOWED_FORMAT                                                                       \
    "line %u of the JAAS file has no effect: an earlier module gives that option another value, and as in Kafka the first module counts"

const char *jaas_module_class(enum jaas_module module); /* With its package; constant. */

/* Exactly one `Module flag name=value ...;`. */
struct jaas jaas_parse_entry(struct arena *arena, struct view text);

/* The modules of one `Section { ... };` of a file. None if the file has no such section. */
struct jaas jaas_parse_file(struct arena *arena, struct view text, struct view section);

/* From the first of these modules, a set of enum jaas_module, that has the option; else null. */
struct view jaas_option(const struct jaas *jaas, unsigned modules, const char *name);
