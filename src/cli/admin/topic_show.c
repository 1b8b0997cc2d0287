/* topic_show.c - `dohle topic list` and `dohle topic describe`. */
#include <inttypes.h>

#include "cli/client/offsets.h"
#include "cli/client/progress.h"
#include "cli/tasks/configs.h"
#include "cli/tasks/replication.h"
#include "cli/tasks/topic_usage.h"

static int32_t replica_count(const topic_metadata *topic)
{
    return topic->partitions.count > 0 ? topic->partitions.items[0].replica_nodes.count : 0;
}

/* ---- list ------------------------------------------------------------------------------------ */

static bool is_listed(struct cli *cli, const topic_metadata *topic)
{
    return cli_has(cli, "internal") || topic->name.size < 2 ||
           memcmp(topic->name.data, "__", 2) != 0;
}

static void list_one(struct replication *replication, const topic_metadata *topic, size_t width)
{
    struct cli *cli = replication->talk->cli;
    struct out *out = &cli->out;
    struct replication_counts counts = {0};
    replication_count(replication, topic, &counts);
    if (cli_has(cli, "json")) {
        out_text(out, "{\"topic\":");
        out_quoted(out, topic->name);
        out_format(out, ",\"partitions\":%d,\"replicas\":%d,\"underReplicated\":%d",
                   counts.partitions, replica_count(topic), counts.under_replicated);
        if (counts.offline > 0) out_format(out, ",\"offline\":%d", counts.offline);
        out_text(out, "}\n");
        return;
    }
    out_escaped(out, topic->name);
    out_column(out, width + 2);
    out_format(out, "%10d  %8d", counts.partitions, replica_count(topic));
    if (counts.under_replicated > 0)
        out_format(out, "  %d under-replicated", counts.under_replicated);
    if (counts.offline > 0) out_format(out, "  %d offline", counts.offline);
    out_char(out, '\n');
}

static int list_all(struct talk *talk, void *unused)
{
    struct cli *cli = talk->cli;
    struct replication replication = {.talk = talk};
    const topic_metadata *topics = talk->metadata->topics.items;
    int32_t total = talk->metadata->topics.count;
    size_t count = 0, width = strlen("topic");
    for (int32_t i = 0; i < total; i++) {
        if (!is_listed(cli, &topics[i])) continue;
        count++;
        width = MAX(width, topics[i].name.size);
    }
    if (!cli_has(cli, "json") && count > 0) {
        out_text(&cli->out, "topic");
        out_column(&cli->out, width + 2);
        out_text(&cli->out, "partitions  replicas\n");
    }
    for (int32_t i = 0; i < total; i++)
        if (is_listed(cli, &topics[i])) list_one(&replication, &topics[i], width);
    if (count == 0 && !cli_has(cli, "json"))
        (void)fputs("no topics; create one with `dohle topic create NAME`\n", cli->errors);
    return CLI_OK;
}

static int run_list(struct cli *cli)
{
    return talk_run(cli, list_all, NULL);
}

/* ---- describe -------------------------------------------------------------------------------- */

static void put_ids(struct out *out, const int32_t *ids, int count)
{
    for (int i = 0; i < count; i++)
        out_format(out, "%s%d", i == 0 ? "" : ",", ids[i]);
}

static void partition_json(struct out *out,
                           const partition_metadata *partition,
                           const struct offset_row *row)
{
    out_format(out, "{\"partition\":%d,\"leader\":%d,\"replicas\":[", partition->partition_index,
               partition->leader_id);
    put_ids(out, partition->replica_nodes.items, partition->replica_nodes.count);
    out_text(out, "],\"isr\":[");
    put_ids(out, partition->isr_nodes.items, partition->isr_nodes.count);
    out_format(out, "],\"firstOffset\":%" PRId64 ",\"nextOffset\":%" PRId64, row->start, row->end);
    if (row->error != KAFKA_NONE)
        out_format(out, ",\"error\":\"%s\"", kafka_error_name(row->error));
    out_char(out, '}');
}

