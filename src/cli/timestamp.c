/* timestamp.c - see timestamp.h. */
#include "cli/timestamp.h"

bool timestamp_warn_about_unit(struct cli *cli, int64_t time_ms)
{
    const char *mistake = timestamp_unit_mistake(time_ms);
    if (mistake != NULL) cli_warn(cli, "timestamp %lld %s", (long long)time_ms, mistake);
    return mistake != NULL;
}
