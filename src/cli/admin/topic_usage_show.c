/* topic_usage_show.c - `dohle topic usage`: the size of topics and the groups that read them. */
#include "admin/tasks/topic_usage.h"
#include "cli/client/progress.h"
#include "cli/client/talk_open.h"
#include "text/json_writer.h"

static struct topic_partition_size add_up(const struct topic_usage *usage)
{
    struct topic_partition_size sum = {0};
    for (int32_t i = 0; usage->sizes != NULL && i < usage->topic->partitions.count; i++) {
        sum.leader_bytes += MAX(usage->sizes[i].leader_bytes, 0);
        sum.total_bytes += usage->sizes[i].total_bytes;
        if (!usage->sizes[i].tiered) continue;
        sum.remote.loaded = (sum.remote.loaded || !sum.tiered) && usage->sizes[i].remote.loaded;
        sum.remote.remote_bytes += usage->sizes[i].remote.remote_bytes;
        sum.tiered = true;
    }
    return sum;
}

static void put_json(struct out *out, const struct topic_usage *usage, bool complete)
{
    struct topic_partition_size sum = add_up(usage);
    struct json_writer w = {.out = out};
    JSON_PUT(&w, JSON_OBJECT(NULL), JSON_STRING("topic", usage->topic->name),
             JSON_BOOL("complete", complete), JSON_INT("bytes", sum.leader_bytes),
             JSON_INT("bytesWithReplicas", sum.total_bytes), JSON_ARRAY("partitions"));
    for (int32_t i = 0; usage->sizes != NULL && i < usage->topic->partitions.count; i++)
        JSON_ELEMENT(&w, JSON_INT("partition", i), JSON_INT("bytes", usage->sizes[i].leader_bytes),
                     JSON_INT("bytesWithReplicas", usage->sizes[i].total_bytes));
    JSON_PUT(&w, JSON_END,
             JSON_IF(sum.remote.loaded, JSON_UINT("remoteBytes", sum.remote.remote_bytes)),
             JSON_IF(usage->growth_bytes_per_hour != 0,
                     JSON_INT("growthBytesPerHour", usage->growth_bytes_per_hour)),
             JSON_ARRAY("groups"));
    for (const struct topic_consumer *group = usage->consumers; group != NULL; group = group->next)
        JSON_ELEMENT(&w, JSON_STRING("group", group->group), JSON_STRING("type", group->type),
                     JSON_STRING("state", group->state), JSON_UINT("members", group->members),
                     JSON_IF(group->lag.unknown == 0 && !group->lag.never_committed,
                             JSON_INT("lag", group->lag.records)));
    json_writer_end_line(&w);
}

static void put_text(struct out *out, const struct topic_usage *usage, bool complete)
{
    struct topic_partition_size sum = add_up(usage);
    char leader[CLIENT_NUMBER_BYTES], total[CLIENT_NUMBER_BYTES];
    out_escaped(out, usage->topic->name);
    out_format(out, ": %s, %s with replicas", client_bytes_text((uint64_t)sum.leader_bytes, leader),
               client_bytes_text((uint64_t)sum.total_bytes, total));
    if (usage->growth_bytes_per_hour > 0)
        out_format(out, ", growing by %s an hour",
                   client_bytes_text((uint64_t)usage->growth_bytes_per_hour, total));
    if (sum.tiered)
        out_format(out, ", %s in tiered storage",
                   sum.remote.loaded ? client_bytes_text(sum.remote.remote_bytes, total)
                                     : "an unknown size");
    out_text(out, complete ? "\n" : " (incomplete)\n");
    for (const struct topic_consumer *group = usage->consumers; group != NULL;
         group = group->next) {
        out_text(out, "  group ");
        out_literal(out, group->group);
        out_text(out, ": ");
        out_escaped(out, group->state);
        out_format(out, ", %u member%s, ", group->members, group->members == 1 ? "" : "s");
        if (group->lag.never_committed)
            out_format(out, "no commit, lag up to %lld\n", (long long)group->lag.waiting);
        else
            out_format(out, "lag %s%lld\n", group->lag.unknown > 0 ? "at least " : "",
                       (long long)group->lag.records);
    }
}

static bool is_chosen(struct cli *cli, struct view topic)
{
    for (int i = 0; i < cli->word_count; i++)
        if (view_is(topic, cli->words[i])) return true;
    return cli->word_count == 0;
}

static int show(struct talk *talk, void *unused)
{
    struct cli *cli = talk->cli;
    const struct metadata_response *metadata = talk->metadata;
    struct topic_usage *usages =
        talk_get(talk, (size_t)MAX(metadata->topics.count, 0) * sizeof(*usages));
    size_t count = 0;
    bool exist = true;
    if (usages == NULL) return CLI_FAILED;
    for (int i = 0; i < cli->word_count; i++)
        exist = talk_topic(talk, cli->words[i]) != NULL && exist;
    for (int32_t i = 0; i < metadata->topics.count; i++)
        if (is_chosen(cli, metadata->topics.items[i].name))
            usages[count++].topic = &metadata->topics.items[i];
    if (count == 0) return exist ? CLI_OK : CLI_FAILED;
    bool complete = topic_usage_sizes(talk, usages, count);
    if (complete) topic_usage_growth(talk, usages, count);
    complete = topic_usage_consumers(talk, usages, count) && complete;
    for (size_t i = 0; i < count; i++)
        (cli_has(cli, "json") ? put_json : put_text)(&cli->out, &usages[i], complete);
    return exist && complete ? CLI_OK : CLI_FAILED;
}

static int run(struct cli *cli)
{
    return talk_run(cli, show, NULL);
}

static const struct cli_option options[] = {TALK_OPTIONS, CLI_OPTIONS_END};

extern const struct cli_command command_topic_usage;
const struct cli_command command_topic_usage = {
    .name = "topic usage",
    .summary = "show the size of topics and the groups that read them",
    .arguments = "[TOPIC...] [-b HOST:PORT] [--json]",
    .about =
        "Without a name, shows all topics. The size is that of the leaders' log segments, with tiered storage apart; it needs "
        "Describe on the cluster. The growth is that of all replicas, in the last hour at most. A broker reports none for up to 15 minutes after its start. A group is listed if it has an assignment or a committed offset in "
        "the topic. --json prints one line per topic, with the size of each partition.",
    .options = options,
    .words_max = CLI_WORDS_MAX,
    .run = run,
    .examples = "dohle topic usage orders",
};
