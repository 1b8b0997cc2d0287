/* consume_metadata.c - notices changes of the topics that `dohle consume --follow` reads without a
 * group. librdkafka follows their leaders, but reads only the partitions that it is given. */
#include "cli/records/consume.h"
#include "gen/metadata_request.h"

#define METADATA_VERSION 12
#define WAIT_MS          2000 /* Records are not printed meanwhile. */

/* NULL if no broker has responded. */
static const struct metadata_response *describe_topics(struct talk *talk)
{
    const struct cli *cli = talk->cli;
    struct metadata_request request;
    wire_defaults(&wire_metadata_request, &request);
    request.allow_auto_topic_creation = false;
    request.topics.items = talk_get(talk, (size_t)cli->word_count * sizeof(*request.topics.items));
    if (request.topics.items == NULL) return NULL;
    request.topics.count = cli->word_count;
    for (int i = 0; i < cli->word_count; i++)
        request.topics.items[i].name = view_of_string(cli->words[i]);
    /* Before version 4, asking for a topic by name could create it. */
    if (talk->apis[wire_metadata_request.api_key].max < 4) request.topics.count = -1;
    struct talk_question question = {&wire_metadata_request, &request, METADATA_VERSION, NULL};
    struct talk_call call = {
        .question = question, .timeout_ms = WAIT_MS, .retry_ms = INT32_MAX, .attempts_max = 2};
    talk->budget_ms = talk->timeout_ms;
    return talk_try_call(talk, &call);
}

/* False: the topic that was being read is gone, which is printed. */
static bool is_same_topic(struct talk *talk, const topic_metadata *first, const topic_metadata *now)
{
    bool replaced = now->error_code == KAFKA_NONE && !uuid_is_zero(now->topic_id) &&
                    !uuid_is_zero(first->topic_id) && !uuid_equal(now->topic_id, first->topic_id);
    if (!replaced && now->error_code != KAFKA_UNKNOWN_TOPIC_OR_PARTITION) return true;
    (void)cli_fail(talk->cli, CLI_FAILED, "topic \"%.*s\" has been deleted%s", (int)now->name.size,
                   (const char *)now->name.data, replaced ? " and created again" : "");
    return false;
}

static bool is_read(const struct cli *cli, struct view topic)
{
    for (int i = 0; i < cli->word_count; i++)
        if (view_is(topic, cli->words[i])) return true;
    return false;
}

/* Appends the partitions that `known` lacks. */
static bool find_new(struct talk *talk,
                     const struct offset_rows *known,
                     const struct metadata_response *metadata,
                     struct offset_rows *added)
{
    for (int32_t t = 0; t < metadata->topics.count; t++) {
        const topic_metadata *now = &metadata->topics.items[t];
        const topic_metadata *first = talk_find_topic(talk, now->name);
        if (first == NULL || !is_read(talk->cli, now->name)) continue;
        if (!is_same_topic(talk, first, now)) return false;
        for (int32_t i = 0; i < now->partitions.count && !cli_has(talk->cli, "partition"); i++) {
            int32_t index = now->partitions.items[i].partition_index;
            if (offsets_row_of(known, first->name, index) == NULL &&
                offsets_add(talk, added, first->name, index) == NULL)
                return false;
        }
    }
    return true;
}

/* The rows stay sorted, so their parts move with them. */
static bool add_rows(struct consume *consume, const struct offset_rows *added)
{
    struct talk *talk = &consume->client.talk;
    const struct offset_rows before = consume->rows;
    uint32_t count = before.count + added->count;
    struct offset_rows rows = {talk_get(talk, count * sizeof(*rows.items)), count, count};
    struct consume_part *parts = talk_get(talk, count * sizeof(*parts));
    if (rows.items == NULL || parts == NULL) return false;
    memcpy(rows.items, before.items, before.count * sizeof(*rows.items));
    memcpy(rows.items + before.count, added->items, added->count * sizeof(*rows.items));
    offsets_sort(&rows);
    for (uint32_t i = 0; i < rows.count; i++) {
        const struct offset_row *old =
            offsets_row_of(&before, rows.items[i].topic, rows.items[i].partition);
        parts[i] =
            old != NULL ? consume->parts[old - before.items] : (struct consume_part){.added = true};
    }
    consume->rows = rows;
    consume->parts = parts;
    return true;
}

bool consume_metadata_check(struct consume *consume)
{
    struct talk *talk = &consume->client.talk;
    struct offset_rows added = {0};
    /* The command may run for months, so the response must not stay in the client's arena. */
    struct arena lasting = talk->arena;
    arena_init(&talk->arena, talk->mem, 0);
    const struct metadata_response *metadata = describe_topics(talk);
    bool good = metadata == NULL || find_new(talk, &consume->rows, metadata, &added);
    struct arena scratch = talk->arena;
    talk->arena = lasting;
    good = good && (added.count == 0 || add_rows(consume, &added));
    arena_free(&scratch);
    return good;
}
