/* set_aside_left.h - the set-aside records that the deletion of a topic leaves on the brokers. */
#pragma once

#include "admin/talk.h"

/* Warns of each directory with set-aside records of these topics, and names the command that
 * deletes it. Reports nothing on Apache Kafka, or if the user may not describe the cluster. */
void set_aside_left_warn(struct talk *talk, const struct view *topics, uint32_t count);
