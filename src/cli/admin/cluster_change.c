/* cluster_change.c - the commands that change a cluster's voters, brokers, features and defaults.
 */
#include <ctype.h>
#include <unistd.h>

#include "admin/tasks/membership.h"
#include "cli/admin/config_options.h"
#include "core/config.h"
#include "core/metadata/feature.h"
#include "core/metadata/image.h"
#include "core/protected_topics.h"
#include "gen/add_raft_voter_request.h"
#include "gen/add_raft_voter_response.h"
#include "gen/api_versions_response.h"
#include "gen/describe_configs_request.h"
#include "gen/describe_configs_response.h"
#include "gen/incremental_alter_configs_request.h"
#include "gen/incremental_alter_configs_response.h"
#include "gen/metadata_response.h"
#include "gen/update_features_request.h"
#include "gen/update_features_response.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/view_text.h"

#define RETRY_US         200000
#define OPERATION_DELETE 1 /* Of IncrementalAlterConfigs. */

/* The words of a command, validated before anything is sent. */
struct change {
    struct talk talk;
    int32_t id; /* Of a node. */
    struct dial_host address;
    struct update_features_request_feature_update_key *features;
    struct incremental_alter_configs_request_alterable_config *configs;
};

static const void *send_request(struct talk *talk, const struct wire_message *type, const void *in)
{
    return talk_ask(talk, TALK_ANY, &(struct talk_question){type, in, INT16_MAX, NULL});
}

static int finish(struct talk *talk, int16_t error, struct view message, const char *done)
{
    if (error != KAFKA_NONE)
        return cli_fail(talk->cli, CLI_FAILED, "%s%s%.*s", kafka_error_name(error),
                        message.size > 0 ? ": " : "", (int)message.size,
                        message.size > 0 ? (const char *)message.data : "");
    out_format(&talk->cli->out, "%s\n", cli_has(talk->cli, "json") ? "{\"ok\":true}" : done);
    return CLI_OK;
}

static int run_change(struct cli *cli, struct change *change, int (*action)(struct change *change))
{
    int code = (int)talk_open(cli, &change->talk);
    if (code == CLI_OK) code = action(change);
    talk_close(&change->talk);
    return code;
}

static int run_on_node(struct cli *cli, int (*action)(struct change *change))
{
    struct change change = {0};
    int64_t id;
    if (!config_parse_int64(view_of_string(cli->words[0]), &id) || id < 0 || id > INT32_MAX)
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not a node id", cli->words[0]);
    if (cli->word_count > 1 &&
        (strchr(cli->words[1], ':') == NULL || !dial_host_parse(cli->words[1], &change.address)))
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not HOST:PORT", cli->words[1]);
    const char *separator = strstr(change.address.name, "://");
    if (separator != NULL)
        return cli_fail(cli, CLI_USAGE, "\"%s\" is not HOST:PORT; use `%s --listener %.*s`",
                        cli->words[1], separator + 3, (int)(separator - change.address.name),
                        change.address.name);
    change.id = (int32_t)id;
    return run_change(cli, &change, action);
}

/* ---- voters ---------------------------------------------------------------------------------- */

static bool is_voter(struct talk *talk, const quorum_replica *node)
{
    const quorum_description *quorum = cluster_state_quorum(talk);
    if (quorum == NULL) return false;
    const quorum_replica *voter = membership_find(quorum->current_voters.items,
                                                  quorum->current_voters.count, node->replica_id);
    return voter != NULL && uuid_equal(voter->replica_directory_id, node->replica_directory_id);
}

