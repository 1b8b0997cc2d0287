/* groups.h - what the files of kafka-consumer-groups share. */
#pragma once

#include "admin/tasks/group.h"
#include "cli/scripts/script.h"

#define GROUPS_COLUMN_WIDTH 15 /* The least for a name. */

/* Prints one group for --describe, or reports an error. A group that does not exist is no failure.
 */
MUST_USE bool groups_describe(struct script *script, const char *name);

/* Sets `target` of the rows that --from-file has for this group (groups_plan.c). */
MUST_USE int groups_read_plan(struct script *script, const char *group, struct offset_rows *rows);
