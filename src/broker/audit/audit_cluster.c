/* audit_cluster.c - the audit lines of changes to replicas, leaders, features, brokers and voters.
 */
#include "broker/audit/audit_writer.h"
#include "core/replication/repair_report.h"
#include "gen/add_raft_voter_request.h"
#include "gen/add_raft_voter_response.h"
#include "gen/alter_partition_reassignments_request.h"
#include "gen/alter_partition_reassignments_response.h"
#include "gen/alter_replica_log_dirs_request.h"
#include "gen/alter_replica_log_dirs_response.h"
#include "gen/elect_leaders_request.h"
#include "gen/elect_leaders_response.h"
#include "gen/remove_raft_voter_request.h"
#include "gen/remove_raft_voter_response.h"
#include "gen/unregister_broker_request.h"
#include "gen/unregister_broker_response.h"
#include "gen/unregister_controller_request.h"
#include "gen/unregister_controller_response.h"
#include "gen/update_features_request.h"
#include "gen/update_features_response.h"

void audit_alter_partition_reassignments(struct audit_writer *w,
                                         const void *request,
                                         const void *response)
{
    const struct alter_partition_reassignments_request *in = request;
    const struct alter_partition_reassignments_response *out = response;
    w->error = out->error_code;
    audit_foreach (topic, out->responses)
        audit_foreach (result, topic->partitions)
            audit_result(w, topic->name, result->partition_index, result->error_code);
    audit_foreach (topic, in->topics) {
        audit_foreach (partition, topic->partitions) {
            if (!audit_partition(w, topic->name, partition->partition_index, "replicas")) continue;
            if (partition->replicas.count < 0) audit_line_format(&w->line, ":cancel");
            audit_foreach (replica, partition->replicas)
                audit_line_format(&w->line, "%c%d",
                                  replica == partition->replicas.items ? ':' : '+', *replica);
        }
    }
}

/* It also carries the actions of `dohle repair`. */
void audit_alter_replica_log_dirs(struct audit_writer *w, const void *request, const void *response)
{
    const struct alter_replica_log_dirs_request *in = request;
    const struct alter_replica_log_dirs_response *out = response;
    static const char *const repairs[] = {"accept-loss", "put-back",    "refetch", "delete",
                                          "scrub",       "accept-loss", "invalid"};
    _Static_assert(ARRAY_SIZE(repairs) == REPAIR_ACTIONS + 1, "each repair has its name");
    uint8_t action = 0;
    bool is_repair = repair_action_read(in->tags, &action);
    audit_foreach (topic, out->results)
        audit_foreach (result, topic->partitions)
            audit_result(w, topic->topic_name, result->partition_index, result->error_code);
    audit_foreach (directory, in->dirs) {
        audit_line_truncate(&w->context, 0);
        if (is_repair)
            audit_line_format(&w->context, " repair=%s", repairs[MIN(action, REPAIR_ACTIONS)]);
        if (directory->path.size > 0) audit_line_field(&w->context, "log-dir", directory->path);
        audit_foreach (topic, directory->topics)
            audit_foreach (partition, topic->partitions)
                (void)audit_partition(w, topic->name, *partition, "partitions");
    }
}

void audit_elect_leaders(struct audit_writer *w, const void *request, const void *response)
{
    const struct elect_leaders_request *in = request;
    const struct elect_leaders_response *out = response;
    w->error = out->error_code;
    audit_line_format(&w->context, " election=%s",
                      in->election_type == 0 ? "preferred" : "unclean");
    audit_foreach (topic, out->replica_election_results)
        audit_foreach (result, topic->partition_result)
            audit_result(w, topic->topic, result->partition_id, result->error_code);
    audit_foreach (topic, in->topic_partitions)
        audit_foreach (partition, topic->partitions)
            (void)audit_partition(w, topic->topic, *partition, "partitions");
    if (in->topic_partitions.count >= 0) return;
    /* The request is for all partitions, and the response has those that needed an election. */
    if (out->replica_election_results.count <= 0 && audit_begin(w, out->error_code))
        audit_line_format(&w->line, " partitions=all");
    audit_foreach (topic, out->replica_election_results)
        audit_foreach (result, topic->partition_result)
            (void)audit_partition(w, topic->topic, result->partition_id, "partitions");
}

void audit_update_features(struct audit_writer *w, const void *request, const void *response)
{
    const struct update_features_request *in = request;
    const struct update_features_response *out = response;
    if (in->validate_only) return;
    w->error = out->error_code;
    audit_foreach (result, out->results)
        audit_result(w, result->feature, 0, result->error_code);
    audit_foreach (update, in->feature_updates) {
        int16_t outcome = out->error_code; /* Version 2 has no other. */
        if (out->results.count > 0) outcome = audit_outcome(w, update->feature, 0);
        if (!audit_begin(w, outcome)) continue;
        audit_line_field(&w->line, "feature", update->feature);
        audit_line_format(&w->line, " level=%d", update->max_version_level);
    }
}

void audit_unregister_broker(struct audit_writer *w, const void *request, const void *response)
{
    const struct unregister_broker_request *in = request;
    const struct unregister_broker_response *out = response;
    if (audit_begin(w, out->error_code)) audit_line_format(&w->line, " broker=%d", in->broker_id);
}

void audit_unregister_controller(struct audit_writer *w, const void *request, const void *response)
{
    const struct unregister_controller_request *in = request;
    const struct unregister_controller_response *out = response;
    if (audit_begin(w, out->error_code))
        audit_line_format(&w->line, " controller=%d", in->controller_id);
}

void audit_add_raft_voter(struct audit_writer *w, const void *request, const void *response)
{
    const struct add_raft_voter_request *in = request;
    const struct add_raft_voter_response *out = response;
    if (!audit_begin(w, out->error_code)) return;
    audit_line_format(&w->line, " voter=%d", in->voter_id);
    audit_id(w, "directory-id", in->voter_directory_id);
    audit_foreach (listener, in->listeners) {
        audit_detail(w);
        audit_line_field(&w->line, "endpoint", listener->host);
        audit_line_format(&w->line, ":%u", listener->port);
    }
}

void audit_remove_raft_voter(struct audit_writer *w, const void *request, const void *response)
{
    const struct remove_raft_voter_request *in = request;
    const struct remove_raft_voter_response *out = response;
    if (!audit_begin(w, out->error_code)) return;
    audit_line_format(&w->line, " voter=%d", in->voter_id);
    audit_id(w, "directory-id", in->voter_directory_id);
}
