/* capture.h - reads a cluster's metadata into a state, as far as the command selects it.
 *
 * These are parts of a step of brokers_retry(). The arena is the state's. */
#pragma once

#include "copy/cluster/brokers.h"

/* Updates the topics, their partitions and their configs. Known partitions keep their copy. */
MUST_USE enum copy_result capture_all_topics(struct brokers *brokers,
                                             struct arena *arena,
                                             struct backup_state *state);

/* Of topics that the metadata lacks, keeps those that the user may not describe, which may still
 * exist. The new list is unsorted, and lasts for the step. */
MUST_USE enum copy_result capture_keep_hidden(struct brokers *brokers,
                                              struct backup_state *unlisted);

/* Whether the loaded metadata still has each topic of the state. */
bool capture_has_same_ids(const struct brokers *brokers, const struct backup_state *state);

/* Changes if a topic or partition is added or removed, or its leader or a group's coordinator
 * moves. */
uint64_t capture_fingerprint(struct brokers *brokers);

/* Replaces the groups. It returns when the transactions that committed their offsets have all their
 * markers, so that a later copy has the output for every record that a group has consumed. */
MUST_USE enum copy_result capture_groups(struct brokers *brokers,
                                         struct arena *arena,
                                         struct backup_state *state);

/* Its two halves. After a failure, the state has the groups that could be read. */
MUST_USE enum copy_result capture_group_offsets(struct brokers *brokers,
                                                struct arena *arena,
                                                struct backup_state *state);
MUST_USE enum copy_result capture_await_commits(struct brokers *brokers);

/* capture_group_offsets(), but a listed group that this user may not describe only sets
 * `*is_partial`, unless that is NULL. */
MUST_USE enum copy_result capture_readable_offsets(struct brokers *brokers,
                                                   struct arena *arena,
                                                   struct backup_state *state,
                                                   bool *is_partial);

/* capture_group_offsets() for the groups that `only` has, which are sorted by id. */
MUST_USE enum copy_result capture_same_groups(struct brokers *brokers,
                                              const struct backup_state *only,
                                              struct arena *arena,
                                              struct backup_state *state);

/* For groups that were read with these functions. NULL if there is none, or if `group` is NULL. */
const struct backup_group *capture_find_group(const struct backup_state *state, struct view id);
const struct backup_offset *capture_find_offset(const struct backup_group *group,
                                                const struct backup_offset *same);

/* Each replaces its list, which is empty if the cluster does not have the feature. Before Kafka
 * 2.6, it may still have quotas, so the second one sets `hides_quotas`. */
MUST_USE enum copy_result capture_acls(struct brokers *brokers,
                                       struct arena *arena,
                                       struct backup_state *state);
MUST_USE enum copy_result capture_quotas(struct brokers *brokers,
                                         struct arena *arena,
                                         struct backup_state *state);

/* All ACLs, as from brokers_ask(). */
struct describe_acls_response;
MUST_USE const struct describe_acls_response *capture_describe_acls(struct brokers *brokers);

/* As capture_acls(), but leaves the state alone if the user may not describe the ACLs. */
MUST_USE enum copy_result capture_readable_acls(struct brokers *brokers,
                                                struct arena *arena,
                                                struct backup_state *state);
