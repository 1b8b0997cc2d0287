/* migration.c - `dohle check migration`: runs the checks of a startup over a Kafka node's settings
 * and directories, read-only, and prints what they log. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "broker/broker.h"
#include "broker/node/directories.h"
#include "broker/node/dynamic.h"
#include "broker/node/ignored_configs.h"
#include "broker/node/listener_security.h"
#include "broker/node/listener_tls.h"
#include "broker/node/listening.h"
#include "broker/node/tiered_topics.h"
#include "broker/raft/raft_format.h"
#include "broker/raft/stored_metadata.h"
#include "broker/security/sasl_node.h"
#include "cli/diagnose/migration_limits.h"
#include "cli/diagnose/migration_sources.h"
#include "cli/log/log_journals.h"
#include "cli/node/start.h"
#include "cli/tier/session.h"
#include "core/acl/acl_groups.h"
#include "core/metadata/feature.h"
#include "io/posix/posix.h"
#include "registry/takeover.h"
#include "security/java_options.h"

struct migration {
    struct cli *cli;
    struct say say;
    struct arena config;
    struct settings settings;
    struct process process; /* With `node`: as much of a node as the shared checks read. */
    struct node node;
    uint32_t errors, warnings;
    struct stored_metadata stored;
};

#define REPORT(m, level, ...) say(&(m)->say, SAY_##level, SAY_IN_NODE, __VA_ARGS__)

/* "DATE TIME LEVEL LOGGER: TEXT" becomes "LEVEL: TEXT", with the setting's line if it has none. */
static void put_finding(void *context, const char *line, size_t size)
{
    struct migration *m = context;
    const char *words[5] = {line}, *end = line + size;
    for (size_t i = 1; i < ARRAY_SIZE(words); i++) {
        const char *space = memchr(words[i - 1], ' ', (size_t)(end - words[i - 1]));
        assert(space != NULL);
        words[i] = space + 1;
    }
    bool error = words[2][0] == 'e', warning = words[2][0] == 'w';
    m->errors += error;
    m->warnings += warning;
    struct view text = view_of(words[4], (uint32_t)(end - words[4]));
    uint32_t setting_line = migration_sources_line(&m->settings, text);
    out_text(&m->cli->out, error ? "error: " : warning ? "warning: " : "note: ");
    if (setting_line > 0) out_format(&m->cli->out, "%s:%u: ", m->settings.file, setting_line);
    out_bytes(&m->cli->out, text.data, text.size);
}

/* ---- directories ----------------------------------------------------------------------------- */

/* Dohle replays a journal itself, so only a return to Kafka needs the command. */
static void report_journal(void *context, enum journals_finding finding, const char *text)
{
    struct migration *m = context;
    if (finding == JOURNALS_UNUSABLE)
        REPORT(m, ERROR, "%s", text);
    else
        REPORT(m, WARN, "%s", text);
}

static void check_directory(struct migration *m, const char *path)
{
    struct log_meta meta;
    int32_t *id = &m->node.options.node_id;
    char *cluster = m->process.cluster_id;
    int result = log_meta_read(m->node.io, path, &meta);
    if (result != LOG_META_OK) {
        REPORT(m, ERROR, "%s/meta.properties: %s", path,
               result < 0 ? say_errno(result) : "missing or invalid");
        return;
    }
    if (*id < 0) *id = meta.node_id;
    if (cluster[0] == '\0') memcpy(cluster, meta.cluster_id, sizeof(meta.cluster_id));
    if (meta.node_id != *id || strcmp(meta.cluster_id, cluster) != 0)
        REPORT(m, ERROR, "%s belongs to node %d of cluster %s, not to node %d of cluster %s", path,
               meta.node_id, meta.cluster_id, *id, cluster);
    if (access(path, W_OK) != 0)
        REPORT(m, WARN, "this user cannot write %s; run Dohle as Kafka's user", path);
    struct journals_paths all = {m->settings.log_dirs,
                                 MAX(m->settings.log_dir_count, m->settings.metadata_dir + 1)};
    journals_check(m->cli->mem, path, all, report_journal, m);
}

/* ---- the metadata log ------------------------------------------------------------------------ */

static void check_features(struct migration *m)
{
    for (const struct image_object *object = NULL;
         (object = image_next(m->node.image, IMAGE_FEATURE, object)) != NULL;) {
        const struct image_feature *used = (const struct image_feature *)object;
        const struct feature *known = feature_find(used->name);
        char name[128];
        if (known == NULL || used->level < known->min || used->level > known->max)
            REPORT(m, ERROR, "feature level %s=%d is not supported",
                   say_bytes(used->name, name, sizeof(name)), used->level);
    }
}

