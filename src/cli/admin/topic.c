/* topic.c - `dohle topic create`, `delete`, `alter`. topic_show.c lists and describes. */
#include <sys/stat.h>
#include <unistd.h>

#include "admin/repair/set_aside_left.h"
#include "admin/resources/topics.h"
#include "admin/tasks/topic_guard.h"
#include "cli/admin/config_options.h"
#include "cli/client/topic_pattern.h"
#include "core/restore.h"
#include "gen/describe_configs_request.h"
#include "sys/platform/platform.h"
#include "text/json_writer.h"

#define VISIBLE_WAIT_MS 5000

static const struct cli_range partitions_range = {1, 100000};

struct topic_options {
    long long partitions, replicas; /* -1: not given. */
    struct config_options configs;
};

/* Prints the error, or that the topic was `done`. */
static bool report(struct talk *talk,
                   struct view name,
                   int16_t error,
                   struct view message,
                   const char *done)
{
    struct out *out = &talk->cli->out;
    char what[320];
    (void)snprintf(what, sizeof(what), "topic \"%.*s\"", (int)MIN(name.size, 300u),
                   (const char *)name.data);
    if (error != KAFKA_NONE) {
        (void)talk_fail_with(talk, what, error, message);
        if (error == KAFKA_REQUEST_TIMED_OUT && message.size == 0)
            cli_hint(talk->cli, "the change may still be applied; see `dohle cluster quorum`");
    } else if (cli_has(talk->cli, "json")) {
        JSON_LINE(out, JSON_STRING("topic", name), JSON_TEXT("done", done));
    } else {
        out_format(out, "%s %s\n", done, what);
    }
    return error == KAFKA_NONE;
}

/* A broker can respond before its own metadata has the change, which the next command would miss.
 */
static void await_partitions(struct talk *talk, struct view name, int32_t count)
{
    int64_t left_ms = talk_left_ms(talk);
    int64_t reserve_ms = MAX(left_ms - VISIBLE_WAIT_MS, 0);
    for (bool fresh = talk_try_metadata(talk); fresh; fresh = talk_backoff(talk, reserve_ms))
        if (talk_find_partition(talk, name, count - 1) != NULL) return;
}

/* ---- topics that the cluster needs ----------------------------------------------------------- */

/* Returns whether there is a loss. */
static bool warn_of_loss(struct cli *cli, const char *topic, const char *cause, const char *loss)
{
    if (loss != NULL)
        cli_warn(cli, "the cluster needs the topic \"%s\"; %s, %s", topic, cause, loss);
    return loss != NULL;
}

static bool warn_of_config(struct cli *cli,
                           const char *topic,
                           struct view registry,
                           const configs_change *change)
{
    char cause[96];
    (void)snprintf(cause, sizeof(cause), "%s %.*s it can delete its records. Then",
                   change->config_operation == CONFIGS_SET ? "with this" : "without its own",
                   (int)MIN(change->name.size, 32U), (const char *)change->name.data);
    return warn_of_loss(cli, topic, cause,
                        topic_guard_config_loss(view_of_string(topic), registry, change));
}

static bool warn_of_configs(struct cli *cli,
                            const char *topic,
                            struct view registry,
                            const struct config_options *configs)
{
    for (int32_t i = 0; i < configs->count; i++)
        if (warn_of_config(cli, topic, registry, &configs->items[i])) return true;
    return false;
}

/* A new topic has the broker's default for each config that is not given. */
static bool warn_of_defaults(struct cli *cli,
                             const char *topic,
                             struct view registry,
                             const struct config_options *configs)
{
    static const char *const names[] = {"cleanup.policy", "retention.ms"};
    for (size_t k = 0; k < ARRAY_SIZE(names); k++) {
        configs_change unset = {.name = view_of_string(names[k]),
                                .config_operation = CONFIGS_DELETE};
        bool given = false;
        for (int32_t i = 0; i < configs->count; i++)
            given |= view_equal(configs->items[i].name, unset.name);
        if (!given && warn_of_config(cli, topic, registry, &unset)) return true;
    }
    return false;
}

/* A script inherits its terminal. A shell makes a typed command the leader of the foreground
 * process group. After setsid(), as with `su -c`, only the parent's standard input tells. */
