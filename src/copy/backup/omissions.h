/* omissions.h - what a restore point lacks although the options select it.
 *
 * The state stores that, so that `backup list --max-age` and `backup verify` fail as the backup
 * did. Each restore point has only the omissions of its own run. */
#pragma once

#include "copy/backup/coverage.h"
#include "copy/cluster/hidden_topics.h"

/* Sets `omitted` of a state whose topics and ACLs are current, and `hidden`. A part of a step of
 * brokers_retry(). */
MUST_USE enum copy_result omissions_find(struct brokers *brokers,
                                         const struct coverage *coverage,
                                         struct archive_destination *to,
                                         struct hidden *hidden);

/* Reports each as an error, with its remedy. False: there is one. */
MUST_USE bool omissions_check(struct copy_job *job, const struct backup_state *state);
