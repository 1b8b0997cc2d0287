/* mirror_promote.c - `dohle mirror promote`. */
#include "cli/mirror/mirror_command.h"
#include "copy/cluster/capabilities.h"
#include "copy/mirror/promote.h"
#include "copy/mirror/standby/applications.h"
#include "copy/mirror/standby/remedies.h"

static void print_plan(struct out *out, struct mirror *mirror)
{
    char time[BACKUP_TIME_BYTES];
    backup_foreach (topic, mirror->topics) {
        if (promote_leaves_deleted(mirror, topic))
            copy_warn(
                mirror->job,
                "topic \"%.*s\" stays read-only, because the source has deleted it; run `%s` or `%s`",
                VIEW_ARG(topic->name),
                remedies_here(mirror, "topic delete %.*s", VIEW_ARG(topic->name)),
                remedies_here(mirror, "mirror promote --without-source --topic %.*s",
                              VIEW_ARG(topic->name)));
        if (!promote_is_chosen(mirror, topic)) continue;
        out_escaped(out, topic->name);
        if (topic->state == MIRROR_FOLLOWING || topic->state == MIRROR_NEW)
            out_text(out, ": the remaining records are copied first\n");
        else if (mirror_synced_ms(topic) == 0)
            out_text(out, ": records of any age may be missing\n");
        else
            out_format(out, ": records written after %s may be missing\n",
                       backup_time_text(mirror_synced_ms(topic), time));
    }
}

static void print_losses(struct out *out, const struct readiness *readiness)
{
    char time[BACKUP_TIME_BYTES];
    struct readiness_verdict verdict = readiness_decide(readiness, 0);
    uint32_t printed = 0;
    for (uint32_t i = 0; i < readiness->count; i++) {
        const struct readiness_topic *topic = &readiness->topics[i];
        if (topic->differences != 0 && topic->differences != printed) {
            out_escaped(out, topic->name);
            out_format(out, ": %s\n", readiness_explain_differences(topic->differences));
            if (__builtin_ctz(topic->differences) >= DIFFERENCE_HIDDEN_TOPICS)
                printed = topic->differences;
        }
        if (topic->has_copy) continue;
        out_escaped(out, topic->name);
        out_text(out, topic->condition == CONDITION_CONFLICT
                          ? ": no mirror here, so the source's records may be missing\n"
                          : ": never copied, so all its records are missing\n");
    }
    if (readiness->unnamed_count > 0)
        out_format(out, "%u more topics have no copy\n", readiness->unnamed_count);
    for (enum readiness_part part = READINESS_GROUPS; part < READINESS_PARTS; part++) {
        if (verdict.copied_ms[part] == MIRROR_LEFT_OUT) continue;
        if (verdict.copied_ms[part] == 0)
            out_format(out, "%s of any age may be missing", readiness_part_name(part));
        else
            out_format(out, "changes to %s after %s may be missing", readiness_part_name(part),
                       backup_time_text(verdict.copied_ms[part], time));
        out_text(out, part == READINESS_SCHEMAS
                          ? ", and the registry issues the ids of missing schemas again\n"
                          : "\n");
    }
}

static int run_on(struct cli *cli, struct mirror *mirror)
{
    struct promotion promotion;
    int code = promote_plan(mirror, &promotion);
    if (code != CLI_OK) return code;
    print_plan(&cli->out, mirror);
    mirror_warn_about_configs(mirror);
    if (cli_has(cli, "from")) {
        code = cli_flush(cli);
        capabilities_print_not_visible(&mirror->from, COPY_WARNING);
        applications_warn_about_access(mirror);
        applications_warn_about_consumers(mirror);
    } else {
        struct readiness readiness = mirror_readiness(mirror);
        print_losses(&cli->out, &readiness);
        code = cli_flush(cli);
        promote_warn_about_groups(mirror, &readiness);
    }
    if (code == CLI_OK) code = cli_confirm(cli, "Make these topics writable?");
    if (code == CLI_OK) code = promote_execute(&promotion);
    if (promotion.topic_count > 0)
        out_format(&cli->out, "promoted: topics %u, abort markers %llu\n", promotion.topic_count,
                   (unsigned long long)promotion.abort_count);
    return code;
}

static int run(struct cli *cli)
{
    static const struct cli_option copying[] = {MIRROR_COPY_OPTIONS};
    if (cli_has(cli, "from") == cli_has(cli, "without-source"))
        return cli_fail(cli, CLI_USAGE,
                        "give either --from HOST:PORT, or --without-source if the source is gone");
    for (size_t i = 0; i < ARRAY_SIZE(copying); i++)
        if (cli_has(cli, copying[i].name) && !cli_has(cli, "from"))
            return cli_fail(cli, CLI_USAGE, "--%s needs --from", copying[i].name);
    return mirror_command_run(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    CLI_FLAG("without-source", 0, "Accept the loss of what has not been copied."),
    CLI_FLAG("yes", 'y', "Do not ask for confirmation."),
    MIRROR_COPY_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_promote;
const struct cli_command command_mirror_promote = {
    .name = "mirror promote",
    .summary = "make mirror topics writable",
    .arguments = "--from HOST:PORT [--topic NAME]\n--without-source [--topic NAME]",
    .about = "With --from, it first copies the remaining records and group offsets, so stop the "
             "source's applications before. With --without-source, it aborts open transactions.",
    .options = options,
    .run = run,
    .destructive = true,
    .examples = "# Switch to the standby cluster after stopping the applications.\n"
                "dohle mirror promote --from prod:9092 -b standby:9092",
};
