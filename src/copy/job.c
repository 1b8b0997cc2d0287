/* job.c - see job.h. */
#include "copy/job.h"

#include "admin/message.h"
#include "client/transport.h"

PRINTF(3, 0)
static void report(struct copy_job *job,
                   enum copy_message kind,
                   const char *format,
                   va_list arguments)
{
    char text[MESSAGE_BYTES];
    message_format(text, format, arguments);
    job->report(job, kind, text);
}

int copy_fail(struct copy_job *job, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(job, COPY_ERROR, format, arguments);
    va_end(arguments);
    return JOB_FAILED;
}

int copy_invalid(struct copy_job *job, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(job, COPY_ERROR, format, arguments);
    va_end(arguments);
    return JOB_INVALID;
}

void copy_hint(struct copy_job *job, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(job, COPY_HINT, format, arguments);
    va_end(arguments);
}

void copy_warn(struct copy_job *job, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(job, COPY_WARNING, format, arguments);
    va_end(arguments);
}

void copy_print(struct copy_job *job, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    report(job, COPY_OUTPUT, format, arguments);
    va_end(arguments);
}

void copy_begin_progress(const struct copy_job *job, struct copy_progress *out)
{
    *out = (struct copy_progress){copy_now_ms(job), .part = -1};
}

void copy_show_progress(struct copy_job *job, const struct copy_progress *progress)
{
    if (job->show_progress != NULL) job->show_progress(job, progress);
}

void copy_hide_progress(struct copy_job *job)
{
    copy_show_progress(job, NULL);
}

int64_t copy_now_ms(const struct copy_job *job)
{
    return TRANSPORT(job->transport, now_ms);
}

int64_t copy_wall_ms(const struct copy_job *job)
{
    return TRANSPORT(job->transport, wall_ms);
}

bool copy_is_stopping(const struct copy_job *job)
{
    return TRANSPORT(job->transport, is_stopping);
}

bool copy_sleep(const struct copy_job *job, int64_t duration_ms)
{
    int64_t until_ms = copy_now_ms(job) + duration_ms;
    while (!copy_is_stopping(job) && copy_now_ms(job) < until_ms)
        TRANSPORT(job->transport, wait, NULL, 0, until_ms);
    return !copy_is_stopping(job);
}
