/* group_reset.c - `dohle group reset-offsets`: where a group without members goes on reading. */
#include "cli/client/talk.h"

#include <stdlib.h>

#include "cli/admin/group_share_offsets.h"
#include "cli/timestamp.h"
#include "gen/metadata_response.h"
#include "gen/offset_commit_request.h"
#include "gen/offset_commit_response.h"
#include "gen/offset_fetch_request.h"
#include "sys/clock.h"

/* One of the ways to say where to; CLI_USAGE: none, or several, said. */
struct where {
    int64_t timestamp; /* For talk_offsets_find(). */
    int64_t offset;    /* -1: see `timestamp`. */
};

static enum cli_exit where_to(struct cli *cli, struct where *out)
{
    long long offset = -1;
    const char *time = cli_value(cli, "to-time");
    *out = (struct where){.timestamp = TIMESTAMP_LATEST, .offset = -1};
    int ways = cli_has(cli, "to-earliest") + cli_has(cli, "to-latest") + cli_has(cli, "to-offset") +
               cli_has(cli, "to-time");
    enum cli_exit code = cli_integer(cli, "to-offset", (struct cli_range){0, INT64_MAX}, &offset);
    if (code == CLI_OK && ways != 1)
        return (enum cli_exit)cli_fail(
            cli, CLI_USAGE,
            "specify exactly one of --to-earliest, --to-latest, --to-offset, --to-time");
    out->offset = offset;
    if (cli_has(cli, "to-earliest") || offset >= 0) out->timestamp = TIMESTAMP_EARLIEST;
    if (time != NULL && !timestamp_parse(time, clock_wall_ms(), &out->timestamp)) {
        cli_fail(cli, CLI_USAGE, "invalid --to-time \"%s\"", time);
        cli_hint(cli, TIMESTAMP_EXAMPLES);
        return CLI_USAGE;
    }
    (void)timestamp_warn_about_unit(cli, out->timestamp);
    return code;
}

static bool has_topic(const struct group_offsets *offsets, const char *name)
{
    for (uint32_t i = 0; i < offsets->count; i++)
        if (view_is(offsets->items[i].topic, name)) return true;
    return false;
}

static int64_t committed_of(const struct group_offsets *committed,
                            struct view topic,
                            int32_t partition)
{
    for (uint32_t i = 0; i < committed->count; i++)
        if (committed->items[i].partition == partition &&
            view_equal(committed->items[i].topic, topic))
            return committed->items[i].committed;
    return -1;
}

/* All partitions of the topics that --topic names. False: an error was printed. */
static bool named_partitions(struct talk *talk,
                             const struct group_offsets *committed,
                             struct group_offsets *out)
{
    const struct metadata_response *metadata = talk->metadata;
    const char *name;
    int at = 0;
    uint32_t room = 0;
    for (int32_t i = 0; i < metadata->topics.count; i++)
        room += (uint32_t)MAX(metadata->topics.items[i].partitions.count, 0);
    *out = (struct group_offsets){.items = talk_get(talk, room * sizeof(*out->items))};
    if (out->items == NULL) return false;
    while ((name = cli_next(talk->cli, "topic", &at)) != NULL) {
        bool repeated = has_topic(out, name);
        for (int32_t i = 0; !repeated && i < metadata->topics.count; i++) {
            const struct metadata_response_metadata_response_topic *topic =
                &metadata->topics.items[i];
            if (!view_is(topic->name, name)) continue;
            for (int32_t j = 0; j < topic->partitions.count && out->count < room; j++)
                out->items[out->count++] = (struct group_offset){
                    .topic = topic->name,
                    .partition = topic->partitions.items[j].partition_index,
                    .committed = committed_of(committed, topic->name,
                                              topic->partitions.items[j].partition_index),
                    .found = -1,
                };
        }
        if (has_topic(out, name)) continue;
        (void)cli_fail(talk->cli, CLI_FAILED, "topic \"%s\" does not exist", name);
        if (strchr(name, ':') != NULL)
            cli_hint(talk->cli,
                     "--topic takes no partition list; all partitions of a topic are reset");
        return false;
    }
    return true;
}

/* Partitions of the topics that were named; of none, those that the group has committed. */
static bool choose(struct talk *talk,
                   struct dial *coordinator,
                   const char *group,
                   bool share,
                   struct group_offsets *out)
{
    struct group_offsets committed = {0};
    bool named = cli_has(talk->cli, "topic");
    /* With --topic, the previous offsets are only printed, so an older broker may lack them. */
    bool fetch = share || !named || coordinator->apis[wire_offset_fetch_request.api_key].max >= 8;
    if (fetch && !(share ? group_share_offsets_fetch(talk, coordinator, group, &committed, NULL)
                         : talk_offsets_fetch(talk, coordinator, group, &committed)))
        return false;
    *out = committed;
    if (!named) return true;
    if (!named_partitions(talk, &committed, out)) return false;
    if (fetch && committed.count == 0)
        cli_warn(talk->cli, "group \"%s\" has no committed offsets yet; check its name", group);
    return true;
}

