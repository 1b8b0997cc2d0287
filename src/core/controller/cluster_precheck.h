/* cluster_precheck.h - what a broker validates itself before it forwards a config change. Apache
 * Kafka's controller stores broker configs without validating them. */
#pragma once

#include "core/metadata/image.h"
#include "core/step.h"

struct cluster_verdict {
    int16_t error;
    struct view message; /* A literal, in the step's arena, or null. */
};

/* Validate one resource of an IncrementalAlterConfigs or AlterConfigs request against `image`,
 * with the checks of step->caller. Adds no record. Without memory: UNKNOWN_SERVER_ERROR. */
struct cluster_verdict cluster_precheck_broker_configs(struct image *image,
                                                       struct step *step,
                                                       struct view broker,
                                                       bool incremental,
                                                       const void *resource);
