/* metrics_file.c - see metrics_file.h. */
#include "cli/client/metrics_file.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct metric {
    const char *name, *type, *help;
    uint64_t value;
};

static void put(struct out *out, const struct metrics_file *labels, struct metric metric)
{
    out_format(out, "# HELP %s %s\n# TYPE %s %s\n%s{kind=\"%s\",name=\"", metric.name, metric.help,
               metric.name, metric.type, metric.name, labels->kind);
    for (const char *at = labels->name; *at != '\0'; at++) {
        if (strchr("\\\"\n", *at) != NULL) out_char(out, '\\');
        out_char(out, (char)(*at == '\n' ? 'n' : *at));
    }
    out_format(out, "\"} %llu\n", (unsigned long long)metric.value);
}

/* Returns 0 or an errno. The collector runs as another user. */
static int replace_file(const char *path, struct view text)
{
    char temporary[PATH_MAX];
    if (snprintf(temporary, sizeof(temporary), "%s.XXXXXX", path) >= PATH_MAX) return ENAMETOOLONG;
    int fd = mkstemp(temporary);
    if (fd < 0) return errno;
    errno = ENOSPC; /* For a short write. */
    bool written = write(fd, text.data, text.size) == (ssize_t)text.size &&
                   fchmod(fd, S_IRUSR | S_IWUSR | S_IRGRP | S_IROTH) == 0;
    if (close(fd) == 0 && written && rename(temporary, path) == 0) return 0;
    int error = errno;
    (void)unlink(temporary);
    return error;
}

bool metrics_file_write(struct cli *cli, const struct metrics_file *metrics)
{
    const char *path = cli_value(cli, "metrics-file");
    struct out text;
    if (path == NULL) return true;
    out_init(&text, cli->mem);
    put(&text, metrics,
        (struct metric){"dohle_copy_last_success_timestamp_seconds", "gauge",
                        "When the copy was last up to date.",
                        (uint64_t)metrics->success_ms / 1000});
    put(&text, metrics,
        (struct metric){"dohle_copy_bytes_total", "counter", "Bytes that this process has copied.",
                        metrics->copied_bytes});
    put(&text, metrics,
        (struct metric){"dohle_copy_stopped", "gauge", "Topics and partitions that are not copied.",
                        metrics->stopped_count});
    int error = text.failed ? ENOMEM : replace_file(path, out_so_far(&text));
    out_free(&text);
    if (error != 0)
        (void)cli_fail(cli, CLI_FAILED, "could not write the metrics to %s: %s", path,
                       strerror(error));
    return error == 0;
}
