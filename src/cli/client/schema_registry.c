/* schema_registry.c - see schema_registry.h. */
#include "cli/client/schema_registry.h"

#define DECODED_MAX_BYTES (256u << 20)
#define PREFIX            "schema.registry."

static const char *property(void *context, const char *name)
{
    const struct talk *talk = context;
    char prefixed[128];
    if (strcmp(name, "url") == 0 && cli_has(talk->cli, "schema-registry"))
        return cli_value(talk->cli, "schema-registry");
    (void)snprintf(prefixed, sizeof(prefixed), PREFIX "%s", name);
    const char *value = client_config_get(&talk->config, prefixed);
    /* Without the prefix, ssl.* is for the brokers. */
    bool login = strstr(name, ".auth.") != NULL;
    return value == NULL && login ? client_config_get(&talk->config, name) : value;
}

struct serde *schema_registry_open(struct talk *talk)
{
    struct serde_error error = {0};
    struct serde_options options = {property, talk, PREFIX, talk->timeout_ms, DECODED_MAX_BYTES};
    struct serde *serde = serde_new(&options, &error);
    if (serde == NULL) (void)cli_fail(talk->cli, CLI_USAGE, "%s", error.text);
    return serde;
}
