/* tier_decide.c - `dohle tier confirm` and `dohle tier delete`. Each writes an operator's decision
 * to __remote_log_metadata, as the stamp of one record per partition. The brokers carry it out. */
#include "admin/partition_io.h"
#include "base/uuid.h"
#include "cli/tier/catalog.h"
#include "record/batch_build.h"
#include "record/murmur.h"
#include "sys/clock.h"
#include "text/json_writer.h"

/* The null view without memory. */
static struct view build_batch(struct talk *talk, const struct remote_record *record)
{
    struct record_input input = {.timestamp_ms = record->event_wall_ms,
                                 .key = VIEW_NULL,
                                 .value = remote_record_encode(record, &talk->arena)};
    struct batch_build build;
    struct sink sink;
    struct view bytes = VIEW_NULL;
    if (input.value.null) return VIEW_NULL;
    sink_init(&sink, talk->cli->mem, INT32_MAX);
    batch_build_begin(&build, NULL, &sink, &batch_build_plain);
    batch_build_add(&build, &input);
    bool built = batch_build_finish(&build, -1, &bytes) == RECORD_OK;
    bytes = built ? arena_copy(&talk->arena, bytes) : VIEW_NULL;
    sink_free(&sink);
    return talk->arena.failed ? VIEW_NULL : bytes;
}

/* False: an error was printed. */
static bool produce(struct talk *talk, int32_t index, struct view batch)
{
    struct talk_call call = {0};
    struct partition_write write = {VIEW(REMOTE_METADATA_TOPIC), index, batch, .acks = -1};
    write.timeout_ms = talk_server_timeout_ms(talk, TALK_LEADER(write.topic, index));
    if (partition_io_write(talk, &call, &write)) return true;
    talk_fail_call(talk, "writing to " REMOTE_METADATA_TOPIC, &call);
    if (call.state == TALK_LOST)
        talk_report(talk, TALK_HINT,
                    "the change may or may not have been made; see `dohle tier check`");
    return false;
}

/* Of the partition's segments in a state from `least` to `most`, the last; or NULL. */
static const struct catalog_segment *last_segment(const struct catalog_partition *partition,
                                                  enum remote_state least,
                                                  enum remote_state most)
{
    const struct catalog_segment *last = NULL;
    for (const struct catalog_segment *s = partition->first; s != NULL; s = s->next)
        if (s->segment.state >= least && s->segment.state <= most) last = s;
    return last;
}

/* Returns the number of partitions that got a record, or -1 after printing an error. */
static int stamp_topic(struct talk *talk,
                       const struct catalog *catalog,
                       struct uuid topic_id,
                       enum remote_stamp_flag flag)
{
    bool deletes = flag == REMOTE_STAMP_TOPIC_DELETED;
    int count = 0;
    for (const struct catalog_partition *p = catalog->first; p != NULL; p = p->next) {
        if (!uuid_equal(p->name.topic_id, topic_id)) continue;
        const struct catalog_segment *s =
            deletes ? last_segment(p, REMOTE_COPY_STARTED, REMOTE_DELETE_STARTED)
                    : last_segment(p, REMOTE_COPY_FINISHED, REMOTE_COPY_FINISHED);
        if (s == NULL) continue;
        struct remote_record record = {
            .partition = p->name,
            .segment = s->segment,
            .event_wall_ms = clock_wall_ms(),
            .broker_id = -1,
            .stamp = {.flags = REMOTE_STAMP_PRESENT | flag, .leader_epoch = -1},
        };
        if (deletes) record.segment.state = REMOTE_DELETE_STARTED;
        uint8_t key[4];
        remote_record_partition_key(topic_id, p->name.partition, key);
        struct view batch = build_batch(talk, &record);
        if (batch.null) (void)cli_fail(talk->cli, CLI_FAILED, "out of memory");
        if (batch.null ||
            !produce(talk,
                     murmur_partition(view_of(key, sizeof(key)), (int32_t)catalog->position_count),
                     batch))
            return -1;
        count++;
    }
    return count;
}

