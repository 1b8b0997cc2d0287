/* commands.c - the list of all commands. To add one: write its file, declare it here, put it in the
 * list and, unless it belongs to a family, in a group. */
#include "cli/cli.h"

extern const struct cli_command command_acl_add;
extern const struct cli_command command_acl_list;
extern const struct cli_command command_acl_remove;
extern const struct cli_command command_apply;
extern const struct cli_command command_export;
extern const struct cli_command command_backup_create;
extern const struct cli_command command_backup_list;
extern const struct cli_command command_backup_verify;
extern const struct cli_command command_backup_prune;
extern const struct cli_command command_restore;
extern const struct cli_command command_mirror_run;
extern const struct cli_command command_mirror_status;
extern const struct cli_command command_mirror_promote;
extern const struct cli_command command_mirror_demote;
extern const struct cli_command command_quota_set;
extern const struct cli_command command_quota_list;
extern const struct cli_command command_quota_delete;
extern const struct cli_command command_check_broker_liveness;
extern const struct cli_command command_check_liveness;
extern const struct cli_command command_check_migration;
extern const struct cli_command command_client_close;
extern const struct cli_command command_client_list;
extern const struct cli_command command_cluster_brokers;
extern const struct cli_command command_cluster_describe;
extern const struct cli_command command_cluster_health;
extern const struct cli_command command_cluster_quorum;
extern const struct cli_command command_cluster_rebalance;
extern const struct cli_command command_cluster_decommission;
extern const struct cli_command command_cluster_add_controller;
extern const struct cli_command command_cluster_remove_controller;
extern const struct cli_command command_cluster_rewrite_voters;
extern const struct cli_command command_cluster_unregister;
extern const struct cli_command command_cluster_elect;
extern const struct cli_command command_cluster_features;
extern const struct cli_command command_cluster_set;
extern const struct cli_command command_config_explain;
extern const struct cli_command command_config_describe;
extern const struct cli_command command_config_list;
extern const struct cli_command command_consume;
extern const struct cli_command command_top;
extern const struct cli_command command_doctor;
extern const struct cli_command command_explain_access;
extern const struct cli_command command_explain_broker;
extern const struct cli_command command_explain_member;
extern const struct cli_command command_explain_partition;
extern const struct cli_command command_explain_quorum;
extern const struct cli_command command_fault;
extern const struct cli_command command_format;
extern const struct cli_command command_group_delete;
extern const struct cli_command command_group_describe;
extern const struct cli_command command_group_alter;
extern const struct cli_command command_group_list;
extern const struct cli_command command_group_reset_offsets;
extern const struct cli_command command_group_delete_offsets;
extern const struct cli_command command_log_check;
extern const struct cli_command command_log_replay;
extern const struct cli_command command_log_dump;
extern const struct cli_command command_man;
extern const struct cli_command command_produce;
extern const struct cli_command command_ready;
extern const struct cli_command command_repair;
extern const struct cli_command command_run;
extern const struct cli_command command_schema_list;
extern const struct cli_command command_schema_show;
extern const struct cli_command command_schema_register;
extern const struct cli_command command_schema_check;
extern const struct cli_command command_schema_diff;
extern const struct cli_command command_schema_delete;
extern const struct cli_command command_schema_level;
extern const struct cli_command command_schema_mode;
extern const struct cli_command command_start;
extern const struct cli_command command_completions;
extern const struct cli_command command_tier_check;
extern const struct cli_command command_tier_restore;
extern const struct cli_command command_tier_adopt;
extern const struct cli_command command_tier_confirm;
extern const struct cli_command command_tier_delete;
extern const struct cli_command command_topic_access;
extern const struct cli_command command_topic_alter;
extern const struct cli_command command_topic_usage;
extern const struct cli_command command_topic_create;
extern const struct cli_command command_topic_delete;
extern const struct cli_command command_topic_delete_records;
extern const struct cli_command command_topic_describe;
extern const struct cli_command command_topic_list;
extern const struct cli_command command_txn_abort;
extern const struct cli_command command_txn_describe;
extern const struct cli_command command_txn_list;
extern const struct cli_command command_user_delete;
extern const struct cli_command command_user_import;
extern const struct cli_command command_user_list;
extern const struct cli_command command_user_set;
extern const struct cli_command command_user_whoami;
extern const struct cli_command command_wire_decode;
extern const struct cli_command command_wire_encode;
extern const struct cli_command command_wire_diff;
extern const struct cli_command command_wire_list;
extern const struct cli_command command_wire_private;
extern const struct cli_command command_wire_page;
extern const struct cli_command command_wire_show;
extern const struct cli_command command_wire_site;
extern const struct cli_command command_wire_tap;

