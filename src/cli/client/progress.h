/* progress.h - counts as text, and the progress line of a long transfer. */
#pragma once

#include "client/bytes_text.h"

/* A line on standard error that tells how far it is, if that is a terminal. */
struct client_progress {
    bool on, is_shown;
    int64_t start_ms, shown_ms;
    uint64_t records, bytes;
    double part; /* 0 to 1; below 0: not known. */
};
void client_progress_begin(struct client_progress *progress);
/* Cheap: looks at the clock, and prints four times a second. */
void client_progress_tell(struct client_progress *progress);
/* Take the line away, until it is told again. */
void client_progress_end(struct client_progress *progress);

/* "12,345", in the buffer given. */
const char *client_count_text(uint64_t number, char out[CLIENT_NUMBER_BYTES]);
