/* cluster_copy.h - guards the state of mirrored and restored topics, and gives them their leader
 * epochs and producer ids (base/copy_ranges.h). Internal to the controller.
 *
 *   WRITABLE -> MIRRORING -> PROMOTING -> WRITABLE
 *   WRITABLE -> RESTORING -> WRITABLE
 *
 * It writes only Kafka's records, so Kafka can read the metadata. */
#pragma once

#include "core/controller/change.h"
#include "core/metadata/copies.h"

/* A request's entry for RESTORE_CONFIG. */
struct cluster_copy_request {
    enum {
        COPY_NOT_REQUESTED,
        COPY_FROM_CONFIG_TOOL,
        COPY_FROM_COMMAND, /* The dohle program sent it, and no other config of the topic. */
    } origin;
    struct view id;       /* Empty or null: the topic is to become writable. */
    int32_t source_epoch; /* The highest leader epoch of the source's topic; -1: unknown. */
};

/* KAFKA_NONE, CLUSTER_AUTHORIZATION_FAILED or POLICY_VIOLATION. `message` gets a constant. */
enum kafka_error cluster_copy_check(const struct cluster *cluster,
                                    const struct step *step,
                                    struct view topic,
                                    const struct cluster_copy_request *request,
                                    struct view *message);

/* Whether the caller may set RESTORE_CONFIG, also on a new topic. KAFKA_NONE, or
 * CLUSTER_AUTHORIZATION_FAILED and a constant in `message`. */
enum kafka_error cluster_copy_authorize(const struct step *step, struct view *message);

/* Adds the records that must precede the ConfigRecord of an allowed request, and leaves room for
 * `reserve` more. STEP_MORE: apply the step, and call it again. */
MUST_USE enum step_result cluster_copy_change(const struct cluster *cluster,
                                              struct step *step,
                                              const struct image_topic *topic,
                                              const struct cluster_copy_request *request,
                                              uint32_t reserve);

/* The leader epoch of the partitions of a topic that is created as a copy. */
int32_t cluster_copy_first_epoch(int32_t source_epoch);

/* Each adds at most one record, for which the step must have room. False: no memory. */
MUST_USE bool cluster_copy_move_producer_ids(const struct cluster *cluster, struct step *step);
MUST_USE bool cluster_copy_enter_range(const struct cluster *cluster,
                                       struct step *step,
                                       struct change_place place,
                                       int32_t range);

/* O(topics). */
bool cluster_copy_exists(const struct cluster *cluster);

/* Gives their ranges to the copies that a controller of release 0.4.0 has made. STEP_MORE: apply
 * the step, and call it again. */
MUST_USE enum step_result cluster_copy_upgrade(const struct cluster *cluster, struct step *step);