static int add_controller(struct change *change)
{
    struct talk *talk = &change->talk;
    const struct describe_quorum_response_partition_data *quorum = cluster_state_quorum(talk);
    if (quorum == NULL) return CLI_FAILED;
    const struct describe_quorum_response_replica_state *voter =
        membership_find(quorum->current_voters.items, quorum->current_voters.count, change->id);
    const struct describe_quorum_response_replica_state *observer =
        membership_find(quorum->observers.items, quorum->observers.count, change->id);
    if (voter != NULL)
        return cli_fail(
            talk->cli, CLI_FAILED, "node %d is already a voter%s", change->id,
            observer == NULL || observer->last_fetch_timestamp <= voter->last_fetch_timestamp ||
                    uuid_equal(voter->replica_directory_id, observer->replica_directory_id)
                ? ""
                : ", and an observer with another directory id; if the voter's disk was replaced, run `dohle cluster remove-controller` first");
    if (observer == NULL)
        return cli_fail(talk->cli, CLI_FAILED, "node %d is not an observer; start it first",
                        change->id);
    /* A Kafka leader does not check this. */
    for (int32_t i = 0; i < talk->metadata->brokers.count; i++)
        if (talk->metadata->brokers.items[i].port == change->address.port &&
            view_is(talk->metadata->brokers.items[i].host, change->address.name))
            return cli_fail(talk->cli, CLI_FAILED,
                            "%s is a broker listener; use the controller listener of node %d",
                            talk->cli->words[1], change->id);
    const char *name = cli_value(talk->cli, "listener");
    struct add_raft_voter_request_listener listener = {
        .name = view_of_string(name != NULL ? name : "CONTROLLER"),
        .host = view_of_string(change->address.name),
        .port = change->address.port,
    };
    struct add_raft_voter_request in = {
        .cluster_id = talk->metadata->cluster_id,
        .timeout_ms = talk->timeout_ms / 2,
        .voter_id = change->id,
        .voter_directory_id = observer->replica_directory_id,
        .listeners = {&listener, 1},
        .ack_when_committed = true,
    };
    for (int64_t deadline_ms = clock_now_ms() + talk->timeout_ms;; (void)usleep(RETRY_US)) {
        const struct add_raft_voter_response *out =
            send_request(talk, &wire_add_raft_voter_request, &in);
        if (out == NULL) return CLI_FAILED;
        /* An attempt that timed out has been committed since. */
        if (out->error_code == KAFKA_DUPLICATE_VOTER && is_voter(talk, observer))
            return finish(talk, KAFKA_NONE, VIEW_NULL, "added the voter");
        /* That error also means that the node has not caught up yet. */
        if (out->error_code != KAFKA_REQUEST_TIMED_OUT || clock_now_ms() >= deadline_ms)
            return finish(talk, out->error_code, out->error_message, "added the voter");
    }
}

static int finish_with(struct talk *talk, struct membership_answer answer, const char *done)
{
    return answer.received ? finish(talk, answer.error, answer.message, done) : CLI_FAILED;
}

static int unregister_controller(struct change *change, const char *done)
{
    return finish_with(&change->talk, membership_unregister_controller(&change->talk, change->id),
                       done);
}

static int remove_controller(struct change *change)
{
    struct talk *talk = &change->talk;
    const struct describe_quorum_response_partition_data *quorum = cluster_state_quorum(talk);
    if (quorum == NULL) return CLI_FAILED;
    const struct describe_quorum_response_replica_state *voter =
        membership_find(quorum->current_voters.items, quorum->current_voters.count, change->id);
    bool unregisters = cli_has(talk->cli, "unregister");
    if (voter == NULL && unregisters)
        return unregister_controller(change, "unregistered the controller");
    if (voter == NULL) return cli_fail(talk->cli, CLI_FAILED, "node %d is not a voter", change->id);
    if (!membership_can_spare(talk, quorum, voter)) return CLI_FAILED;
    struct membership_answer answer = membership_remove_voter(talk, voter);
    if (!answer.received || answer.error != KAFKA_NONE || !unregisters)
        return finish_with(talk, answer, "removed the voter");
    int code = unregister_controller(change, "removed the voter and unregistered the controller");
    if (code != CLI_OK) cli_hint(talk->cli, "the voter was removed, but is still registered");
    return code;
}

/* ---- brokers --------------------------------------------------------------------------------- */

