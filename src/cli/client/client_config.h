/* client_config.h - the client configuration that -b, -X and -F describe together.
 *
 * The file is in Java's properties syntax, with the names of librdkafka or of the Java client. */
#pragma once

#include "cli/cli.h"
#include "sys/properties.h"

/* clang-format off */
#define CLIENT_CONFIG_OPTIONS \
    CLI_OPTION("bootstrap", 'b', "HOST:PORT", \
               "Bootstrap servers, separated by commas; also --bootstrap-server, --brokers. " \
               "Default: bootstrap.servers of -X or -F, DOHLE_BOOTSTRAP, localhost:9092."), \
    CLI_OPTION("client-config", 'F', "FILE", \
               "client.properties, with Java's or librdkafka's names; also --command-config."), \
    CLI_OPTION("set", 'X', "NAME=VALUE", "A client property; overrides -F; may be repeated.")
/* clang-format on */

/* Names are librdkafka's. Names and values are NUL-terminated. */
struct client_config {
    const char *bootstrap;       /* Never empty. Not repeated in the lists below. */
    struct properties file;      /* From -F. */
    struct properties overrides; /* From -X. */
};

/* Read the CLIENT_CONFIG_OPTIONS. The result lives in `arena`. Errors are printed. */
MUST_USE enum cli_exit client_config_read(struct cli *cli,
                                          struct arena *arena,
                                          struct client_config *out);

/* For commands without TLS and SASL: CLI_USAGE, printed, if the configuration requires either. */
MUST_USE enum cli_exit client_config_require_plaintext(struct cli *cli,
                                                       const struct client_config *config);
