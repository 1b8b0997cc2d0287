/* capabilities.h - what a cluster's API versions say about its release. It sends no request. */
#pragma once

#include "copy/cluster/brokers.h"

/* Whether it is certainly not Dohle. Kafka 4.1 and later can have the same versions as Dohle. */
bool capabilities_is_kafka(const struct brokers *brokers);

/* Whether its release can list these. If not, it may still have any number of them. */
bool capabilities_lists_quotas(const struct brokers *brokers);
bool capabilities_lists_users(const struct brokers *brokers);
bool capabilities_lists_transactions(const struct brokers *brokers);

/* Refuses a source before Kafka 2.0. Returns an enum job_result. */
MUST_USE int capabilities_check_source(struct brokers *source);

/* Prints a line that names what the source cannot report, if there is any such thing. */
void capabilities_print_not_visible(const struct brokers *source, enum copy_message kind);