static void check_replicas(struct migration *m)
{
    uint32_t alone = 0;
    for (const struct image_object *object = NULL;
         (object = image_next(m->node.image, IMAGE_TOPIC, object)) != NULL;) {
        const struct image_topic *topic = (const struct image_topic *)object;
        for (int32_t i = 0; i < topic->partition_count; i++) {
            const struct image_partition *partition = image_partition(topic, i);
            if (partition == NULL) continue;
            struct image_ids isr = image_list(partition, IMAGE_ISR);
            alone += isr.count == 1 && isr.items[0] == m->node.options.node_id;
        }
    }
    if (alone > 0)
        REPORT(m, WARN,
               "partitions without another in-sync replica, which are offline during the swap: %u",
               alone);
}

/* The settings name the claim, with or without a listener's prefix. */
static bool names_groups_claim(struct migration *m)
{
    for (uint32_t i = 0; i < m->settings.given.count; i++) {
        const struct property *given = &m->settings.given.items[i];
        const struct config_def *def = config_resolve(CONFIG_BROKER, given->name);
        if (def != NULL && view_is(config_name(def), ACL_GROUPS_CONFIG) && given->value.size > 0)
            return true;
    }
    return false;
}

static void check_group_acls(struct migration *m)
{
    if (!names_groups_claim(m) && acl_groups_readers(m->node.image) == ACL_READERS_NONE) return;
    for (const struct image_object *object = NULL;
         (object = image_next(m->node.image, IMAGE_ACL, object)) != NULL;) {
        struct access_control_entry_record acl;
        char principal[256];
        char resource[256];
        acl_decode(object, &acl);
        if (!acl_groups_is_principal(acl.principal)) continue;
        REPORT(m, WARN,
               "only Dohle applies the ACL %s %s %s %s:%s%s; on Kafka, the group's members %s",
               acl_name(ACL_PERMISSIONS, acl.permission_type),
               say_bytes(acl.principal, principal, sizeof(principal)),
               acl_name(ACL_OPERATIONS, acl.operation), acl_name(ACL_TYPES, acl.resource_type),
               say_bytes(acl.resource_name, resource, sizeof(resource)),
               acl.pattern_type == ACL_PREFIXED ? " (prefixed)" : "",
               acl.permission_type == ACL_ALLOW ? "need ACLs of their own" : "are not denied this");
    }
}

static void check_metadata(struct migration *m)
{
    const char *path = m->settings.log_dirs[m->settings.metadata_dir];
    if (directories_use_zookeeper(m->node.io, path)) {
        REPORT(m, ERROR, DIRECTORIES_ZOOKEEPER, path);
        return;
    }
    m->stored = (struct stored_metadata){.io = m->node.io, .image = m->node.image};
    if (!stored_metadata_load(&m->stored, path, m->settings.broker_only, &m->say)) return;
    if (image_metadata_version(m->node.image) == 0)
        REPORT(m, WARN, "%s is empty, so no topics or dynamic configs were checked", m->stored.log);
    if (m->stored.voter_count > 1 && m->settings.quorum == NODE_QUORUM_STANDALONE)
        REPORT(m, ERROR, RAFT_FORMAT_UNLISTED_VOTERS);
    check_features(m);
    (void)tiered_topics_check(&m->node);
    ignored_configs_open(&m->node);
    ignored_configs_close(&m->node);
    (void)!listener_security_check_acls(&m->node);
    check_group_acls(m);
    check_replicas(m);
}

/* ---- security -------------------------------------------------------------------------------- */

static bool has_peers(const struct migration *m)
{
    return m->settings.broker_only || m->settings.quorum == NODE_QUORUM_JOIN ||
           m->settings.voter_count > 1 || m->stored.voter_count > 1 ||
           (!m->settings.controller_only && image_count(m->node.image, IMAGE_BROKER) > 1);
}

/* With a limit of 0, the overrides are a list of the hosts that may, or may not, connect. */
static void check_host_limits(struct migration *m)
{
    struct view name = VIEW("max.connections.per.ip.overrides");
    struct view value = broker_setting(&m->node, name);
    const struct property *given = properties_find(&m->settings.given, name);
    const char *problem = dynamic_host_limits_warning(value);
    if (problem == NULL) return;
    if (given != NULL && view_equal(given->value, value))
        settings_report(&m->settings, SAY_ERROR, given, "Kafka applies every entry, but %s",
                        problem);
    else
        REPORT(m, ERROR, "the dynamic config %s: Kafka applies every entry, but %s",
               (const char *)name.data, problem);
}

/* With the dynamic configs. `opens`: the static ones are valid. */
static void check_security(struct migration *m, bool opens)
{
    bool secured = m->settings.secured;
    opens = opens && listening_assume_dynamic(&m->node) && listener_security_check(&m->node);
    for (uint32_t i = 0; i < m->node.options.listener_count; i++)
        secured = secured || m->node.options.listeners[i].protocol != LISTENER_PLAINTEXT;
    migration_sources_check_process(&m->settings, m->settings.log_dirs[m->settings.metadata_dir],
                                    secured);
    if (secured) java_options_check(&m->config, &m->say, SAY_ERROR);
    if (!secured || !opens) return;
    listener_tls_audit(&m->node);
    sasl_node_audit(&m->node, has_peers(m));
}

