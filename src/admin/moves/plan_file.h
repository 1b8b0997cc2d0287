/* plan_file.h - plans in the JSON of kafka-reassign-partitions. Each entry also has
 * "original_replicas", which is optional and which Kafka's tool ignores. */
#pragma once

#include "admin/moves/layout.h"
#include "text/json_writer.h"

/* Writes the members "version" and "partitions", with the partitions that change. */
void plan_file_put(struct json_writer *w, const struct balance_plan *plan);

/* Sets the wanted replicas of the layout's partitions. Returns how many entries name a partition
 * that does not exist, or -1 if the text is invalid. Both are reported, with `path`. */
MUST_USE int32_t plan_file_read(struct talk *talk,
                                struct layout *layout,
                                const char *path,
                                struct view text);
