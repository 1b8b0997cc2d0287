/* foreign_values.h - configs, quotas and ACLs that a source has, and that Dohle would refuse.
 *
 * Older releases of Kafka and other brokers accept more. Where the meaning is clear, a copy gets
 * the nearest valid value. Anything else is named before the first entry is written. */
#pragma once

#include "copy/cluster/brokers.h"

/* Each changes what was just captured from a source, and warns once about each change. */
void foreign_values_translate_topic(struct brokers *source, struct backup_topic *topic);
void foreign_values_translate_acl(struct brokers *source, struct backup_acl *acl);
void foreign_values_translate_quota(struct brokers *source, struct backup_quota *quota);

/* The quota with its value and entity, for a message. */
struct view foreign_values_describe_quota(struct arena *arena, const struct backup_quota *quota);

/* A part of a step. It changes nothing, and prints each ACL that the cluster would refuse. */
MUST_USE enum copy_result foreign_values_check_acls(struct brokers *to,
                                                    const struct backup_state *state);
