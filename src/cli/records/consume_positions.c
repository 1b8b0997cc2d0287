/* consume_positions.c - a group's position in the partitions from which it has printed nothing.
 *
 * librdkafka commits only after a record. Without a committed offset, a later run that starts at
 * the latest offset would skip what was written in between. The library tells its position only at
 * the end of a partition. Until then, an offset from before the subscription stands in for it: that
 * is never later than the position, so it skips nothing. */
#include "cli/records/consume.h"

#define LOOKUP_MS 2000 /* An unavailable partition must not delay the others for long. */

void consume_positions_begin(struct consume *consume)
{
    struct talk *talk = &consume->client.talk;
    struct offset_rows *starts = &consume->starts;
    bool at_end =
        client_starts_at_end(&consume->client, consume->client.rd.conf(consume->client.handle));
    consume->commits_positions = !consume->never_commits && (consume->commits_positions || at_end);
    if (!consume->commits_positions) return;
    for (uint32_t i = 0; i < consume->rows.count; i++)
        if (offsets_add(talk, starts, consume->rows.items[i].topic,
                        consume->rows.items[i].partition) == NULL)
            return;
    enum offsets_field field = !at_end                            ? OFFSETS_START
                               : consume_reads_committed(consume) ? OFFSETS_STABLE
                                                                  : OFFSETS_END;
    talk->budget_ms = MIN(talk->timeout_ms, LOOKUP_MS);
    (void)offsets_list(talk, starts, field);
    talk->budget_ms = talk->timeout_ms;
    for (struct offset_row *row = starts->items; row < starts->items + starts->count; row++)
        row->target = MAX(MAX(row->start, row->stable), row->end);
}

/* A partition that has been revoked meanwhile refuses the offset, which is right. */
static void store(const struct client *client, const char *name, int32_t partition, int64_t next)
{
    rd_kafka_topic_t *topic = client->rd.topic_new(client->handle, name, NULL);
    if (topic == NULL) return;
    (void)client->rd.offset_store(topic, partition, next - 1);
    client->rd.topic_destroy(topic);
}

/* Whether the library has returned a record of the partition, and so has stored an offset. */
static bool has_position(const struct client *client, const char *topic, int32_t partition)
{
    rd_kafka_topic_partition_list_t *list = client->rd.topic_partition_list_new(1);
    client->rd.topic_partition_list_add(list, topic, partition);
    bool known = client->rd.position(client->handle, list) == 0 && list->elems[0].offset >= 0;
    client->rd.topic_partition_list_destroy(list);
    return known;
}

void consume_positions_take_end(struct consume *consume, const rd_kafka_message_t *end)
{
    const struct client *client = &consume->client;
    if (!consume->commits_positions || end->rkt == NULL) return;
    const char *topic = client->rd.topic_name(end->rkt);
    struct offset_row *row =
        offsets_row_of(&consume->starts, view_of_string(topic), end->partition);
    if (row != NULL) row->target = -1;
    if (!has_position(client, topic, end->partition))
        store(client, topic, end->partition, end->offset);
}

static struct offset_row *start_of(struct consume *consume, const rd_kafka_topic_partition_t *of)
{
    return offsets_row_of(&consume->starts, view_of_string(of->topic), of->partition);
}

rd_kafka_resp_err_t consume_positions_store(struct consume *consume)
{
    const struct client *client = &consume->client;
    rd_kafka_topic_partition_list_t *assigned = NULL;
    if (!consume->commits_positions || client->rd.assignment(client->handle, &assigned) != 0)
        return RD_KAFKA_RESP_ERR_NO_ERROR;
    rd_kafka_topic_partition_list_t *unread = client->rd.topic_partition_list_new(0);
    for (int i = 0; i < assigned->cnt; i++) {
        const rd_kafka_topic_partition_t *each = &assigned->elems[i];
        struct offset_row *row = start_of(consume, each);
        if (row == NULL || row->target < 0) continue;
        if (has_position(client, each->topic, each->partition))
            row->target = -1;
        else
            client->rd.topic_partition_list_add(unread, each->topic, each->partition);
    }
    rd_kafka_resp_err_t error =
        unread->cnt == 0 ? RD_KAFKA_RESP_ERR_NO_ERROR
                         : client->rd.committed(client->handle, unread, client->talk.timeout_ms);
    for (int i = 0; error == RD_KAFKA_RESP_ERR_NO_ERROR && i < unread->cnt; i++) {
        const rd_kafka_topic_partition_t *each = &unread->elems[i];
        struct offset_row *row = start_of(consume, each);
        if (each->err != RD_KAFKA_RESP_ERR_NO_ERROR) continue;
        /* `start` is known only with auto.offset.reset=earliest. */
        if (each->offset < 0 || each->offset < row->start)
            store(client, each->topic, each->partition, row->target);
        row->target = -1;
    }
    client->rd.topic_partition_list_destroy(unread);
    client->rd.topic_partition_list_destroy(assigned);
    return error;
}

/* So that the partition's start is committed, even if the command ends before its first record. */
static void add_start(struct consume *consume, const rd_kafka_topic_partition_t *added)
{
    const struct offset_row *first =
        offsets_row_of(&consume->rows, view_of_string(added->topic), 0);
    if (!consume->commits_positions || first == NULL) return;
    struct offset_row *row =
        start_of(consume, added)
            ?: offsets_add(&consume->client.talk, &consume->starts, first->topic, added->partition);
    if (row == NULL) return;
    row->target = 0;
    offsets_sort(&consume->starts);
}

void consume_positions_assign(struct client *client, rd_kafka_topic_partition_list_t *assigned)
{
    struct consume *consume = container_of(client, struct consume, client);
    rd_kafka_topic_partition_list_t *added = client->rd.topic_partition_list_new(0);
    for (int i = 0; i < assigned->cnt; i++) {
        const rd_kafka_topic_partition_t *each = &assigned->elems[i];
        if (offsets_row_of(&consume->rows, view_of_string(each->topic), each->partition) == NULL)
            client->rd.topic_partition_list_add(added, each->topic, each->partition);
    }
    rd_kafka_resp_err_t error =
        added->cnt == 0 ? RD_KAFKA_RESP_ERR_NO_ERROR
                        : client->rd.committed(client->handle, added, client->talk.timeout_ms);
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
        cli_warn(
            client->cli,
            "could not fetch the group's offsets, so new partitions are read from their beginning: %s",
            client->rd.err2str(error));
    for (int i = 0; i < added->cnt; i++) {
        const rd_kafka_topic_partition_t *each = &added->elems[i];
        if (each->offset >= 0) continue;
        client->rd.topic_partition_list_find(assigned, each->topic, each->partition)->offset =
            RD_KAFKA_OFFSET_BEGINNING;
        add_start(consume, each);
    }
    client->rd.topic_partition_list_destroy(added);
}
