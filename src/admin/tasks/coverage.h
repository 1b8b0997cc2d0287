/* coverage.h - what a check of a cluster or a node could not examine.
 *
 * `dohle repair` and `dohle cluster health` print it, so that a result without problems claims no
 * more than was checked. */
#pragma once

#include "admin/talk.h"
#include "gen/describe_log_dirs_response.h"
#include "text/json_writer.h"

#define COVERAGE_GAPS_MAX   32
#define COVERAGE_TEXT_BYTES 256

/* Starts zeroed. */
struct coverage {
    char gaps[COVERAGE_GAPS_MAX][COVERAGE_TEXT_BYTES]; /* The first ones. */
    int count;
    bool has_hidden_topics; /* The user may not describe some topics that exist. */
};

/* The text follows "not checked: ", and gives the reason. A repeated text is ignored. */
PRINTF(2, 3) void coverage_add_gap(struct coverage *coverage, const char *format, ...);

/* Add that nothing of this broker was checked. */
void coverage_add_down_broker(struct coverage *coverage, int32_t id);

/* Add that this broker does not report its problems. */
void coverage_add_other_server(struct coverage *coverage, int32_t id);

/* Whether the cluster may have an authorizer. No error is reported, here or below. */
bool coverage_may_be_restricted(struct talk *talk);

/* Add a gap if this broker has replicas of topics that the user may not describe. */
void coverage_find_hidden_topics(struct coverage *coverage, struct talk *talk, int32_t broker);

/* The same for the topics that a response names. */
void coverage_examine_listing(struct coverage *coverage,
                              struct talk *talk,
                              const struct describe_log_dirs_response *listing);

/* Whether the user is known to lack ClusterAction on the cluster. */
bool coverage_lacks_cluster_action(struct talk *talk);

/* A line "note: not checked: ..." for each gap, or the array `notChecked` if there are any. */
void coverage_put_text(const struct coverage *coverage, struct out *out);
void coverage_put_json(const struct coverage *coverage, struct json_writer *writer);