/* All partitions stand or fall together while the coordinator loads. */
static int16_t commit_error(const void *answer)
{
    const struct offset_commit_response *committed = answer;
    bool any = committed->topics.count > 0 && committed->topics.items[0].partitions.count > 0;
    return any ? committed->topics.items[0].partitions.items[0].error_code : (int16_t)KAFKA_NONE;
}

/* Each partition as a topic of its own: Kafka takes it, and so the answer is in the same order. */
static const struct offset_commit_response *commit(struct talk *talk,
                                                   struct dial *coordinator,
                                                   const char *group,
                                                   const struct group_offsets *offsets)
{
    struct offset_commit_request *ask = talk_new(talk, &wire_offset_commit_request);
    struct offset_commit_request_offset_commit_request_topic *topics =
        talk_get(talk, offsets->count * sizeof(*topics));
    struct offset_commit_request_offset_commit_request_partition *partitions =
        talk_get(talk, offsets->count * sizeof(*partitions));
    if (ask == NULL || topics == NULL || partitions == NULL) return NULL;
    for (uint32_t i = 0; i < offsets->count; i++) {
        wire_struct_defaults(&wire_offset_commit_request_offset_commit_request_topic_shape,
                             &topics[i]);
        wire_struct_defaults(&wire_offset_commit_request_offset_commit_request_partition_shape,
                             &partitions[i]);
        partitions[i].partition_index = offsets->items[i].partition;
        partitions[i].committed_offset = offsets->items[i].found;
        partitions[i].committed_metadata = VIEW_EMPTY;
        topics[i].name = offsets->items[i].topic;
        topics[i].partitions.items = &partitions[i];
        topics[i].partitions.count = 1;
    }
    ask->group_id = view_of_string(group);
    ask->generation_id_or_member_epoch = -1;
    ask->topics.items = topics;
    ask->topics.count = (int32_t)offsets->count;
    return talk_ask(talk, coordinator,
                    &(struct talk_question){&wire_offset_commit_request, ask, 9, commit_error});
}

static void tell(struct cli *cli, const struct group_offset *offset)
{
    struct out *out = &cli->out;
    if (cli_has(cli, "json")) {
        out_text(out, "{\"topic\":");
        out_quoted(out, offset->topic);
        out_format(out, ",\"partition\":%d,\"offset\":%lld,\"executed\":%s}\n", offset->partition,
                   (long long)offset->found, cli_has(cli, "dry-run") ? "false" : "true");
        return;
    }
    out_escaped(out, offset->topic);
    out_format(out, "-%d", offset->partition);
    out_column(out, 40);
    out_format(out, " %lld", (long long)offset->found);
    if (offset->committed >= 0) out_format(out, " (was %lld)", (long long)offset->committed);
    out_text(out, cli_has(cli, "dry-run") ? " (dry run)\n" : "\n");
}

static int reset_to(struct talk *talk,
                    struct dial *coordinator,
                    const char *group,
                    bool share,
                    struct group_offsets *offsets)
{
    int code = CLI_OK;
    bool dry = cli_has(talk->cli, "dry-run");
    const struct offset_commit_response *answer =
        dry || share ? NULL : commit(talk, coordinator, group, offsets);
    if (!dry &&
        (share ? !group_share_offsets_alter(talk, coordinator, group, offsets) : answer == NULL))
        return CLI_FAILED;
    for (uint32_t i = 0; i < offsets->count; i++) {
        const struct group_offset *offset = &offsets->items[i];
        char what[300];
        int16_t error = offset->error;
        if (answer != NULL && (int32_t)i < answer->topics.count &&
            answer->topics.items[i].partitions.count == 1)
            error = answer->topics.items[i].partitions.items[0].error_code;
        (void)snprintf(what, sizeof(what), "%.*s-%d", (int)offset->topic.size,
                       (const char *)offset->topic.data, offset->partition);
        if (error == KAFKA_NONE)
            tell(talk->cli, offset);
        else
            code = talk_fail(talk, what, error);
    }
    if (answer != NULL && commit_error(answer) == KAFKA_UNKNOWN_MEMBER_ID)
        cli_hint(talk->cli, "the group has active members; stop them first");
    return code;
}

