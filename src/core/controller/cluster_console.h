/* cluster_console.h - the controller's decisions about the sessions of the web console. Pure.
 *
 * A session's content is opaque: only the browser has its key. A request may be applied twice. */
#pragma once

#include "core/metadata/image.h"
#include "gen/tags/console_session.h"

#define CONSOLE_SESSION_MS        (8 * 3600 * 1000)
#define CONSOLE_SESSION_BYTES     (68U << 10) /* Two tokens of 32 KiB fit. */
#define CONSOLE_SESSIONS_PER_USER 16U
#define CONSOLE_SESSIONS_MAX      1024U
#define CONSOLE_SESSIONS_BYTES    (4U << 20)

enum console_session_action {
    CONSOLE_SESSION_READ,
    CONSOLE_SESSION_CREATE,  /* Unless it exists. */
    CONSOLE_SESSION_REPLACE, /* Only if it exists with the request's revision. */
    CONSOLE_SESSION_DELETE,
};

/* A copy in the arena. Its ciphertext is empty if it is missing or expired, or the arena fails. */
struct console_session cluster_console_find(const struct image *image,
                                            struct uuid id,
                                            int64_t wall_ms,
                                            struct arena *arena);

/* Sets `out` to the session as it is after the step's records; it may point into `in`. Storing a
 * session deletes the expired ones, and the oldest ones beyond the limits. Never STEP_MORE. */
MUST_USE enum step_result cluster_console_step(const struct image *image,
                                               struct step *step,
                                               const struct console_session_request *in,
                                               struct console_session *out);