static void partition_text(struct out *out,
                           const partition_metadata *partition,
                           const struct offset_row *row,
                           enum replication_state state)
{
    out_format(out, "%11d  ", partition->partition_index);
    if (partition->leader_id < 0)
        out_format(out, "%6s  ", "none");
    else
        out_format(out, "%6d  ", partition->leader_id);
    put_ids(out, partition->replica_nodes.items, partition->replica_nodes.count);
    out_text(out, partition->replica_nodes.count > 0 ? " " : "- ");
    out_column(out, 31);
    put_ids(out, partition->isr_nodes.items, partition->isr_nodes.count);
    out_text(out, partition->isr_nodes.count > 0 ? " " : "- ");
    out_column(out, 41);
    out_format(out, "%12" PRId64 "  %12" PRId64, row->start, row->end);
    if (state == REPLICATION_OFFLINE) {
        out_text(out, "  offline: no leader");
    } else if (row->error == KAFKA_KAFKA_STORAGE_ERROR) {
        out_text(out, "  offline: KAFKA_STORAGE_ERROR, see the leader's log");
    } else {
        if (state == REPLICATION_UNDER_REPLICATED) out_text(out, "  under-replicated");
        if (row->error != KAFKA_NONE)
            out_format(out, "  offsets unavailable: %s", kafka_error_name(row->error));
    }
    out_char(out, '\n');
}

/* Returns the retained offsets. */
static uint64_t describe_partitions(struct replication *replication,
                                    const topic_metadata *topic,
                                    const struct offset_rows *rows)
{
    struct cli *cli = replication->talk->cli;
    uint64_t retained = 0;
    bool first = true;
    for (int32_t i = 0; i < topic->partitions.count; i++) {
        const partition_metadata *partition = &topic->partitions.items[i];
        const struct offset_row *row =
            offsets_row_of(rows, topic->name, partition->partition_index);
        if (row == NULL) continue; /* Added a moment ago. */
        if (row->error == KAFKA_NONE) retained += (uint64_t)MAX(row->end - row->start, 0);
        if (cli_has(cli, "json")) {
            out_text(&cli->out, first ? "" : ",");
            partition_json(&cli->out, partition, row);
        } else {
            partition_text(&cli->out, partition, row,
                           replication_state(replication, topic, partition));
        }
        first = false;
    }
    return retained;
}

static int64_t uncopied_offsets(const struct offset_row *row)
{
    return MAX(row->end - MAX(row->last_tiered + 1, row->local_start), 0);
}

static void problem_json(struct out *out, const char *name, struct view problem)
{
    if (problem.size == 0) return;
    out_format(out, ",\"%s\":", name);
    out_quoted(out, problem);
}

static void tiered_json(struct out *out,
                        const struct offset_row *row,
                        const struct topic_partition_size *size)
{
    out_format(out, "{\"partition\":%d", row->partition);
    if (row->error != KAFKA_NONE)
        out_format(out, ",\"error\":\"%s\"", kafka_error_name(row->error));
    else
        out_format(out,
                   ",\"firstLocalOffset\":%" PRId64 ",\"lastRemoteOffset\":%" PRId64
                   ",\"uncopiedOffsets\":%" PRId64,
                   row->local_start, row->last_tiered, uncopied_offsets(row));
    if (size->tiered) {
        out_format(out, ",\"localBytes\":%" PRId64, size->leader_bytes);
        if (size->remote.loaded)
            out_format(out, ",\"remoteBytes\":%" PRIu64 ",\"copyLagBytes\":%" PRIu64,
                       size->remote.remote_bytes, size->remote.lag_bytes);
        out_format(out, ",\"failing\":%s", size->remote.failing ? "true" : "false");
        problem_json(out, "copyProblem", size->remote.copy_problem);
        problem_json(out, "deleteProblem", size->remote.delete_problem);
    }
    out_char(out, '}');
}

