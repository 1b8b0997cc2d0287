/* timestamp.h - the options that take a point in time. admin/timestamp.h has the parser. */
#pragma once

#include "admin/timestamp.h"
#include "cli/cli.h"

/* Warn if seconds, microseconds or YYYYMMDD were probably meant. True: it did. */
bool timestamp_warn_about_unit(struct cli *cli, int64_t time_ms);