/* One a line, in the order of the man page. */
/* clang-format off */
const struct cli_command *const cli_commands[] = {
    &command_start,
    &command_format,
    &command_ready,
    &command_run,
    &command_fault,
    &command_config_list,
    &command_config_explain,
    &command_config_describe,
    &command_produce,
    &command_consume,
    &command_top,
    &command_apply,
    &command_export,
    &command_backup_create,
    &command_backup_list,
    &command_backup_verify,
    &command_backup_prune,
    &command_restore,
    &command_mirror_run,
    &command_mirror_status,
    &command_mirror_promote,
    &command_mirror_demote,
    &command_topic_create,
    &command_topic_list,
    &command_topic_describe,
    &command_topic_alter,
    &command_topic_usage,
    &command_topic_access,
    &command_topic_delete,
    &command_topic_delete_records,
    &command_cluster_describe,
    &command_cluster_brokers,
    &command_cluster_quorum,
    &command_cluster_health,
    &command_cluster_rebalance,
    &command_cluster_decommission,
    &command_cluster_add_controller,
    &command_cluster_remove_controller,
    &command_cluster_rewrite_voters,
    &command_cluster_unregister,
    &command_cluster_elect,
    &command_cluster_features,
    &command_cluster_set,
    &command_group_list,
    &command_group_describe,
    &command_group_alter,
    &command_group_reset_offsets,
    &command_group_delete_offsets,
    &command_group_delete,
    &command_schema_list,
    &command_schema_show,
    &command_schema_register,
    &command_schema_check,
    &command_schema_diff,
    &command_schema_delete,
    &command_schema_level,
    &command_schema_mode,
    &command_txn_list,
    &command_txn_describe,
    &command_txn_abort,
    &command_user_set,
    &command_user_import,
    &command_user_list,
    &command_user_delete,
    &command_user_whoami,
    &command_acl_add,
    &command_acl_list,
    &command_acl_remove,
    &command_quota_set,
    &command_quota_list,
    &command_quota_delete,
    &command_client_list,
    &command_client_close,
    &command_explain_access,
    &command_explain_broker,
    &command_explain_member,
    &command_explain_partition,
    &command_explain_quorum,
    &command_log_check,
    &command_log_replay,
    &command_log_dump,
    &command_wire_list,
    &command_wire_show,
    &command_wire_page,
    &command_wire_decode,
    &command_wire_encode,
    &command_wire_diff,
    &command_wire_private,
    &command_wire_tap,
    &command_wire_site,
    &command_doctor,
    &command_repair,
    &command_check_liveness,
    &command_check_broker_liveness,
    &command_check_migration,
    &command_tier_check,
    &command_tier_restore,
    &command_tier_adopt,
    &command_tier_confirm,
    &command_tier_delete,
    &command_completions,
    &command_man,
};
const int cli_command_count = ARRAY_SIZE(cli_commands);

const struct cli_family cli_families[] = {
    {"config", "look up settings, and their values in a running cluster"},
    {"topic", "create, list, describe, alter and delete topics"},
    {"group", "show consumer groups and their lag, and reset offsets"},
    {"schema", "register, compare and delete the registry's schemas"},
    {"txn", "list, describe and abort transactions"},
    {"user", "manage SCRAM users and their passwords"},
    {"acl", "allow or deny access to topics and other resources"},
    {"quota", "limit the traffic of users and clients"},
    {"client", "list and close the connections of clients"},
    {"cluster", "check health, rebalance replicas, and add or remove nodes"},
    {"backup", "create, list, verify and prune backups"},
    {"mirror", "keep copies of topics in a standby cluster, and fail over"},
    {"explain", "show why access is denied, a broker fenced or a member removed"},
    {"log", "check and print log segments, or replay a journal"},
    {"wire", "look up the Kafka protocol, and decode or watch traffic"},
    {"check", "check a Kafka node before migration, or a server's conformance"},
    {"tier", "check tiered storage, and restore topics from it"},
};
const int cli_family_count = ARRAY_SIZE(cli_families);

const struct cli_group cli_groups[] = {
    {"Run a server", {"start", "format", "ready", "config"}},
    {"Work with records and topics", {"produce", "consume", "topic", "group", "schema", "txn"}},
    {"Test an application", {"run", "fault"}},
    {"Operate a cluster", {"cluster", "top", "apply", "export", "user", "acl", "quota", "client"}},
    {"Back up and restore", {"backup", "restore", "mirror", "tier"}},
    {"Diagnose and repair", {"doctor", "repair", "explain", "log", "wire", "check"}},
    {"Set up your shell", {"completions", "man"}},
};
/* clang-format on */
const int cli_group_count = ARRAY_SIZE(cli_groups);
