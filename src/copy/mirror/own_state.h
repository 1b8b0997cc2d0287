/* own_state.h - the configs and old records that a demoted topic keeps although its source differs.
 *
 * A demotion appends their names to the topic's RESTORE_CONFIG, so they last as long as the mirror:
 *
 *   mirror/CLUSTER-ID/TOPIC-ID/keeps/retention.ms,records */
#pragma once

#include "copy/mirror/mirror.h"

/* In the list: the topic's log start offsets do not follow the source's. */
#define OWN_STATE_RECORDS "records"

/* In the list: it had group offsets that the source lacked, so a promotion deletes none. */
#define OWN_STATE_GROUPS "groups"

/* The two parts of a topic's RESTORE_CONFIG, as views into it. The list may be empty. */
struct view own_state_source_id(const struct backup_topic *topic);
struct view own_state_list(const struct backup_topic *topic);

bool own_state_keeps_records(const struct backup_topic *topic);
bool own_state_keeps_groups(const struct backup_topic *topic);

/* Whether the mirror leaves this config of the local topic alone. One that decides which records
 * the topic retains is kept only for as long as it retains more than the source's. */
bool own_state_keeps_config(const struct mirror_topic *topic, struct view name);

/* For a demotion, after mirror_find_common(): adds the list to the RESTORE_CONFIG of
 * `topic->source`, which the local topic is about to get. It keeps the configs that retain more,
 * and those that --topic-config has named. `options` are those of the source's earlier mirror. */
void own_state_decide(struct mirror *mirror,
                      const struct mirror_topic *topic,
                      const backup_pairs *options);