/* Why the broker should stay registered, or NULL. */
static const char *still_in_use(const struct metadata_response *metadata, int32_t id)
{
    for (int32_t i = 0; i < metadata->topics.count; i++) {
        const struct metadata_response_metadata_response_topic *topic = &metadata->topics.items[i];
        for (int32_t p = 0; p < topic->partitions.count; p++)
            for (int32_t r = 0; r < topic->partitions.items[p].replica_nodes.count; r++)
                if (topic->partitions.items[p].replica_nodes.items[r] == id)
                    return "has replicas; move them with `dohle cluster rebalance --drain`, or use `dohle cluster decommission`";
    }
    for (int32_t i = 0; i < metadata->brokers.count; i++)
        if (metadata->brokers.items[i].node_id == id) return "is running; stop it";
    return NULL;
}

static int unregister(struct change *change)
{
    struct talk *talk = &change->talk;
    const char *reason = still_in_use(talk->metadata, change->id);
    if (reason != NULL && !cli_has(talk->cli, "force"))
        return cli_fail(talk->cli, CLI_FAILED, "broker %d %s", change->id, reason);
    return finish_with(talk, membership_unregister_broker(talk, change->id),
                       "unregistered the broker");
}

/* ---- features and defaults ------------------------------------------------------------------- */

static bool split_assignment(const char *word, struct view *name, struct view *value)
{
    const char *sign = strchr(word, '=');
    if (sign == NULL || sign == word || strlen(word) > INT16_MAX) return false;
    *name = view_of(word, (uint32_t)(sign - word));
    *value = view_of_string(sign + 1);
    return true;
}

static int finalized_level(const struct api_versions_response *versions, struct view name)
{
    for (int32_t i = 0; i < versions->finalized_features.count; i++)
        if (view_equal(versions->finalized_features.items[i].name, name))
            return versions->finalized_features.items[i].max_version_level;
    return 0;
}

static int list_features(struct change *change)
{
    struct talk *talk = &change->talk;
    struct out *out = &talk->cli->out;
    const struct api_versions_response *versions = talk_try_features(talk);
    if (versions == NULL) return cli_fail(talk->cli, CLI_FAILED, "%s", talk->problem);
    bool json = cli_has(talk->cli, "json");
    struct json_writer w = {.out = out};
    if (json) JSON_PUT(&w, JSON_OBJECT(NULL));
    for (int32_t i = 0; i < versions->supported_features.count; i++) {
        const struct api_versions_response_supported_feature_key *feature =
            &versions->supported_features.items[i];
        int level = finalized_level(versions, feature->name);
        if (json) {
            JSON_PUT(&w, JSON_KEY(feature->name), JSON_OBJECT(NULL), JSON_INT("level", level),
                     JSON_INT("min", feature->min_version), JSON_INT("max", feature->max_version),
                     JSON_END);
            continue;
        }
        out_escaped(out, feature->name);
        out_format(out, "=%d (supported: %d to %d)\n", level, feature->min_version,
                   feature->max_version);
    }
    if (json) json_writer_end_line(&w);
    return CLI_OK;
}

static int raise_features(struct change *change)
{
    struct talk *talk = &change->talk;
    struct update_features_request in = {
        .timeout_ms = talk->timeout_ms,
        .feature_updates = {change->features, talk->cli->word_count}
    };
    const struct update_features_response *out =
        send_request(talk, &wire_update_features_request, &in);
    if (out == NULL) return CLI_FAILED;
    for (int32_t i = 0; i < out->results.count; i++) /* Before version 2. */
        if (out->results.items[i].error_code != KAFKA_NONE)
            return finish(talk, out->results.items[i].error_code,
                          out->results.items[i].error_message, "");
    return finish(talk, out->error_code, out->error_message, "updated the feature levels");
}

