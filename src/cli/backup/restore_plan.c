/* restore_plan.c - chooses the restore point, and what of it is restored under which names. */
#include "cli/backup/rename.h"
#include "cli/backup/restore.h"
#include "cli/backup/selection.h"
#include "cli/timestamp.h"
#include "core/config.h"
#include "core/restore.h"
#include "record/crc.h"
#include "security/sasl/text.h"
#include "sys/clock.h"
#include "text/table.h"

/* A cluster counts its producer ids from 0, and never gets this far. */
#define PRODUCER_ID_SHIFT (1ULL << 48)

static int choose_point(struct restore *restore)
{
    struct cli *cli = restore->cli;
    struct archive *archive = restore->from.archive;
    const char *given = NULL;
    long long number = 0;
    int64_t time_ms = INT64_MAX;
    if (cli_only_one(cli, (const char *const[]){"point", "at", NULL}, &given) != CLI_OK ||
        cli_integer(cli, "point", (struct cli_range){1, INT64_MAX}, &number) != CLI_OK)
        return CLI_USAGE;
    if (cli_has(cli, "at") &&
        !timestamp_parse_instant(cli_value(cli, "at"), clock_wall_ms(), &time_ms))
        return cli_fail(cli, CLI_USAGE,
                        "--at must be a time, such as -10m or 2026-11-30T10:00:00Z");
    restore->point =
        number > 0 ? archive_point(archive, number) : archive_point_at(archive, time_ms);
    if (restore->point == NULL)
        return cli_fail(cli, CLI_FAILED,
                        "there is no restore point for --%s %s; see `dohle backup list %s`", given,
                        cli_value(cli, given), archive->location);
    restore->from.point = restore->point;
    restore->time_ms = restore->point->time_ms;
    if (archive_read_point(archive, restore->point, &restore->arena, &restore->state) !=
            ARCHIVE_OK ||
        (cli_has(cli, "at") && restore_extend(restore, time_ms) != CLI_OK))
        return CLI_FAILED;
    bool extended = restore->from.point != restore->point;
    (void)snprintf(restore->option, sizeof(restore->option), "--%s %lld", extended ? "at" : "point",
                   (long long)(extended ? time_ms : restore->point->sequence));
    return CLI_OK;
}

static void hint_at_earlier_point(struct restore *restore)
{
    struct archive *archive = restore->from.archive;
    struct arena arena;
    struct backup_state state;
    arena_init(&arena, restore->cli->mem, 0);
    for (const struct archive_entry *entry = restore->point; entry > archive->entries.items;) {
        char time[BACKUP_TIME_BYTES];
        arena_reset(&arena);
        if (!(--entry)->is_point) continue;
        if (archive_read_point(archive, entry, &arena, &state) != ARCHIVE_OK) break;
        if (selection_unmatched_topic(restore->cli, &state) != NULL) continue;
        cli_hint(restore->cli, "it was last backed up at %s; use --point %lld",
                 backup_time_text(entry->time_ms, time), (long long)entry->sequence);
        break;
    }
    arena_free(&arena);
}

static int select_topics(struct restore *restore)
{
    struct cli *cli = restore->cli;
    struct backup_state *state = &restore->state;
    const char *unmatched = selection_unmatched_topic(cli, state);
    if (unmatched != NULL) {
        (void)cli_fail(cli, CLI_FAILED, "restore point %lld has no topic \"%s\"",
                       (long long)restore->point->sequence, unmatched);
        hint_at_earlier_point(restore);
        return CLI_FAILED;
    }
    selection_apply(cli, state);
    if (cli_has(cli, "topic") || selection_skips(cli, "acls")) state->acls.count = 0;
    if (cli_has(cli, "topic") || selection_skips(cli, "quotas")) state->quotas.count = 0;
    return CLI_OK;
}

static int rename_topics(struct restore *restore)
{
    struct cli *cli = restore->cli;
    if (rename_check(cli) != CLI_OK) return CLI_USAGE;
    const char *unmatched = rename_unmatched(cli, &restore->state);
    if (unmatched != NULL)
        return cli_fail(cli, CLI_USAGE, "--rename %s applies to no restored topic", unmatched);
    return rename_apply(cli, &restore->arena, &restore->state);
}

/* The throttled replicas name the brokers of the source. */
bool restore_config_applies(const struct backup_pair *config)
{
    return !config->value.null && config_find(CONFIG_TOPIC, config->name) != NULL &&
           !view_is(config->name, "leader.replication.throttled.replicas") &&
           !view_is(config->name, "follower.replication.throttled.replicas");
}

static void drop_foreign_configs(struct cli *cli, struct backup_topic *topic)
{
    uint32_t kept = 0;
    backup_foreach (config, topic->configs) {
        if (!restore_config_applies(config))
            cli_warn(cli,
                     "topic \"%.*s\" is created without its config %.*s, which does not apply here",
                     BACKUP_TEXT(topic->name), BACKUP_TEXT(config->name));
        else
            topic->configs.items[kept++] = *config;
    }
    topic->configs.count = kept;
}

/* The transactions of an extended point depend on the selected topics, so a resumed restore must
 * arrive at the same ones. */
static uint32_t crc_of_revoked(const struct restore *restore)
{
    uint32_t crc = 0;
    if (restore->from.point == restore->point) return 0;
    backup_foreach (topic, restore->state.topics)
        backup_foreach (partition, topic->partitions)
            backup_foreach (marker, partition->revoked)
                crc += crc_32c(marker, sizeof(*marker));
    return crc;
}