static void problem_text(struct out *out, const char *lead, struct view problem)
{
    if (problem.size == 0) return;
    out_format(out, "%13s%s: ", "", lead);
    out_escaped(out, problem);
    out_char(out, '\n');
}

static void tiered_text(struct out *out,
                        const struct offset_row *row,
                        const struct topic_partition_size *size)
{
    char local[CLIENT_NUMBER_BYTES], remote[CLIENT_NUMBER_BYTES], lag[CLIENT_NUMBER_BYTES];
    bool loaded = size->tiered && size->remote.loaded;
    out_format(out, "%11d  %10s  %11s  %10s  ", row->partition,
               size->leader_bytes < 0 ? "-"
                                      : client_bytes_text((uint64_t)size->leader_bytes, local),
               loaded ? client_bytes_text(size->remote.remote_bytes, remote) : "-",
               loaded ? client_bytes_text(size->remote.lag_bytes, lag) : "-");
    if (row->error != KAFKA_NONE)
        out_format(out, "offsets unavailable: %s\n", kafka_error_name(row->error));
    else
        out_format(out, "%18" PRId64 "  %18" PRId64 "  %10" PRId64 "\n", row->local_start,
                   row->last_tiered, uncopied_offsets(row));
    if (!size->tiered) return;
    problem_text(out, "copying is held up", size->remote.copy_problem);
    problem_text(out, "deletion is failing", size->remote.delete_problem);
}

/* False: out of memory, or some offsets are unavailable. */
static bool describe_tiers(struct talk *talk, const char *topic)
{
    struct out *out = &talk->cli->out;
    struct offset_rows rows = {0};
    bool json = cli_has(talk->cli, "json"), complete = true, reported = true;
    if (!offsets_add_topic(talk, &rows, topic)) return false;
    offsets_sort(&rows);
    if (!offsets_list(talk, &rows, OFFSETS_LOCAL_START) ||
        !offsets_list(talk, &rows, OFFSETS_LAST_TIERED) || !offsets_list(talk, &rows, OFFSETS_END))
        return false;
    struct topic_usage usage = {.topic = talk_topic(talk, topic)};
    if (usage.topic == NULL || !topic_usage_leader_sizes(talk, &usage)) return false;
    out_text(out, json ? ",\"tieredStorage\":["
                       : "  tiered storage:\n"
                         "  partition  local size  remote size    copy lag"
                         "  first local offset  last remote offset  not copied\n");
    for (uint32_t i = 0; i < rows.count; i++) {
        const struct offset_row *row = &rows.items[i];
        struct topic_partition_size size = {.leader_bytes = -1};
        if (row->partition >= 0 && row->partition < usage.topic->partitions.count)
            size = usage.sizes[row->partition];
        if (json && i > 0) out_char(out, ',');
        (json ? tiered_json : tiered_text)(out, row, &size);
        complete = complete && row->error == KAFKA_NONE;
        reported = reported && size.tiered;
    }
    if (json)
        out_char(out, ']');
    else if (!reported)
        out_text(out, "  sizes and problems need a Dohle leader and Describe on the cluster\n");
    return complete;
}

/* Reading a topic does not need the permission for its configs, so a denial is no failure. */
static bool describe_overrides(struct talk *talk, const char *topic)
{
    struct out *out = &talk->cli->out;
    struct configs_resource resource = {CONFIGS_TOPIC, topic};
    struct configs configs;
    bool json = cli_has(talk->cli, "json"), first = true, tiered = false;
    bool described = configs_describe(talk, resource, &configs);
    if (json) out_text(out, ",\"settings\":{");
    for (const configs_entry *entry = configs.items;
         described && entry < configs.items + configs.count; entry++) {
        if (!configs_is_override(resource, entry)) continue;
        struct view value = entry->value.null ? VIEW_EMPTY : entry->value;
        tiered |= view_is(entry->name, "remote.storage.enable") && view_is(value, "true");
        if (json) {
            out_text(out, first ? "" : ",");
            out_quoted(out, entry->name);
            out_char(out, ':');
            out_quoted(out, value);
        } else {
            out_text(out, first ? "  config overrides:\n  " : "  ");
            out_escaped(out, entry->name);
            out_char(out, '=');
            out_escaped(out, value);
            out_char(out, '\n');
        }
        first = false;
    }
    if (json) out_char(out, '}');
    return tiered ? describe_tiers(talk, topic) : described || configs.denied;
}