static int run_features(struct cli *cli)
{
    struct change change = {0};
    CLI_LIST(cli, change.features, cli->word_count);
    for (int i = 0; i < cli->word_count; i++) {
        struct view name = VIEW_EMPTY, value = VIEW_EMPTY;
        bool valid = split_assignment(cli->words[i], &name, &value);
        int64_t level = view_is(name, FEATURE_METADATA) ? feature_metadata_level(value) : 0;
        if (!valid || (level == 0 && !config_parse_int64(value, &level)) || level < 0 ||
            level > INT16_MAX)
            return cli_fail(cli, CLI_USAGE, "\"%s\" is not NAME=LEVEL", cli->words[i]);
        change.features[i].feature = name;
        change.features[i].max_version_level = (int16_t)level;
        change.features[i].upgrade_type = 1; /* UPGRADE */
    }
    return run_change(cli, &change, cli->word_count == 0 ? list_features : raise_features);
}

/* Whether a list of NAME or NAME://HOST:PORT has a NAME that is `wanted` in lower case. */
static bool has_listener(struct view list, struct view wanted)
{
    struct view rest = config_list(list), item;
    while (config_list_next(&rest, &item)) {
        uint32_t at = 0;
        while (at < MIN(item.size, wanted.size) && tolower(item.data[at]) == wanted.data[at])
            at++;
        if (at == wanted.size && (at == item.size || item.data[at] == ':')) return true;
    }
    return false;
}

/* Brokers accept any listener prefix, so a certificate renewal with a wrong one seems to work. */
static void warn_if_unknown_listener(struct talk *talk,
                                     struct talk_destination broker,
                                     struct view id,
                                     struct view config)
{
    uint32_t start = sizeof("listener.name.") - 1,
             end = config.size - config_without_listener(config).size;
    if (end <= start) return;
    struct view listener = view_of(config.data + start, end - start - 1);
    struct view keys[] = {VIEW("listeners"), VIEW("controller.listener.names")};
    struct describe_configs_request_describe_configs_resource resource = {
        .resource_type = IMAGE_RESOURCE_BROKER,
        .resource_name = id,
        .configuration_keys.items = keys,
        .configuration_keys.count = ARRAY_SIZE(keys)};
    struct describe_configs_request in = {.resources.items = &resource, .resources.count = 1};
    const struct describe_configs_response *out =
        talk_ask(talk, broker,
                 &(struct talk_question){&wire_describe_configs_request, &in, INT16_MAX, NULL});
    if (out == NULL || out->results.count != 1 || out->results.items->error_code != KAFKA_NONE)
        return;
    for (int32_t i = 0; i < out->results.items->configs.count; i++) {
        struct view value = out->results.items->configs.items[i].value;
        if (!value.null && has_listener(value, listener)) return;
    }
    cli_warn(
        talk->cli,
        "%.*s matches no current listener; the prefix needs a name from the broker's listeners, in lower case",
        (int)config.size, config.data);
}

static bool protects_a_topic(const struct metadata_response *metadata, struct view entry)
{
    for (int32_t i = 0; i < metadata->topics.count; i++)
        if (protected_topics_include(entry, metadata->topics.items[i].name)) return true;
    return false;
}

static void warn_if_unprotected(struct talk *talk, int32_t broker, struct view value)
{
    struct cli *cli = talk->cli;
    if (broker >= 0)
        cli_warn(
            cli,
            "with --broker, dohle.protected.topics has effect only while node %d is the active controller; set it without --broker",
            broker);
    struct view rest = config_list(value);
    for (struct view entry; config_list_next(&rest, &entry);)
        if (!protected_topics_can_match(entry))
            cli_warn(cli, "\"%.*s\" in dohle.protected.topics " PROTECTED_TOPICS_NO_MATCH,
                     (int)entry.size, (const char *)entry.data);
        else if (!protects_a_topic(talk->metadata, entry))
            cli_warn(
                cli,
                "\"%.*s\" protects none of the topics that `dohle topic list` shows now; it is a name or a prefix, not a regular expression",
                (int)entry.size, (const char *)entry.data);
}

/* Returns an enum cli_exit. */
static int confirm_retention(struct change *change)
{
    struct cli *cli = change->talk.cli;
    struct retention_losses losses;
    if (!retention_loss_of_defaults(&change->talk, change->id, change->configs, cli->word_count,
                                    &losses))
        return CLI_FAILED;
    if (losses.text.size > 0 && !cli_has(cli, "json"))
        out_format(&cli->out, "for topics without a value of their own, %.*s\n",
                   VIEW_ARG(losses.text));
    for (uint32_t i = 0; i < losses.count; i++)
        config_options_show_loss(cli, &losses.items[i]);
    return losses.count > 0 ? config_options_confirm_loss(cli) : CLI_OK;
}

