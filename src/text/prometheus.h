/* prometheus.h - Prometheus's text exposition format. */
#pragma once

#include "text/out.h"

/* The HELP and TYPE lines of a metric family. `help` has no backslash or newline. */
static inline void prometheus_family(struct out *out,
                                     const char *name,
                                     const char *type,
                                     const char *help)
{
    out_format(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}