static bool was_typed(void)
{
    char path[32];
    struct stat own;
    struct stat parent;
    if (isatty(STDIN_FILENO) != 1) return false;
    pid_t foreground = tcgetpgrp(STDIN_FILENO);
    if (foreground >= 0) return foreground == getpid();
    if (platform_directories.processes == NULL) return false;
    (void)snprintf(path, sizeof(path), "%s/%d/fd/0", platform_directories.processes,
                   (int)getppid());
    return fstat(STDIN_FILENO, &own) == 0 && stat(path, &parent) == 0 &&
           own.st_rdev != parent.st_rdev;
}

/* After a warning. Scripts are not asked, so that they keep working. */
static bool is_confirmed(struct cli *cli)
{
    return !was_typed() || cli_confirm(cli, "Go on?") == CLI_OK;
}

static bool may_create(struct talk *talk, const struct config_options *configs)
{
    struct cli *cli = talk->cli;
    struct view registry = topic_guard_registry_topic(talk);
    bool warned = false;
    for (int i = 0; i < cli->word_count; i++)
        if (talk_find_topic(talk, view_of_string(cli->words[i])) == NULL)
            warned |= warn_of_configs(cli, cli->words[i], registry, configs) ||
                      warn_of_defaults(cli, cli->words[i], registry, configs);
    return !warned || is_confirmed(cli);
}

static bool may_delete(struct talk *talk, const struct view *names, int32_t count)
{
    struct view registry = topic_guard_registry_topic(talk);
    bool warned = false;
    for (int32_t i = 0; i < count; i++)
        warned |= warn_of_loss(talk->cli, (const char *)names[i].data, "without it",
                               topic_guard_loss(names[i], registry));
    return !warned || is_confirmed(talk->cli);
}

/* Returns an enum cli_exit. */
static int confirm_alteration(struct talk *talk,
                              const topic_metadata *topic,
                              const struct topic_options *options)
{
    struct cli *cli = talk->cli;
    struct retention_loss loss = {topic->name, options->configs.items,
                                  .change_count = options->configs.count};
    struct view registry = topic_guard_registry_topic(talk);
    if (!retention_loss_of_topics(talk, &loss, 1)) return CLI_FAILED;
    config_options_show_loss(cli, &loss);
    bool warned = warn_of_configs(cli, cli->words[0], registry, &options->configs);
    if (options->partitions > topic->partitions.count)
        warned |= warn_of_loss(cli, cli->words[0], "with more partitions",
                               topic_guard_growth_loss(topic->name, registry));
    if (loss.records != 0) return config_options_confirm_loss(cli);
    return !warned || is_confirmed(cli) ? CLI_OK : CLI_FAILED;
}

/* ---- create ---------------------------------------------------------------------------------- */

/* False: it was not created, which is printed. */
static bool report_creation(struct talk *talk, const struct topics_result *topic)
{
    struct cli *cli = talk->cli;
    if (topic->error == KAFKA_NONE && talk_find_topic(talk, topic->name) == NULL)
        await_partitions(talk, topic->name, 1);
    if (topic->error != KAFKA_TOPIC_ALREADY_EXISTS || !cli_has(cli, "if-not-exists"))
        return report(talk, topic->name, topic->error, topic->message, "created");
    if (!cli_has(cli, "json")) {
        out_text(&cli->out, "topic ");
        out_literal(&cli->out, topic->name);
        out_text(&cli->out, " already exists\n");
    }
    return true;
}

static struct create_topics_request_creatable_topic *topics_to_create(
    struct cli *cli,
    const struct topic_options *options)
{
    struct create_topics_request_creatable_topic *topics;
    struct create_topics_request_creatable_topic_config *configs;
    CLI_LIST(cli, topics, cli->word_count);
    CLI_LIST(cli, configs, options->configs.count);
    for (int32_t i = 0; i < options->configs.count; i++)
        configs[i] = (struct create_topics_request_creatable_topic_config){
            .name = options->configs.items[i].name, .value = options->configs.items[i].value};
    for (int i = 0; i < cli->word_count; i++)
        topics[i] = (struct create_topics_request_creatable_topic){
            .name = view_of_string(cli->words[i]),
            .num_partitions = (int32_t)options->partitions,
            .replication_factor = (int16_t)options->replicas,
            .configs.items = configs,
            .configs.count = options->configs.count};
    return topics;
}

