/* mirror_promote.c - `dohle mirror promote`: makes mirror topics writable.
 *
 * It fences running mirrors, aborts the open transactions, and opens the topics. It cannot fence
 * the source's producers, so it checks before and after that the source does not grow. */
#include "cli/mirror/mirror.h"

#define QUIET_MS 1000

struct promotion {
    struct mirror *mirror;
    struct backup_state chosen; /* Local topics. */
    uint64_t abort_count;
};

/* Sets each row's `stable` and then its `end`. */
static enum copy_result list_ends(struct brokers *brokers,
                                  const struct backup_state *state,
                                  struct offset_rows *out)
{
    *out = brokers_rows(brokers, state);
    brokers_list_offsets(brokers, out, OFFSETS_STABLE);
    brokers_list_offsets(brokers, out, OFFSETS_END);
    return brokers_check_rows(brokers, out);
}

static enum copy_result check_source_ends(void *context)
{
    struct mirror *mirror = context;
    struct offset_rows rows;
    enum copy_result result = mirror_renew_source(mirror);
    if (result == COPY_OK)
        result = mirror_of_source(mirror, list_ends(&mirror->from, &mirror->copy, &rows));
    if (result != COPY_OK) return result;
    backup_foreach (row, rows) {
        int64_t end =
            backup_find_topic(&mirror->copy, row->topic)->partitions.items[row->partition].position;
        if (row->end != end)
            (void)cli_fail(
                mirror->cli, CLI_FAILED,
                "the source still gets records: %.*s-%d ends at offset %lld there, and was copied up to %lld",
                BACKUP_TEXT(row->topic), row->partition, (long long)row->end, (long long)end);
        else if (row->stable != end)
            (void)cli_fail(
                mirror->cli, CLI_FAILED,
                "%.*s-%d has an open transaction in the source; see `dohle txn list` there",
                BACKUP_TEXT(row->topic), row->partition);
        if (row->end != end || row->stable != end) result = COPY_FAILED;
    }
    return result;
}

static enum copy_result survey(void *context)
{
    return mirror_survey(context);
}

static enum copy_result catch_up(void *context)
{
    enum copy_result result = mirror_survey(context);
    return result == COPY_OK ? mirror_sync(context) : result;
}

/* With a source, the mirrors of other clusters are left alone. */
static bool is_chosen(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (topic->local == NULL || topic->state == MIRROR_CONFLICT) return false;
    return topic->state != MIRROR_NO_SOURCE || !cli_has(mirror->cli, "from") ||
           mirror_is_of_source(mirror, topic);
}

static int choose(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    promotion->chosen = (struct backup_state){0};
    backup_foreach (topic, mirror->topics)
        if (is_chosen(mirror, topic))
            *BACKUP_ADD(&mirror->arena, promotion->chosen.topics) = *topic->local;
    struct backup_state sources = {0};
    backup_foreach (topic, promotion->chosen.topics) {
        struct view name = rename_source(mirror->cli, topic->name, &mirror->arena);
        BACKUP_ADD(&mirror->arena, sources.topics)->name = name;
    }
    const char *unmatched = selection_unmatched_topic(mirror->cli, &sources);
    if (unmatched != NULL)
        return cli_fail(mirror->cli, CLI_FAILED,
                        "--topic %s matches no mirror topic; see `dohle mirror status`", unmatched);
    return promotion->chosen.topics.count > 0
               ? CLI_OK
               : cli_fail(mirror->cli, CLI_FAILED,
                          "there is no mirror topic; see `dohle mirror status`");
}

