/* cluster_versions.h - the registered brokers, and the program that each of them runs.
 *
 * Everything is allocated in the talk's arena. */
#pragma once

#include "admin/tasks/cluster_state.h"
#include "text/json_writer.h"

struct cluster_version {
    enum {
        SOFTWARE_UNKNOWN, /* The broker is fenced, or has not responded. */
        SOFTWARE_DOHLE,
        SOFTWARE_KAFKA
    } software;
    struct view version; /* Null for Apache Kafka, and for Dohle up to 0.7.0, which do not tell. */
    const char *metadata_version; /* The highest that it supports; NULL: unknown. */
};

struct cluster_versions {
    const struct describe_cluster_response *cluster;
    struct cluster_version *items; /* In the order of its brokers. */
};

/* Waits only briefly for each broker's version. False: an error was reported. */
MUST_USE bool cluster_versions_load(struct talk *talk, struct cluster_versions *out);

/* Writes the object that `dohle cluster brokers --json` prints. */
void cluster_versions_put_json(struct json_writer *w, const struct cluster_versions *versions);