static int create_topics(struct talk *talk, void *context)
{
    const struct topic_options *options = context;
    struct cli *cli = talk->cli;
    if (!may_create(talk, &options->configs)) return CLI_FAILED;
    struct create_topics_request_creatable_topic *topics = topics_to_create(cli, options);
    struct topics_result *results;
    CLI_LIST(cli, results, cli->word_count);
    int count = topics_create(talk, topics, cli->word_count, TOPICS_EXECUTE, results);
    int code = count == cli->word_count ? CLI_OK : CLI_FAILED;
    for (int i = 0; i < count; i++)
        if (!report_creation(talk, &results[i])) code = CLI_FAILED;
    if (code != CLI_OK)
        config_options_hint(cli, CONFIG_TOPIC, options->configs.items, options->configs.count);
    return code;
}

static int run_create(struct cli *cli)
{
    struct topic_options options = {
        .partitions = -1, .replicas = -1, .configs.scope = CONFIG_TOPIC};
    enum cli_exit code = cli_integer(cli, "partitions", partitions_range, &options.partitions);
    if (code == CLI_OK)
        code =
            cli_integer(cli, "replication-factor", (struct cli_range){1, 1000}, &options.replicas);
    if (code == CLI_OK) code = config_options_read(cli, false, &options.configs);
    return code == CLI_OK ? talk_run(cli, create_topics, &options) : (int)code;
}

/* ---- delete ---------------------------------------------------------------------------------- */

static int delete_and_report(struct talk *talk, struct view *names, int32_t count)
{
    struct topics_result *results;
    CLI_LIST(talk->cli, results, count);
    int32_t responded = topics_delete(talk, names, count, results);
    int code = responded == count ? CLI_OK : CLI_FAILED;
    uint32_t deleted = 0;
    for (int32_t i = 0; i < responded; i++) {
        int16_t error = results[i].error;
        if (report(talk, names[i], error, results[i].message, "deleted"))
            names[deleted++] = names[i];
        else
            code = CLI_FAILED;
        if (error == KAFKA_POLICY_VIOLATION)
            cli_hint(
                talk->cli,
                "if dohle.protected.topics lists it, run `dohle cluster set dohle.protected.topics=LIST` with only the topics that should stay protected");
    }
    set_aside_left_warn(talk, names, deleted);
    return code;
}

/* Appends the command's words from `first` on, except the topics that a mirror or a restore is
 * filling. False: that is unknown for one of them, which is printed. */
static bool add_matches(struct talk *talk, int first, struct view *names, int32_t *count)
{
    struct cli *cli = talk->cli;
    struct view key = VIEW(RESTORE_CONFIG);
    struct describe_configs_request request = {.resources.count = cli->word_count - first};
    CLI_LIST(cli, request.resources.items, request.resources.count);
    for (int i = first; i < cli->word_count; i++)
        request.resources.items[i - first] =
            (struct describe_configs_request_describe_configs_resource){
                .resource_type = CONFIGS_TOPIC,
                .resource_name = view_of_string(cli->words[i]),
                .configuration_keys.items = &key,
                .configuration_keys.count = 1};
    const struct describe_configs_response *response = talk_ask(
        talk, TALK_ANY, &(struct talk_question){&wire_describe_configs_request, &request, 4, NULL});
    if (response == NULL) return false;
    for (int i = first; i < cli->word_count; i++) {
        const struct describe_configs_response_describe_configs_result *result = NULL;
        /* The results are usually in the order of the request. */
        for (int32_t k = 0; result == NULL && k < response->results.count; k++) {
            result = &response->results.items[(i - first + k) % response->results.count];
            if (!view_is(result->resource_name, cli->words[i])) result = NULL;
        }
        if (result == NULL || result->error_code != KAFKA_NONE) {
            cli_fail(cli, CLI_FAILED,
                     "nothing was deleted: could not check whether \"%s\" is a mirror topic (%s)",
                     cli->words[i],
                     result == NULL ? "no result" : kafka_error_name(result->error_code));
            cli_hint(cli, "`dohle topic delete %s` deletes it without this check", cli->words[i]);
            return false;
        }
        if (result->configs.count == 1 && result->configs.items->value.size > 0)
            cli_warn(
                cli,
                "skipping \"%s\", which a mirror or a restore is filling; `dohle topic delete %s` deletes it",
                cli->words[i], cli->words[i]);
        else
            names[(*count)++] = view_of_string(cli->words[i]);
    }
    return true;
}

