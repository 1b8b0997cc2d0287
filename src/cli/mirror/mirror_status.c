/* mirror_status.c - `dohle mirror status`: the state and lag of each mirror topic. */
#include "cli/mirror/mirror.h"
#include "cli/mirror/probe.h"
#include "sys/clock.h"
#include "text/json_writer.h"
#include "text/table.h"

static const struct table_column columns[] = {TABLE_LEFT("topic", 0), TABLE_LEFT("state", 36),
                                              TABLE_RIGHT("lag records", 62),
                                              TABLE_RIGHT("lag seconds", 76)};

/* Each is -1 if it is unknown. */
struct lag {
    int64_t records, ms;
};

/* The checkpoint of a partition that was idle is old, although it lacks only a recent record. */
static enum copy_result read_first_missing(struct mirror *mirror)
{
    probe_list probes = {0};
    backup_foreach (topic, mirror->copy.topics)
        backup_foreach (partition, topic->partitions)
            if (partition->stop == BACKUP_RUNNING && partition->position < partition->goal &&
                partition->position >= partition->start)
                *BACKUP_ADD(&mirror->arena, probes) =
                    (struct probe){PROBE_WANTED, topic->name, backup_index(topic, partition),
                                   .offset = partition->position};
    enum copy_result result = probe_all(&mirror->from, &probes);
    backup_foreach (probe, probes) {
        struct backup_partition *partition =
            &backup_find_topic(&mirror->copy, probe->topic)->partitions.items[probe->partition];
        if (probe->state == PROBE_FOUND && probe->header.base_offset == probe->offset &&
            probe->header.max_timestamp <= clock_wall_ms())
            partition->synced_ms = MAX(partition->synced_ms, probe->header.max_timestamp);
    }
    return mirror_of_source(mirror, result);
}

static enum copy_result read_status(void *context)
{
    struct mirror *mirror = context;
    enum copy_result result = mirror_survey(mirror);
    if (result != COPY_OK || !cli_has(mirror->cli, "from")) return result;
    result = mirror_compare(mirror);
    return result == COPY_OK ? read_first_missing(mirror) : result;
}

static struct lag lag_of(const struct mirror_topic *topic)
{
    int64_t now_ms = clock_wall_ms();
    int64_t synced_ms = now_ms;
    int64_t records = 0;
    if (topic->state != MIRROR_FOLLOWING || mirror_count_stopped(topic) > 0) {
        records = -1;
        synced_ms = MIN(now_ms, mirror_synced_ms(topic));
    } else {
        backup_foreach (partition, topic->source->partitions) {
            records += partition->goal - partition->end;
            if (partition->position < partition->goal)
                synced_ms = MIN(synced_ms, partition->synced_ms);
        }
    }
    return (struct lag){records, synced_ms == 0 ? -1 : now_ms - synced_ms};
}

static bool is_deleted_in_source(const struct mirror *mirror, const struct mirror_topic *topic)
{
    return topic->state == MIRROR_NO_SOURCE && cli_has(mirror->cli, "from") &&
           mirror_is_of_source(mirror, topic);
}

static const char *state_name(const struct mirror *mirror, const struct mirror_topic *topic)
{
    if (mirror_count_stopped(topic) > 0) return "stopped";
    if (is_deleted_in_source(mirror, topic)) return "source-deleted";
    switch (topic->state) {
    case MIRROR_FOLLOWING: return "mirror";
    case MIRROR_NEW: return "pending";
    case MIRROR_NO_SOURCE: return cli_has(mirror->cli, "from") ? "other-source" : "mirror";
    case MIRROR_PROMOTING: return "promoting";
    case MIRROR_DEMOTING: return "demoting";
    case MIRROR_RECREATED: return "stopped";
    default: return "not-mirrored";
    }
}

static void print_topic(const struct mirror *mirror,
                        const struct mirror_topic *topic,
                        struct lag lag)
{
    struct cli *cli = mirror->cli;
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_STRING("topic", topic->name),
                  JSON_TEXT("state", state_name(mirror, topic)),
                  JSON_INT_OR_NULL("lagRecords", lag.records), JSON_INT_OR_NULL("lagMs", lag.ms));
    else
        TABLE_ROW(&cli->out, columns, topic->name, view_of_string(state_name(mirror, topic)),
                  lag.records < 0 ? VIEW("-") : TABLE_CELL("%lld", (long long)lag.records),
                  lag.ms < 0 ? VIEW("-") : TABLE_CELL("%.1f", (double)lag.ms / 1000));
}

static int run_on(struct mirror *mirror)
{
    struct cli *cli = mirror->cli;
    long long seconds = 0;
    uint32_t behind = 0;
    if (cli_integer(cli, "max-lag", (struct cli_range){1, INT64_MAX / 1000}, &seconds) != CLI_OK)
        return CLI_USAGE;
    if (!brokers_retry(&mirror->to, read_status, mirror)) return CLI_FAILED;
    if (mirror->topics.count == 0)
        return cli_fail(cli, CLI_FAILED,
                        "there is no mirror topic; `dohle mirror run` creates them");
    if (!cli_has(cli, "json")) TABLE_HEADINGS(&cli->out, columns);
    backup_foreach (topic, mirror->topics) {
        struct lag lag = lag_of(topic);
        print_topic(mirror, topic, lag);
        if (!is_deleted_in_source(mirror, topic)) behind += lag.ms < 0 || lag.ms > seconds * 1000;
    }
    if (cli_flush(cli) != CLI_OK) return CLI_FAILED;
    mirror_print_problems(mirror);
    if (seconds > 0 && behind > 0)
        return cli_fail(
            cli, CLI_FAILED,
            "the lag of %u of the topics is unknown or above %lld s; check that `dohle mirror run` is running",
            behind, seconds);
    return mirror_count_problems(mirror) == 0 ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    return mirror_session(cli, run_on);
}

static const struct cli_option options[] = {
    MIRROR_OPTIONS,
    CLI_OPTION("max-lag", 0, "SECONDS", "Fail if a topic is further behind."),
    CLI_FLAG("json", 'j', "Print a line of JSON for each topic."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_mirror_status;
const struct cli_command command_mirror_status = {
    .name = "mirror status",
    .summary = "show the lag of mirror topics",
    .arguments = "[--from HOST:PORT] [--max-lag SECONDS]",
    .about =
        "Fails if a topic or partition is not being mirrored. Without --from, the lag is the time "
        "since the topic was last recorded as up to date.",
    .options = options,
    .run = run,
    .examples = "# Fail if the standby cluster is more than five minutes behind.\n"
                "dohle mirror status --from prod:9092 -b standby:9092 --max-lag 300",
};