static void print_plan(const struct mirror *mirror)
{
    struct out *out = &mirror->cli->out;
    char time[BACKUP_TIME_BYTES];
    backup_foreach (topic, mirror->topics) {
        if (!is_chosen(mirror, topic)) continue;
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

/* A mirror copies group offsets while a topic is stopped. Without the source, only an older
 * checkpoint shows that a topic was recreated or hidden there. */
static void warn_about_group_offsets(const struct mirror *mirror)
{
    int64_t earliest_ms = INT64_MAX;
    int64_t latest_ms = 0;
    uint32_t stopped_count = 0;
    backup_foreach (topic, mirror->topics) {
        if (!is_chosen(mirror, topic)) continue;
        earliest_ms = MIN(earliest_ms, mirror_synced_ms(topic));
        latest_ms = MAX(latest_ms, mirror_synced_ms(topic));
        if (mirror_count_stopped(topic) == 0) continue;
        stopped_count++;
        cli_warn(mirror->cli, "topic \"%.*s\" has stopped partitions", BACKUP_TEXT(topic->name));
    }
    if (stopped_count == 0 && earliest_ms >= latest_ms) return;
    cli_warn(
        mirror->cli,
        "group offsets may be newer than the records of some topics, so an application can skip input whose output is missing");
    cli_hint(
        mirror->cli,
        "before you start an application, run `dohle group reset-offsets GROUP --to-time TIME` to process that input again");
}

static int copy_the_rest(struct promotion *promotion)
{
    struct mirror *mirror = promotion->mirror;
    bool complete = brokers_retry(&mirror->to, catch_up, mirror);
    client_progress_end(&mirror->copier.progress);
    if (complete) mirror_print_problems(mirror);
    backup_foreach (topic, mirror->topics)
        if (topic->state == MIRROR_RECREATED || topic->state == MIRROR_DEMOTING ||
            topic->state == MIRROR_HIDDEN ||
            (topic->state == MIRROR_CHAINED && topic->local != NULL) ||
            (topic->state == MIRROR_FOLLOWING && mirror_count_stopped(topic) > 0))
            complete = false;
    if (complete && copier_sleep(QUIET_MS) && brokers_retry(&mirror->to, check_source_ends, mirror))
        return choose(promotion);
    return cli_fail(
        mirror->cli, CLI_FAILED,
        "nothing was promoted; stop the source's producers and repeat the command, or accept a loss with --without-source");
}

static enum copy_result fence(void *context)
{
    struct promotion *promotion = context;
    backup_foreach (topic, promotion->chosen.topics)
        backup_set(&promotion->mirror->arena, &topic->configs, VIEW(RESTORE_CONFIG),
                   VIEW(MIRROR_PROMOTING_ID));
    return brokers_set_restore_id(&promotion->mirror->to, &promotion->chosen,
                                  VIEW(MIRROR_PROMOTING_ID));
}

static enum copy_result abort_transactions(void *context)
{
    struct promotion *promotion = context;
    struct brokers *to = &promotion->mirror->to;
    struct offset_rows rows;
    enum copy_result result = list_ends(to, &promotion->chosen, &rows);
    if (result != COPY_OK) return result;
    backup_foreach (topic, promotion->chosen.topics)
        backup_foreach (partition, topic->partitions) {
            const struct offset_row *row =
                offsets_row_of(&rows, topic->name, backup_index(topic, partition));
            partition->end = row->end;
            result = mirror_abort_open(promotion->mirror, topic, partition, INT64_MAX);
            if (result != COPY_OK) return result;
            promotion->abort_count += partition->open.count;
            if (partition->open.count == 0 && row->stable != row->end)
                return brokers_later(to,
                                     "the transaction markers of %.*s-%d are not replicated yet",
                                     BACKUP_TEXT(row->topic), row->partition);
        }
    return COPY_OK;
}

static enum copy_result open_topics(void *context)
{
    struct promotion *promotion = context;
    return brokers_set_restore_id(&promotion->mirror->to, &promotion->chosen, VIEW_NULL);
}

static int run_on(struct mirror *mirror)
{
    static enum copy_result (*const steps[])(void *) = {fence, abort_transactions, open_topics};
    struct cli *cli = mirror->cli;
    struct promotion promotion = {.mirror = mirror};
    int code = mirror_prepare_copy(mirror);
    if (code != CLI_OK) return code;
    if (!brokers_retry(&mirror->to, survey, mirror) || choose(&promotion) != CLI_OK)
        return CLI_FAILED;
    print_plan(mirror);
    mirror_warn_about_configs(mirror);
    code = cli_flush(cli);
    if (!cli_has(cli, "from")) warn_about_group_offsets(mirror);
    if (code == CLI_OK) code = cli_confirm(cli, "Make these topics writable?");
    if (code == CLI_OK && cli_has(cli, "from")) code = copy_the_rest(&promotion);
    if (code != CLI_OK) return code;
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++)
        if (!brokers_retry(&mirror->to, steps[i], &promotion))
            return cli_fail(cli, CLI_FAILED,
                            "the promotion is not complete; the same command continues it");
    out_format(&cli->out, "promoted: topics %u, abort markers %llu\n",
               promotion.chosen.topics.count, (unsigned long long)promotion.abort_count);
    if (!cli_has(cli, "from") || brokers_retry(&mirror->to, check_source_ends, mirror))
        return CLI_OK;
    return cli_fail(
        cli, CLI_FAILED,
        "the topics are writable, but may lack what the source got during the promotion");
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
    return mirror_session(cli, run_on);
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