/* A negative id selects the defaults. A broker validates its own configs, so it gets the request.
 */
static int set_configs(struct change *change)
{
    struct talk *talk = &change->talk;
    bool defaults = change->id < 0;
    struct talk_destination broker = defaults ? TALK_ANY : TALK_BROKER(change->id);
    if (talk_reach(talk, broker) == NULL) return CLI_FAILED;
    char name[12] = "";
    if (!defaults) (void)snprintf(name, sizeof(name), "%d", change->id);
    for (int i = 0; !defaults && i < talk->cli->word_count; i++)
        if (change->configs[i].config_operation != OPERATION_DELETE)
            warn_if_unknown_listener(talk, broker, view_of_string(name), change->configs[i].name);
    for (int i = 0; i < talk->cli->word_count; i++)
        if (view_is(change->configs[i].name, PROTECTED_TOPICS) && change->configs[i].value.size > 0)
            warn_if_unprotected(talk, change->id, change->configs[i].value);
    int code = confirm_retention(change);
    if (code != CLI_OK) return code;
    struct incremental_alter_configs_request_alter_configs_resource resource = {
        .resource_type = IMAGE_RESOURCE_BROKER,
        .resource_name = view_of_string(name),
        .configs = {change->configs, talk->cli->word_count}
    };
    struct incremental_alter_configs_request in = {
        .resources = {&resource, 1}
    };
    const struct incremental_alter_configs_response *out = talk_ask(
        talk, broker,
        &(struct talk_question){&wire_incremental_alter_configs_request, &in, INT16_MAX, NULL});
    if (out == NULL) return CLI_FAILED;
    if (out->responses.count != 1)
        return talk_fail(talk, "IncrementalAlterConfigs", KAFKA_UNKNOWN_SERVER_ERROR);
    return finish(talk, out->responses.items[0].error_code, out->responses.items[0].error_message,
                  defaults ? "updated the cluster defaults" : "updated the broker's configs");
}

static int run_set(struct cli *cli)
{
    long long id = -1;
    if (cli_integer(cli, "broker", (struct cli_range){0, INT32_MAX}, &id) != CLI_OK)
        return CLI_USAGE;
    struct change change = {.id = (int32_t)id};
    CLI_LIST(cli, change.configs, cli->word_count);
    for (int i = 0; i < cli->word_count; i++) {
        if (cli_has(cli, "unset")) {
            if (strchr(cli->words[i], '=') != NULL || strlen(cli->words[i]) > INT16_MAX)
                return cli_fail(cli, CLI_USAGE, "with --unset, argument %d must be a NAME", i + 1);
            change.configs[i].name = view_of_string(cli->words[i]);
            change.configs[i].value = VIEW_NULL;
            change.configs[i].config_operation = OPERATION_DELETE;
        } else if (!split_assignment(cli->words[i], &change.configs[i].name,
                                     &change.configs[i].value)) {
            return cli_fail(cli, CLI_USAGE, "argument %d is not NAME=VALUE", i + 1);
        }
        configs_change *config = &change.configs[i];
        /* Brokers store unknown names without complaint. */
        if (config_resolve(CONFIG_BROKER, config->name) == NULL) {
            cli_fail(cli, CLI_USAGE, "unknown broker config %.*s; see `dohle config list`",
                     (int)config->name.size, cli->words[i]);
            config_options_hint(cli, CONFIG_BROKER, config, 1);
            return CLI_USAGE;
        }
        config->value = config_input_value(CONFIG_BROKER, config->name, config->value, &cli->lists);
    }
    if (cli->lists.failed) return cli_fail(cli, CLI_FAILED, "out of memory");
    int code = run_change(cli, &change, set_configs);
    if (code != CLI_OK) config_options_hint(cli, CONFIG_BROKER, change.configs, cli->word_count);
    return code;
}