static void print_plan(struct cli *cli, const struct view *names, int32_t count)
{
    for (int32_t i = 0; i < count; i++) {
        if (cli_has(cli, "json")) {
            JSON_LINE(&cli->out, JSON_STRING("topic", names[i]), JSON_TEXT("planned", "delete"));
            continue;
        }
        out_text(&cli->out, "would delete topic ");
        out_literal(&cli->out, names[i]);
        out_char(&cli->out, '\n');
    }
}

/* With --if-exists alone, a word with an asterisk is a topic that does not exist. A script that was
 * written for a release without patterns must not begin to delete topics. */
static bool accepts_patterns(const struct cli *cli)
{
    return !cli_has(cli, "if-exists") || cli_has(cli, "allow-no-match");
}

static int delete_topics(struct talk *talk, void *unused)
{
    struct cli *cli = talk->cli;
    enum topic_pattern_need need =
        cli_has(cli, "allow-no-match") ? TOPIC_PATTERN_OPTIONAL : TOPIC_PATTERN_REQUIRED;
    int named = accepts_patterns(cli) ? topic_pattern_expand(talk, need) : cli->word_count;
    if (named < 0) return CLI_FAILED;
    bool matched = named < cli->word_count;
    struct view *names = cli_list(cli, cli->word_count, sizeof(*names));
    int32_t count = 0;
    for (int i = 0; i < named; i++) {
        struct view name = view_of_string(cli->words[i]);
        if (cli_has(cli, "if-exists") && talk_find_topic(talk, name) == NULL) continue;
        if (talk_topic(talk, cli->words[i]) == NULL) return CLI_FAILED;
        names[count++] = name;
    }
    if (matched && !add_matches(talk, named, names, &count)) return CLI_FAILED;
    if (count == 0) return CLI_OK;
    if (cli_has(cli, "dry-run") || (matched && !cli_has(cli, "yes"))) {
        print_plan(cli, names, count);
        if (cli_has(cli, "dry-run")) {
            set_aside_left_warn(talk, names, (uint32_t)count);
            return CLI_OK;
        }
        if (cli_confirm(cli, "Delete these topics with all their records?") != CLI_OK)
            return CLI_FAILED;
    }
    if (!may_delete(talk, names, count)) return CLI_FAILED;
    return delete_and_report(talk, names, count);
}

static int run_delete(struct cli *cli)
{
    for (int i = 0; i < cli->word_count; i++) {
        const char *word = cli->words[i];
        if (!topic_pattern_is(word)) continue;
        if (!accepts_patterns(cli))
            cli_warn(
                cli,
                "skipping \"%s\", because --if-exists takes it as a name; for a pattern, use --allow-no-match",
                word);
        /* This is what "$PREFIX*" becomes if the variable is not set. */
        else if (word[strspn(word, "*")] == '\0' && !cli_has(cli, "all"))
            return cli_fail(cli, CLI_FAILED,
                            "\"%s\" matches every topic; add --all if you mean that", word);
    }
    return talk_run(cli, delete_topics, NULL);
}

/* ---- alter ----------------------------------------------------------------------------------- */

static bool add_partitions(struct talk *talk, struct view name, int32_t total)
{
    topics_growth topic = {.name = name, .count = total, .assignments.count = -1};
    struct topics_result result;
    if (topics_add_partitions(talk, &topic, 1, TOPICS_EXECUTE, &result) != 1) return false;
    if (result.error == KAFKA_NONE) await_partitions(talk, name, total);
    return report(talk, name, result.error, result.message, "enlarged");
}

static int alter_topic(struct talk *talk, void *context)
{
    struct topic_options *options = context;
    struct configs_resource resource = {CONFIGS_TOPIC, talk->cli->words[0]};
    const topic_metadata *topic = talk_topic(talk, resource.name);
    int code = topic != NULL ? confirm_alteration(talk, topic, options) : CLI_FAILED;
    if (code != CLI_OK) return code;
    bool done =
        (options->configs.count == 0 || config_options_apply(talk, resource, &options->configs)) &&
        (options->partitions < 0 ||
         add_partitions(talk, topic->name, (int32_t)options->partitions));
    return done ? CLI_OK : CLI_FAILED;
}

