/* backup_list.c - `dohle backup list`: an archive's restore points, or the partitions of one. */
#include <stdio.h>

#include "base/uuid.h"
#include "cli/backup/copy_command.h"
#include "cli/client/progress.h"
#include "copy/archive/expiry.h"
#include "copy/archive/scan.h"
#include "copy/backup/omissions.h"
#include "copy/selection.h"
#include "text/json_writer.h"
#include "text/table.h"

static const struct table_column point_columns[] = {TABLE_LEFT("point", 0), TABLE_LEFT("time", 9),
                                                    TABLE_RIGHT("new records", 50),
                                                    TABLE_RIGHT("new data", 64)};
static const struct table_column partition_columns[] = {
    TABLE_LEFT("partition", 0), TABLE_RIGHT("start", 50), TABLE_RIGHT("end", 64)};

/* What a restore point and the checkpoints before it have added. */
struct added {
    uint64_t records, bytes;
    BACKUP_LIST(struct backup_missing) missing;
};

struct point_list {
    struct archive_scan scan;
    struct cli *cli;
    struct added added;
    struct out selection; /* Of the previous row, as text. */
    bool met_damage;
};

static void format_selection(struct out *out, const backup_pairs *selection)
{
    backup_foreach (option, *selection) {
        out_text(out, " --");
        out_escaped(out, option->name);
        out_text(out, " ");
        out_escaped(out, option->value);
    }
}

static void print_departed(struct out *out, const backup_departures *topics, int64_t pruned)
{
    backup_foreach (topic, *topics) {
        char id[UUID_BASE64_BYTES + 1] = "";
        if (topic->last_point < pruned) continue;
        uuid_to_base64(topic->id, id);
        out_text(out, "  gone: topic ");
        out_escaped(out, topic->name);
        out_format(out, " with id %s, last in point %lld\n", id, (long long)topic->last_point);
    }
}

/* It shows the selection where that changes. */
static void print_coverage(struct point_list *list, const struct backup_manifest *manifest)
{
    struct out previous = list->selection;
    out_init(&list->selection, previous.mem);
    format_selection(&list->selection, &manifest->selection);
    struct view text = out_so_far(&list->selection);
    if (!view_equal(text, out_so_far(&previous)))
        out_format(&list->cli->out, "  selection from here on:%.*s\n",
                   VIEW_ARG(text.size > 0 ? text : VIEW(" everything")));
    out_free(&previous);
    print_departed(&list->cli->out, &manifest->departed, list->scan.archive->pruned);
}

static void print_point(struct cli *cli,
                        const struct archive_entry *point,
                        const struct backup_manifest *manifest,
                        const struct added *added)
{
    char time[BACKUP_TIME_BYTES];
    char records[CLIENT_NUMBER_BYTES];
    char bytes[CLIENT_NUMBER_BYTES];
    if (cli_has(cli, "json")) {
        struct json_writer w = {.out = &cli->out};
        JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("point", point->sequence),
                 JSON_INT("timeMs", point->time_ms), JSON_UINT("addedRecords", added->records),
                 JSON_UINT("addedBytes", added->bytes), JSON_ARRAY("missing"));
        backup_foreach (missing, added->missing)
            JSON_ELEMENT(&w, JSON_STRING("topic", missing->topic),
                         JSON_INT("partition", missing->partition),
                         JSON_INT("start", missing->start), JSON_INT("end", missing->end));
        JSON_PUT(&w, JSON_END, JSON_ARRAY("selection"));
        backup_foreach (option, manifest->selection)
            JSON_ELEMENT(&w, JSON_STRING("option", option->name),
                         JSON_STRING("value", option->value));
        JSON_PUT(&w, JSON_END, JSON_ARRAY("departed"));
        backup_foreach (topic, manifest->departed)
            JSON_ELEMENT(&w, JSON_STRING("topic", topic->name), JSON_UUID("topicId", topic->id),
                         JSON_INT("lastPoint", topic->last_point));
        json_writer_end_line(&w);
        return;
    }
    TABLE_ROW(&cli->out, point_columns, TABLE_CELL("%lld", (long long)point->sequence),
              view_of_string(backup_time_text(point->time_ms, time)),
              view_of_string(client_count_text(added->records, records)),
              view_of_string(client_bytes_text(added->bytes, bytes)));
    backup_foreach (missing, added->missing) {
        out_format(&cli->out, "  missing: offsets %lld to %lld of ", (long long)missing->start,
                   (long long)missing->end - 1);
        out_escaped(&cli->out, missing->topic);
        out_format(&cli->out, "-%d\n", (int)missing->partition);
    }
}

