/* client_properties.h - the bootstrap servers and the properties of a client. */
#pragma once

#include "client/dial.h"
#include "sys/properties.h"

/* Names and values are NUL-terminated. */
struct client_config {
    const char *bootstrap;       /* Never empty. Not repeated in the lists below. */
    struct properties file;      /* From -F, translated for librdkafka; no TLS or SASL. */
    struct properties overrides; /* From -X, likewise. */
    struct properties given;     /* Both, merged and not translated. */
    bool ignores_default;        /* DOHLE_CLIENT_CONFIG is set, but no file was read. */
};

/* A property of `given`, or NULL; and whether it has this value, ignoring case. */
const char *client_config_get(const struct client_config *config, const char *name);
bool client_config_is(const struct client_config *config, const char *name, const char *value);

/* Releases the TLS context and the login that were made from the properties. */
void client_security_close(struct client_security *security);
