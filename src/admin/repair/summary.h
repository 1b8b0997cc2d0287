/* summary.h - the findings of `dohle repair`, summed by name, and the state of the mirror topics.
 *
 * The result names no topic that the user may not describe. src/console/web/README.md has its
 * layout. */
#pragma once

#include "admin/repair/findings.h"
#include "text/json_writer.h"

struct summary_request {
    struct view topic; /* Null: all. */
    bool denied; /* The user may not describe the cluster. Asking again would fill the audit log. */
    bool secured; /* The commands need a client's settings. */
};

/* Checks the cluster, and writes one JSON object. Blocks. False: it failed, which was reported. */
MUST_USE bool summary_put_json(struct talk *talk,
                               struct summary_request request,
                               struct json_writer *out);
