/* logins.h - the SCRAM users of a cluster, without those of --exclude-user. */
#pragma once

#include "copy/cluster/brokers.h"

struct login {
    struct view user;
    uint32_t mechanisms; /* A bit for each of Kafka's numbers. */
};

struct logins {
    BACKUP_LIST(struct login) list; /* By user. */
    bool is_hidden;                 /* This user may not list them, or the release cannot. */
};

/* A part of a step of brokers_retry(). All of `out` is in the arena. */
MUST_USE enum copy_result logins_read(struct brokers *brokers,
                                      struct arena *arena,
                                      struct logins *out);

/* 0 if there is no such user. O(log n). */
uint32_t logins_mechanisms_of(const struct logins *logins, struct view user);

/* A part of a step on `to`. Sets `*out` to a mechanism of these users that only `from` has enabled,
 * or to NULL. */
MUST_USE enum copy_result logins_find_disabled(struct brokers *from,
                                               struct brokers *to,
                                               const struct logins *users,
                                               const char **out);
