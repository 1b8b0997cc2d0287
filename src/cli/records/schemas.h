/* schemas.h - the options with which `consume` decodes and `produce` encodes keys and values. */
#pragma once

#include "cli/client/schema_registry.h"

/* clang-format off */
#define SCHEMAS_OPTIONS(about) \
    SCHEMA_REGISTRY_OPTION, \
    CLI_OPTION("value-schema", 0, "SCHEMA", about), \
    CLI_OPTION("key-schema", 0, "SCHEMA", "As --value-schema, for keys."), \
    CLI_OPTION("value-message", 0, "NAME", "The Protobuf message, if it is not the schema's first."), \
    CLI_OPTION("key-message", 0, "NAME", "As --value-message, for keys."), \
    CLI_OPTION("proto-path", 0, "DIR", "Where the imports of a .proto file are; may be repeated.")
/* clang-format on */

#define SCHEMAS_WARNINGS_MAX 10

struct schemas_field {
    struct serde_choice choice;
    struct out buffer; /* The current record's converted key or value. */
};

struct schemas {
    struct serde *serde; /* NULL: no option asks for a schema. */
    /* Without `serde`: the cluster's registry, which `consume` seeks when it sees a schema id. */
    struct schema_registry_found built_in;
    struct schemas_field key, value;
    char warnings[SCHEMAS_WARNINGS_MAX][SERDE_TEXT_BYTES]; /* That were printed. */
    size_t printed_count;
    uint64_t warning_count;
};

/* Without other options, `produce` gives its topic, whose latest value schema is then used, and
 * `consume` gives NULL. Errors are printed. Close it in either case. */
MUST_USE enum cli_exit schemas_open(struct talk *talk, const char *topic, struct schemas *out);
void schemas_close(struct schemas *schemas);

/* Prints a warning about a key or value, unless the same one or too many were printed. */
void schemas_warn(struct schemas *schemas, struct cli *cli, const char *where, const char *text);
/* Prints the number of warnings, if some were not printed. */
void schemas_report(const struct schemas *schemas, struct cli *cli);
