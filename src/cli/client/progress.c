/* progress.c - see progress.h. */
#include "cli/client/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "sys/clock.h"

#define PROGRESS_EVERY_MS 250
#define PROGRESS_FIRST_MS 500

const char *client_count_text(uint64_t number, char out[CLIENT_NUMBER_BYTES])
{
    char digits[24];
    int size = snprintf(digits, sizeof(digits), "%" PRIu64, number), at = 0;
    for (int i = 0; i < size; i++) {
        if (i > 0 && (size - i) % 3 == 0) out[at++] = ',';
        out[at++] = digits[i];
    }
    out[at] = '\0';
    return out;
}

void client_progress_begin(struct client_progress *progress)
{
    *progress = (struct client_progress){.part = -1};
    progress->on = isatty(STDERR_FILENO) == 1;
    progress->start_ms = clock_now_ms();
    progress->shown_ms = progress->start_ms + PROGRESS_FIRST_MS - PROGRESS_EVERY_MS;
}

void client_progress_tell(struct client_progress *progress)
{
    char records[CLIENT_NUMBER_BYTES], bytes[CLIENT_NUMBER_BYTES], rate[CLIENT_NUMBER_BYTES];
    char part[16] = "";
    if (!progress->on) return;
    int64_t now = clock_now_ms();
    if (now < progress->shown_ms + PROGRESS_EVERY_MS) return;
    progress->shown_ms = now;
    progress->is_shown = true;
    double seconds = (double)(now - progress->start_ms) / 1000;
    if (progress->part >= 0)
        (void)snprintf(part, sizeof(part), "%3.0f%%  ", 100 * MIN(progress->part, 1.0));
    (void)fprintf(stderr, "\r\033[K%s%s records, %s, %s/s", part,
                  client_count_text(progress->records, records),
                  client_bytes_text(progress->bytes, bytes),
                  client_bytes_text((uint64_t)((double)progress->bytes / seconds), rate));
    (void)fflush(stderr);
}

void client_progress_end(struct client_progress *progress)
{
    if (progress->is_shown) (void)fputs("\r\033[K", stderr);
    progress->is_shown = false;
}
