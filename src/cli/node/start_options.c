/* start_options.c - from the command line to node_options, for `dohle start` and `dohle format`. */
#include <limits.h>
#include <unistd.h>

#include "base/uuid.h"
#include "cli/node/start.h"
#include "core/config.h"
#include "core/metadata/feature.h"
#include "text/view_text.h"

enum cli_exit start_load_settings(struct cli *cli,
                                  struct settings_source source,
                                  struct settings *settings,
                                  struct arena *config,
                                  const struct say *say)
{
    struct arena file;
    arena_init(&file, cli->mem, 0);
    /* With its byte order mark, which `dohle check migration` reports. */
    if (source.file != NULL && source.text.data == NULL)
        source.text = cli_read_file(cli, source.file, START_FILE_BYTES, &file);
    bool unread = source.file != NULL && source.text.null;
    bool fine = !unread && settings_load(settings, &source, config, say);
    arena_free(&file);
    if (unread) return CLI_FAILED;
    if (!fine) {
        cli_hint(cli, "run `dohle config explain NAME` for the valid values");
        return CLI_FAILED;
    }
    start_restrict_permissions(settings);
    return CLI_OK;
}

/* The node's id: as set, else as a directory has it, else 1. */
static int32_t choose_node_id(const struct settings *settings, struct io *io)
{
    if (settings->node_id >= 0) return settings->node_id;
    for (uint32_t i = 0; i < settings->log_dir_count; i++) {
        struct log_meta meta;
        if (log_meta_read(io, settings->log_dirs[i], &meta) == LOG_META_OK && meta.node_id >= 0)
            return meta.node_id;
    }
    return 1;
}

/* --cluster-id, NULL without; `*fine` false: said what is wrong. It stands in meta.properties. */
static const char *choose_cluster_id(struct cli *cli, bool *fine)
{
    const char *id = cli_value(cli, "cluster-id");
    struct view text = view_of_string(id != NULL ? id : "any");
    *fine = text.size < LOG_CLUSTER_ID_MAX && view_in_range(text, ' ', '~') &&
            !view_contains(text, "\\") && config_trim(text).size == text.size;
    if (!*fine)
        (void)cli_fail(
            cli, CLI_USAGE,
            "--cluster-id takes 1 to %u printable ASCII characters, without a backslash or spaces around them, not \"%s\"",
            LOG_CLUSTER_ID_MAX - 1, id);
    return id;
}

/* Kafka also reads an id that has base64's padding. */
static bool parse_cluster_id(const char *id, struct uuid *out)
{
    struct view text = view_of_string(id);
    if (text.size == UUID_BASE64_BYTES + 2 && strcmp(id + UUID_BASE64_BYTES, "==") == 0)
        text.size = UUID_BASE64_BYTES;
    return uuid_from_base64(text, out);
}

/* `given`, or the spelling of the same UUID that a directory has. Older releases of Kafka decode
 * the id and encode it again, which can change its last character. */
static const char *stored_cluster_id(const struct settings *settings,
                                     struct io *io,
                                     const char *given)
{
    struct uuid wanted;
    struct uuid found;
    if (given == NULL || !parse_cluster_id(given, &wanted)) return given;
    for (uint32_t i = 0; i < MAX(settings->log_dir_count, settings->metadata_dir + 1); i++) {
        struct log_meta meta;
        if (log_meta_read(io, settings->log_dirs[i], &meta) != LOG_META_OK) continue;
        if (strcmp(meta.cluster_id, given) == 0 || !parse_cluster_id(meta.cluster_id, &found) ||
            !uuid_equal(found, wanted))
            return given;
        char *stored = arena_get(settings->config, sizeof(meta.cluster_id));
        if (stored == NULL) return given;
        memcpy(stored, meta.cluster_id, sizeof(meta.cluster_id));
        say(settings->say, SAY_WARN, SAY_IN_CONFIG,
            "the cluster id %s is stored as %s, which is the same UUID; a node with a new directory needs the stored spelling",
            given, stored);
        return stored;
    }
    return given;
}

/* --release-version as a level, 0 without; -1: said what is wrong. */
static int16_t choose_metadata_version(struct cli *cli)
{
    const char *release = cli_value(cli, "release-version");
    if (release == NULL) return 0;
    struct view name = view_of_string(release);
    const char *dot = strchr(release, '.'), *patch = dot != NULL ? strchr(dot + 1, '.') : NULL;
    if (patch != NULL) name.size = (uint32_t)(patch - release); /* As in Kafka, 4.1.2 is 4.1. */
    int16_t level = feature_metadata_level(name);
    if (level > 0) return level;
    (void)cli_fail(cli, CLI_USAGE, "--release-version %s is not a Kafka release from 3.3 to 4.4",
                   release);
    return -1;
}

/* Other nodes need a name for a listener on all addresses. NULL where there can be none. */
static const char *choose_host_name(const struct settings *settings)
{
    if (settings->loopback || settings_value(settings, "controller.listener.names").size == 0)
        return NULL;
    char *name = arena_get(settings->config, _POSIX_HOST_NAME_MAX + 1);
    return name != NULL && gethostname(name, _POSIX_HOST_NAME_MAX + 1) == 0 ? name : NULL;
}

enum cli_exit start_options_of_formatted(struct cli *cli,
                                         struct settings *settings,
                                         struct io *io,
                                         struct node_options *out)
{
    bool fine;
    const char *cluster_id = choose_cluster_id(cli, &fine);
    if (!fine) return CLI_USAGE;
    *out = (struct node_options){
        .io = io,
        .say = settings->say,
        .node_id = choose_node_id(settings, io),
        .log_dirs = settings->log_dirs,
        .log_dir_count = settings->log_dir_count,
        .working_dir = settings->working_dir,
        .metadata_dir = settings->metadata_dir,
        .cluster_id = stored_cluster_id(settings, io, cluster_id),
        .listener_count = settings->listener_count,
        .controller_only = settings->controller_only,
        .broker_only = settings->broker_only,
        .quorum = settings->quorum,
        .host_name = choose_host_name(settings),
        .loopback = settings->loopback,
        .ack_replicated = view_is(settings_value(settings, "dohle.ack.durability"), "replicated"),
        .auto_create_topics = settings_switch(settings, "auto.create.topics.enable"),
        .num_partitions = (int32_t)settings_number(settings, "num.partitions"),
        .default_replication = (int16_t)settings_number(settings, "default.replication.factor"),
        .rack = settings_value(settings, "broker.rack"),
        .setting = settings_given,
        .setting_context = settings,
        .file_settings = &settings->given,
        .tier = settings->tier,
    };
    memcpy(out->listeners, settings->listeners, sizeof(out->listeners));
    settings->node_id = out->node_id;
    return settings_check_voter(settings, out->node_id) ? CLI_OK : CLI_FAILED;
}

enum cli_exit start_options(struct cli *cli,
                            struct settings *settings,
                            struct io *io,
                            struct node_options *out)
{
    int16_t metadata_version = choose_metadata_version(cli);
    if (metadata_version < 0) return CLI_USAGE;
    enum cli_exit code = start_options_of_formatted(cli, settings, io, out);
    out->metadata_version = metadata_version;
    return code;
}