/* ---- the command ----------------------------------------------------------------------------- */

static int check(struct migration *m, const char *file)
{
    struct settings *settings = &m->settings;
    enum cli_exit loaded = start_load_settings(
        m->cli,
        (struct settings_source){.file = file, .skip_java_options = true, .size_shards = true},
        settings, &m->config, &m->say);
    if (loaded != CLI_OK && settings->log_dir_count == 0) return CLI_FAILED;
    migration_sources_check_lines(settings);
    m->node.options.node_id = settings->node_id;
    m->node.options.broker_only = settings->broker_only;
    m->node.options.controller_only = settings->controller_only;
    for (uint32_t i = 0; i < MAX(settings->log_dir_count, settings->metadata_dir + 1); i++)
        check_directory(m, settings->log_dirs[i]);
    m->node.options.tier = settings->tier;
    m->node.options.setting = settings_given;
    m->node.options.setting_context = settings;
    m->node.options.listener_count = settings->listener_count;
    memcpy(m->node.options.listeners, settings->listeners, sizeof(m->node.options.listeners));
    /* A starting node uses its static configs first, then the dynamic ones. */
    bool opens = loaded == CLI_OK && listener_security_check(&m->node);
    check_metadata(m);
    for (uint32_t i = 0; i < settings->log_dir_count; i++)
        registry_takeover_check(&m->node, settings->log_dirs[i]);
    check_host_limits(m);
    if (loaded == CLI_OK)
        migration_limits_check(&m->node, settings_number(settings, "dohle.shards"));
    check_security(m, opens);
    if (settings->tier != NULL) session_check_store(m->cli, settings->tier, &m->say);
    if (!settings->controller_only && settings_given(settings, VIEW("dohle.ack.durability")).null)
        REPORT(
            m, INFO,
            "acks=all will wait for the disk; dohle.ack.durability=replicated keeps Kafka's behaviour");
    REPORT(m, INFO,
           "there is no JMX: scrape /metrics/kafka of dohle.http.listener, which has the names of "
           "the JMX exporter. Alerts on the JVM and on the sizes of request queues will stay "
           "silent, and Cruise Control gets no samples; see docs/metrics.md");
    bool migrating = false;
    struct view zookeeper = settings_given(settings, VIEW("zookeeper.metadata.migration.enable"));
    if (!zookeeper.null && config_parse_bool(zookeeper, &migrating) && migrating)
        REPORT(
            m, ERROR,
            "zookeeper.metadata.migration.enable=true: finalize the migration from ZooKeeper with Kafka first, and remove the setting");
    bool possible = loaded == CLI_OK && m->errors == 0;
    out_format(&m->cli->out, "Dohle %s replace this node (errors: %u, warnings: %u)\n",
               possible ? "can" : "cannot", m->errors, m->warnings);
    return possible ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    const char *file = cli_value(cli, "config");
    if (file == NULL) return cli_fail(cli, CLI_USAGE, "--config FILE is required");
    struct io *io = posix_new(cli->mem);
    if (io == NULL) return cli_fail(cli, CLI_FAILED, "could not set up I/O: %s", strerror(errno));
    struct migration m = {.cli = cli, .process = {.apis = api_table}};
    m.say = (struct say){.fd = -1, .sink = put_finding, .context = &m};
    m.node = (struct node){.process = &m.process, .io = io, .mem = cli->mem, .say = &m.say};
    m.node.image = image_new(cli->mem, io_random(io, IO_RANDOM_HASH));
    arena_init(&m.config, cli->mem, 0);
    int code = m.node.image != NULL ? check(&m, file) : cli_fail(cli, CLI_FAILED, "out of memory");
    image_free(m.node.image);
    settings_close(&m.settings);
    arena_free(&m.config);
    io_free(io);
    return code;
}

static const struct cli_option options[] = {
    CLI_OPTION("config", 'c', "FILE", "The Kafka node's server.properties."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_check_migration;
const struct cli_command command_check_migration = {
    .name = "check migration",
    .summary = "list what would stop or alter replacing a Kafka node",
    .arguments = "--config FILE",
    .about =
        "Reads the node's settings and its copy of the cluster's metadata, and changes nothing; "
        "Kafka may be running. The exit code is 1 if there is an error. Warnings and notes "
        "name what would behave differently. Run it as Kafka's user and with its KAFKA_OPTS, "
        "because it opens key stores and JAAS files, downloads the JWKS, and obtains the node's "
        "own token or Kerberos ticket. It also lists the store of tiered storage.",
    .options = options,
    .run = run,
    .examples = "dohle check migration --config /etc/kafka/server.properties",
};