static bool add_manifest(struct archive_scan *scan,
                         const struct archive_entry *entry,
                         const struct backup_manifest *manifest)
{
    struct point_list *list = container_of(scan, struct point_list, scan);
    struct cli *cli = list->cli;
    list->met_damage |= manifest == NULL;
    if (manifest == NULL) return true;
    backup_foreach (object, manifest->objects)
        backup_foreach (chunk, object->chunks) {
            list->added.records += (uint64_t)chunk->records;
            list->added.bytes += (uint64_t)chunk->size;
        }
    backup_foreach (missing, manifest->missing) {
        missing->topic = backup_copy(&cli->lists, missing->topic);
        *BACKUP_ADD(&cli->lists, list->added.missing) = *missing;
    }
    if (!entry->is_point) return true;
    print_point(cli, entry, manifest, &list->added);
    if (!cli_has(cli, "json")) print_coverage(list, manifest);
    list->added = (struct added){0};
    return cli_flush(cli) == CLI_OK;
}

static int list_points(struct cli *cli, struct archive *archive, struct arena *arena)
{
    struct point_list list = {.scan.archive = archive, .scan.finish = add_manifest, .cli = cli};
    archive_entries entries = {0};
    out_init(&list.selection, cli->mem);
    if (!cli_has(cli, "json")) TABLE_HEADINGS(&cli->out, point_columns);
    bool listed =
        archive_entries_from(archive, 0, arena, &entries) && archive_scan_run(&list.scan, &entries);
    out_free(&list.selection);
    return listed && !list.met_damage ? CLI_OK : CLI_FAILED;
}

static void print_kept(struct out *out, const struct backup_state *state)
{
    backup_foreach (topic, state->topics) {
        char time[BACKUP_TIME_BYTES];
        if (topic->kept_ms == 0) continue;
        out_format(out, "  %s: topic ",
                   selection_covers(&state->selection, topic->name) ? "read-only" : "not selected");
        out_escaped(out, topic->name);
        out_format(out, ", kept as of %s\n", backup_time_text(topic->kept_ms, time));
    }
}

static int list_partitions(struct cli *cli,
                           struct archive *archive,
                           struct arena *arena,
                           long long number)
{
    const struct archive_entry *point = archive_point(archive, number);
    struct backup_state state;
    if (archive->lookup_failed) return CLI_FAILED;
    if (point == NULL)
        return cli_fail(cli, CLI_FAILED,
                        "there is no restore point %lld; see `dohle backup list %s`", number,
                        archive->location);
    if (archive_read_point(archive, point, arena, &state) != ARCHIVE_OK) return CLI_FAILED;
    if (!cli_has(cli, "json")) TABLE_HEADINGS(&cli->out, partition_columns);
    backup_foreach (topic, state.topics)
        backup_foreach (partition, topic->partitions) {
            int32_t index = backup_index(topic, partition);
            if (cli_has(cli, "json"))
                JSON_LINE(&cli->out, JSON_STRING("topic", topic->name),
                          JSON_INT("partition", index), JSON_INT("start", partition->start),
                          JSON_INT("end", partition->end), JSON_UUID("topicId", topic->id),
                          JSON_INT("timeMs", topic->kept_ms > 0 ? topic->kept_ms : point->time_ms));
            else
                TABLE_ROW(&cli->out, partition_columns, TABLE_PARTITION(topic->name, index),
                          TABLE_CELL("%lld", (long long)partition->start),
                          TABLE_CELL("%lld", (long long)partition->end));
        }
    if (cli_has(cli, "json")) return CLI_OK;
    print_kept(&cli->out, &state);
    print_departed(&cli->out, &state.departed, archive->pruned);
    return CLI_OK;
}

/* Without the content, only the loss of the oldest manifest shows. */
static int check_names(struct cli *cli, struct archive *archive)
{
    cli_warn(
        cli,
        "could not check that the restore point is complete; give --key-file for an encrypted archive, and allow reading its objects");
    if (archive_find(archive, MAX(archive->pruned, 1)) != NULL) return CLI_OK;
    if (archive->lookup_failed) return CLI_FAILED;
    (void)cli_fail(
        cli, CLI_FAILED,
        "the archive's oldest restore point is missing; `dohle backup verify %s` names the damage",
        archive->location);
    expiry_hint(archive);
    return CLI_FAILED;
}

