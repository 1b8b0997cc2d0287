/* job.h - what the caller gives to a backup, restore or mirror: its options and its environment.
 *
 * The operations block, and run on one thread. They use clocks, sleep and stop signals only through
 * the functions here, so the simulator can run them. */
#pragma once

#include "copy/backup_model.h"

/* The values are also the exit codes of a command. The reason for a failure has been reported. */
enum job_result { JOB_OK, JOB_FAILED, JOB_INVALID };

typedef BACKUP_LIST(const char *) copy_strings;

/* Each member stands for the command-line option of that name. Zero: the option was not given. */
struct copy_options {
    copy_strings topic, exclude_topic, group, exclude_group, exclude_user; /* NAME or PREFIX* */
    copy_strings forget_topic;       /* Each is also in `exclude_topic`. */
    copy_strings skip, delete_extra; /* "groups", "acls" or "quotas" */
    copy_strings rename;             /* OLD=NEW or OLD*=NEW* */
    copy_strings topic_config;       /* NAME=VALUE */
    long long replication_factor;
    long long rate;   /* Bytes per second. */
    int64_t retry_ms; /* How long a failing step is repeated. */
    const char *from; /* A mirror's source, for messages. NULL: the source is not contacted. */
    const char *from_config, *client_config; /* For messages. */
    const char *s3_endpoint, *s3_ca_file, *s3_sse, *s3_sse_kms_key_id, *key_file;
    bool s3_instance_metadata;
    bool force;       /* A demotion does without the checks of takeover.h. */
    bool allow_stale; /* A backup does without freshness_confirm(). */
};

/* A topic has its `name` in a source, and its `target` in a destination. */
enum brokers_role { BROKERS_SOURCE, BROKERS_DESTINATION };

enum copy_message { COPY_ERROR, COPY_HINT, COPY_WARNING, COPY_OUTPUT };

struct copy_progress {
    int64_t began_ms; /* Monotonic. */
    uint64_t records, bytes;
    double part; /* 0 to 1; negative: unknown. */
};

struct talk;

/* The caller owns all of it, and keeps it until the operation is closed. */
struct copy_job {
    struct copy_options options;
    struct mem *mem;
    struct arena arena; /* For small values that last as long as the job. */
    struct io *io;      /* For an archive's objects and their random names. NULL without one. */
    const struct client_transport *transport; /* For time, sleep and the stop signal. */

    /* Takes one line for the user, without its line break. */
    void (*report)(struct copy_job *job, enum copy_message kind, const char *text);
    /* Initializes `out` in any case, and connects it. Returns an enum job_result. */
    int (*connect)(struct copy_job *job, enum brokers_role role, struct talk *out);
    /* Called for each chunk, and with NULL before other output. The hook may be NULL. */
    void (*show_progress)(struct copy_job *job, const struct copy_progress *progress);
};

/* These pass a message to `report`. The first two return JOB_FAILED and JOB_INVALID. */
PRINTF(2, 3) int copy_fail(struct copy_job *job, const char *format, ...);
PRINTF(2, 3) int copy_invalid(struct copy_job *job, const char *format, ...);
PRINTF(2, 3) void copy_hint(struct copy_job *job, const char *format, ...);
PRINTF(2, 3) void copy_warn(struct copy_job *job, const char *format, ...);
PRINTF(2, 3) void copy_print(struct copy_job *job, const char *format, ...);

void copy_begin_progress(const struct copy_job *job, struct copy_progress *out);
void copy_show_progress(struct copy_job *job, const struct copy_progress *progress);
void copy_hide_progress(struct copy_job *job);

int64_t copy_now_ms(const struct copy_job *job); /* Monotonic. */
int64_t copy_wall_ms(const struct copy_job *job);

/* Whether a signal has asked the job to stop. */
bool copy_is_stopping(const struct copy_job *job);

/* The duration may be negative. False: copy_is_stopping(). */
bool copy_sleep(const struct copy_job *job, int64_t duration_ms);
