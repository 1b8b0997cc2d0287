/* zookeeper_mode.h - what a client must do differently with Apache Kafka in ZooKeeper mode. */
#pragma once

#include "admin/talk.h"
#include "gen/list_groups_response.h"

#define LEADER_AND_ISR_KEY 4 /* Only a controller that uses ZooKeeper sends it. */

/* Whether `apis` are those of such a broker. */
bool zookeeper_mode(const struct talk *talk);

/* Whether such a broker refuses the request unless it is the controller. It forwards nothing. */
bool zookeeper_mode_needs_controller(const struct wire_message *request);

/* The first release of Kafka that has the request in that mode, such as "2.7". NULL: unknown. */
const char *zookeeper_mode_first_release(const struct wire_message *request);

/* Fills in the states that ListGroups lacks before Kafka 2.6. `list` is the response of `broker`. A
 * group that cannot be described is "Unknown". False: see `talk->problem`. */
MUST_USE bool zookeeper_mode_add_group_states(struct talk *talk,
                                              int32_t broker,
                                              const struct list_groups_response *list);

/* Corrects a name from the list of DescribeUserScramCredentials, which some releases return with
 * the percent encoding of ZooKeeper's paths. A changed name is in the arena. False: see
 * `talk->problem`. */
MUST_USE bool zookeeper_mode_decode_user(struct talk *talk, struct view *name);