/* A backup keeps the earlier copy of a selected topic that is read-only. */
static int check_topics(struct cli *cli,
                        struct archive *archive,
                        const struct backup_state *state,
                        int64_t oldest_ms)
{
    char time[BACKUP_TIME_BYTES];
    int code = omissions_check(archive->job, state) ? CLI_OK : CLI_FAILED;
    backup_foreach (topic, state->topics)
        if (topic->kept_ms > 0 && topic->kept_ms < oldest_ms &&
            selection_covers(&state->selection, topic->name))
            code = cli_fail(
                cli, CLI_FAILED,
                "topic \"%.*s\" was last backed up at %s; `dohle backup create` names the reason",
                VIEW_ARG(topic->name), backup_time_text(topic->kept_ms, time));
    return code;
}

static int check_content(struct cli *cli,
                         struct archive *archive,
                         const struct archive_entry *point,
                         int64_t oldest_ms)
{
    char oldest_data[ARCHIVE_NAME_BYTES];
    struct backup_manifest manifest;
    struct backup_state state;
    if (!archive_store_may_read(&archive->store, point->name)) return check_names(cli, archive);
    enum archive_result result = archive_read_manifest(archive, point, &cli->lists, &manifest);
    if (result == ARCHIVE_OK) result = archive_read_state(archive, &manifest, &cli->lists, &state);
    if (result == ARCHIVE_OK) {
        (void)snprintf(oldest_data, sizeof(oldest_data), "%.*s", VIEW_ARG(manifest.oldest_data));
        result = expiry_check(archive, &state, point->sequence, oldest_data);
    }
    if (result == ARCHIVE_OK) return check_topics(cli, archive, &state, oldest_ms);
    if (result == ARCHIVE_FAILED) return CLI_FAILED;
    (void)cli_fail(
        cli, CLI_FAILED,
        "restore point %lld needs objects that are missing; `dohle backup create` copies their records again",
        (long long)point->sequence);
    expiry_hint(archive);
    return CLI_FAILED;
}

static int check_age(struct cli *cli, struct archive *archive, long long max_seconds)
{
    const struct archive_entry *point = archive_point_at(archive, INT64_MAX);
    if (point->is_lost)
        return cli_fail(
            cli, CLI_FAILED,
            "the archive is damaged: %.*s is missing; `dohle backup create` adds a restore point",
            VIEW_ARG(point->name));
    int64_t wall_ms = copy_wall_ms(archive->job);
    long long age_ms = wall_ms - point->time_ms;
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_INT("point", point->sequence), JSON_INT("timeMs", point->time_ms),
                  JSON_INT("ageMs", age_ms));
    else
        out_format(&cli->out, "restore point %lld is %lld s old\n", (long long)point->sequence,
                   age_ms / 1000);
    if (age_ms <= max_seconds * 1000)
        return check_content(cli, archive, point, wall_ms - max_seconds * 1000);
    return cli_fail(cli, CLI_FAILED,
                    "the latest restore point is older than %lld s; `dohle backup create` adds one",
                    max_seconds);
}

static int run_on(struct cli *cli, struct archive *archive)
{
    const char *given = NULL;
    long long number = 0;
    struct arena arena;
    if (cli_only_one(cli, (const char *const[]){"point", "max-age", NULL}, &given) != CLI_OK ||
        (given != NULL &&
         cli_integer(cli, given, (struct cli_range){1, INT64_MAX / 1000}, &number) != CLI_OK))
        return CLI_USAGE;
    if (cli_has(cli, "max-age")) return check_age(cli, archive, number);
    arena_init(&arena, cli->mem, 0);
    int code = given == NULL ? list_points(cli, archive, &arena)
                             : list_partitions(cli, archive, &arena, number);
    arena_free(&arena);
    return code;
}

static int run(struct cli *cli)
{
    return copy_command_run(cli, ARCHIVE_EXISTING, run_on);
}

static const struct cli_option options[] = {
    CLI_OPTION("point", 0, "N", "List the partitions and offsets of this restore point."),
    CLI_OPTION(
        "max-age",
        0,
        "SECONDS",
        "Fail if the latest point is older, lacks a selected topic, or needs expired objects."),
    ARCHIVE_OPTIONS,
    CLI_FLAG("json", 'j', "Print a line of JSON for each row."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_backup_list;
const struct cli_command command_backup_list = {
    .name = "backup list",
    .summary = "list an archive's restore points",
    .arguments = "ARCHIVE [--point N | --max-age SECONDS]",
    .about = "Also lists the offsets that the source deleted before they were copied.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
    .examples = "dohle backup list /srv/backup\n"
                "# Fail if the latest restore point is more than an hour old.\n"
                "dohle backup list /srv/backup --max-age 3600",
};
