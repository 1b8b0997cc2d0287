/* progress.h - counts and sizes as text, and the progress line of a long transfer. */
#pragma once

#include "base/base.h"

/* A line on standard error that tells how far it is, if that is a terminal. */
struct client_progress {
    bool on;
    int64_t start_ms, shown_ms;
    uint64_t records, bytes;
    double part; /* 0 to 1; below 0: not known. */
};
void client_progress_begin(struct client_progress *progress);
/* Cheap: looks at the clock, and prints four times a second. */
void client_progress_tell(struct client_progress *progress);
/* Take the line away. */
void client_progress_end(struct client_progress *progress);

/* "12,345" and "3.4 MiB", in the buffer given. */
#define CLIENT_NUMBER_BYTES 40
const char *client_count_text(uint64_t number, char out[CLIENT_NUMBER_BYTES]);
const char *client_bytes_text(uint64_t bytes, char out[CLIENT_NUMBER_BYTES]);