/* ListOffsets for all partitions. False: one failed, and the error was printed. */
static bool find_all(struct talk *talk, struct group_offsets *offsets, int64_t timestamp)
{
    if (!talk_offsets_find(talk, offsets, timestamp)) return false;
    for (uint32_t i = 0; i < offsets->count; i++) {
        if (offsets->items[i].error == KAFKA_NONE) continue;
        (void)talk_fail(talk, "ListOffsets", offsets->items[i].error);
        return false;
    }
    return true;
}

/* Limit `wanted` to the log, as kafka-consumer-groups does. `found` is the log start offset. */
static void clamp(struct cli *cli, struct group_offset *offset, int64_t wanted, int64_t end)
{
    offset->found = MIN(MAX(wanted, offset->found), end);
    if (offset->found != wanted)
        cli_warn(cli, "%.*s-%d: offset %lld is out of range; using the %s offset, %lld",
                 (int)offset->topic.size, (const char *)offset->topic.data, offset->partition,
                 (long long)wanted, wanted > end ? "latest" : "earliest", (long long)offset->found);
}

static int reset(struct talk *talk, const char *group, const struct where *where)
{
    struct group_offsets offsets;
    int32_t id;
    struct dial *coordinator = talk_coordinator(talk, group, &id);
    int share = coordinator == NULL ? -1 : group_share_offsets_used(talk, coordinator, group);
    if (share < 0 || !choose(talk, coordinator, group, share, &offsets)) return CLI_FAILED;
    if (offsets.count == 0)
        return cli_fail(talk->cli, CLI_FAILED,
                        "group \"%s\" has no committed offsets; specify topics with --topic",
                        group);
    if (!find_all(talk, &offsets, where->timestamp)) return CLI_FAILED;
    /* A time after the last record has no offset: the end, as Kafka's tool takes it. */
    struct group_offsets ends = {.items = talk_get(talk, offsets.count * sizeof(*ends.items)),
                                 .count = offsets.count};
    if (ends.items == NULL) return CLI_FAILED;
    memcpy(ends.items, offsets.items, offsets.count * sizeof(*ends.items));
    if (!find_all(talk, &ends, TIMESTAMP_LATEST)) return CLI_FAILED;
    for (uint32_t i = 0; i < offsets.count; i++) {
        if (offsets.items[i].found < 0) offsets.items[i].found = ends.items[i].found;
        if (where->offset >= 0)
            clamp(talk->cli, &offsets.items[i], where->offset, ends.items[i].found);
    }
    return reset_to(talk, coordinator, group, share, &offsets);
}

static int run(struct cli *cli)
{
    struct talk talk;
    struct where where;
    const char *mode;
    enum cli_exit code = where_to(cli, &where);
    if (code == CLI_OK)
        code = cli_only_one(cli, (const char *const[]){"dry-run", "execute", NULL}, &mode);
    if (code != CLI_OK) return (int)code;
    int result = (int)talk_open(cli, &talk);
    if (result == CLI_OK) result = reset(&talk, cli->words[0], &where);
    talk_close(&talk);
    return result;
}

static const struct cli_option options[] = {
    TALK_OPTIONS,
    CLI_FLAG("to-earliest", 0, "Reset to the earliest offset of each partition."),
    CLI_FLAG("to-latest", 0, "Reset to the latest offset of each partition."),
    CLI_OPTION("to-offset",
               0,
               "N",
               "Reset to this offset, limited to each partition's earliest and latest offsets."),
    CLI_OPTION("to-time",
               0,
               "TIME",
               "Reset to the first record at or after TIME: " TIMESTAMP_EXAMPLES "."),
    CLI_OPTION("topic", 't', "TOPIC", "Reset only this topic; may be repeated."),
    CLI_FLAG("dry-run", 'n', "Print the new offsets without committing them."),
    CLI_FLAG("execute", 0, "Commit the new offsets (the default)."),
    CLI_OPTIONS_END,
};

extern const struct cli_command command_group_reset_offsets;
const struct cli_command command_group_reset_offsets = {
    .name = "group reset-offsets",
    .destructive = true,
    .group = CLI_TALK,
    .summary = "reset the committed offsets of an inactive group",
    .arguments = "GROUP --to-earliest|--to-latest|--to-offset N|--to-time TIME [--topic TOPIC]... "
                 "[--dry-run]",
    .about =
        "The group must have no active members. Without --topic, all partitions with "
        "committed offsets are reset. Prints the new and the previous offset of each partition.",
    .options = options,
    .words_min = 1,
    .words_max = 1,
    .run = run,
};
