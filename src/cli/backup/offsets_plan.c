/* offsets_plan.c - see offsets_plan.h. */
#include "cli/backup/offsets_plan.h"

#include "text/json_writer.h"
#include "text/table.h"

static void print_table(struct out *out, const struct restore *restore)
{
    static const struct table_column columns[] = {
        TABLE_LEFT("group", 0), TABLE_LEFT("partition", 26), TABLE_RIGHT("present", 64),
        TABLE_RIGHT("restored", 78)};
    char time[BACKUP_TIME_BYTES];
    out_format(out, "restore point %lld at %s\n\n", (long long)restore->point->sequence,
               backup_time_text(restore->time_ms, time));
    TABLE_HEADINGS(out, columns);
    backup_foreach (offset, restore->offsets)
        TABLE_ROW(out, columns, offset->group, TABLE_PARTITION(offset->topic, offset->partition),
                  offset->present < 0 ? VIEW("-") : TABLE_CELL("%lld", (long long)offset->present),
                  TABLE_CELL("%lld", (long long)offset->restored));
    out_text(out, "\n");
}

static void print_json(struct out *out, const struct restore *restore, const char *status)
{
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_INT("point", restore->point->sequence),
             JSON_INT("timeMs", restore->time_ms), JSON_TEXT("status", status),
             JSON_ARRAY("offsets"));
    backup_foreach (offset, restore->offsets)
        JSON_ELEMENT(&w, JSON_STRING("group", offset->group), JSON_STRING("topic", offset->topic),
                     JSON_INT("partition", offset->partition),
                     JSON_IF(offset->present >= 0, JSON_INT("previous", offset->present)),
                     JSON_INT("offset", offset->restored));
    json_writer_end_line(&w);
}

int offsets_plan_confirm(struct cli *cli, struct restore *restore)
{
    if (!cli_has(cli, "json"))
        print_table(&cli->out, restore);
    else if (cli_has(cli, "dry-run") || !cli_has(cli, "yes"))
        print_json(&cli->out, restore, "planned");
    int code = cli_flush(cli);
    backup_foreach (offset, restore->offsets)
        if (offset->restored > offset->archived)
            copy_warn(
                restore->job,
                "group \"%.*s\" skips offsets %lld to %lld of %.*s-%d, because they have been deleted",
                VIEW_ARG(offset->group), (long long)offset->archived,
                (long long)offset->restored - 1, VIEW_ARG(offset->topic), offset->partition);
    backup_foreach (kept, restore->kept)
        copy_warn(
            restore->job,
            "group \"%.*s\" keeps its offsets in %u partition%s for which the restore point has none; to change them, use `dohle group reset-offsets`",
            VIEW_ARG(kept->group), kept->partition_count, kept->partition_count == 1 ? "" : "s");
    if (code != CLI_OK || cli_has(cli, "dry-run")) return code;
    code = cli_confirm(cli, "Restore these offsets?");
    if (code != CLI_OK) return code;
    code = restore_execute(restore);
    if (cli_has(cli, "json"))
        print_json(&cli->out, restore, code == CLI_OK ? "restored" : "unfinished");
    else if (code == CLI_OK)
        out_format(&cli->out, "restored the group offsets of point %lld\n",
                   (long long)restore->point->sequence);
    return code;
}