int restore_configure_topic(struct cli *cli, struct arena *arena, struct backup_topic *topic)
{
    const char *text = NULL;
    long long replicas = topic->replication_factor;
    if (cli_integer(cli, "replication-factor", (struct cli_range){1, INT16_MAX}, &replicas) !=
        CLI_OK)
        return CLI_USAGE;
    topic->replication_factor = replicas;
    drop_foreign_configs(cli, topic);
    for (int at = 0; (text = cli_next(cli, "topic-config", &at)) != NULL;) {
        struct view value = view_of_string(text);
        struct view name = sasl_until(&value, '=');
        if (strchr(text, '=') == NULL || view_is(name, RESTORE_CONFIG))
            return cli_fail(cli, CLI_USAGE, "invalid --topic-config %s: expected NAME=VALUE", text);
        backup_set(arena, &topic->configs, name, value);
    }
    return CLI_OK;
}

static int configure_topics(struct restore *restore)
{
    const char *manifest = sasl_string(restore->point->name) + strlen("manifests/");
    uint32_t crc = crc_of_revoked(restore);
    backup_foreach (topic, restore->state.topics) {
        if (restore_configure_topic(restore->cli, &restore->arena, topic) != CLI_OK)
            return CLI_USAGE;
        backup_foreach (partition, topic->partitions)
            partition->producer_shift = PRODUCER_ID_SHIFT;
        backup_set(&restore->arena, &topic->configs, VIEW(RESTORE_CONFIG),
                   sasl_format(&restore->arena, "%s/%s/%x/%.*s", restore->option, manifest, crc,
                               BACKUP_TEXT(topic->name)));
    }
    return CLI_OK;
}

/* Offsets get their topic's new name. None stays beyond the restored records. */
static void select_offsets(const struct backup_state *state, struct backup_group *group)
{
    uint32_t kept = 0;
    backup_foreach (offset, group->offsets) {
        const struct backup_topic *topic = backup_find_topic(state, offset->topic);
        if (topic == NULL || offset->partition >= topic->partitions.count) continue;
        offset->topic = topic->target;
        offset->offset = MIN(offset->offset, topic->partitions.items[offset->partition].end);
        group->offsets.items[kept++] = *offset;
    }
    group->offsets.count = kept;
}

static int select_groups(struct restore *restore)
{
    struct backup_state *state = &restore->state;
    uint32_t kept = 0;
    backup_foreach (group, state->groups) {
        select_offsets(state, group);
        if (group->offsets.count > 0 && selection_has_group(restore->cli, group->id))
            state->groups.items[kept++] = *group;
    }
    state->groups.count = kept;
    const char *unmatched = selection_unmatched_group(restore->cli, state);
    if (unmatched == NULL) return CLI_OK;
    return cli_fail(restore->cli, CLI_FAILED,
                    "--group %s matches no group with offsets in the restored topics", unmatched);
}

int restore_plan(struct restore *restore)
{
    int code = choose_point(restore);
    if (code == CLI_OK) code = select_topics(restore);
    if (code == CLI_OK) code = rename_topics(restore);
    if (code == CLI_OK) code = configure_topics(restore);
    if (code == CLI_OK) code = select_groups(restore);
    if (code == CLI_OK && !archive_source_select(&restore->from)) code = CLI_FAILED;
    if (code == CLI_OK && archive_source_copy(&restore->from, NULL) != COPY_OK) code = CLI_FAILED;
    return code;
}

static void warn_about_retention(struct restore *restore, const struct backup_topic *topic)
{
    int64_t retention_ms = -1;
    int64_t age_ms = clock_wall_ms() - restore->time_ms;
    if (config_list_has(backup_config(topic, "cleanup.policy"), VIEW("delete")) &&
        config_parse_int64(backup_config(topic, "retention.ms"), &retention_ms) &&
        retention_ms >= 0 && age_ms > retention_ms / 2)
        cli_warn(
            restore->cli,
            "retention will soon delete %s restored records of topic \"%.*s\"; --topic-config retention.ms=-1 keeps them",
            age_ms > retention_ms ? "all" : "the older", BACKUP_TEXT(topic->target));
}

void restore_print_plan(struct restore *restore)
{
    static const struct table_column columns[] = {
        TABLE_LEFT("topic", 0), TABLE_RIGHT("partitions", 40), TABLE_RIGHT("replicas", 50),
        TABLE_RIGHT("offsets", 66), TABLE_LEFT("action", 68)};
    const struct backup_state *state = &restore->state;
    struct out *out = &restore->cli->out;
    char time[BACKUP_TIME_BYTES];
    char number[CLIENT_NUMBER_BYTES];
    out_format(out, "restore point %lld %s %s\n\n", (long long)restore->point->sequence,
               restore->from.point == restore->point ? "at" : "and the records up to",
               backup_time_text(restore->time_ms, time));
    TABLE_HEADINGS(out, columns);
    backup_foreach (topic, state->topics) {
        uint64_t offsets = 0;
        const char *action = topic->exists ? "resume" : "create";
        backup_foreach (partition, topic->partitions)
            offsets += (uint64_t)(partition->end - partition->start);
        TABLE_ROW(out, columns, topic->target, TABLE_CELL("%u", topic->partitions.count),
                  TABLE_CELL("%d", (int)topic->replication_factor),
                  view_of_string(client_count_text(offsets, number)),
                  view_equal(topic->name, topic->target)
                      ? view_of_string(action)
                      : TABLE_CELL("%s from %.*s", action, BACKUP_TEXT(topic->name)));
        warn_about_retention(restore, topic);
    }
    out_format(
        out,
        "\nto restore: data %s, groups %u, ACLs %u, quotas %u\nnot in a backup: " SELECTION_NEVER_COPIED
        "\n",
        client_bytes_text(restore->from.size_bytes, number), state->groups.count, state->acls.count,
        state->quotas.count);
}