static int run_alter(struct cli *cli)
{
    struct topic_options options = {.partitions = -1, .configs.scope = CONFIG_TOPIC};
    enum cli_exit code = cli_integer(cli, "partitions", partitions_range, &options.partitions);
    if (code == CLI_OK) code = config_options_read(cli, true, &options.configs);
    if (code != CLI_OK) return (int)code;
    if (options.partitions < 0 && options.configs.count == 0) {
        cli_fail(cli, CLI_USAGE, "no change specified");
        cli_hint(cli, "give --partitions N, --config NAME=VALUE or --unset NAME");
        return CLI_USAGE;
    }
    return talk_run(cli, alter_topic, &options);
}

/* ---- the tables ------------------------------------------------------------------------------ */

static const struct cli_option create_options[] = {
    CLI_OPTION("partitions",
               'p',
               "N",
               "Number of partitions (default: the broker's num.partitions)."),
    CLI_OPTION("replication-factor",
               'r',
               "N",
               "Replication factor (default: the broker's default.replication.factor)."),
    CLI_OPTION("config", 'c', "NAME=VALUE", "A topic config; may be repeated."),
    CLI_FLAG("if-not-exists", 0, "Succeed if the topic already exists."),
    CLI_FLAG("yes", 'y', "Do not ask before harming an internal topic."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_topic_create;
const struct cli_command command_topic_create = {
    .name = "topic create",
    .summary = "create topics",
    .arguments = "TOPIC... [--partitions N] [--config NAME=VALUE]... [-b HOST:PORT]",
    .options = create_options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_create,
    .examples = "dohle topic create orders --partitions 3\n"
                "# Keep only the latest record of each key.\n"
                "dohle topic create prices --config cleanup.policy=compact",
};

static const struct cli_option delete_options[] = {
    CLI_FLAG("if-exists", 0, "Skip topics that do not exist."),
    CLI_FLAG("allow-no-match", 0, "Skip patterns that match nothing."),
    CLI_FLAG("dry-run", 0, "List the selected topics, and delete nothing."),
    CLI_FLAG("all", 0, "Allow a pattern that is only an asterisk."),
    CLI_FLAG("yes", 'y', "Do not ask before deleting by pattern, or deleting an internal topic."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_topic_delete;
const struct cli_command command_topic_delete = {
    .name = "topic delete",
    .destructive = true,
    .summary = "delete topics with all their records",
    .arguments = "TOPIC... [-b HOST:PORT]",
    .about =
        "If one of them does not exist, none is deleted.\n\n"
        "In a TOPIC, * stands for any text. With such a pattern, the command lists the topics and asks first; a script needs --yes. A pattern never deletes an internal topic, or one that a mirror or a restore is filling.",
    .options = delete_options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_delete,
    .examples = "dohle topic delete orders",
};

static const struct cli_option alter_options[] = {
    CLI_OPTION("partitions",
               'p',
               "N",
               "Increase the partition count to N; it cannot be decreased."),
    CLI_OPTION("config", 'c', "NAME=VALUE", "Set a topic config; may be repeated."),
    CLI_OPTION("unset", 'u', "NAME", "Reset a topic config to its default; may be repeated."),
    CLI_FLAG("yes", 'y', "Do not ask before deleting records, or harming an internal topic."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_topic_alter;
const struct cli_command command_topic_alter = {
    .name = "topic alter",
    .summary = "change a topic's configs or add partitions",
    .arguments = "TOPIC [--partitions N] [--config NAME=VALUE]... [--unset NAME]... [-b HOST:PORT]",
    .about =
        "If a new retention or cleanup policy would delete stored records, the command says how many and asks first; a script needs --yes.",
    .options = alter_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_alter,
    .examples = "# Keep records for one day.\n"
                "dohle topic alter orders --config retention.ms=1d\n"
                "# Grow the topic to six partitions.\n"
                "dohle topic alter orders --partitions 6",
};