static bool describe(struct replication *replication,
                     const char *name,
                     const struct offset_rows *rows)
{
    struct talk *talk = replication->talk;
    struct out *out = &talk->cli->out;
    const topic_metadata *topic = talk_topic(talk, name);
    bool json = cli_has(talk->cli, "json");
    char number[CLIENT_NUMBER_BYTES];
    if (topic == NULL) return false;
    if (json) {
        out_text(out, "{\"topic\":");
        out_quoted(out, topic->name);
        out_text(out, ",\"partitions\":[");
    } else {
        out_format(out, "%s: %d partition%s, %d replica%s\n", name, topic->partitions.count,
                   topic->partitions.count == 1 ? "" : "s", replica_count(topic),
                   replica_count(topic) == 1 ? "" : "s");
        out_text(out, "  partition  leader  replicas  in sync    first offset   next offset\n");
    }
    uint64_t retained = describe_partitions(replication, topic, rows);
    if (json)
        out_format(out, "],\"offsets\":%" PRIu64, retained);
    else
        out_format(out, "  retained offsets (next - first): %s\n",
                   client_count_text(retained, number));
    bool complete = describe_overrides(talk, name);
    if (json) out_text(out, "}\n");
    return complete;
}

static int describe_all(struct talk *talk, void *unused)
{
    struct cli *cli = talk->cli;
    struct replication replication = {.talk = talk};
    struct offset_rows rows = {0};
    bool complete = true;
    for (int i = 0; i < cli->word_count; i++)
        if (talk_find_topic(talk, view_of_string(cli->words[i])) != NULL &&
            !offsets_add_topic(talk, &rows, cli->words[i]))
            return CLI_FAILED;
    offsets_sort(&rows);
    if (!offsets_list(talk, &rows, OFFSETS_START) || !offsets_list(talk, &rows, OFFSETS_END))
        return CLI_FAILED;
    for (int i = 0; i < cli->word_count; i++)
        complete = describe(&replication, cli->words[i], &rows) && complete;
    complete = cli_flush(cli) == CLI_OK && complete;
    return offsets_report(talk, &rows) && complete ? CLI_OK : CLI_FAILED;
}

static int run_describe(struct cli *cli)
{
    return talk_run(cli, describe_all, NULL);
}

/* ---- the tables ------------------------------------------------------------------------------ */

static const struct cli_option list_options[] = {
    CLI_FLAG("internal", 'i', "Include internal topics, whose names begin with __."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_topic_list;
const struct cli_command command_topic_list = {
    .name = "topic list",
    .group = CLI_TALK,
    .summary = "list topics with their partition counts",
    .arguments = "[--internal] [-b HOST:PORT] [--json]",
    .about = "--json prints one line per topic.",
    .options = list_options,
    .run = run_list,
};

static const struct cli_option describe_options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_topic_describe;
const struct cli_command command_topic_describe = {
    .name = "topic describe",
    .group = CLI_TALK,
    .summary = "show a topic's partitions, leaders, ISR, offsets and configs",
    .arguments = "TOPIC... [-b HOST:PORT] [--json]",
    .about =
        "--json prints one line per topic. Retained offsets is the next minus the "
        "first offset, summed over all partitions; a compacted topic may have fewer "
        "records. The next offset is the high watermark, also behind an open transaction. For a tiered topic it also shows "
        "the local and remote size, the copy lag, and why copying has stopped. The exit code is 1 if a partition's offsets are unavailable.",
    .options = describe_options,
    .words_min = 1,
    .words_max = CLI_WORDS_MAX,
    .run = run_describe,
};
