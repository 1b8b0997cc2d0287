/* audit_effects.h - changes that neither a request nor its response names.
 *
 * Only the node that decides a request knows them. It notes them while it decides, and logs them
 * when their records are committed. Thread: the shard's. */
#pragma once

#include "broker/audit/audit_line.h"
#include "broker/broker.h"
#include "core/step.h"

/* A list of lines in the node's memory, which may outlive the request. NULL is the empty list. */
struct audit_effect;

/* Adds a line with these fields to `list`. Without memory, it logs the line at once, with an
 * unknown outcome. */
void audit_effects_add(struct audit_effect **list,
                       const struct request *request,
                       const struct audit_line *fields);

/* Adds the effects of a controller's step, before its records are applied to `image`. */
void audit_effects_add_step(struct audit_effect **list,
                            const struct request *request,
                            const struct image *image,
                            const struct step *step);

/* Frees the lines that were added since `list` was `kept`: their records were not appended. */
void audit_effects_drop(struct node *node,
                        struct audit_effect **list,
                        const struct audit_effect *kept);

/* Logs and frees all lines. The outcome is unknown unless `commit_error` is KAFKA_NONE. */
void audit_effects_log(struct node *node, struct audit_effect **list, int16_t commit_error);
