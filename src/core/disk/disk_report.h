/* disk_report.h - the conditions of a broker's directories, as it reports them in DescribeLogDirs.
 * A report's `condition` and `symptom` are values of enum disk_condition. */
#pragma once

#include "core/disk/disk_health.h"
#include "gen/tags/disk_report.h"

#define DISK_LATENCY_UNKNOWN (-1)

_Static_assert(DISK_HUNG == 3, "schema/tagged_fields.json reads a worse condition as this one");
