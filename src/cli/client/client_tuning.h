/* client_tuning.h - fits the tuning settings of a Java client into what librdkafka accepts.
 *
 * Each change gets a warning. A value that Java refuses too is left for the library to refuse. */
#pragma once

#include "cli/client/client.h"

/* The value to give the library for a property, which has the library's name. It is `value`, a
 * constant, or in the client's arena. */
const char *client_tuning_adapt(struct client *client, const char *name, const char *value);

/* Warns unless `consume` applies the property, which the library knows, without a group too. */
void client_tuning_warn_without_group(struct client *client, const char *name, const char *value);

/* After all properties are set: resolves the conflicts between them that Java does not have. */
void client_tuning_reconcile(struct client *client, rd_kafka_type_t type, rd_kafka_conf_t *conf);