static int decide(struct talk *talk,
                  struct uuid topic_id,
                  enum remote_stamp_flag flag,
                  const char *result)
{
    struct cli *cli = talk->cli;
    struct catalog catalog;
    catalog_init(&catalog, &talk->arena);
    int count = catalog_read(&catalog, talk) ? stamp_topic(talk, &catalog, topic_id, flag) : -1;
    catalog_free(&catalog);
    if (count < 0) return CLI_FAILED;
    if (count == 0)
        return cli_fail(cli, CLI_FAILED,
                        REMOTE_METADATA_TOPIC " has no remote segment of that topic");
    if (cli_has(cli, "json"))
        JSON_LINE(&cli->out, JSON_INT("partitions", count));
    else
        out_format(&cli->out, "%s of %d partition%s\n", result, count, count == 1 ? "" : "s");
    return CLI_OK;
}

static int confirm_topic(struct talk *talk, void *context)
{
    const topic_metadata *topic = talk_topic(talk, talk->cli->words[0]);
    if (topic == NULL) return CLI_FAILED;
    struct uuid topic_id = topic->topic_id;
    enum cli_exit code =
        cli_confirm(talk->cli, "Let the topic's present configs delete remote segments?");
    if (code != CLI_OK) return (int)code;
    return decide(talk, topic_id, REMOTE_STAMP_RESET, "confirmed the configs");
}

static int delete_topic(struct talk *talk, void *context)
{
    const struct uuid *topic_id = context;
    for (int32_t i = 0; i < talk->metadata->topics.count; i++)
        if (uuid_equal(talk->metadata->topics.items[i].topic_id, *topic_id))
            return cli_fail(talk->cli, CLI_FAILED,
                            "the cluster has a topic with that id; use \"dohle topic delete\"");
    enum cli_exit code = cli_confirm(talk->cli, "Delete all remote segments of that topic?");
    if (code != CLI_OK) return (int)code;
    return decide(talk, *topic_id, REMOTE_STAMP_TOPIC_DELETED,
                  "started to delete the remote segments");
}

static int run_confirm(struct cli *cli)
{
    return talk_run(cli, confirm_topic, NULL);
}

static int run_delete(struct cli *cli)
{
    struct uuid topic_id;
    const char *text = cli_value(cli, "topic-id");
    if (text == NULL || !uuid_from_base64(view_of_string(text), &topic_id))
        return cli_fail(
            cli, CLI_USAGE,
            "--topic-id needs the 22 characters that follow the topic's name in the store");
    return talk_run(cli, delete_topic, &topic_id);
}

static const struct cli_option confirm_options[] = {
    CLI_FLAG("yes", 'y', "Do not ask."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_tier_confirm;
const struct cli_command command_tier_confirm = {
    .name = "tier confirm",
    .summary = "accept a tiered topic's configs after a controller was restored",
    .arguments = "TOPIC [--yes]",
    .about = "Brokers keep a topic's remote segments while the cluster's metadata has an earlier "
             "leader epoch or a shorter retention than the segments were copied under. After this "
             "command, the topic's present retention applies.",
    .options = confirm_options,
    .words_min = 1,
    .words_max = 1,
    .run = run_confirm,
    .examples = "dohle tier confirm events",
};

static const struct cli_option delete_options[] = {
    CLI_OPTION("topic-id", 0, "ID", "The topic's id, as in the broker's warning."),
    CLI_FLAG("yes", 'y', "Do not ask."),
    TALK_OPTIONS,
    CLI_OPTIONS_END,
};

extern const struct cli_command command_tier_delete;
const struct cli_command command_tier_delete = {
    .name = "tier delete",
    .summary = "delete the remote segments of a topic that the cluster does not know",
    .arguments = "--topic-id ID [--yes]",
    .about = "Brokers keep the remote segments of an unknown topic unless one of them has seen its "
             "deletion. This records the deletion, and they then remove the objects.",
    .options = delete_options,
    .run = run_delete,
    .examples = "dohle tier delete --topic-id 5kXhW2mRTqyB8nVd0cJz4g",
};