/* ---- commands -------------------------------------------------------------------------------- */

static int run_add_controller(struct cli *cli)
{
    return run_on_node(cli, add_controller);
}

static int run_remove_controller(struct cli *cli)
{
    return run_on_node(cli, remove_controller);
}

static int run_unregister(struct cli *cli)
{
    return run_on_node(cli, unregister);
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};
static const struct cli_option add_options[] = {
    CLI_OPTION("listener", 0, "NAME", "The controller listener's name (default: CONTROLLER)."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};
static const struct cli_option remove_options[] = {
    CLI_FLAG("unregister", 0, "Also remove its registration, even if it is no longer a voter."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};
static const struct cli_option unregister_options[] = {
    CLI_FLAG("force", 0, "Even if the broker is running or has replicas."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};
static const struct cli_option set_options[] = {
    CLI_OPTION("broker", 0, "ID", "Only for this broker; required for keystores and listeners."),
    CLI_FLAG("unset", 0, "Remove these dynamic configs; the arguments are names."),
    CLI_FLAG("yes", 'y', "Do not ask before deleting records."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};
extern const struct cli_command command_cluster_add_controller;
const struct cli_command command_cluster_add_controller = {
    .name = "cluster add-controller",
    .summary = "make a running controller a voter",
    .arguments = "ID HOST:PORT [-b HOST:PORT]",
    .about =
        "HOST:PORT is the node's controller listener. The quorum must be dynamic (kraft.version 1).",
    .options = add_options,
    .words_min = 2,
    .words_max = 2,
    .run = run_add_controller,
    .examples = "dohle cluster add-controller 3 node3:9093",
};

extern const struct cli_command command_cluster_remove_controller;
const struct cli_command command_cluster_remove_controller = {
    .name = "cluster remove-controller",
    .summary = "remove a voter from the quorum",
    .arguments = "ID [--unregister] [-b HOST:PORT]",
    .about =
        "Remove it before you stop it. The command fails unless a majority of the remaining voters is running.\n\nUse --unregister for a controller that will not return: its registration would hold back feature upgrades. That needs metadata.version 4.4-IV2, and a controller that still runs registers again.",
    .options = remove_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_remove_controller,
    .destructive = true,
    .examples = "dohle cluster remove-controller 3",
};

extern const struct cli_command command_cluster_unregister;
const struct cli_command command_cluster_unregister = {
    .name = "cluster unregister",
    .summary = "remove a stopped broker from the cluster",
    .arguments = "ID [-b HOST:PORT]",
    .about = "Its data is not deleted, and it registers again if it is started.",
    .options = unregister_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_unregister,
    .destructive = true,
    .examples = "dohle cluster unregister 3",
};

extern const struct cli_command command_cluster_features;
const struct cli_command command_cluster_features = {
    .name = "cluster features",
    .summary = "list or raise feature levels",
    .arguments = "[NAME=LEVEL]... [-b HOST:PORT]",
    .about = "metadata.version also takes a release, such as 4.4. Raising it cannot be undone.",
    .options = options,
    .words_min = 0,
    .words_max = CLI_WORDS_MAX,
    .run = run_features,
    .examples = "dohle cluster features\n"
                "# Raise the metadata version after upgrading every node.\n"
                "dohle cluster features metadata.version=4.4",
};

extern const struct cli_command command_cluster_set;
const struct cli_command command_cluster_set = {
    .name = "cluster set",
    .summary = "set dynamic configs for all brokers, or for one",
    .arguments = "NAME=VALUE... | --unset NAME... [--broker ID] [-b HOST:PORT]",
    .about =
        "The values override server.properties, and are overridden by topic configs.\n\n"
        "If a new retention or cleanup policy would delete stored records, the command says how many and asks first; a script needs --yes.",
    .options = set_options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_set,
    .examples = "# Set a default for all topics, and remove it again.\n"
                "dohle cluster set message.max.bytes=5242880\n"
                "dohle cluster set --unset message.max.bytes",
};
