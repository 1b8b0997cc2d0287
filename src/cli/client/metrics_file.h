/* metrics_file.h - the metrics of a backup or mirror, for node_exporter's textfile collector.
 *
 * A file outlasts the command, so it also shows a scheduled backup that no longer runs. */
#pragma once

#include "cli/cli.h"

#define METRICS_FILE_OPTION                                                                        \
    CLI_OPTION("metrics-file", 0, "FILE", "Write Prometheus metrics there after each success.")

struct metrics_file {
    const char *kind;   /* "backup" or "mirror" */
    const char *name;   /* The archive, or the source. */
    int64_t success_ms; /* Wall clock. */
    uint64_t copied_bytes;
    uint32_t stopped_count;
};

/* Replaces the file at once, if the option names one. False: the failure was printed. */
MUST_USE bool metrics_file_write(struct cli *cli, const struct metrics_file *metrics);
